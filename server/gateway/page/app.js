import { address, banText, describeBan, get, token, whyNoSocket } from "./gateway.js";
import { unanswered } from "./channel.js";
import { recall, remember } from "./memory.js";
import { first, listen, mostRooms as firstRooms, roomsOf, socket, socketPath } from "./start.js";
import { breakPlot, plot, problems, showNodes, showProblems } from "./cluster.js";
import { count, Room } from "./room.js";
import { element, Rows, setClass, setText } from "./rows.js";

const $ = (id) => document.getElementById(id);
const askAgain = 2000, orderFor = 30_000;

// -- the socket ------------------------------------------------------------------------

setText($("socket-url"), socketPath);
for (const link of document.querySelectorAll("footer a")) link.href = address(link.getAttribute("href"));

let wasOpen = socket.open, socketProblem = null; // null: there is none; empty: its cause is unknown
socket.onstate = async (open) => {
  wasOpen ||= open;
  socketProblem = open ? null : socketProblem ?? "";
  if (!open) {
    if (wasOpen) health("bad", "Not connected");
    if (mine) sayNoConnection();
    room.refresh();
    const why = await whyNoSocket(wasOpen);
    if (!socket.open) socketProblem = why;
  }
  if (open && !mine && hasLeftUnheard) say("You left.");
  if (heard) look();
};
let awaitsList = false; // The socket has answered again, but the page still shows the old list.
socket.onalive = async () => {
  awaitsList = true;
  await room.read();
  if (room.live) room.draw();
  awaitsList = false;
  if (cluster) showCluster();
};
const room = new Room(socket);

// -- rooms -----------------------------------------------------------------------------

let mostRooms = firstRooms, ordered = { at: 0, topics: [] };
const remembered = recall("room");
// What the user has typed, also before this script came, stays until she picks a room.
let hasTypedRoom = $("topic").value !== $("topic").defaultValue;
$("topic").oninput = () => { hasTypedRoom = true; };
const offerRoom = (topic) => { if (!hasTypedRoom) $("topic").value = topic; };
if (remembered) offerRoom(remembered);
const noRoom = element("li", "none");
const roomRows = new Rows($("topics"), (topic) => {
  const row = { item: element("li"), button: element("button"), people: element("span", "number") };
  row.button.type = "button";
  row.button.append(element("span", "", topic), row.people);
  row.button.onclick = () => {
    remember("room", topic);
    if (!mine) {
      hasTypedRoom = false;
      offerRoom(topic);
    }
    choose(topic);
  };
  row.item.append(row.button);
  return row;
}, (row, { topic, keys }) => {
  if (topic === room.topic) row.button.setAttribute("aria-current", "true");
  else row.button.removeAttribute("aria-current");
  setText(row.people, keys.toLocaleString());
  row.people.title = count(keys, "person", "people");
});

// The fullest first. The order is kept for a while: else rows would move away from a pointer.
function inOrder(all) {
  const known = new Map(ordered.topics.map((topic, i) => [topic, i]));
  if (Date.now() - ordered.at > orderFor) ordered.at = Date.now();
  else all = [...all].sort((a, b) => (known.get(a.topic) ?? Infinity) - (known.get(b.topic) ?? Infinity) || 0);
  ordered.topics = all.map((x) => x.topic);
  return all;
}

// Returns the number of all rooms that the user can see, whatever she searches for.
async function lookAtRooms() {
  const prefix = $("search").value;
  const [{ fullest, topics }, all] = await Promise.all([roomsOf(prefix, mostRooms), prefix ? roomsOf("", 1) : null]);
  if (prefix === $("search").value) {
    const wanted = remembered ?? fullest[0]?.topic;
    if (!room.topic && wanted) choose(wanted);
    showRooms(prefix, fullest, topics);
  }
  return all?.topics ?? topics;
}

function showRooms(prefix, fullest, topics) {
  roomRows.show(inOrder(fullest).map((x) => [x.topic, x]));
  setText(noRoom, prefix ? "No room that you can see begins like that." : "None that you can see.");
  if (fullest.length === 0) $("topics").append(noRoom);
  else noRoom.remove();
  $("search").hidden = !prefix && topics <= 8;
  $("more-topics").hidden = fullest.length >= topics;
}

const reorder = () => { ordered.at = 0; lookAtRooms().catch(() => {}); };
$("search").oninput = reorder;
$("more-topics").onclick = () => { mostRooms *= 3; reorder(); };

function stopWatching() {
  if (room.channel !== mine && room.channel !== former) room.channel?.leave();
}

function choose(topic) {
  if (room.topic === topic) return;
  stopWatching();
  room.open([mine, former].find((x) => x?.topic === topic && x.current) ?? listen(topic));
  if (!mine) offerRoom(topic);
  lookAtRooms().catch(() => {});
}

// -- the whole: once in two seconds -------------------------------------------------------

let rooms = null, heard = null, looking = false;
let cluster = null; // null unless the last request for it was answered

const health = (look, text) => { setClass($("health"), look); setText($("health"), text); };

// An answer by HTTP says nothing about the list, which comes by the socket.
function showCluster() {
  document.body.classList.remove("refused");
  const isStale = socket.doubtful || awaitsList;
  document.body.classList.toggle("stale", isStale);
  $("refusal").hidden = true;
  const wrong = problems(cluster);
  if (socket.doubtful && socketProblem === null) wrong.set("This page", "its connection does not answer, so the list may be out of date.");
  if (socketProblem !== null) wrong.set("This page", `it has no connection${socketProblem && ` (${socketProblem})`}. It tries again, and reads the list every two seconds meanwhile.`);
  showProblems(wrong);
  showNodes(cluster, wrong);
  const up = cluster.nodes.filter((x) => x.status === "up").length;
  if (socketProblem !== null || isStale) health("bad", "Not connected");
  else if (wrong.size > 0) health("warn", count(wrong.size, "thing needs attention", "things need attention"));
  else health("good", up === 1 ? "1 node, up" : `All ${up} nodes up`);
  const people = cluster.keys === undefined ? count(cluster.here, "connection", "connections") : count(cluster.keys, "person", "people");
  if (cluster.here === 0) setText($("summary"), "Nobody is here yet");
  else setText($("summary"), `${people} in the cluster. You can see ${rooms ? count(rooms, "room", "rooms") : "no room"}.`);
  if (!room.topic) nobodyYet(cluster);
}

function nobodyYet({ here }) {
  setText($("nobody"), here > 0 ? `There is no room with people that ${token ? "your token lets you" : "you may"} see.` : "Nobody is in any room. Join one, and open this page in a second tab.");
  $("nobody").hidden = false;
}

const refusals = {
  401: ["This gateway wants a token", "Open this page with a valid one: add ?token=… to its address."],
  403: ["This gateway refuses the page", ""],
};

// What is on the page stays, in grey, while the gateway is silent: nothing may look alive.
function showRefusal(refusal) {
  const { status, code, message } = refusal;
  const known = code === "banned" ? [banText(refusal), "This page goes on by itself when the ban ends."] : refusals[status];
  document.body.classList.toggle("refused", Boolean(known));
  document.body.classList.toggle("stale", !known);
  $("refusal").hidden = false;
  breakPlot();
  cluster = null;
  if (!known) socket.doubt();
  if (known) {
    setText($("refusal-title"), token && status === 401 ? "This gateway does not accept the token" : known[0]);
    setText($("refusal-help"), known[1]);
    setText($("summary"), "");
    document.title = "rollcall";
    health("bad", "Not let in");
  } else {
    setText($("refusal-title"), heard ? `No answer since ${heard.toLocaleTimeString()}` : "The gateway does not answer");
    setText($("refusal-help"), heard ? "What you see is from then. This page tries again, and goes on by itself." : "This page tries again by itself.");
    health("bad", "Not connected");
  }
  setText($("refusal-why"), status === 0 ? "" : `${message[0].toUpperCase()}${message.slice(1)}.`);
}

async function look() {
  if (looking || document.hidden) return;
  looking = true;
  socket.ask();
  try {
    const answers = await Promise.all([get("api/cluster"), lookAtRooms()]);
    // The page may return after a ban from all rooms, which these must no longer tell of.
    await Promise.all([reviewBan(), cluster ? null : room.read()]);
    [cluster, rooms] = answers;
    heard = new Date();
    socket.onReachable();
    plot(cluster);
    showCluster();
  } catch (refusal) {
    if (refusal.status === undefined) throw refusal;
    showRefusal(refusal);
  } finally {
    looking = false;
  }
}

// People first, then the rest.
async function begin() {
  try {
    const { rooms: { fullest, topics }, channel, page } = await first;
    if (channel && !room.topic) {
      room.open(channel, page);
      offerRoom(channel.topic);
    }
    showRooms("", fullest, topics);
    if (channel) await Promise.race([room.seen, new Promise((then) => setTimeout(then, 1000))]);
  } catch (refusal) {
    if (refusal.status === undefined) throw refusal;
  }
  setInterval(look, askAgain);
  document.addEventListener("visibilitychange", look);
  look();
}
begin();

// -- to be one of them ----------------------------------------------------------------------

let mine = null;
let former = null; // She stays in this channel until the gateway has admitted her to `mine`.
let ban = null; // It has the topic, while the form tells of a ban
let hasLeftUnheard = false; // The form says that there is no connection to leave by.

function say(text) {
  ban = null;
  hasLeftUnheard = false;
  setText($("join-state"), text);
}
const sayNoConnection = () => say(`There is no connection. When it is back, you will be ${mine.payload.meta.status} in ${mine.topic}.`);
const whereIAm = () => mine?.hasJoined ? `You are in ${mine.topic} as ${mine.name || mine.key}.` : "";
const pastBan = (topic) => `A ban has kept you out of ${topic}.`;
const showWithPlace = (text) => setText($("join-state"), `${text} ${whereIAm()}`.trim());

async function sayWhyOut(topic, status, response) {
  const why = response.message ?? response.reason;
  say("");
  if (response.reason === "banned" && !$("name").readOnly) {
    showWithPlace(pastBan(topic)); // The ban may be of the name, about which HTTP does not tell.
  } else if (response.reason === "banned") {
    const told = ban = { topic }, text = await describeBan(response, topic);
    if (ban === told) showWithPlace(text);
  } else if (status === "error") showWithPlace(`You are not in ${topic}: ${why}.`);
  else if (why) showWithPlace(`You are no longer in ${topic}: ${why}.`);
  else showWithPlace(status === "phx_close" ? `The backend has removed you from ${topic}.` : `You are no longer in ${topic}.`);
}

// Nothing tells a page that a ban is over, so it asks. Requires that there is no ban from all rooms.
async function reviewBan() {
  const told = ban;
  if (!told) return;
  const refusal = await get(`api/topics/${encodeURIComponent(told.topic)}?limit=1`).then(() => null, (x) => x);
  if (ban !== told || (refusal && refusal.status !== 403)) return;
  if (refusal?.code === "banned") return showWithPlace(banText(refusal, told.topic));
  ban = null;
  // Who may not read the room cannot learn of a lift.
  showWithPlace(refusal ? pastBan(told.topic) : "");
}

// Leave keeps its place and the focus, or a second click or key press would hit Join.
function setMine(channel) {
  mine = channel;
  $("leave").setAttribute("aria-disabled", !mine);
  setText($("enter"), mine ? "Update" : "Join");
}

// The gateway has one channel of a topic for this page: the list follows the own one while it is
// there, and goes on by itself after that.
function release(channel, done) {
  channel?.leave(done);
  if (channel && room.channel === channel) room.open(listen(channel.topic));
}

function releaseFormer() {
  const left = former;
  former = null;
  release(left);
}

function rememberChoice({ topic, name }) {
  remember("room", topic);
  if (!$("name").readOnly && name) remember("name", name);
}

// A guest gets her key from the gateway, so her name goes into the meta. `onJoined` replaces the usual message, once.
function enter(topic, name, status, { isGuest = false, onJoined } = {}) {
  if (mine?.hasJoined) former = mine;
  else mine?.leave();
  if (room.topic !== topic) stopWatching();
  const presence = !name ? { meta: { status } } : isGuest ? { meta: { status, name } } : { key: name, meta: { status } };
  const channel = socket.channel(topic, { ...presence, track: true });
  channel.name = name;
  setMine(channel);
  channel.onstatus = (result, response) => {
    if (result === unanswered) return;
    if (channel === former && result !== "ok" && channel.current) releaseFormer();
    if (channel !== mine) return;
    if (result !== "ok") return onRefusal(channel, result, response, onJoined);
    Object.assign(channel, { hasJoined: true, key: response.key });
    releaseFormer();
    if (onJoined) onJoined(); else say(whereIAm());
    onJoined = null;
  };
  room.open(channel);
  channel.join();
}

function onRefusal(channel, result, response, onJoined) {
  const { topic, name, payload } = channel;
  // Only the gateway knows whether she is a guest, who may not choose a key.
  const mayBeGuest = result === "error" && response.reason === "unauthorized" && payload.key && !$("name").readOnly;
  if (!channel.hasJoined && mayBeGuest) return enter(topic, name, payload.meta.status, { isGuest: true, onJoined });
  const back = former, tell = () => sayWhyOut(topic, result, response);
  former = null;
  setMine(back?.current ? back : null);
  if (mine && room.channel === channel) room.open(mine);
  release(channel);
  tell();
  if (!back) return;
  rememberChoice(back);
  if (!mine) enter(back.topic, back.name, back.payload.meta.status, { onJoined: tell }); // The join has replaced its channel.
}

$("join").onsubmit = (e) => {
  e.preventDefault();
  const topic = $("topic").value.trim(), name = $("name").value.trim(), status = $("status").value;
  if (!topic) return say("Give a room.");
  rememberChoice({ topic, name });
  if (mine?.topic === topic && mine.name === name) return update(mine, { ...mine.payload.meta, status });
  enter(topic, name, status);
  if (socket.open) say("Joining…"); else sayNoConnection();
  reorder();
};

function update(channel, meta) {
  channel.payload.meta = meta; // for the next join
  channel.update(meta, (status, response) => {
    if (mine !== channel) return;
    if (status === unanswered) return sayNoConnection();
    say(status === "ok" ? `You are ${meta.status}.` : `Not changed: ${response.message ?? response.reason}.`);
  });
}

$("leave").onclick = () => {
  if (!mine) return;
  const left = mine, { topic, hasJoined } = former ?? mine;
  say("Leaving…");
  setMine(null);
  releaseFormer();
  release(left, (status) => {
    if (mine) return;
    const isUnheard = status === unanswered && hasJoined;
    say(isUnheard ? `There is no connection, so ${topic} may list you for a while. You will not join again.` : "You left.");
    hasLeftUnheard = isUnheard;
  });
};

// With a token the gateway accepts only the name that is in it.
function nameInToken() {
  try {
    const bytes = Uint8Array.from(atob(token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/")), (c) => c.charCodeAt(0));
    // An integer may have more digits than a number holds.
    const digits = (value, context) => context?.source ?? (Number.isSafeInteger(value) ? String(value) : undefined);
    return JSON.parse(new TextDecoder().decode(bytes), (_, value, context) => typeof value === "number" ? digits(value, context) : value).sub;
  } catch {
    return undefined;
  }
}
const known = token ? nameInToken() : undefined;
$("name").readOnly = typeof known === "string";
$("name").value = $("name").readOnly ? known : recall("name") ?? `guest-${Math.floor(Math.random() * 900 + 100)}`;
if (!$("name").readOnly) remember("name", $("name").value);
