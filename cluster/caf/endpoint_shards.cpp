// The endpoint and the shards of its node.
#include "cluster/caf/endpoint.hpp"
#include "cluster/wire/dispatch.hpp"
#include "cluster/wire/frame.hpp"
#include "cluster/wire/packet.hpp"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

namespace rollcall::cluster {

// -- frames -------------------------------------------------------------------

void endpoint::take_shard(const attach_shard& x) {
  if (!x.handle || x.tracker.name.empty() || stopped_) return;
  auto& entries = shards_[x.tracker.name];
  const auto old = std::find_if(entries.begin(), entries.end(),
                                [&](const shard_entry& e) { return e.shard == x.shard; });
  if (old != entries.end()) {
    old->watch.dispose();
    entries.erase(old);
  }
  entries.push_back({x.shard, x.tracker, x.handle, {}});
  if (!x.outlives_exit) entries.back().watch = compat::monitor(this, x.handle, down_handler_);
  std::sort(entries.begin(), entries.end(),
            [](const shard_entry& a, const shard_entry& b) { return a.shard < b.shard; });
  tell_trackers();
  if (mesh_ == nullptr) return;
  for (const auto& peer : mesh_->peers())
    if (peer.state == peer_state::up) compat::send(this, x.handle, link_news(peer.name, true));
}

void endpoint::drop_shard(const std::string& tracker, const caf::actor_addr& shard) {
  const auto i = shards_.find(tracker);
  if (i == shards_.end()) return;
  std::erase_if(i->second, [&](shard_entry& e) {
    if (e.handle != shard) return false;
    e.watch.dispose();
    return true;
  });
  if (i->second.empty()) shards_.erase(i);
}

/// The machine compares, and sends peers only changes.
void endpoint::tell_trackers() {
  if (mesh_ == nullptr || stopped_) return;
  mesh::trackers_changed x;
  for (const auto& [tracker, entries] : shards_) x.trackers.push_back(entries.front().about);
  step(x);
}

link_changed endpoint::link_news(const std::string& node, bool up) const {
  const auto remote = remotes_.find(mesh_->link_to(node));
  return {node, up, mesh_->life_of(node), false,
          remote != remotes_.end() && remote->second.knows_keys};
}

void endpoint::tell_shards(const std::string& node, bool up) {
  const auto message = caf::make_message(link_news(node, up));
  for (const auto& [tracker, entries] : shards_)
    for (const auto& e : entries) compat::send(this, e.handle, message);
}

/// Bytes of an unfinished message are a sign of life, for the link and for the shards.
void endpoint::on_bytes_arriving(const std::string& node) {
  if (mesh_ == nullptr || stopped_ || !mesh_->heard(mesh_->link_to(node), now())) return;
  const auto message = caf::make_message(link_changed{node, true, mesh_->life_of(node), true});
  for (const auto& [tracker, entries] : shards_)
    for (const auto& e : entries) compat::send(this, e.handle, message);
}

void endpoint::on_shard_behind(const shard_behind& x) {
  const auto entries = shards_.find(x.tracker);
  if (entries == shards_.end()) return;
  const auto entry = std::find_if(entries->second.begin(), entries->second.end(),
                                  [&](const shard_entry& e) { return e.shard == x.shard; });
  if (entry == entries->second.end() || entry->behind == x.peers) return;
  const auto reported = peers_behind();
  entry->behind = x.peers;
  for (const auto& node : x.peers)
    if (!reported.contains(node) && mesh_log_.allows(now()))
      tell({cluster_event_kind::warning, node, {}, errc::timed_out, describe_behind(node)});
}

std::set<std::string> endpoint::peers_behind() const {
  std::set<std::string> result;
  for (const auto& [tracker, entries] : shards_)
    for (const auto& e : entries) result.insert(e.behind.begin(), e.behind.end());
  return result;
}

std::string endpoint::describe_behind(const std::string& node) {
  return "this node is behind " + printable(node, 64)
         + " and shows outdated presences for it: check the bandwidth and MTU between the two "
           "nodes, and whether the tracker has reached a limit";
}

const caf::actor* endpoint::find_shard(std::string_view tracker, std::uint32_t shard) const {
  const auto i = shards_.find(tracker);
  if (i == shards_.end()) return nullptr;
  const auto& entries = i->second;
  // Usually the whole pool is attached, and the index of a shard is its number.
  if (shard < entries.size() && entries[shard].shard == shard) return &entries[shard].handle;
  const auto e = std::find_if(entries.begin(), entries.end(),
                              [&](const shard_entry& y) { return y.shard == shard; });
  return e == entries.end() ? nullptr : &e->handle;
}

const caf::actor* endpoint::receiver_of(const envelope& x, std::string_view from,
                                        std::size_t messages) {
  const auto b = blocked_.find(from);
  if (b != blocked_.end() && b->second.in) {
    stats_.dropped_blocked += messages;
    return nullptr;
  }
  const auto* shard = find_shard(x.tracker, x.shard);
  if (shard == nullptr) stats_.dropped_no_shard += messages;
  return shard;
}

void endpoint::send_out(const send_frame& x) {
  if (x.bytes == nullptr) return;
  const auto packet = [&x] {
    return pack(packet_kind::frame, encode(envelope{x.tracker, x.shard, *x.bytes}));
  };
  if (byes_.has_peers() && peek_kind(*x.bytes) == frame_kind::bye) byes_.add(packet());
  caf::message packed;
  for (const auto& to : x.to) {
    const auto i = remotes_.find(mesh_ == nullptr ? 0 : mesh_->link_to(to));
    if (i == remotes_.end()) {
      ++stats_.dropped_no_link;
      continue;
    }
    const auto b = blocked_.find(to);
    if (b != blocked_.end() && b->second.out) {
      ++stats_.dropped_blocked;
      continue;
    }
    if (packed.empty()) packed = caf::make_message(packet());
    ++stats_.frames_out;
    stats_.bytes_out += x.bytes->size();
    compat::send(this, i->second.handle, packed);
  }
}

void endpoint::on_frame(channel_id channel, std::string& bytes) {
  if (!mesh_->heard(channel, now())) {
    ++stats_.dropped_unknown;
    return;
  }
  const auto x = decode_envelope(std::string_view{bytes}.substr(1));
  if (x.code != errc::none) {
    ++stats_.dropped_unknown;
    return;
  }
  const auto node = mesh_->node_of(channel);
  const auto* shard = receiver_of(x.envelope, node);
  if (shard == nullptr) return;
  ++stats_.frames_in;
  stats_.bytes_in += x.envelope.payload.size();
  frame_received out{std::string{node}, {}};
  // The payload is usually at the end: then it is not copied.
  const auto at = static_cast<std::size_t>(x.envelope.payload.data() - bytes.data());
  const auto size = x.envelope.payload.size();
  bytes.resize(at + size);
  bytes.erase(0, at);
  out.bytes = std::move(bytes);
  compat::send(this, *shard, std::move(out));
}

// -- messages to a topic ------------------------------------------------------
//
// Messages to a topic: one over each link to a node with actors in the topic.
//
// CAF has no backpressure: messages to a peer that does not read wait in our memory. So
// peers acknowledge the bytes that they delivered to their shards, and a peer with more
// unacknowledged bytes than the limit is sent nothing.

namespace {

constexpr std::size_t basp_header_bytes = 48; // with the type and length of a string

/// The packets for one peer. The next peer usually gets the same ones.
struct packed_route {
  std::vector<std::uint32_t> messages{};
  bool reads_batches = false;
  bool defers_ack = false;
  std::vector<caf::message> packets{};
  std::size_t overhead = 0; ///< the bytes on the wire besides the payloads
};

void pack_route(packed_route& route, const send_dispatch& x, std::span<const dispatch_view> all) {
  std::vector<std::string_view> payloads;
  payloads.reserve(route.messages.size());
  for (const auto i : route.messages) payloads.push_back(all[i].payload);
  for (auto& packet : pack_dispatches({x.tracker, x.shard, {}, x.stamp, route.defers_ack}, payloads,
                                      route.reads_batches)) {
    route.overhead += basp_header_bytes + packet.size();
    route.packets.push_back(caf::make_message(std::move(packet)));
  }
  for (const auto payload : payloads) route.overhead -= payload.size();
}

} // namespace

dispatched endpoint::dispatch(const send_dispatch& x) {
  dispatched result;
  if (mesh_ == nullptr || stopped_) return result;
  const auto all = split_dispatches(x.batch);
  packed_route packed;
  for (const auto& [node, messages] : x.routes) {
    auto& sent = result.sent.emplace_back();
    const auto remote = remotes_.find(mesh_->link_to(node));
    const auto b = blocked_.find(node);
    if (remote == remotes_.end() || (b != blocked_.end() && b->second.out)) continue;
    auto& peer = remote->second;
    std::vector<std::uint32_t> taken;
    for (const auto i : messages) {
      const bool has_room =
          !peer.replies.must_wait(all[i], x.max_backlog)
          && peer.backlog.take(all[i].payload.size(), x.max_backlog, setup_.guard->max_write_queue);
      if (has_room) taken.push_back(i);
      const bool waits =
          !has_room && reply_queue::is_reply(all[i])
          && peer.replies.push({x.tracker, x.shard, {}, x.stamp}, all[i], x.max_backlog, now());
      sent.push_back(has_room || waits);
    }
    if (taken.empty()) {
      send_replies(peer, now());
      continue;
    }
    const bool defers_ack = peer.knows_keys && peer.backlog.defer_ack(x.max_backlog);
    if (packed.messages != taken || packed.defers_ack != defers_ack
        || packed.reads_batches != peer.reads_batches) {
      packed = {std::move(taken), peer.reads_batches, defers_ack};
      pack_route(packed, x, all);
    }
    peer.backlog.add_overhead(packed.overhead);
    for (const auto& packet : packed.packets) compat::send(this, peer.handle, packet);
    send_replies(peer, now());
  }
  return result;
}

void endpoint::send_replies(peer_handle& peer, instant time) {
  while (const auto x = peer.replies.pop(peer.backlog, time)) {
    const std::string_view payload = x->payload;
    auto packets =
        pack_dispatches({x->tracker, x->shard, {}, x->stamp}, {&payload, 1}, peer.reads_batches);
    peer.backlog.add_overhead(basp_header_bytes + packets.front().size() - payload.size());
    compat::send(this, peer.handle, std::move(packets.front()));
  }
}

void endpoint::on_dispatch(channel_id channel, const opened_packet& packet) {
  const auto [code, to] = decode_envelope(packet.body);
  auto messages = unpack_dispatches(packet.kind, to.payload);
  if (!mesh_->heard(channel, now()) || code != errc::none || !messages) {
    ++stats_.dropped_unknown;
    return;
  }
  // Acknowledge them in any case.
  if (const auto i = remotes_.find(channel); i != remotes_.end()) {
    auto& owed = i->second.unacknowledged;
    owed += messages->payload_bytes;
    if (!to.defers_ack)
      compat::send(this, i->second.handle,
                   pack_number(packet_kind::dispatch_done, std::exchange(owed, 0)));
  }
  std::string from{mesh_->node_of(channel)};
  if (const auto* shard = receiver_of(to, from, messages->count))
    return compat::send(this, *shard,
                        dispatches_received{std::move(messages->batch), messages->count,
                                            std::move(from), std::string{to.stamp}});
  if (find_shard(to.tracker, to.shard) != nullptr || !drops_log_.allows(now())) return;
  tell({cluster_event_kind::warning,
        std::move(from),
        {},
        errc::shutting_down,
        "dispatched messages were dropped, because the tracker " + printable(to.tracker, 64)
            + " has stopped on this node"});
}

void endpoint::on_dispatch_done(channel_id channel, std::string_view body) {
  const auto size = read_number(body);
  const auto i = remotes_.find(channel);
  if (!size || i == remotes_.end()) return;
  i->second.backlog.done(*size);
  send_replies(i->second, now());
  stop_unless_replies_wait();
}

// -- handles of remote actors -------------------------------------------------
//
// Resolves handles of actors that other nodes track.
//
// The request goes over the link to the node that tracks the actor, and the response has a
// handle of that node: no third node is involved. The messages consist of types that CAF
// itself registers, and a handle is sent in a message of its own, so that the checker
// (cluster/wire/basp_check.hpp) can verify that the handle belongs to the peer.

using namespace std::chrono_literals;

namespace {

// Time limit of a request; later responses are ignored.
constexpr auto patience = 10s;

} // namespace

/// A request of one of our shards: asks the other node. It ends with the last response, with the
/// link, or after the time limit.
caf::result<resolved> endpoint::resolve(const resolve_remote& x) {
  if (x.who.size() > max_resolved) return make_error(errc::limit_reached);
  const auto channel = mesh_ == nullptr ? 0 : mesh_->link_to(x.node);
  const auto i = remotes_.find(channel);
  if (i == remotes_.end() || stopped_) return make_error(errc::unreachable);
  if (x.who.empty()) return resolved{};
  auto promise = compat::make_promise<resolved>(this);
  const auto id = ++last_resolve_;
  resolves_.emplace(id, open_resolve{channel, promise, x.who.size()});
  resolves_.at(id).result.handles.resize(x.who.size());
  const auto on_error = [this, id](const caf::error& why) {
    const auto code = code_of(why) == errc::limit_reached ? errc::limit_reached : errc::unreachable;
    if (auto open = resolves_.extract(id)) open.mapped().promise.deliver(make_error(code));
  };
  for (std::size_t k = 0; k < x.who.size(); ++k) {
    const auto on_handle = [this, id, k](const caf::strong_actor_ptr& handle) {
      if (!resolves_.contains(id)) return; // It has already failed.
      auto& open = resolves_.at(id);
      open.result.handles[k] = handle;
      if (--open.missing != 0) return;
      open.promise.deliver(std::move(open.result));
      resolves_.erase(id);
    };
    const auto& who = x.who[k];
    auto query = caf::make_message(x.tracker, who.actor, who.life.start_us, who.life.salt);
    compat::request(this, i->second.handle, patience, std::move(query)).then(on_handle, on_error);
  }
  return promise;
}

/// The link is lost: there will be no response.
void endpoint::end_resolves(channel_id channel) {
  for (auto& [id, open] : resolves_)
    if (open.channel == channel) open.promise.deliver(make_error(errc::unreachable));
  std::erase_if(resolves_, [channel](const auto& x) { return x.second.channel == channel; });
}

/// A request of another node: asks our shards. Responds with null if none tracks the actor.
caf::result<caf::strong_actor_ptr>
endpoint::on_resolve(const std::string& tracker, std::uint64_t actor, const incarnation& life) {
  const auto entries = shards_.find(tracker);
  if (channels_.count(known_sender(current_sender()).get()) == 0 || entries == shards_.end()
      || entries->second.empty() || stopped_)
    return caf::strong_actor_ptr{};
  const auto is_full = [this](const shard_entry& x) {
    return *x.open_resolves >= setup_.max_open_resolves;
  };
  if (std::any_of(entries->second.begin(), entries->second.end(), is_full)) {
    if (resolves_log_.allows(now()))
      tell({cluster_event_kind::warning,
            {},
            {},
            errc::limit_reached,
            "other nodes send resolve requests faster than the tracker " + printable(tracker, 64)
                + " can answer them, so their calls fail: resolve fewer actors at once, and check "
                  "that no handler of the tracker blocks"});
    return make_error(errc::limit_reached);
  }
  struct search {
    caf::typed_response_promise<caf::strong_actor_ptr> promise;
    std::size_t missing;
    caf::strong_actor_ptr found{};
  };
  const auto all = std::make_shared<search>(
      search{compat::make_promise<caf::strong_actor_ptr>(this), entries->second.size()});
  // The peer has the time limit. One here would end the request while it is still in the mailbox.
  for (const auto& entry : entries->second) {
    const auto add = [all, open = entry.open_resolves](const resolved& x) {
      --*open;
      if (!x.handles.empty() && x.handles[0]) all->found = x.handles[0];
      if (--all->missing == 0) all->promise.deliver(std::move(all->found));
    };
    compat::request(this, entry.handle, caf::infinite, find_actors{{{actor, life}}})
        .then(add, [add](const caf::error&) { add({}); }); // a shard that has ended tracks nobody
    ++*entry.open_resolves;
  }
  return all->promise;
}

} // namespace rollcall::cluster
