import { address, banText, get, token, whyNoSocket } from "./gateway.js";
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
    const why = await whyNoSocket(wasOpen);
    if (!socket.open) socketProblem = why;
  }
  if (heard) look();
};
const room = new Room(socket);

// -- rooms -----------------------------------------------------------------------------

let mostRooms = firstRooms, ordered = { at: 0, topics: [] };
const noRoom = element("li", "none");
const roomRows = new Rows($("topics"), (topic) => {
  const row = { item: element("li"), button: element("button"), people: element("span", "number") };
  row.button.type = "button";
  row.button.append(element("span", "", topic), row.people);
  row.button.onclick = () => { remember("room", topic); choose(topic); };
  row.item.append(row.button);
  return row;
}, (row, { topic, keys }) => {
  if (topic === room.topic) row.button.setAttribute("aria-current", "true");
  else row.button.removeAttribute("aria-current");
  setText(row.people, keys.toLocaleString());
});

// The fullest first. The order is kept for a while: else rows would move away from a pointer.
function inOrder(all) {
  const known = new Map(ordered.topics.map((topic, i) => [topic, i]));
  if (Date.now() - ordered.at > orderFor) ordered.at = Date.now();
  else all = [...all].sort((a, b) => (known.get(a.topic) ?? Infinity) - (known.get(b.topic) ?? Infinity) || 0);
  ordered.topics = all.map((x) => x.topic);
  return all;
}

async function lookAtRooms() {
  const prefix = $("search").value;
  const { fullest, topics } = await roomsOf(prefix, mostRooms);
  if (prefix !== $("search").value) return null;
  if (!room.topic && fullest.length > 0) choose(fullest[0].topic);
  showRooms(prefix, fullest, topics);
  return prefix ? null : topics;
}

function showRooms(prefix, fullest, topics) {
  roomRows.show(inOrder(fullest).map((x) => [x.topic, x]));
  setText(noRoom, prefix ? "No room begins like that." : "None yet.");
  if (fullest.length === 0) $("topics").append(noRoom);
  else noRoom.remove();
  $("search").hidden = !prefix && topics <= 8;
  $("more-topics").hidden = fullest.length >= topics;
}

const reorder = () => { ordered.at = 0; lookAtRooms().catch(() => {}); };
$("search").oninput = reorder;
$("more-topics").onclick = () => { mostRooms *= 3; reorder(); };

function choose(topic) {
  if (room.topic === topic) return;
  if (room.channel && room.channel !== mine) room.channel.leave();
  room.open(mine?.topic === topic ? mine : listen(topic));
  if (!mine) $("topic").value = topic;
  lookAtRooms().catch(() => {});
}

// -- the whole: once in two seconds -------------------------------------------------------

let rooms = null, heard = null, looking = false;

const health = (look, text) => { setClass($("health"), look); setText($("health"), text); };

function showCluster(cluster) {
  const wrong = problems(cluster);
  if (socketProblem !== null) wrong.set("This page", `it has no connection${socketProblem && ` (${socketProblem})`}. It tries again, and reads the list every two seconds meanwhile.`);
  showProblems(wrong);
  showNodes(cluster, wrong);
  plot(cluster);
  const up = cluster.nodes.filter((x) => x.status === "up").length;
  if (socketProblem !== null) health("bad", "Not connected");
  else if (wrong.size > 0) health("warn", count(wrong.size, "thing needs attention", "things need attention"));
  else health("good", up === 1 ? "1 node, up" : `All ${up} nodes up`);
  const people = cluster.keys === undefined ? count(cluster.here, "connection", "connections") : count(cluster.keys, "person", "people");
  if (cluster.here === 0) setText($("summary"), "Nobody is here yet");
  else setText($("summary"), `${people} here${rooms ? `, in ${count(rooms, "room", "rooms")}` : ""}`);
  if (!room.topic) nobodyYet(cluster);
}

function nobodyYet({ here }) {
  setText($("nobody"), token && rooms === 0 && here > 0 ? "There is no room with people that your token lets you see." : "Nobody is in any room. Join one, and open this page in a second tab.");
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
  try {
    const [cluster, number] = await Promise.all([get("api/cluster"), lookAtRooms()]);
    rooms = number ?? rooms;
    heard = new Date();
    document.body.classList.remove("stale", "refused");
    $("refusal").hidden = true;
    showCluster(cluster);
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
    if (channel && !room.topic) room.open(channel, page);
    if (channel) $("topic").value = channel.topic;
    showRooms("", fullest, topics);
    rooms = topics;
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

const say = (text) => setText($("join-state"), text);
const sayNoConnection = () => say(`There is no connection. When it is back, you will be ${mine.payload.meta.status} in ${mine.topic}.`);

function whyOut(topic, status, response) {
  if (response.reason === "banned") return banText(response, topic);
  const why = response.message ?? response.reason;
  if (status === "error") return `You are not in ${topic}: ${why}.`;
  return why ? `You are no longer in ${topic}: ${why}.` : `The backend has removed you from ${topic}.`;
}

// Leave keeps its place and the focus, or a second click or key press would hit Join.
function setMine(channel) {
  mine = channel;
  $("leave").setAttribute("aria-disabled", !mine);
  setText($("enter"), mine ? "Update" : "Join");
}

// The gateway has one channel of a topic for this page: the list follows the own one while it is
// there, and goes on by itself after that.
function goOut(done) {
  const left = mine;
  setMine(null);
  left?.leave(done);
  if (left && room.channel === left) room.open(listen(left.topic));
}

$("join").onsubmit = (e) => {
  e.preventDefault();
  const topic = $("topic").value.trim(), key = $("name").value.trim(), meta = { status: $("status").value };
  if (!topic || !key) return say("Give a room and a name.");
  remember("room", topic);
  if (!$("name").readOnly) remember("name", key);
  if (mine && mine.topic === topic && mine.payload.key === key) return update(mine, meta);
  goOut();
  if (room.channel && room.topic !== topic) room.channel.leave();
  const channel = socket.channel(topic, { key, meta, track: true });
  setMine(channel);
  channel.onstatus = (status, response) => {
    if (mine !== channel || status === unanswered) return;
    if (status === "ok") {
      channel.hasJoined = true;
      return say(`You are in ${topic} as ${key}.`);
    }
    say(whyOut(topic, status, response));
    goOut();
  };
  if (socket.open) say("Joining…"); else sayNoConnection();
  room.open(channel);
  channel.join();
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
  const { topic, hasJoined } = mine;
  say("Leaving…");
  goOut((status) => {
    if (mine) return;
    say(status === unanswered && hasJoined ? `There is no connection, so ${topic} may list you for a while. You will not join again.` : "You left.");
  });
};

// With a token the gateway accepts only the name that is in it.
function nameInToken() {
  try {
    const bytes = Uint8Array.from(atob(token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/")), (c) => c.charCodeAt(0));
    return JSON.parse(new TextDecoder().decode(bytes)).sub;
  } catch {
    return undefined;
  }
}
const known = token ? nameInToken() : undefined;
$("name").readOnly = typeof known === "string";
$("name").value = $("name").readOnly ? known : recall("name") ?? `guest-${Math.floor(Math.random() * 900 + 100)}`;
if (!$("name").readOnly) remember("name", $("name").value);
