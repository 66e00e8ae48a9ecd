// The page of the live room. Who is here and who is typing are state, so they are presences: a
// newcomer sees them at once, and they vanish with their owner. Cursors and messages are events.
import { Presence, Socket } from "./phoenix.js"

const $ = id => document.getElementById(id)
const myName = new URLSearchParams(location.search).get("name")?.trim()
const people = new Map() // by key: { name, typing }
const cursors = new Map() // by key: an element

// Users' text is always set as text, never as markup.
const element = (tag, className, textContent) => Object.assign(document.createElement(tag), { className, textContent })

function colored(x, key) {
  x.style.setProperty("--hue", [...key].reduce((hue, letter) => (hue * 31 + letter.codePointAt(0)) % 360, 0))
  return x
}

// -- avatars and typing --------------------------------------------------------------------

function avatar(key, { name, typing }) {
  const initials = (name.match(/(?<=^|\s)[\p{L}\p{N}]/gu) ?? ["?"]).slice(0, 2).join("").toUpperCase()
  const x = element("li", typing ? "avatar typing" : "avatar", initials)
  x.title = x.ariaLabel = name
  return colored(x, key)
}

function showPeople(presence, myKey) {
  people.clear()
  // A person has one meta for each tab.
  presence.list((key, { metas }) => people.set(key, { name: metas[0].name, typing: metas.some(x => x.typing) }))
  $("people").replaceChildren(...[...people.keys()].sort().map(key => avatar(key, people.get(key))))
  $("status").textContent = `${people.size} online`
  const typists = [...people].filter(([key, x]) => x.typing && key !== myKey).map(([, x]) => x.name)
  $("typing").textContent = typists.length === 0 ? "" : `${typists.join(", ")} ${typists.length === 1 ? "is" : "are"} typing…`
  for (const key of cursors.keys()) if (!people.has(key)) hideCursor(key)
}

function shareTyping(channel) {
  let typing = false, timer
  const set = now => {
    clearTimeout(timer)
    if (now) timer = setTimeout(set, 3000, false)
    if (now !== typing) channel.push("update", { typing: typing = now })
  }
  $("text").addEventListener("input", () => set($("text").value !== ""))
  $("say").addEventListener("submit", () => set(false))
}

// -- cursors -------------------------------------------------------------------------------

function hideCursor(key) {
  cursors.get(key)?.remove()
  cursors.delete(key)
}

// The gateway adds `phx_sender`, so it can be trusted. The rest is whatever the sender wrote.
function showCursor({ x, y, phx_sender: { key } }) {
  if (!people.has(key) || !Number.isFinite(x) || !Number.isFinite(y)) return hideCursor(key)
  if (!cursors.has(key)) cursors.set(key, $("board").appendChild(colored(element("div", "cursor", people.get(key).name), key)))
  Object.assign(cursors.get(key).style, { left: `${100 * x}%`, top: `${100 * y}%` })
}

// Sends the latest position 20 times a second, which leaves room for messages within --update-rate.
function shareCursor(channel) {
  let latest = null
  $("board").onpointermove = ({ clientX, clientY }) => {
    const box = $("board").getBoundingClientRect()
    latest = { x: (clientX - box.left) / box.width, y: (clientY - box.top) / box.height }
  }
  $("board").onpointerleave = () => { latest = {} }
  setInterval(() => {
    if (latest && channel.state === "joined") channel.push("cursor", latest)
    latest = null
  }, 50)
}

// -- messages ------------------------------------------------------------------------------

function addLine(className, text, author) {
  const line = element("p", className, "")
  if (author) line.append(element("b", "", author))
  line.append(element("bdi", "", text))
  $("messages").append(line)
  if ($("messages").children.length > 200) $("messages").firstChild.remove()
  $("messages").scrollTop = $("messages").scrollHeight
}

function shareMessages(channel) {
  $("say").addEventListener("submit", event => {
    event.preventDefault()
    const text = $("text").value
    $("text").value = ""
    channel.push("message", { text })
      .receive("ok", () => addLine("message", text, myName))
      .receive("error", why => addLine("notice", `Not sent: ${why.message ?? why.reason}`))
      .receive("timeout", () => addLine("notice", `Perhaps not sent: ${text}`))
  })
}

// -- the connection ------------------------------------------------------------------------

async function enter() {
  const logIn = async () => (await fetch(`login?name=${encodeURIComponent(myName)}`)).json()
  let session = await logIn()
  const socket = new Socket(session.gateway.replace(/^http/, "ws") + "/socket",
    { authToken: () => session.token, reconnectWhenHidden: true })
  const reconnecting = socket.onClose(async () => {
    $("status").textContent = "Connecting…"
    session = await logIn().catch(() => session) // the token may have expired
  })
  socket.connect()

  let myKey
  const channel = socket.channel("room:lobby"), presence = new Presence(channel)
  presence.onSync(() => showPeople(presence, myKey))
  channel.on("cursor", showCursor)
  channel.on("message", ({ text, phx_sender: { key } }) => addLine("message", text, people.get(key)?.name ?? key))
  channel.on("notice", ({ text }) => addLine("notice", text)) // only the backend can send this event
  const missed = () => addLine("notice", "You may have missed some messages.")
  channel.on("phx_missed", missed)
  // A token lasts for an hour, and the gateway closes the connection when it expires.
  const renewal = setInterval(async () => {
    session = await logIn().catch(() => session)
    channel.push("access_token", { access_token: session.token })
  }, 20 * 60_000)
  channel.onClose(() => {
    clearInterval(renewal)
    socket.off([reconnecting])
    socket.disconnect()
    for (const key of cursors.keys()) hideCursor(key)
    for (const id of ["people", "typing"]) $(id).replaceChildren()
    $("status").textContent = "You were removed from this room."
  })
  channel.join()
    .receive("ok", ({ key }) => {
      if (myKey) missed() // Nobody keeps the messages for a page that reconnects, as in a deploy.
      myKey = key
    })
    .receive("error", why => { $("status").textContent = why.message ?? why.reason })
  shareTyping(channel)
  shareCursor(channel)
  shareMessages(channel)
}

$(myName ? "room" : "login").hidden = false
if (myName) enter()
