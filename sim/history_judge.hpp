// Judges what one observer is told over time, by the rules of docs/guarantees.md, "What a diff
// guarantees". It knows only what the owners did, and reads no state of the product.
//
//     owner_log<ref> owners;                 // the harness records each operation here
//     history_judge judge{owners};           // one for each observer
//     judge.see(told_by(diff));              // throws `violation`
//     judge.check_at_rest();
//
// `Ref` names one meta of one presence. Any ordered type will do, such as a number in the meta.
#pragma once

#include "rollcall/presence.hpp"
#include "sim/violation.hpp"

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::sim {

/// What the owners did, in the order in which they did it.
template <class Ref>
class owner_log {
public:
  using moment = std::uint64_t;
  static constexpr moment never = UINT64_MAX;

  /// A time in which a key is present on one node without a break.
  struct stay {
    std::string key; ///< It includes the topic.
    std::string node;
    std::size_t sessions = 0;
    bool has_lost_node = false;
  };
  /// A presence, from its track to its leave.
  struct session {
    stay* during = nullptr;
    moment began = 0;
    moment ended = never;
    std::optional<leave_reason> reason{};
  };
  struct version {
    session* of = nullptr;
    moment began = 0;
    moment ended = never;
  };

  void join(const Ref& id, const std::string& node, const std::string& topic,
            const std::string& key) {
    auto*& current = current_[{node, topic + "/" + key}];
    if (current == nullptr || current->sessions == 0)
      current = &stays_.emplace_back(stay{topic + "/" + key, node});
    ++current->sessions;
    ++now_;
    add(id, sessions_.emplace_back(session{current, now_}));
  }
  void update(const Ref& from, const Ref& to) {
    ++now_;
    add(to, retire(from));
  }
  /// Without a reason, observers may be told any.
  void leave(const Ref& id, std::optional<leave_reason> reason = {}) {
    ++now_;
    leave_with_join(id, reason);
  }
  /// The last join has replaced that presence in the same operation, as a claim does.
  void leave_with_join(const Ref& id, std::optional<leave_reason> reason = {}) {
    auto& over = retire(id);
    over.ended = now_;
    over.reason = reason;
    --over.during->sessions;
  }
  void drain(const std::string& node) { draining_.try_emplace(node, ++now_); }
  void stop(const std::string& node) {
    draining_.erase(node);
    for (auto& one : stays_) one.has_lost_node = one.has_lost_node || one.node == node;
    for (const auto& [id, one] : std::map{live_})
      if (one->of->during->node == node) leave(id);
  }

  moment now() const noexcept { return now_; }
  moment drain_of(const std::string& node) const {
    return draining_.contains(node) ? draining_.at(node) : never;
  }
  const std::map<Ref, const version*>& live() const noexcept { return live_; }
  const version& at(const Ref& id) const {
    const auto found = versions_.find(id);
    if (found == versions_.end())
      throw violation("S10: an observer is told of a presence that never was");
    return found->second;
  }

  /// Checks that a list has each change that the node had made by then.
  void check_list(const std::vector<Ref>& list, const std::string& node, moment then) const {
    std::ptrdiff_t missing = std::ranges::count_if(live_, [&](const auto& one) {
      return one.second->of->began <= then && one.second->of->during->node == node;
    });
    for (const auto& id : list) {
      const auto& one = at(id);
      if (one.of->during->node != node) continue;
      if (one.ended <= then) throw violation("S32: a list lacks a leave of " + one.of->during->key);
      if (one.of->began <= then && one.of->ended == never) --missing;
    }
    if (missing > 0) throw violation("S32: a list lacks a join on node " + node);
  }

private:
  void add(const Ref& id, session& of) { live_[id] = &(versions_[id] = version{&of, now_}); }
  session& retire(const Ref& id) {
    live_.erase(id);
    auto& over = versions_.at(id);
    over.ended = now_;
    return *over.of;
  }

  moment now_ = 0;
  std::deque<stay> stays_;
  std::deque<session> sessions_;
  std::map<Ref, version> versions_;
  std::map<Ref, const version*> live_;
  std::map<std::pair<std::string, std::string>, stay*> current_;
  std::map<std::string, moment> draining_;
};

/// One join or leave of a diff. What the observer is not told stays empty.
template <class Ref>
struct told {
  Ref id{};
  bool is_join = false;
  std::optional<leave_reason> reason{};
  std::optional<bool> is_marked{}; ///< It is `first` for a join, and `last` for a leave.
  std::optional<Ref> previous{};   ///< The `prev_ref` of a join.
};

inline std::vector<told<ref>> told_by(const diff& changes, bool has_markers = true) {
  const auto marker = [=](bool is_set) {
    return has_markers ? std::optional{is_set} : std::nullopt;
  };
  std::vector<told<ref>> result;
  for (const auto& topic : changes) {
    for (const auto& x : topic.leaves) result.push_back({x.ref, false, x.reason, marker(x.last)});
    for (const auto& x : topic.joins)
      result.push_back({x.ref, true, {}, marker(x.first), x.prev_ref});
  }
  return result;
}

/// What a harness knows about the path from a node to an observer.
enum class path : std::uint8_t {
  healthy,     ///< Nothing was lost, so all rules apply.
  catching_up, ///< Leaves may be late, and may lack their reasons.
  reordering,  ///< Older changes may follow newer ones, as in a third node's copy of a drain.
  excused,     ///< An exception of the contract applies, so keys may go offline.
};

template <class Ref>
class history_judge {
public:
  using path_lookup = std::function<path(const std::string& node)>;

  explicit history_judge(const owner_log<Ref>& owners, path_lookup path_from = {})
      : owners_(&owners), path_from_(std::move(path_from)) {}

  /// Takes one diff.
  void see(const std::vector<told<Ref>>& changes) {
    std::map<std::string_view, key_diff> by_key;
    for (const auto& one : changes) {
      const auto& what = owners_->at(one.id);
      auto& part = by_key[what.of->during->key];
      (one.is_join ? part.joins : part.leaves).push_back({&one, &what});
    }
    for (const auto& [key, part] : by_key) see(part, by_key_[key]);
  }

  /// Takes a state, which replaces all that the observer knew.
  void see_state(const std::vector<Ref>& state) {
    std::vector<told<Ref>> changes;
    auto gone = listed_;
    for (const auto& id : state)
      if (gone.erase(id) == 0) changes.push_back({id, true});
    for (const auto& id : gone) changes.push_back({id, false});
    see(changes);
  }

  const std::set<Ref>& listed() const noexcept { return listed_; }

  /// Checks that the observer knows the session of that ref, with any of its metas.
  void check_present(const Ref& id) {
    const auto& sender = owners_->at(id);
    require(std::ranges::count(by_key_[sender.of->during->key], sender.of, &version::of) != 0,
            "S21: a message has arrived in the absence of ", sender);
  }

  void check_at_rest() const {
    for (const auto& [id, one] : owners_->live())
      require(listed_.contains(id), "S10: at rest, the diffs lack a join of ", *one);
    for (const auto& id : listed_)
      require(owners_->live().contains(id), "S10: at rest, the diffs lack a leave of ",
              owners_->at(id));
  }

private:
  using log = owner_log<Ref>;
  using version = typename log::version;
  using versions = std::vector<const version*>;
  using entry = std::pair<const told<Ref>*, const version*>;
  struct key_diff {
    std::vector<entry> leaves, joins;
  };
  struct seen_stay {
    std::size_t listed = 0;
    std::size_t taken_over = 0;
    bool is_down = false;
    bool was_offline = false;
  };
  struct seen_session {
    typename log::moment newest = 0;
    typename log::moment known_since = log::never;
    bool is_taken_over = false;
    bool has_moved_for_good = false;
  };

  static const std::string& node_of(const version& x) { return x.of->during->node; }
  path path_of(const version& x) const {
    return path_from_ ? path_from_(node_of(x)) : path::healthy;
  }
  static void require(bool holds, const char* rule, const version& x) {
    if (!holds) throw violation(rule + x.of->during->key + " on node " + node_of(x));
  }

  void see(const key_diff& part, versions& shown) {
    check_marker(part.joins, shown.empty());
    for (const auto& [one, what] : part.leaves) {
      require(listed_.erase(one->id) == 1, "S10: the leave of an unknown ref of ", *what);
      std::erase(shown, what);
      --stays_[what->of->during].listed;
      if (one->reason) see_reason(*one, *what, part.joins);
    }
    for (const auto& [one, what] : part.joins) {
      require(listed_.insert(one->id).second, "S10: a second join of a ref of ", *what);
      see_join(*what);
      shown.push_back(what);
    }
    check_marker(part.leaves, shown.empty());
    for (const auto& [one, what] : part.leaves) check_offline(*what);
    for (const auto& [one, what] : part.joins)
      for (const auto* other : shown)
        require(other->ended > what->began || node_of(*other) != node_of(*what)
                    || path_of(*what) != path::healthy,
                "S31: a leave comes after the next join of ", *what);
  }

  static void check_marker(const std::vector<entry>& side, bool is_due) {
    if (side.empty() || !side.front().first->is_marked) return;
    const auto marked =
        std::ranges::count_if(side, [](const entry& x) { return x.first->is_marked == true; });
    require(marked == (is_due ? 1 : 0), "S29: a wrong first or last of ", *side.front().second);
  }

  void see_reason(const told<Ref>& left, const version& what, const std::vector<entry>& joins) {
    // A shard that restarts tracks its presences again with their refs.
    if (std::ranges::count(joins, &what, &entry::second) != 0) return;
    auto& stay = stays_[what.of->during];
    if (left.reason == leave_reason::updated) {
      const auto follows = [&](const entry& x) { return x.first->previous == left.id; };
      require(std::ranges::any_of(joins, follows), "S23: no join names the update of ", what);
    } else if (left.reason == leave_reason::moved) {
      require(!joins.empty(), "S13: no join takes over ", what);
      const auto is_elsewhere = [&](const entry& x) { return node_of(*x.second) != node_of(what); };
      if (std::ranges::none_of(joins, is_elsewhere)) return;
      auto& session = sessions_[what.of];
      if (!std::exchange(session.is_taken_over, true)) ++stay.taken_over;
      // A node that starts during the drain corrects its takeovers by those of a peer.
      const auto drain = owners_->drain_of(node_of(what));
      session.has_moved_for_good =
          session.known_since < drain && drain < joins[0].second->of->began;
    } else if (left.reason == leave_reason::node_down || left.reason == leave_reason::node_left
               || (left.reason == leave_reason::superseded && what.of->during->has_lost_node)) {
      stay.is_down = true;
    } else if (path_of(what) == path::healthy) {
      require(what.of->ended != log::never && (!what.of->reason || what.of->reason == left.reason),
              "S29: a leave that did not happen for that reason, of ", what);
    }
  }

  void see_join(const version& what) {
    auto& stay = stays_[what.of->during];
    auto& session = sessions_[what.of];
    require(!stay.was_offline, "S30: a key that stayed was offline: ", what);
    if (path_of(what) <= path::catching_up) {
      require(what.began >= session.newest, "S29: an older meta of ", what);
      require(!session.has_moved_for_good, "S29: a presence that has moved returns: ", what);
    }
    session.newest = what.began;
    session.known_since = std::min(session.known_since, owners_->now());
    if (std::exchange(session.is_taken_over, false)) --stay.taken_over;
    ++stay.listed;
    if (stay.listed == 1) stay.is_down = false;
  }

  /// The observer lags, so the stay may be over by now. A later join then reveals the fault.
  void check_offline(const version& left) {
    auto& stay = stays_[left.of->during];
    const auto is_there = [&](const version* x) { return node_of(*x) == node_of(left); };
    if (stay.is_down || stay.taken_over != 0 || path_of(left) == path::excused
        || std::ranges::any_of(by_key_[left.of->during->key], is_there))
      return;
    require(left.of->during->sessions == 0, "S30: a key that stays goes offline: ", left);
    stay.was_offline = path_of(left) != path::reordering;
  }

  const log* owners_;
  path_lookup path_from_;
  std::set<Ref> listed_;
  std::map<std::string_view, versions> by_key_;
  std::map<const typename log::stay*, seen_stay> stays_;
  std::map<const typename log::session*, seen_session> sessions_;
};

} // namespace rollcall::sim
