// Presences as applications show them: grouped by key, enriched with data of the
// application, and reported as they change. Corresponds to `Phoenix.Presence`.
//
//     struct users : rollcall::roster_handler {
//       rollcall::roster_entries fetch(const std::string&, rollcall::roster_entries all) override {
//         auto rows = db.users(keys_of(all));               // one query for all of them
//         for (auto& [key, entry] : all) entry.extra = {{"name", rows[key].name}};
//         return all;
//       }
//     };
//     auto r = rollcall::roster::start(tracker, std::make_shared<users>());
//     for (auto& [key, entry] : r->list("room:1")) ...      // entry.metas, entry.extra
//     r->subscribe("room:1", [](const rollcall::roster_diff& d) { ... d.joins, d.leaves ... });
//
// A roster has an actor of its own, which fetches and reports diffs in the order in which
// they happened: `fetch` may wait for a database, and delays only the roster. A roster
// that falls behind (limits::subscriber_credit) gets the state again and compares it with
// what it has reported: no change is lost, and changes that undid each other are skipped.
// If `list` or `get_by_key` has shown the first of two such changes, subscribers get both.
//
// Memory: a roster keeps one copy of the presences of its topics.
//
// Thread-safety: any thread. `init`, `handle_metas`, the callbacks of subscribers and
// `fetch` for diffs run one at a time; `fetch` for `list` and `get_by_key` runs in the
// thread of the caller.
//
// Errors: an exception of `handle_metas`, of a subscriber, or of `fetch` for a diff is reported as
// the notice `callback_failed` (notices.hpp). The roster and the subscriber keep running.
#pragma once

#include "rollcall/subscription.hpp"
#include "rollcall/tracker.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall {

/// One presence of a key: a device, a tab, a process.
struct roster_meta {
  rollcall::meta meta{};
  rollcall::ref ref{};
  std::optional<rollcall::ref> prev_ref{};
  pid who{};

  friend bool operator==(const roster_meta&, const roster_meta&) = default;
};

/// The presences of one key.
struct roster_entry {
  std::vector<roster_meta> metas{}; ///< in order of ref
  rollcall::meta extra{};           ///< added by `fetch`
};

using roster_entries = std::map<std::string, roster_entry>; ///< by key

/// The changes of one topic. An update is a join and a leave of one key.
struct roster_diff {
  std::string topic;
  roster_entries joins, leaves;
};

/// The presences of a topic by key, for `handle_metas`. The presences of a key are in the order in
/// which they joined, unless that key has had more than 256 at once.
using roster_metas = std::map<std::string, std::vector<roster_meta>>;

class roster_handler {
public:
  roster_handler() = default;
  virtual ~roster_handler();
  roster_handler(const roster_handler&) = delete;
  roster_handler& operator=(const roster_handler&) = delete;

  /// Called before the first diff. If it throws, `start` returns `init_failed`.
  virtual void init();
  /// Enriches the entries of one topic. Called once for each list, and once for the joins
  /// and once for the leaves of each diff. May run in several threads at once.
  /// If it throws, nothing is passed on. `list` and `get_by_key` let the exception through. The keys
  /// of a diff are fetched again until that succeeds, and the changes of other keys overtake them.
  virtual roster_entries fetch(const std::string& topic, roster_entries entries);
  /// Called after the subscribers. `now`: the presences of the topic, with these changes.
  virtual void handle_metas(const std::string& topic, const roster_diff& changes,
                            const roster_metas& now);
};

class roster {
public:
  using callback = std::function<void(const roster_diff&)>;

  roster() = default; ///< has no tracker: lists are empty

  /// Starts a roster of the selected topics. The first diff contains the presences that
  /// exist already. Errors: init_failed, limit_reached, and as tracker::subscribe.
  [[nodiscard]] static expected<roster>
  start(rollcall::tracker, std::shared_ptr<roster_handler> = nullptr, selector topics = on_all());

  /// Returns the presences of the topic, grouped and enriched.
  roster_entries list(std::string_view topic) const;
  /// Returns nothing if the key is not present.
  std::optional<roster_entry> get_by_key(std::string_view topic, std::string_view key) const;

  /// Calls back for each diff of the topic from now on; Phoenix's `presence_diff`.
  /// Returns a number for `unsubscribe`.
  std::uint64_t subscribe(std::string topic, callback) const;
  /// Ends one subscriber, with the guarantees and the requirement of `subscription::cancel`.
  void unsubscribe(std::uint64_t) const;

  /// Ends all subscribers and the calls of `handle_metas`, in the same way. Stopping the tracker
  /// does that, too.
  void stop() const;
  const rollcall::tracker& tracker() const noexcept;

private:
  friend class scoped_roster;
  friend class scoped_subscription;
  struct impl;
  std::shared_ptr<impl> impl_;
};

/// Stops a roster at the end of its scope.
///
///     const rollcall::scoped_roster people{*rollcall::roster::start(tracker)};
class scoped_roster {
public:
  scoped_roster() = default;
  explicit scoped_roster(roster x) noexcept : value_(std::move(x)) {}
  scoped_roster(scoped_roster&& x) noexcept : value_(x.release()) {}
  /// Stops the roster that this object held before.
  scoped_roster& operator=(scoped_roster&& x) noexcept {
    std::exchange(value_, x.release()).stop();
    return *this;
  }
  ~scoped_roster() { value_.stop(); }
  explicit operator bool() const noexcept { return value_.impl_ != nullptr; }

  const roster& get() const noexcept { return value_; }
  const roster& operator*() const noexcept { return value_; }
  const roster* operator->() const noexcept { return &value_; }
  /// Returns the roster. The destructor then stops nothing.
  roster release() noexcept { return std::exchange(value_, {}); }

private:
  roster value_;
};

/// Groups presences by key.
roster_entries group(const std::vector<presence>&);
roster_entries group(const presence_list&);

} // namespace rollcall
