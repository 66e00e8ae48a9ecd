#include "cluster/gossip/dispatch_order.hpp"

#include "cluster/wire/dispatch.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::cluster {

// -- shard_progress -----------------------------------------------------------

void shard_progress::restart() {
  const std::lock_guard guard{mutex_};
  started_ = true;
  peers_.clear();
  ended_.clear();
  push_to_.clear();
}

std::set<std::uint32_t> shard_progress::update(const gossip& machine,
                                               std::span<const visible_progress> visible) {
  const std::lock_guard guard{mutex_};
  start_us_ = machine.self().inc.start_us;
  clock_ = machine.state().clock();
  has_unsent_ = machine.has_unsent_changes();
  if (!has_unsent_) push_to_.clear();
  if (visible.empty()) return {};
  for (const auto& progress : visible) record(progress);
  return std::exchange(waiters_, {});
}

void shard_progress::record(const visible_progress& progress) {
  if (progress.start_us == 0) {
    peers_.erase(progress.node);
    return;
  }
  auto& known = peers_[progress.node];
  if (progress.clock == visible_progress::ended && known.clock != progress.clock)
    ended_.push_back(progress.node);
  known = progress;
  // A peer that has shut down matters only to its last messages, which arrive within moments.
  constexpr std::size_t max_ended = 1024;
  if (ended_.size() <= max_ended) return;
  const auto oldest = peers_.find(ended_.front());
  if (oldest != peers_.end() && oldest->second.clock == visible_progress::ended)
    peers_.erase(oldest);
  ended_.pop_front();
}

std::vector<std::string> shard_progress::take_push_requests() {
  const std::lock_guard guard{mutex_};
  const auto nodes = std::exchange(push_to_, {});
  return {nodes.begin(), nodes.end()};
}

bool shard_progress::shows(const std::string& node, const shard_clock& needed,
                           std::uint32_t waiter) {
  const std::lock_guard guard{mutex_};
  if (!started_) return true;
  // No more changes will come from an incarnation that a later one has replaced.
  if (const auto found = peers_.find(node);
      found != peers_.end()
      && std::pair{found->second.start_us, found->second.clock}
             >= std::pair{needed.start_us, needed.clock})
    return true;
  waiters_.insert(waiter);
  return false;
}

// -- dispatch_order -----------------------------------------------------------

dispatch_order::departure dispatch_order::depart(std::span<const std::string> nodes) const {
  departure result;
  std::vector<shard_clock> clocks;
  for (std::uint32_t shard = 0; shard < pool_size_; ++shard) {
    auto& progress = progress_(shard);
    const std::lock_guard guard{progress.mutex_};
    if (progress.clock_ == 0) continue;
    clocks.push_back({shard, progress.start_us_, progress.clock_});
    if (!progress.has_unsent_) continue;
    if (progress.push_to_.empty() || shard == shard_) result.must_push.push_back(shard);
    progress.push_to_.insert(nodes.begin(), nodes.end());
  }
  result.stamp = encode_stamp(clocks);
  return result;
}

void dispatch_order::hold(const std::string& from, stamped_message message, instant now) {
  auto& queue = senders_[from];
  message.number = ++arrivals_;
  message.from = from;
  queue.messages.push_back({std::move(message), now});
  queue.last_arrival = now;
}

std::optional<shard_clock> dispatch_order::find_missing(const std::string& node,
                                                        std::string_view stamp) const {
  for (const auto& needed : decode_stamp(stamp, pool_size_))
    if (!progress_(needed.shard).shows(node, needed, shard_)) return needed;
  return std::nullopt;
}

void dispatch_order::release_from(const std::string& node, sender_queue& queue, instant now,
                                  released& result) const {
  // The time limit frees the queue of a node that is gone.
  constexpr instant max_idle{60'000};
  if (queue.overdue
      && (now - queue.last_arrival > max_idle
          || progress_(queue.overdue->shard).shows(node, *queue.overdue, shard_)))
    queue.overdue.reset();
  for (; !queue.messages.empty(); queue.messages.pop_front()) {
    auto& [message, arrived] = queue.messages.front();
    if (const auto missing = queue.overdue ? std::nullopt : find_missing(node, message.stamp)) {
      if (const auto deadline = arrived + max_hold; now < deadline) {
        result.wake_at = std::min(deadline, result.wake_at.value_or(deadline));
        return;
      }
      queue.overdue = missing;
      result.overdue.push_back(node);
    }
    result.messages.push_back(std::move(message));
    queue.topics.clear();
    queue.indexed = 0;
  }
}

std::optional<shard_clock> dispatch_order::own_clock_of_first(const std::string& node) const {
  const auto found = senders_.find(node);
  if (found == senders_.end() || found->second.messages.empty()) return std::nullopt;
  for (const auto& entry : decode_stamp(found->second.messages.front().message.stamp, pool_size_))
    if (entry.shard == shard_) return entry;
  return shard_clock{shard_};
}

bool dispatch_order::holds(const std::string& node) const {
  const auto found = senders_.find(node);
  return found != senders_.end() && !found->second.messages.empty();
}

std::vector<std::string> dispatch_order::held_senders() const {
  std::vector<std::string> nodes;
  for (const auto& [node, queue] : senders_)
    if (!queue.messages.empty()) nodes.push_back(node);
  return nodes;
}

bool dispatch_order::holds(const std::string& node, std::string_view topic) {
  if (!holds(node)) return false;
  auto& queue = senders_.at(node);
  while (queue.indexed < queue.messages.size())
    for (const auto& one : split_dispatches(queue.messages[queue.indexed++].message.content))
      queue.topics.emplace(one.topic);
  return queue.topics.contains(topic);
}

bool dispatch_order::awaits_other_shard(const std::string& node) const {
  const auto own = own_clock_of_first(node);
  return own && progress_(shard_).shows(node, *own, shard_);
}

crdt::clock_value dispatch_order::first_held(const replica_id& whose) const {
  const auto own = own_clock_of_first(whose.name);
  if (!own || own->start_us > whose.inc.start_us) return crdt::no_clock;
  return own->start_us == whose.inc.start_us ? own->clock : 0;
}

dispatch_order::released dispatch_order::release(instant now) {
  released result;
  for (auto i = senders_.begin(); i != senders_.end();) {
    auto& [node, queue] = *i;
    release_from(node, queue, now, result);
    i = queue.messages.empty() && !queue.overdue ? senders_.erase(i) : std::next(i);
  }
  std::ranges::sort(result.messages, {}, &stamped_message::number);
  return result;
}

} // namespace rollcall::cluster
