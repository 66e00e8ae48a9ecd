// An actor's own copy of one topic, with decoded metas, which `follow` keeps up to date.
//
//     live_topic<agent> agents{self, lobby, "agents"};
//     return {[=](const diff_msg& diff) mutable {
//               for (const auto& key : agents.apply(diff)) redraw(key);
//             },
//             [=](caf::get_atom) {
//               for (const auto& [key, devices] : agents) print(key, devices.front().value);
//             }};
//
// Thread-safety: only that actor may use it and its copies.
#pragma once

#include "rollcall/service.hpp"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace rollcall {

namespace detail {

void warn_of_undecoded(const presence&, const caf::error&);

} // namespace detail

/// `T` is `meta`, or a type that `meta::as` accepts, such as a struct with an `inspect`.
///
/// Copies share one list and one subscription, which the last copy cancels. Assigning a new one
/// changes all copies, so one handler of an actor can move to another topic for all of them.
template <class T = meta>
class live_topic {
public:
  /// One presence.
  struct entry {
    pid who;
    rollcall::ref ref;
    T value{};          ///< It is `T{}` if there is an error.
    caf::error error{}; ///< It is set if the meta is no `T`, and says why.
  };

  /// The presences of one key, in the order of `list`. There is at least one.
  class mapped_type {
  public:
    auto begin() const noexcept { return entries_.begin(); }
    auto end() const noexcept { return entries_.end(); }
    std::size_t size() const noexcept { return entries_.size(); }
    const entry& front() const { return *begin(); }

  private:
    friend live_topic;
    struct by_ref {
      using is_transparent = void;
      bool operator()(const entry& x, const entry& y) const { return x.ref < y.ref; }
      bool operator()(const entry& x, const rollcall::ref& y) const { return x.ref < y; }
      bool operator()(const rollcall::ref& x, const entry& y) const { return x < y.ref; }
    };

    std::set<entry, by_ref> entries_;
  };

  /// Follows nothing until another one is assigned to it.
  live_topic() : live_topic(subscription{}) {}
  /// Calls `follow`, and has its errors.
  live_topic(detail::follower_self self, const detail::any_tracker& lobby, std::string topic)
      : live_topic(follow(self, lobby, on_topic(std::move(topic)))) {}
  /// Calls `follow_every`, and has its errors.
  live_topic(detail::follower_self self, const detail::any_tracker& lobby, std::string topic,
             millis interval)
      : live_topic(follow_every(self, lobby, on_topic(std::move(topic)), interval)) {}

  live_topic(const live_topic&) = default;
  live_topic(live_topic&&) noexcept = default;
  /// It would replace the list of all copies. To switch between lists, use a pointer.
  live_topic& operator=(const live_topic&) = delete;
  live_topic& operator=(live_topic&& other) noexcept {
    auto taken = std::move(other.shared_);
    if (shared_ && taken)
      *shared_ = *taken;
    else
      shared_ = std::move(taken);
    return *this;
  }
  ~live_topic() = default;

  /// Pass it every `diff_msg`. It ignores those of other subscriptions.
  /// Returns the keys that have joined, left or changed, sorted. Iterators to the others stay
  /// valid. Complexity: O(log n) for each join and leave.
  std::vector<std::string> apply(const diff_msg& message) {
    if (message.id != current().feed->id() || !current().feed) return {};
    auto& [feed, keys, has_first_diff, has_warned] = **shared_;
    has_first_diff = true;
    std::vector<std::string> changed;
    for (const auto& topic : *message.changes) {
      for (const auto& left : topic.leaves) {
        auto& entries = keys[changed.emplace_back(left.key)].entries_;
        if (const auto found = entries.find(left.ref); found != entries.end()) entries.erase(found);
      }
      for (const auto& joined : topic.joins)
        keys[changed.emplace_back(joined.key)].entries_.insert(decode(joined, has_warned));
    }
    std::sort(changed.begin(), changed.end());
    changed.erase(std::unique(changed.begin(), changed.end()), changed.end());
    for (const auto& key : changed)
      if (const auto found = keys.find(key); found->second.size() == 0) keys.erase(found);
    return changed;
  }

  /// Returns true once the first diff has been applied. Until then, the list is empty.
  bool is_ready() const noexcept { return current().has_first_diff; }
  /// Returns the number of keys.
  std::size_t size() const noexcept { return current().keys.size(); }
  /// The elements are pairs of a key and its presences, sorted by key.
  auto begin() const noexcept { return current().keys.begin(); }
  auto end() const noexcept { return current().keys.end(); }
  /// Returns `end()` if the key is not listed.
  auto find(std::string_view key) const { return current().keys.find(key); }

private:
  struct state {
    scoped_subscription feed;
    std::map<std::string, mapped_type, std::less<>> keys{};
    bool has_first_diff = false;
    bool has_warned = false;
  };

  explicit live_topic(subscription feed)
      : shared_(std::make_shared<std::shared_ptr<state>>(
            std::make_shared<state>(state{scoped_subscription{std::move(feed)}}))) {}

  const state& current() const noexcept {
    static const state moved_from{};
    return shared_ ? **shared_ : moved_from;
  }

  static entry decode(const presence& joined, [[maybe_unused]] bool& has_warned) {
    if constexpr (std::is_same_v<T, meta>) {
      return {joined.who, joined.ref, joined.meta};
    } else {
      auto value = joined.meta.view().template as<T>();
      if (value) return {joined.who, joined.ref, std::move(*value)};
      if (!std::exchange(has_warned, true)) detail::warn_of_undecoded(joined, value.error());
      return {joined.who, joined.ref, T{}, std::move(value.error())};
    }
  }

  /// Copies share the inner pointer, which an assignment replaces.
  std::shared_ptr<std::shared_ptr<state>> shared_;
};

} // namespace rollcall
