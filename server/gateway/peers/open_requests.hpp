// The requests of one protocol that wait for other gateways. All protocols wait in this way.
//
// A message may be lost, and a gateway may exit without a word. So the owner reviews its requests
// in rounds, where it repeats them or gives them up. The rounds go on while a request is open, and
// an idle gateway has none. A request is taken out before it is concluded, so a late or repeated
// response finds nothing.
//
// The owner sends the messages and limits the number of requests.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/context.hpp"

#include <functional>
#include <map>
#include <utility>

namespace rollcall::gateway {

template <class Key, class Request, class Table = std::map<Key, Request>>
class open_requests {
public:
  /// A round that has been scheduled calls `review`, even if no request is open by then.
  open_requests(context& c, millis interval, std::function<void()> review)
      : context_(c), interval_(interval), review_(std::move(review)) {}

  /// Makes a request from the arguments, unless one with that key is open. Returns the open one.
  template <class... Arguments>
  Request& open(const Key& key, Arguments&&... xs) {
    auto& x = table_.try_emplace(key, std::forward<Arguments>(xs)...).first->second;
    schedule_round();
    return x;
  }
  /// Returns null if the request is not open.
  Request* find(const Key& key) {
    const auto found = table_.find(key);
    return found == table_.end() ? nullptr : &found->second;
  }
  /// Returns the request with the next greater key, or null.
  Request* find_after(const Key& key) {
    const auto found = table_.upper_bound(key);
    return found == table_.end() ? nullptr : &found->second;
  }
  Request& at(const Key& key) { return table_.at(key); }
  /// Closes a request. Returns a handle that owns it, which is empty if it was not open.
  typename Table::node_type take(const Key& key) { return table_.extract(key); }
  /// Closes each request for which `is_over` returns true, and then passes it to `conclude`. Both
  /// get the key and the request. In an ordered table, `conclude` may open that key again. It must
  /// not close another request.
  template <class Predicate, class Handler>
  void take_if(Predicate is_over, Handler conclude) {
    for (auto next = table_.begin(); next != table_.end();) {
      const auto current = next++;
      if (!is_over(current->first, current->second)) continue;
      const auto x = table_.extract(current);
      conclude(x.key(), x.mapped());
    }
  }
  template <class Predicate>
  void erase_if(Predicate is_over) {
    take_if(is_over, [](const Key&, const Request&) {});
  }

  bool empty() const noexcept { return table_.empty(); }
  auto begin() noexcept { return table_.begin(); }
  auto end() noexcept { return table_.end(); }
  const Table& all() const noexcept { return table_; }

  bool has_round() const noexcept { return timer_.pending(); }
  /// Makes sure that a round comes within the interval, even if no request is open.
  void schedule_round() { schedule_round(interval_); }
  void schedule_round(millis within) {
    const auto when = context_.env.now() + within;
    if (timer_.pending() && timer_.due() <= when) return;
    timer_.set(when, [this] {
      review_();
      if (!empty()) schedule_round();
    });
  }
  /// Counts the intervals from now.
  void restart_rounds() {
    timer_.cancel();
    schedule_round();
  }

private:
  context& context_;
  const millis interval_;
  const std::function<void()> review_;
  Table table_;
  timer timer_{context_.timers};
};

} // namespace rollcall::gateway
