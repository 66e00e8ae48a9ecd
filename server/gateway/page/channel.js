// Phoenix Channels, protocol 2.0.0, as much as this page needs: one socket that comes
// back by itself, channels on it, and the list of who is present in a channel.

const firstWait = 500, longestWait = 10_000, beat = 30_000;
// A heartbeat that takes longer makes the connection doubtful. It is less than the time between two checks.
const promptAnswer = 1500;
// A doubtful connection is replaced after so many answers by HTTP. A long list on a slow line needs more.
const firstChances = 3, mostChances = 24;

// The status of a push that the gateway has not answered, because there is no connection.
export const unanswered = "unanswered";

export class Socket {
  constructor(url) {
    Object.assign(this, { url, channels: new Map(), replies: new Map(), ref: 0, wait: firstWait, chances: firstChances });
    this.doubtful = false; // The connection may be lost, and no heartbeat has been answered since.
    this.onstate = () => {}; // (open)
    this.onalive = () => {}; // It is no longer doubtful.
    this.connect();
  }

  connect() {
    const ws = this.ws = new WebSocket(this.url);
    Object.assign(this, { askedAt: null, missed: 0 });
    ws.onopen = () => {
      Object.assign(this, { wait: firstWait, missed: 0 });
      this.onstate(true);
      this.timer = setInterval(() => this.beat(), beat);
      for (const channel of this.channels.values()) channel.rejoin();
      if (this.doubtful) this.ask();
    };
    ws.onmessage = (e) => this.take(JSON.parse(e.data));
    ws.onclose = () => this.closed();
  }

  // A connection whose network is lost stays open, and silent, for many minutes.
  beat() {
    if (this.askedAt !== null && Date.now() - this.askedAt > beat - promptAnswer) this.giveUp();
    else this.ask();
  }

  ask() {
    if (!this.open) return;
    if (this.askedAt !== null) {
      if (Date.now() - this.askedAt > promptAnswer) this.doubt();
      return;
    }
    this.askedAt = Date.now();
    this.push(null, "phoenix", "heartbeat", {}, (status) => {
      if (status === unanswered) return;
      const { doubtful } = this;
      Object.assign(this, { askedAt: null, missed: 0, doubtful: false });
      if (doubtful) this.onalive();
    });
  }

  doubt() { this.doubtful ||= this.open; }

  // The gateway answers by HTTP, so a connection that stays silent is lost.
  onReachable() {
    const silent = this.open ? this.doubtful : this.ws.readyState === WebSocket.CONNECTING;
    if (!silent || ++this.missed < this.chances) return;
    this.chances = Math.min(2 * this.chances, mostChances);
    this.giveUp();
  }

  giveUp() {
    this.doubt();
    this.ws.onopen = this.ws.onmessage = this.ws.onclose = null;
    this.ws.close();
    this.closed();
  }

  closed() {
    clearInterval(this.timer);
    for (const channel of this.channels.values()) channel.people = null; // the state comes again
    this.onstate(false);
    for (const reply of this.replies.values()) reply(unanswered);
    this.replies.clear();
    setTimeout(() => this.connect(), this.wait * (0.5 + Math.random() / 2));
    this.wait = Math.min(this.wait * 2, longestWait);
  }

  get open() { return this.ws.readyState === WebSocket.OPEN; }

  push(joinRef, topic, event, payload, reply) {
    if (!this.open) return reply?.(unanswered);
    const ref = String(++this.ref);
    if (reply) this.replies.set(ref, reply);
    this.ws.send(JSON.stringify([joinRef, ref, topic, event, payload]));
  }

  take([joinRef, ref, topic, event, payload]) {
    if (event === "phx_reply") {
      this.replies.get(ref)?.(payload.status, payload.response);
      this.replies.delete(ref);
      return;
    }
    const channel = this.channels.get(topic);
    if (channel && (joinRef === null || joinRef === channel.joinRef)) channel.take(event, payload);
  }

  channel(topic, payload) {
    const channel = new Channel(this, topic, payload);
    this.channels.get(topic)?.leave();
    this.channels.set(topic, channel);
    return channel;
  }
}

const without = (metas, gone) => {
  const refs = new Set(gone.map((m) => m.phx_ref));
  return metas.filter((m) => !refs.has(m.phx_ref));
};

export class Channel {
  // `people`: key -> metas; null while they are unknown, and in a topic that is too large to be listed.
  constructor(socket, topic, payload) {
    Object.assign(this, { socket, topic, payload, people: null, large: false, banned: false });
    this.onsync = () => {}; // (joined, left): pairs of key and metas
    this.onstatus = () => {};
  }

  join() { if (this.socket.open) this.rejoin(); return this; }

  get current() { return this.socket.channels.get(this.topic) === this; }

  rejoin() {
    this.banned = false;
    this.joinRef = String(this.socket.ref + 1);
    this.socket.push(this.joinRef, this.topic, "phx_join", this.payload, (status, response) => this.onstatus(status, response));
  }

  leave(done) {
    if (!this.current) return done?.("ok");
    this.socket.channels.delete(this.topic);
    this.socket.push(this.joinRef, this.topic, "phx_leave", {}, done);
  }

  update(meta, done) { this.socket.push(this.joinRef, this.topic, "update", meta, done); }

  take(event, payload) {
    if (event === "presence_state") {
      this.socket.chances = firstChances;
      this.people = new Map();
      for (const key in payload) this.people.set(key, payload[key].metas);
      this.large = false;
      this.onsync([], []);
    } else if (event === "presence_diff" && this.people) {
      this.change(payload);
    } else if (event === "presence_count") {
      this.people = null;
      this.large = true;
      this.onsync([], []);
    } else if (event === "phx_close" || event === "phx_error") {
      this.people = null;
      this.banned = payload.reason === "banned";
      this.onstatus(event, payload);
      this.onsync([], []);
      if (event === "phx_error") this.rejoinLater();
    }
  }

  rejoinLater() {
    const { joinRef } = this;
    setTimeout(() => {
      if (this.current && this.joinRef === joinRef) this.join();
    }, longestWait * (1 + Math.random()) / 4);
  }

  // Joins before leaves: an update is both, of one key.
  change({ joins, leaves }) {
    const joined = [], left = [];
    for (const [key, { metas }] of Object.entries(joins)) {
      const known = this.people.get(key);
      if (!known) joined.push([key, metas]);
      this.people.set(key, [...without(known ?? [], metas), ...metas]);
    }
    for (const [key, { metas }] of Object.entries(leaves)) {
      const rest = without(this.people.get(key) ?? [], metas);
      if (rest.length > 0) this.people.set(key, rest);
      else if (this.people.delete(key)) left.push([key, metas]);
    }
    this.onsync(joined, left);
  }
}
