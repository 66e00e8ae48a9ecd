// The gateway that sent this page. All paths are relative to it: a proxy may serve it under any
// prefix.

export const token = new URLSearchParams(location.search).get("token");

const here = new URL(".", location.href);

export function address(path) {
  const url = new URL(path, here);
  if (token) url.searchParams.set("token", token);
  return url;
}

// Why there is no answer. `status` is 0 if the gateway, or the way to it, is silent.
export class Refusal extends Error {
  constructor(status, code, message, expires) {
    super(message);
    Object.assign(this, { status, code, expires });
  }
}

// `place` is a room, or empty for all of them. `expires` counts milliseconds since 1970.
export const banText = ({ expires }, place = "") =>
  `You are banned${place && ` from ${place}`}${expires ? ` until ${new Date(expires).toLocaleString()}` : ""}.`;

const patience = 5000;

const whyNotReady = () => fetch(address("ready"), { signal: AbortSignal.timeout(500) })
  .then((reply) => reply.json()).then((x) => x.reason, () => "");

export async function get(path, options = {}) {
  let reply, text;
  try {
    reply = await fetch(address(path), { ...options, signal: AbortSignal.timeout(patience) });
    text = await reply.text();
  } catch (error) {
    // A starting gateway holds requests for longer.
    const reason = error.name === "TimeoutError" && await whyNotReady();
    throw reason ? new Refusal(503, "unavailable", reason) : new Refusal(0, "silent", "it does not answer");
  }
  let body = {};
  try {
    if (text) body = JSON.parse(text);
  } catch {
    throw new Refusal(reply.ok ? 502 : reply.status, "not_json", `something else answers in its place, with status ${reply.status}`);
  }
  if (!reply.ok) throw new Refusal(reply.status, body.error ?? "", body.message ?? `status ${reply.status}`, body.expires);
  return body;
}

// A refusal in a room does not say whether the ban is from that room or from all, but one of the totals does.
export const describeBan = (refusal, topic) => get("api/cluster").then(() => banText(refusal, topic),
  (general) => general.code === "banned" ? banText(general) : banText(refusal, topic));

// Browsers do not tell a page why its WebSocket was refused. A request that names the page's origin
// gets the reason.
export async function whyNoSocket(wasOpen) {
  try {
    await get("socket/websocket", { method: "OPTIONS" });
    return await whyNotReady() || (wasOpen ? "" : "a proxy lets no WebSocket through");
  } catch (refusal) {
    return refusal.status === 0 ? "" : refusal.message;
  }
}
