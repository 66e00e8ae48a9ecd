// Copies presences out of lists, a limited number at a time, so that the shard handles other
// messages while a million presences are copied.
//
// A list is a snapshot, so the copy shows one moment, however long it takes.
#pragma once

#include "crdt/table/presence_copier.hpp"
#include "rollcall/error.hpp"
#include "rollcall/presence_list.hpp"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <unordered_map>
#include <utility>
#include <vector>

namespace rollcall::actors {

class long_copies {
public:
  using done = std::function<void(expected<std::vector<presence>>)>;
  /// Is called once, when the copy has its turn.
  using source = std::function<std::vector<presence_list>()>;

  /// The two queues alternate, so a thousand lists delay a first diff by no more than its own copy.
  enum class queue : std::uint8_t { lists, first_diffs };

  bool empty() const noexcept { return queues_[0].empty() && queues_[1].empty(); }
  /// `who`: the id for `abandon`, which has one copy at a time; 0: none.
  void add(source, std::uint64_t who, done, queue = queue::lists);
  /// Drops the copy of `who`, in constant time; `done` is not called.
  void abandon(std::uint64_t who);
  /// Copies at most `budget` presences; calls `done` for complete copies.
  void step(std::size_t budget);
  /// Completes the copy of `who` ahead of its turn. Requires that there is one.
  void complete(std::uint64_t who);
  /// Ends all copies: calls `done` with the error.
  void fail(errc);

private:
  struct job {
    source pending;
    std::vector<presence_list> lists;
    std::size_t list = 0;
    presence_list::iterator at;
    std::vector<presence> made;
    std::uint64_t who = 0;
    done finish;
    std::list<job>* home = nullptr;
  };
  /// Returns true if the job is complete.
  static bool work(job&, std::size_t& budget);

  std::array<std::list<job>, 2> queues_;
  std::size_t turn_ = 0;
  std::unordered_map<std::uint64_t, std::list<job>::iterator> by_id_;
};

inline void long_copies::add(source lists, std::uint64_t who, done finish, queue which) {
  abandon(who);
  auto& jobs = queues_[static_cast<std::size_t>(which)];
  auto& j = jobs.emplace_back();
  if (who != 0) by_id_.emplace(who, std::prev(jobs.end()));
  j.pending = std::move(lists);
  j.who = who;
  j.home = &jobs;
  j.finish = std::move(finish);
}

inline void long_copies::abandon(std::uint64_t who) {
  if (const auto found = by_id_.extract(who)) found.mapped()->home->erase(found.mapped());
}

inline void long_copies::step(std::size_t budget) {
  if (!queues_[1 - turn_].empty()) turn_ = 1 - turn_;
  auto& jobs = queues_[turn_];
  while (!jobs.empty() && work(jobs.front(), budget)) {
    auto whole = std::move(jobs.front());
    jobs.pop_front();
    by_id_.erase(whole.who);
    whole.finish(std::move(whole.made)); // may add another job
  }
}

inline void long_copies::complete(std::uint64_t who) {
  auto whole = std::move(*by_id_.at(who));
  abandon(who);
  std::size_t budget = SIZE_MAX;
  work(whole, budget);
  whole.finish(std::move(whole.made));
}

inline void long_copies::fail(errc why) {
  by_id_.clear();
  for (auto& jobs : queues_)
    for (auto& x : std::exchange(jobs, {})) x.finish(make_error(why));
}

inline bool long_copies::work(job& x, std::size_t& budget) {
  if (x.pending) {
    x.lists = std::exchange(x.pending, nullptr)();
    std::size_t total = 0;
    for (const auto& list : x.lists) total += list.size();
    x.made.reserve(total);
    if (!x.lists.empty()) x.at = x.lists.front().begin();
  }
  crdt::presence_copier copier{x.made};
  while (x.list < x.lists.size()) {
    for (const auto end = x.lists[x.list].end(); x.at != end; ++x.at) {
      if (budget == 0) return false;
      --budget;
      copier.append(*x.at);
    }
    if (++x.list < x.lists.size()) x.at = x.lists[x.list].begin();
  }
  return true;
}

} // namespace rollcall::actors
