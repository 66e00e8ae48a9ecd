// The people of one room. Where the socket gives the whole list, it follows each change. Else (a room
// of more than --max-listed, or no WebSocket) it is read by pages. Up to `byName` people are in order
// of name, more of them in order of key: so the first page, which comes alone, stays as it is when the
// others come.
import { describeBan, get, token } from "./gateway.js";
import { pageSize } from "./start.js";
import { describe, details, isolated, nameOf } from "./person.js";
import { element, Rows, setClass, setText } from "./rows.js";

const $ = (id) => document.getElementById(id);
const byName = 500, readAgain = 2000, firstRead = 400, drawAgain = 200;
const order = new Intl.Collator([], { numeric: true, sensitivity: "base" });

// What the search looks at. A page that does not have the whole list must ask the gateway, which can
// only find keys.
const searches = {
  names: { label: "Find by name or key", note: "", none: (text) => `No name or key here contains “${text}”.` },
  keys: {
    label: "Key begins with…",
    note: "This room is read in pages, so the search looks at the start of keys, not at names. Case matters.",
    none: (text) => `No key here begins with “${text}”.`,
  },
};
// "jose" finds "José".
const folded = (text) => text.normalize("NFD").replace(/[\u0300-\u036f]/g, "").toLowerCase();

export const count = (n, one, many) => `${n.toLocaleString()} ${n === 1 ? one : many}`;

function makePerson(key) {
  const row = {
    key, item: element("li"), fold: element("details"), summary: element("summary"), face: element("span", "face"),
    name: element("span", "name"), line: element("span", "line"), all: element("pre"),
  };
  row.face.setAttribute("aria-hidden", "true");
  row.name.dir = row.line.dir = "auto";
  row.summary.append(row.face, row.name, row.line);
  row.fold.append(row.summary, row.all);
  row.item.append(row.fold);
  row.fold.ontoggle = () => setText(row.all, row.fold.open ? details(key, row.metas) : "");
  return row;
}

function drawPerson(row, metas) {
  if (row.metas === metas) return;
  row.metas = metas;
  const x = describe(row.key, metas);
  // A long address wraps before its @.
  if (row.name.textContent !== x.name) row.name.replaceChildren(...x.name.split(/(?=@)/).flatMap((part) => [part, element("wbr")]));
  setText(row.line, x.line);
  setClass(row.line, `line ${x.colour}`);
  row.face.style.setProperty("--hue", x.hue);
  if (x.picture) {
    const image = row.face.firstElementChild ?? element("img");
    if (image.src !== x.picture) Object.assign(image, { src: x.picture, alt: "" });
    row.face.replaceChildren(image);
  } else {
    setText(row.face, x.initials);
  }
  if (row.fold.open) setText(row.all, details(row.key, metas));
}

// Returns pairs of key and metas.
function inOrder(people) {
  if (people.size > byName) return [...people.keys()].sort().map((key) => [key, people.get(key)]);
  return [...people].map(([key, metas]) => ({ name: nameOf(key, metas), key, metas }))
    .sort((a, b) => order.compare(a.name, b.name) || (a.key < b.key ? -1 : 1))
    .map(({ key, metas }) => [key, metas]);
}

export class Room {
  constructor(socket) {
    Object.assign(this, { socket, topic: null, channel: null, rows: new Rows($("people"), makePerson, drawPerson), news: [] });
    this.seen = new Promise((then) => { this.onseen = then; }); // somebody, or that there is nobody
    $("later").onclick = () => this.turn(+1);
    $("earlier").onclick = () => this.turn(-1);
    $("find").oninput = () => { this.restart(); this.refresh(); };
    setInterval(() => this.read(), readAgain);
  }

  // Shows who is in the topic of the channel, which may be joined already. `page`: the first people, if
  // they are known.
  open(channel, page) {
    const same = this.topic === channel.topic;
    Object.assign(this, { channel, topic: channel.topic });
    channel.onsync = (joined, left) => {
      if (this.channel !== channel) return;
      this.tell(joined, left);
      if (channel.people) this.drawSoon(); else this.read();
    };
    if (same) return;
    this.news = [];
    $("find").value = "";
    this.restart();
    setText($("topic-title"), this.topic);
    this.clear();
    if (channel.people) this.draw();
    else setTimeout(() => this.read(), firstRead);
    if (page && !channel.people && (page.next === null || page.keys > byName)) this.showPage(page);
  }

  clear() {
    for (const id of ["topic-count", "news", "find-note"]) setText($(id), "");
    $("nobody").hidden = $("pages").hidden = $("find").hidden = true;
    document.title = this.topic;
    this.rows.show([]);
  }

  refuse(text) {
    this.clear();
    this.empty(text);
  }

  restart() { this.first = 0; this.before = []; this.after = ""; this.next = null; }

  get live() { return this.socket.open && this.channel?.people; }

  refresh() { if (this.live) this.draw(); else this.read(); }

  turn(step) {
    if (this.live) this.first = Math.max(0, this.first + step * pageSize);
    else if (step < 0) Object.assign(this, this.before.pop());
    else {
      this.before.push({ first: this.first, after: this.after });
      Object.assign(this, { first: this.first + this.shown, after: this.next });
    }
    this.refresh();
    $("room").scrollIntoView({ block: "start" });
  }

  drawSoon() {
    this.timer ??= setTimeout(() => { this.timer = null; if (this.live) this.draw(); }, this.drawn ? drawAgain : 0);
  }

  draw() {
    this.drawn = true;
    const people = this.channel.people, wanted = folded($("find").value.trim());
    const all = inOrder(people);
    const found = wanted ? all.filter(([key, metas]) => folded(`${nameOf(key, metas)}\n${key}`).includes(wanted)) : all;
    if (this.first >= found.length) this.first = Math.max(0, Math.ceil(found.length / pageSize) - 1) * pageSize;
    let connections = 0;
    for (const metas of people.values()) connections += metas.length;
    this.show(found.slice(this.first, this.first + pageSize), {
      people: people.size, connections, found: found.length, more: this.first + pageSize < found.length,
    }, searches.names);
  }

  async read() {
    if (!this.topic || this.live || document.hidden) return;
    const { topic, after } = this, wanted = $("find").value.trim();
    let page;
    try {
      page = await get(`api/topics/${encodeURIComponent(topic)}?limit=${pageSize}&after=${encodeURIComponent(after)}&prefix=${encodeURIComponent(wanted)}`);
    } catch (refusal) {
      if (refusal.status !== 403) return; // of a silent gateway the whole page tells
      const text = refusal.code === "banned" ? await describeBan(refusal, topic)
        : token ? "Your token does not let you see who is in this room." : "You may not see who is in this room.";
      if (topic === this.topic && !this.live) this.refuse(text);
      return;
    }
    if (topic === this.topic && this.channel.banned) this.channel.rejoinLater(); // The ban is over.
    if (topic !== this.topic || after !== this.after || wanted !== $("find").value.trim() || this.live) return;
    this.showPage(page, wanted);
  }

  showPage(page, wanted = "") {
    const people = new Map();
    for (const { key, meta } of page.presences) people.set(key, [...(people.get(key) ?? []), meta]);
    this.next = page.next;
    this.show(page.next === null && !this.after ? inOrder(people) : [...people],
      { people: page.keys, connections: page.count, found: wanted ? null : page.keys, more: page.next !== null }, searches.keys);
  }

  show(rows, { people, connections, found, more }, search) {
    const wanted = $("find").value.trim();
    this.shown = rows.length;
    this.rows.show(rows);
    this.onseen();
    setText($("topic-count"), count(people, "person", "people") + (connections > people ? `, ${count(connections, "connection", "connections")}` : ""));
    document.title = `(${people.toLocaleString()}) ${this.topic}`;
    $("find").hidden = people <= pageSize && !$("find").value;
    $("find").placeholder = $("find").ariaLabel = search.label;
    setText($("find-note"), wanted ? search.note : "");
    $("pages").hidden = !more && this.first === 0;
    $("earlier").disabled = this.first === 0;
    $("later").disabled = !more;
    setText($("place"), `${(this.first + 1).toLocaleString()} to ${(this.first + rows.length).toLocaleString()}${found === null ? "" : ` of ${found.toLocaleString()}`}`);
    if (rows.length > 0) $("nobody").hidden = true;
    else this.empty(people === 0 ? "Nobody is here now. Whoever comes appears at once." : wanted ? search.none(isolated(wanted)) : "Nobody is left on this page.");
  }

  empty(text) {
    this.rows.show([]);
    setText($("nobody"), text);
    $("nobody").hidden = false;
  }

  // What comes within a second is said together.
  tell(joined, left) {
    for (const [key, metas] of joined) this.news.push(`${isolated(nameOf(key, metas))} joined.`);
    for (const [key, metas] of left) this.news.push(`${isolated(nameOf(key, metas))} left.`);
    if (this.news.length === 0) return;
    this.speaker ??= setTimeout(() => {
      const texts = this.news;
      Object.assign(this, { news: [], speaker: null });
      if (texts.length > 0) setText($("news"), texts.length > 3 ? `${texts.slice(0, 2).join(" ")} ${texts.length - 2} more came or went.` : texts.join(" "));
    }, 1000);
  }
}
