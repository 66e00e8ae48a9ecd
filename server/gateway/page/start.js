// What people are seen by: the connection, and the room that is open first. Both are under way
// before the rest of the page's scripts has come, since this file waits for no other.
import { address, get } from "./gateway.js";
import { Socket } from "./channel.js";
import { recall } from "./memory.js";

const url = address("socket/websocket?vsn=2.0.0");
export const socketPath = url.pathname.replace(/websocket$/, "");
url.protocol = url.protocol === "https:" ? "wss:" : "ws:";
export const socket = new Socket(url);

export const listen = (topic) => socket.channel(topic, { track: false }).join();
export const pageSize = 60; // people

// The fullest rooms. With `people`, also so many people of the first one.
export const roomsOf = (prefix, limit, people = 0) =>
  get(`api/fullest?limit=${limit}&prefix=${encodeURIComponent(prefix)}${people ? `&people=${people}` : ""}`);

// The gateway names this address in the header of the page, so browsers have the answer early. A
// refusal is for whoever asks.
export const mostRooms = 30;
export const first = roomsOf("", mostRooms, pageSize).then((rooms) => {
  const topic = recall("room") ?? rooms.first?.topic;
  // The user may have joined meanwhile, and a second channel would replace hers.
  return { rooms, channel: topic && socket.channels.size === 0 ? listen(topic) : null, page: topic === rooms.first?.topic ? rooms.first : undefined };
});
first.catch(() => {});
