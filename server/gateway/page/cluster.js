// The nodes, what is wrong with them, and the plot of joins and leaves.
import { element, Rows, setClass, setText } from "./rows.js";
import { count } from "./room.js";

const $ = (id) => document.getElementById(id);

// Returns a text for each node that somebody should look at. Of several reasons the first one says most.
export function problems({ nodes, peers = [], kept_out = [] }) {
  const all = new Map();
  const add = (name, text) => { if (!all.has(name)) all.set(name, text); };
  for (const { name, reason } of kept_out) add(name, reason);
  for (const { name, address, warning } of peers) if (warning) add(name || address, warning);
  for (const { name, status, presences } of nodes) {
    if (status !== "down") continue;
    const why = peers.find((x) => x.name === name)?.reason;
    const hidden = presences ? ` Its ${count(presences, "presence is", "presences are")} not counted.` : "";
    add(name, `it is down${why ? ` (${why})` : ""}.${hidden}`);
  }
  for (const { name, address, state, reason } of peers) if (state !== "up" && reason) add(name || address, `no connection: ${reason}`);
  return all;
}

const problemRows = new Rows($("attention"), (name) => {
  const row = { item: element("li"), text: element("span") };
  row.item.append(element("b", "", name), ": ", row.text);
  return row;
}, (row, text) => setText(row.text, text));

export function showProblems(all) {
  problemRows.show([...all]);
  $("attention").hidden = all.size === 0;
}

const nodeRows = new Rows($("nodes"), (name) => {
  const row = { item: element("li"), state: element("span", "state"), here: element("span", "number") };
  row.item.append(element("b", "", name), row.state, row.here);
  return row;
}, (row, { status, presences, wrong }) => {
  setClass(row.item, status === "down" ? "bad" : wrong ? "warn" : "good");
  setText(row.state, status === "up" && wrong ? "up, see above" : status);
  setText(row.here, status === "down" || presences === undefined ? "" : presences.toLocaleString());
  row.here.title = presences === undefined ? "" : count(presences, "presence", "presences");
});

// Nodes that are refused, or not reached, are no part of the list of the tracker.
export function showNodes({ nodes, peers = [] }, wrong) {
  const known = new Set(nodes.map((x) => x.name));
  const others = peers.filter((x) => x.name && !known.has(x.name) && wrong.has(x.name)).map(({ name }) => ({ name, status: "not here" }));
  nodeRows.show([...nodes, ...others].map((x) => [x.name, { ...x, wrong: wrong.has(x.name) }]));
}

// -- joins and leaves in a second ----------------------------------------------------

const shown = 60; // two minutes
const rates = { joins: [], leaves: [] };
let last = null;

const line = (values, most) => values.map((v, i) =>
  `${i === 0 ? "M" : "L"}${(600 * (i + shown - values.length)) / (shown - 1)},${116 - (v / most) * 110}`).join("");

export function plot({ joins, leaves }) {
  const now = performance.now(), before = last;
  last = { now, joins, leaves };
  if (!before) return;
  const passed = (now - before.now) / 1000;
  for (const name of ["joins", "leaves"]) {
    const rate = Math.max(0, (last[name] - before[name]) / passed);
    rates[name].push(rate);
    if (rates[name].length > shown) rates[name].shift();
    setText($(`${name}-now`), rate < 10 ? rate.toFixed(1) : Math.round(rate).toLocaleString());
  }
  const most = Math.max(1, ...rates.joins, ...rates.leaves);
  for (const name of ["joins", "leaves"]) $(`plot-${name}`).setAttribute("d", line(rates[name], most));
}

export function breakPlot() { last = null; }
