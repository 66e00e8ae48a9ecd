// Limits how many updates of clients are at the tracker at once.
//
// Further updates wait here. A channel has at most one of them: a newer update takes the place of
// the older one. So the queue is bounded by the number of channels, and a join never waits behind
// more than `max_in_flight` updates.
//
// Topics take turns, in order of their oldest update. The waiting updates of a topic start
// together, so that they make one diff, and one write to each listener.
//
// Pure. Complexity: linear in the waiting updates of one session.
#pragma once

#include "gateway/channels/client.hpp"

#include <algorithm>
#include <cstddef>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

namespace rollcall::gateway {

class session;

class update_queue {
public:
  class sender;
  struct entry {
    sender* from = nullptr;
    update_meta update;
  };

private:
  struct topic_turn {
    std::string topic;
    std::list<entry> entries{};
  };
  struct position {
    std::list<topic_turn>::iterator turn;
    std::list<entry>::iterator at;
  };

public:
  /// The part of the queue that a session holds. Call `cancel_all` before it is destroyed.
  class sender {
  public:
    explicit sender(session* owner) noexcept : owner_(owner) {}
    session* owner() const noexcept { return owner_; }

  private:
    friend update_queue;
    auto find(const std::string& topic) {
      return std::find_if(waiting_.begin(), waiting_.end(),
                          [&topic](const position& x) { return x.at->update.topic == topic; });
    }

    session* owner_;
    std::vector<position> waiting_;
  };

  explicit update_queue(std::size_t max_in_flight) : max_in_flight_(max_in_flight) {}

  /// Returns true if an update may go to the tracker now. Call `finish` when it has its answer.
  bool try_start() noexcept {
    if (in_flight_ >= max_in_flight_ || size_ != 0) return false;
    ++in_flight_;
    return true;
  }
  void finish() noexcept { --in_flight_; }

  /// Queues an update. Returns the one that it replaces. A failed allocation changes nothing.
  std::optional<update_meta> push(sender& from, update_meta&& x) {
    if (const auto older = from.find(x.topic); older != from.waiting_.end())
      return std::exchange(older->at->update, std::move(x));
    from.waiting_.reserve(from.waiting_.size() + 1);
    std::list<entry> added;
    added.push_back({&from, std::move(x)});
    const auto turn = next_turn_of(added.front().update.topic);
    from.waiting_.push_back({turn, added.begin()});
    turn->entries.splice(turn->entries.end(), added);
    ++size_;
    return std::nullopt;
  }

  /// Returns the next waiting update, if it may go to the tracker now. Call `finish` for it, too.
  std::optional<entry> start_next() {
    if (in_flight_ >= max_in_flight_ || size_ == 0) return std::nullopt;
    ++in_flight_;
    close(turns_.begin()); // or a busy topic would keep its turn forever
    auto& first = turns_.front().entries.front();
    return remove(*first.from, first.from->find(first.update.topic));
  }

  /// Removes the waiting update of a channel, and returns it.
  std::optional<update_meta> cancel(sender& from, const std::string& topic) {
    const auto found = from.find(topic);
    if (found == from.waiting_.end()) return std::nullopt;
    return remove(from, found).update;
  }

  void cancel_all(sender& from) {
    while (!from.waiting_.empty()) remove(from, from.waiting_.end() - 1);
  }

  std::size_t size() const noexcept { return size_; }

private:
  std::list<topic_turn>::iterator next_turn_of(const std::string& topic) {
    if (const auto found = open_.find(topic); found != open_.end()) return found->second;
    std::list<topic_turn> added{{topic}};
    const auto turn = added.begin();
    open_.emplace(turn->topic, turn);
    turns_.splice(turns_.end(), added);
    return turn;
  }

  void close(std::list<topic_turn>::iterator turn) {
    if (const auto found = open_.find(turn->topic); found != open_.end() && found->second == turn)
      open_.erase(found);
  }

  entry remove(sender& from, std::vector<position>::iterator which) {
    const auto [turn, at] = *which;
    from.waiting_.erase(which);
    auto removed = std::move(*at);
    turn->entries.erase(at);
    --size_;
    if (turn->entries.empty()) {
      close(turn);
      turns_.erase(turn);
    }
    return removed;
  }

  std::size_t max_in_flight_;
  std::size_t in_flight_ = 0, size_ = 0;
  std::list<topic_turn> turns_; ///< none of them is empty
  /// The turns that have not begun, by their topic.
  std::unordered_map<std::string_view, std::list<topic_turn>::iterator> open_;
};

} // namespace rollcall::gateway
