import { get, token, whyNoSocket } from "./gateway.js";
import { first, listen, mostRooms as firstRooms, roomsOf, socket, socketPath } from "./start.js";
import { breakPlot, plot, problems, showNodes, showProblems } from "./cluster.js";
import { count, Room } from "./room.js";
import { element, Rows, setClass, setText } from "./rows.js";

const $ = (id) => document.getElementById(id);
const askAgain = 2000, orderFor = 30_000;

// -- the socket ------------------------------------------------------------------------

setText($("socket-url"), socketPath);
let socketProblem = "";
socket.onstate = async (open, everOpen) => {
  if (open) socketProblem = "";
  else if (!everOpen) socketProblem = await whyNoSocket();
  else look();
};
const room = new Room(socket);

// -- rooms -----------------------------------------------------------------------------

let mostRooms = firstRooms, ordered = { at: 0, topics: [] };
const noRoom = element("li", "none");
const roomRows = new Rows($("topics"), (topic) => {
  const row = { item: element("li"), button: element("button"), people: element("span", "number") };
  row.button.type = "button";
  row.button.append(element("span", "", topic), row.people);
  row.button.onclick = () => choose(topic);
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
  if (socketProblem) wrong.set("This page", `is not told of changes, and reads the list every two seconds: ${socketProblem}.`);
  showProblems(wrong);
  showNodes(cluster, wrong);
  plot(cluster);
  const up = cluster.nodes.filter((x) => x.status === "up").length;
  if (wrong.size > 0) health("warn", count(wrong.size, "thing needs attention", "things need attention"));
  else health("good", up === 1 ? "1 node, up" : `All ${up} nodes up`);
  const people = cluster.keys === undefined ? count(cluster.here, "connection", "connections") : count(cluster.keys, "person", "people");
  if (cluster.here === 0) setText($("summary"), "Nobody is here yet");
  else setText($("summary"), `${people} here${rooms ? `, in ${count(rooms, "room", "rooms")}` : ""}`);
  if (!room.topic) nobodyYet();
}

function nobodyYet() {
  setText($("nobody"), token && rooms === 0 ? "There is no room with people that your token lets you see." : "Nobody is in any room. Join one, and open this page in a second tab.");
  $("nobody").hidden = false;
}

const refusals = {
  401: ["This gateway wants a token", "Open this page with a valid one: add ?token=… to its address."],
  403: ["This gateway refuses the page", ""],
};

// What is on the page stays, in grey, while the gateway is silent: nothing may look alive.
function showRefusal({ status, message }) {
  const known = refusals[status];
  document.body.classList.toggle("refused", Boolean(known));
  document.body.classList.toggle("stale", !known);
  $("refusal").hidden = false;
  breakPlot();
  if (known) {
    setText($("refusal-title"), token && status === 401 ? "This gateway does not accept the token" : known[0]);
    setText($("refusal-help"), known[1]);
    setText($("summary"), "");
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
    const { rooms: { fullest, topics, first: page }, channel } = await first;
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

// The gateway has one channel of a topic for this page: the list follows the own one while it is
// there, and goes on by itself after that.
function goOut() {
  const left = mine;
  mine = null;
  left?.leave();
  $("leave").hidden = true;
  setText($("enter"), "Join");
  if (left && room.channel === left) room.open(listen(left.topic));
}

$("join").onsubmit = (e) => {
  e.preventDefault();
  const topic = $("topic").value.trim(), key = $("name").value.trim(), meta = { status: $("status").value };
  if (!topic || !key) return say("Give a room and a name.");
  if (mine && mine.topic === topic && mine.payload.key === key) {
    mine.payload.meta = meta;
    mine.update(meta, (status, response) => say(status === "ok" ? `You are ${meta.status}.` : `Not changed: ${response?.reason}`));
    return;
  }
  goOut();
  if (room.channel && room.topic !== topic) room.channel.leave();
  const channel = mine = socket.channel(topic, { key, meta, track: true });
  channel.onstatus = (status, response) => {
    if (mine !== channel) return;
    if (status === "ok") {
      say(`You are in ${topic} as ${key}.`);
      $("leave").hidden = false;
      setText($("enter"), "Update");
    } else {
      say(`Not joined: ${response?.message ?? response?.reason ?? status}`);
      goOut();
    }
  };
  say(socket.open ? "" : "You join as soon as there is a connection.");
  room.open(channel);
  channel.join();
  reorder();
};
$("leave").onclick = () => {
  goOut();
  say("You left.");
  $("enter").focus(); // the button that had the focus is gone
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
$("name").value = typeof known === "string" ? known : `guest-${Math.floor(Math.random() * 900 + 100)}`;
$("name").readOnly = typeof known === "string";
