// Crowds enter a room, follow it, update, chat, query, whisper, ask, stall and leave at the same
// moment. Each member checks its own diffs, and judges each reply and message against them.
// Some follow with an interval. Their diffs keep no order with anything, but must keep their pace.
// show.hpp judges the order of a burst that hosts send to a crowd.
#include "rollcall/service.hpp"
#include "test/system/virtual/runs/show.hpp"

#include <algorithm>
#include <set>

namespace runs {
namespace {

class crowds : public workload {
public:
  using workload::workload;

  void act(process& home) override {
    if (members_.empty() && run_.is_calm() && random_.chance(0.3)) add_audience(home);
    if (run_.is_calm() && shows_.size() < 2)
      shows_.emplace_back(run_, random_, home, fmt::format("show{}", shows_.size()));
    for (auto& one : members_)
      if (one.home == &home && one.actor && random_.chance(0.6)) instruct(one);
    for (auto count = random_.below(9); count != 0; --count) {
      // Some members share a key, which ends a batch.
      auto& one = members_.emplace_back(member{&home, any_key()});
      if (random_.chance(0.3)) one.interval = random_.pick({1ms, 100ms, 100ms, 1500ms});
      one.actor =
          home.system.spawn([this, &one, order = random_.below(3)](caf::event_based_actor* self) {
            return serve(self, one, order);
          });
    }
  }

  void check_at_rest() override {
    for (auto& one : shows_) one.check_at_rest();
    for (const auto& one : members_) {
      if (one.home->has_ended || !one.actor) continue;
      const auto has_list = [&one] {
        room listed;
        for (const auto x : one.home->lobby.list(topic))
          listed[std::string{x.key()}].insert(x.ref());
        return listed == one.seen;
      };
      // A member that has stalled may have made the last change less than an interval ago.
      if (one.interval != 0ms && !has_list()) run_.net().advance(one.interval);
      run_.require(has_list(), "a crowd's diffs do not add up to the list");
    }
  }

private:
  static constexpr const char* topic = "crowd";
  using room = std::map<std::string, std::set<ref>>;

  struct member {
    process* home;
    std::string key;
    caf::actor actor{};
    room seen{};
    std::set<std::string> has_met{};
    bool is_stalled = false; ///< Stalls that added up would outlast the run.
    millis interval{0};
    std::map<std::uint32_t, std::int64_t> diffs{}; ///< The key is the shard.

    bool keeps_order() const { return interval == 0ms && !seen.empty(); }
  };

  /// With the default limits, a shard merges diffs only for so many followers.
  static void add_audience(process& home) {
    const auto audience = home.system.spawn([&home](caf::event_based_actor* self) -> caf::behavior {
      for (int i = 0; i < 1024; ++i) follow(self, home.lobby, on_topic(topic));
      return {[](const diff_msg&) {}};
    });
    home.system.registry().put(audience.id(), audience);
  }

  void instruct(member& one) {
    if (random_.chance(0.25))
      caf::anon_send_exit(std::exchange(one.actor, nullptr), caf::exit_reason::user_shutdown);
    else if (random_.chance(0.2) && !std::exchange(one.is_stalled, true))
      compat::anon_send(one.actor, caf::timespan{millis{1 + random_.below(4000)}});
    else
      compat::anon_send(one.actor, static_cast<std::int32_t>(random_.below(8)));
  }

  /// `order` chooses whether it follows before or after it joins, and with which selector.
  caf::behavior serve(caf::event_based_actor* self, member& me, std::uint64_t order) {
    const auto& lobby = me.home->lobby;
    const own_presence listing{self, lobby, [](const caf::error& /*draining*/) {}};
    const auto start = [&](const selector& topics) {
      me.interval == 0ms ? follow(self, lobby, topics)
                         : follow_every(self, lobby, topics, me.interval);
    };
    if (order == 0) start(on_topic(topic));
    listing.set(topic, me.key, {{"n", 0}});
    if (order != 0) start(order == 1 ? on_topic(topic) : on_prefix(topic));
    if (random_.chance(0.5)) query(self, me);
    return {[this, &me, since = run_.net().now()](const diff_msg& diff) {
              // A diff may arrive late, but the diffs so far must fit into the time so far.
              // Only a stop sends one early.
              const auto time = run_.net().now() - since;
              run_.require(me.diffs[diff.shard]++ * me.interval <= time || me.home->has_ended,
                           "a follower has got more than one diff for each interval");
              for (const auto& changes : *diff.changes) {
                see(me.seen, changes);
                for (const auto& one : changes.joins) me.has_met.insert(one.key);
              }
            },
            [this, self, &me, listing](std::int32_t action) {
              if (action == 0) return listing.untrack();
              if (action <= 2) return visit(self, me);
              if (action <= 4) return query(self, me);
              listing.set(topic, me.key, {{"n", action}});
            },
            [this, &me](const std::string& sender) { expect_listed(me, sender, "a message"); },
            [this, &me](const std::string& sender, const std::string& node) {
              if (node == me.home->name) expect_listed(me, sender, "a whisper or an ask");
            },
            [self, &me](caf::timespan stall) { // It cannot reply to itself while it waits.
              send_request(self, caf::actor{self}, true, stall)
                  .await([] {}, [&me](const caf::error& /*timeout*/) { me.is_stalled = false; });
            },
            [](bool) {}};
  }

  void visit(caf::event_based_actor* self, const member& me) {
    const auto key = fmt::format("visitor{}", ++visitors_);
    const auto tracker = me.home->lobby.as_actor();
    send_request(self, tracker, track_msg{self->address(), topic, key, {{"n", 0}}}, caf::infinite)
        .then(
            [this, &me, key, has_started = me.keeps_order()](const track_reply&) {
              expect_listed(me, key, "a reply");
              if (has_started && run_.is_calm())
                run_.require(me.has_met.contains(key), "a reply has overtaken the join of " + key);
            },
            [](const caf::error& /*draining*/) {});
    const auto whisper = caf::make_message(key, me.home->name);
    if (random_.chance(0.5))
      compat::anon_send(tracker, dispatch_msg{topic, caf::make_message(key), true});
    if (random_.chance(0.3))
      compat::anon_send(tracker, dispatch_key_msg{topic, any_key(), whisper});
    if (random_.chance(0.3)) call(self, me, ask_msg{topic, any_key(), whisper}, [](const auto&) {});
    if (random_.chance(0.3))
      call(
          self, me, get_by_key_msg{topic, "nobody"},
          [this, &me, key](const auto& /*reply*/) {
            run_.require(me.has_met.contains(key), "a query's reply has overtaken an earlier join");
          },
          /*is_judged=*/!me.seen.empty());
    compat::anon_send(tracker, untrack_msg{self->address(), topic, key});
  }

  std::string any_key() { return fmt::format("fan{}", random_.below(30)); }

  /// `judge` gets the reply if the caller has had its first diff, and cannot have fallen behind.
  template <class Message, class Judge>
  void call(caf::event_based_actor* self, const member& me, Message message, Judge judge,
            bool is_judged = true) {
    send_request(self, me.home->lobby, std::move(message), caf::infinite)
        .then(
            [=, this, &me](const reply_of<Message>& reply) {
              if (is_judged && run_.is_calm() && me.keeps_order()) judge(reply);
            },
            [](const caf::error& /*absent or stopped*/) {});
  }

  void query(caf::event_based_actor* self, const member& me) {
    if (random_.chance(0.2)) return call(self, me, count_msg{"elsewhere"}, [](const auto&) {});
    if (random_.chance(0.3))
      return call(self, me, count_msg{topic}, [this, &me](const count_reply& reply) {
        run_.require(reply.keys == me.seen.size(), "a count differs from its caller's diffs");
      });
    if (random_.chance(0.2))
      return call(self, me, page_msg{topic, {}, 3}, [this, &me](const page_reply& reply) {
        room listed;
        for (const auto& one : reply.presences) listed[one.key].insert(one.ref);
        const auto keys = std::min<std::ptrdiff_t>(3, std::ssize(me.seen));
        run_.require(listed == room{me.seen.begin(), std::next(me.seen.begin(), keys)}
                         && reply.more == (me.seen.size() > 3),
                     "a page differs from its caller's diffs");
      });
    const auto key = any_key();
    call(self, me, get_by_key_msg{topic, key}, [this, &me, key](const presences_reply& reply) {
      std::set<ref> listed;
      for (const auto& one : reply.presences) listed.insert(one.ref);
      run_.require(me.seen.contains(key) ? me.seen.at(key) == listed : listed.empty(),
                   "the presences of " + key + " differ from their caller's diffs");
    });
  }

  void expect_listed(const member& me, const std::string& key, const std::string& what) {
    if (run_.is_calm() && me.keeps_order())
      run_.require(me.seen.contains(key), what + " has arrived outside the visit of " + key);
  }

  void see(room& seen, const topic_diff& changes) {
    const auto order = [](const presence& x) { return std::tie(x.key, x.ref); };
    run_.require(std::ranges::is_sorted(changes.joins, {}, order)
                     && std::ranges::is_sorted(changes.leaves, {}, order),
                 "a crowd's diff is not sorted");
    std::map<std::string, int> online; // Its value follows `first` and `last`.
    const auto status = [&](const presence& x) -> int& {
      return online.try_emplace(x.key, seen.contains(x.key)).first->second;
    };
    for (const auto& one : changes.leaves) {
      status(one) -= one.last ? 1 : 0;
      run_.require(seen[one.key].erase(one.ref) == 1, "a stranger has left the crowd");
    }
    for (const auto& one : changes.joins) {
      status(one) += one.first ? 1 : 0;
      run_.require(seen[one.key].insert(one.ref).second, "a presence has joined the crowd twice");
    }
    for (const auto& [key, is_online] : online) {
      if (seen[key].empty()) seen.erase(key);
      run_.require(is_online == (seen.contains(key) ? 1 : 0), "wrong first or last in a crowd");
    }
  }

  std::deque<member> members_;
  std::deque<show> shows_;
  int visitors_ = 0;
};

const bool has_crowds = add_workload<crowds>("crowds");

} // namespace
} // namespace runs
