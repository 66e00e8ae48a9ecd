#include "phoenix/bridge.hpp"

#include "base/hash.hpp"

#include <algorithm>

namespace rollcall::phoenix {

namespace {

constexpr instant forget_after = std::chrono::minutes{20}; ///< replicas that are down for this time
/// A shard of Phoenix sends nothing while it collects its state, which may take more than a
/// `down_period`. So a linked replica that was asked for it may be silent for this many of them.
constexpr int periods_to_collect = 4;
constexpr std::size_t max_other_trackers = 16;

/// A node is connected before its application has started the shards, so they are asked until they
/// answer, soon at first. A large one may only be busy, and each question is more work for it: the
/// pauses double, up to the longest time that it may be silent. One that starts later than that
/// tells it by itself.
constexpr instant look_period{250};
constexpr instant first_complaint{10'000}, next_complaint{60'000};

/// A merge of Phoenix walks over all presences that are not its own, however small the delta. So
/// the next delta is sent when all replicas have merged the last one, and twice as much time has
/// passed: merges take at most a third of the time of a shard.
constexpr int pause_per_merge = 2;
constexpr instant least_pause{2};
/// A replica that does not answer delays the others no longer than this. A merge takes about 0.5 ms
/// for 1000 presences on an idle machine; this is twenty times as much.
instant patience(std::size_t held) {
  return instant{40} + instant{static_cast<std::int64_t>(held) / 100};
}

} // namespace

bridge::bridge(bridge_options o)
    : options_(std::move(o)), shards_(options_.pool_size), next_id_(options_.first_id) {}

void bridge::receive(const std::string& node, term&& forward, instant now, bridge_actions& out) {
  if (!forward.is_tuple(4) || !forward.items[0].is_atom("forward_to_local")
      || !forward.items[1].is(term::kind::binary))
    return;
  const auto& topic = forward.items[1].text;
  const auto number = shard_of_topic(options_.tracker, topic);
  if (!number) { // a message of the application, or of another tracker
    if (other_trackers_.size() < max_other_trackers)
      if (auto name = tracker_of_topic(topic)) other_trackers_.insert(std::move(*name));
    return;
  }
  if (*number >= shards_.size()) {
    ++counters_.other_shard;
    return;
  }
  auto m = read_message(std::move(forward.items[2]));
  if (!m) {
    ++counters_.unreadable;
    return;
  }
  counters_.unreadable += m->malformed;
  if (m->from.name == options_.self.name) {
    if (m->from.vsn == options_.self.vsn) return;
    ++counters_.name_clashes;
    out.clashes.push_back(m->from);
    return;
  }
  if (m->from.name != node) {
    ++counters_.unreadable;
    return;
  }
  auto* from = hear(*number, *m, now, out);
  if (from == nullptr) return;
  switch (m->what) {
  case message::kind::heartbeat:
  case message::kind::transfer_ack:
    return take_part(*number, *from, std::move(m->part), m->clock, now, out);
  case message::kind::transfer_req:
    return answer(*number, *from, m->ref, now, out);
  case message::kind::permdown:
    lose(*number, *from, out);
    shards_[*number].peers.erase(m->from.name);
    shards_[*number].open[node] = {now, now}; // the application may start again
    return;
  }
}

void bridge::connected(const std::string& node, instant now) {
  if (!complain_at_) complain_at_ = now + first_complaint;
  for (auto& s : shards_) s.open[node] = {now, now};
}

void bridge::link_up(const std::string& node, instant now, bridge_actions& out) {
  lost_links_.erase(node);
  connected(node, now);
  for (std::size_t i = 0; i < shards_.size(); ++i) {
    look_for(i, node, now, out);
    // Any other replica is greeted when it responds.
    const auto known = shards_[i].peers.find(node);
    if (known == shards_[i].peers.end()) continue;
    auto& p = known->second;
    p.state_in_flight = 0;
    if (p.up) greet(i, p, true, out);
    if (p.waits) ask(i, p, now, out);
  }
}

void bridge::link_down(const std::string& node, instant now, bridge_actions&) {
  lost_links_[node] = now;
  std::erase_if(ended_, [&](const auto& x) { return x.first == node; });
  for (auto& s : shards_) s.open.erase(node);
}

/// A replica without changes is silent for up to eleven broadcast periods. Its answer to this
/// request has no presences, since we do not know its vsn yet, but tells it.
void bridge::look_for(std::size_t number, const std::string& node, instant now,
                      bridge_actions& out) {
  shards_[number].open[node].asked = now;
  send(number, node, write_transfer_req(options_.self, next_ref(), {node, 0}), out);
}

void bridge::look_again(instant now, bridge_actions& out) {
  for (std::size_t i = 0; i < shards_.size(); ++i)
    for (auto& [node, x] : shards_[i].open) {
      // Without a first shard there are no others.
      if (i != 0 && shards_[0].open.contains(node)) continue;
      const auto most = std::max(look_period, periods_to_collect * options_.down_period);
      const auto pause = std::clamp(x.asked - x.since, look_period, most);
      if (now - x.asked >= pause) look_for(i, node, now, out);
    }
  if (!complain_at_ || now < *complain_at_) return;
  complain_at_ = now + next_complaint;
  const auto unheard =
      std::find_if(shards_.begin(), shards_.end(), [](const shard& s) { return !s.heard; });
  const bool linked = std::any_of(shards_.begin(), shards_.end(),
                                  [](const shard& s) { return !s.open.empty(); });
  if (unheard != shards_.end() && linked)
    out.unheard = static_cast<std::size_t>(unheard - shards_.begin());
}

void bridge::put(outgoing&& x) {
  const auto number = phash2(x.topic, static_cast<std::uint32_t>(shards_.size()));
  auto [entry, added] = shard_of_.try_emplace(x.id, out_entry{number, next_pid_});
  if (added) ++next_pid_;
  // Older nodes read only 15 bits of the first number.
  const erlang_pid who{options_.self.name, static_cast<std::uint32_t>(entry->second.pid & 0x7FFF),
                       static_cast<std::uint32_t>(entry->second.pid >> 15), options_.creation};
  auto& fields = x.meta.items;
  fields.insert(fields.end(), {atom("phx_ref"), phx_ref(x.ref, entry->second.pid)});
  if (!x.prev_ref.empty())
    fields.insert(fields.end(), {atom("phx_ref_prev"), phx_ref(x.prev_ref, entry->second.pid)});
  shards_[number].own.put(x.id, pid(who), binary(x.topic), binary(x.key), packed(x.meta));
}

/// A client removes every meta that has the `phx_ref` of a leave. So two copies of a presence must
/// differ in it: those of two bridges, and those from before and after the presence was hidden.
term bridge::phx_ref(const std::string& ref, std::uint64_t pid_number) const {
  return binary(ref + '.' + std::to_string(options_.self.vsn) + '.' + std::to_string(pid_number));
}

void bridge::remove(const std::string& id) {
  const auto x = shard_of_.find(id);
  if (x == shard_of_.end()) return;
  shards_[x->second.shard].own.remove(id);
  shard_of_.erase(x);
}

void bridge::hidden_nodes(const std::string& node, const std::set<std::string>& names,
                          const std::vector<std::string>& predecessors, bridge_actions& out) {
  const bool has_ours = std::all_of(shards_.begin(), shards_.end(), [&](const shard& s) {
    const auto p = s.peers.find(node);
    return p != s.peers.end() && p->second.up && p->second.state_in_flight == 0;
  });
  const auto is_gone = [&](const std::string& name) {
    return !names.contains(name) && std::count(predecessors.begin(), predecessors.end(), name) != 0;
  };
  std::erase_if(ended_, [&](const auto& x) { return x.first == node && !is_gone(x.second); });
  for (const auto& name : predecessors) {
    if (!has_ours || !is_gone(name) || !ended_.emplace(node, name).second) continue;
    // A permdown reports the leaves again if the replica is already down. Another vsn of the same
    // name does not, so an empty replica replaces the predecessor, and then leaves.
    const replica empty{name, 0};
    for (std::size_t i = 0; i < shards_.size(); ++i) {
      send(i, node, write_bare_heartbeat(empty), out);
      send(i, node, write_permdown(empty), out);
    }
  }
}

void bridge::flush(instant now, bridge_actions& out) {
  for (std::size_t i = 0; i < shards_.size(); ++i) {
    auto& own = shards_[i].own;
    if (!own.has_delta() || now < shards_[i].next_flush) continue;
    ++counters_.deltas_sent;
    const auto delta = own.take_delta();
    send(i, "", write_heartbeat(options_.self, delta, own.clock()), out, traffic::delta);
    auto& s = shards_[i];
    s.flushed_at = now;
    s.merging.clear();
    for (const auto& [name, p] : s.peers)
      if (p.up) s.merging.insert(name);
    if (s.merging.empty()) {
      s.next_flush = now + least_pause;
      continue;
    }
    s.next_flush = now + patience(own.size() + s.held);
    send_echo("", {i, own.clock(), echo::kind::delta}, out);
  }
}

void bridge::skip_deltas() noexcept {
  for (auto& s : shards_) s.own.skip_delta();
}

void bridge::receive_echo(const std::string& node, const term& tag, instant now) {
  const auto x = read_echo(tag);
  if (!x || x->shard >= shards_.size()) return;
  auto& s = shards_[x->shard];
  const auto p = s.peers.find(node);
  if (x->what == echo::kind::state && p != s.peers.end() && p->second.state_in_flight == x->number)
    p->second.state_in_flight = 0;
  if (x->what != echo::kind::delta || x->number != s.own.flushed()) return;
  if (s.merging.erase(node) == 0 || !s.merging.empty()) return;
  s.next_flush =
      std::min(s.next_flush, now + std::max(least_pause, pause_per_merge * (now - s.flushed_at)));
}

std::optional<instant> bridge::until_flush(instant now) const {
  std::optional<instant> least;
  for (const auto& s : shards_) {
    if (!s.own.has_delta()) continue;
    const auto left = std::max(instant{0}, s.next_flush - now);
    least = least ? std::min(*least, left) : left;
  }
  return least;
}

/// Returns true if a tenth of the limit is free.
bool bridge::has_room_again() const noexcept {
  return held_ <= options_.max_presences - options_.max_presences / 10;
}

void bridge::tick(instant now, bridge_actions& out) {
  look_again(now, out);
  for (std::size_t i = 0; i < shards_.size(); ++i) {
    auto& s = shards_[i];
    if (!s.beats || now - s.beat >= options_.broadcast_period) {
      s.beats = true;
      s.beat = now;
      beat(i, "", out);
      // The PubSub loses messages if it restarts.
      for (const auto& [name, p] : s.peers)
        if (p.up && p.state_in_flight != 0)
          send_echo(name, {i, p.state_in_flight, echo::kind::state}, out);
    }
    for (auto& [name, p] : s.peers) {
      const auto lost = lost_links_.find(name);
      const bool linked = lost == lost_links_.end();
      const auto silent = now - p.heard;
      const bool is_down =
          silent > options_.down_period * (p.waits && linked ? periods_to_collect : 1)
          || (!linked && now - lost->second > options_.link_grace && p.heard <= lost->second);
      if (is_down && !keeps_copies_) lose(i, p, out);
      // One that is silent is collecting it: another request would silence it again.
      else if (p.waits ? now - p.asked > options_.down_period * (1 << p.repeats)
                             && silent < options_.down_period / 2
                       : p.slice.lacking() != 0 && has_room_again()
                             && now - p.asked >= 2 * options_.broadcast_period)
        ask(i, p, now, out);
    }
    std::erase_if(s.peers, [&](const auto& x) {
      return !x.second.up && now - x.second.heard > forget_after;
    });
  }
  std::erase_if(lost_links_, [&](const auto& x) { return now - x.second > forget_after; });
}

void bridge::end(bridge_actions& out) {
  for (std::size_t i = 0; i < shards_.size(); ++i) {
    // Phoenix would report the leaves twice if it has marked us down.
    send(i, "", write_bare_heartbeat(options_.self), out);
    send(i, "", write_permdown(options_.self), out);
    for (auto& [name, p] : shards_[i].peers) lose(i, p, out);
  }
}

bool bridge::has_more() const noexcept {
  return !leaving_.empty() || std::any_of(shards_.begin(), shards_.end(), [](const shard& s) {
    return std::any_of(s.peers.begin(), s.peers.end(),
                       [](const auto& x) { return x.second.slice.has_more(); });
  });
}

bool bridge::in_sync_with(const std::set<std::string>& nodes) const {
  for (const auto& s : shards_)
    for (const auto& node : nodes) {
      const auto p = s.peers.find(node);
      if (p == s.peers.end() || !p->second.up || p->second.waits || p->second.state_in_flight != 0)
        return false;
    }
  return !has_more();
}

std::size_t bridge::progress() const {
  auto sum = outgoing_count() + incoming_count();
  for (const auto& s : shards_)
    for (const auto& [name, p] : s.peers)
      if (p.up) sum += (p.waits ? 0U : 1U) + (p.state_in_flight != 0 ? 0U : 1U);
  return sum;
}

void bridge::proceed(bridge_actions& out) {
  if (!leaving_.empty()) return leave_piece(out); // first, so that there is room for others
  for (std::size_t i = 0; i < shards_.size(); ++i)
    for (auto& [name, p] : shards_[i].peers)
      if (p.slice.has_more()) merge_piece(i, p, out);
}

void bridge::beat(std::size_t number, std::string node, bridge_actions& out) const {
  send(number, std::move(node), write_heartbeat(options_.self, {}, shards_[number].own.flushed()),
       out);
}

void bridge::send(std::size_t number, std::string node, term message, bridge_actions& out,
                  traffic kind) const {
  const auto topic = shard_topic(options_.tracker, number);
  out.send.push_back({std::move(node), write_forward(topic, std::move(message)), kind});
}

void bridge::send_echo(std::string node, const echo& x, bridge_actions& out) const {
  send(x.shard, std::move(node), write_echo({options_.self.name, 1, 0, options_.creation}, x), out);
}

/// Makes a reference of our node.
term bridge::next_ref() {
  ++refs_;
  std::string bytes = "Z";
  auto put = [&](std::uint64_t x, int n) {
    for (int i = n; i-- > 0;) bytes += static_cast<char>(x >> (8 * i) & 0xFF);
  };
  put(3, 2);
  encode(bytes, atom(options_.self.name));
  put(options_.creation, 4);
  put(refs_ & 0x3FFFF, 4);
  put(refs_ >> 18, 4);
  put(0, 4);
  term x;
  x.type = term::kind::other;
  x.text = std::move(bytes);
  return x;
}

} // namespace rollcall::phoenix
