// What it costs if a crowd moves, reconnects or leaves at once, and which order its members see.
// All that a test sends before time advances waits in the shard's mailbox together.
#include "cluster/runtime/caf_actors.hpp"
#include "sim/random.hpp"
#include "test/actors/virtual_nodes.hpp"
#include "test/support/sample.hpp"

#include <deque>
#include <tuple>

namespace virtual_mass_moves {
namespace {

using namespace fixture;
using namespace rollcall;

/// Each join, leave and query is a numbered step. A presence's meta has the step of its join.
struct arena : two_nodes {
  struct step {
    std::string topic, key;
    bool joins = false;
  };
  struct news {
    std::uint64_t subscription;
    std::size_t step;
    std::size_t message;
    bool is_in_first_diff;
  };
  struct member {
    caf::actor actor;
    caf::event_based_actor* self = nullptr;
    bool is_judged = false;
    std::size_t messages = 0;
    std::map<std::uint64_t, std::string> topics{}; ///< The key is the subscription.
    std::map<std::uint64_t, std::ptrdiff_t> sums{};
    std::vector<news> changes{};
    std::vector<std::size_t> queries{}, replies{}; ///< The steps, and the messages.
  };

  explicit arena(const limits& bounds) : two_nodes({.name = "lobby", .limits = bounds}) {
    advance(5s);
  }

  member& add_member(bool is_judged) {
    auto& me = members.emplace_back();
    me.is_judged = is_judged;
    me.actor = system("a").spawn([this, &me](caf::event_based_actor* self) -> caf::behavior {
      me.self = self;
      return {[this, &me](const diff_msg& diff) { see(me, diff); },
              [&me](const count_reply&) { me.replies.push_back(++me.messages); },
              [self](caf::timespan duration) { // It cannot reply to itself while it waits.
                send_request(self, caf::actor{self}, true, duration)
                    .await([] {}, [](const caf::error& /*timeout*/) {});
              },
              [](bool) {}};
    });
    return me;
  }
  /// The empty name stands for all topics.
  void watch(member& who, const std::string& topic) const {
    who.topics[follow(who.self, a, topic.empty() ? on_all() : on_topic(topic)).id()] = topic;
  }

  template <class Message>
  void send(Message message, const caf::actor& from = nullptr) const {
    a.shard(0)->enqueue(compat::make_element(caf::actor_cast<caf::strong_actor_ptr>(from),
                                             caf::make_message_id(), std::move(message)),
                        nullptr);
  }
  void enter(const caf::actor& who, const std::string& topic, const std::string& key) {
    present[{who.id(), topic, key}] = steps.size();
    send(track_msg{who.address(), topic, key, {{"step", steps.size()}}});
    steps.push_back({topic, key, true});
  }
  void depart(const caf::actor& who, const std::string& topic, const std::string& key) {
    leave_of[present.extract({who.id(), topic, key}).mapped()] = steps.size();
    send(untrack_msg{who.address(), topic, key});
    steps.push_back({topic, key});
  }
  void query(member& who) {
    who.queries.push_back(steps.size());
    send(count_msg{"elsewhere"}, who.actor);
    steps.emplace_back();
  }

  void see(member& me, const diff_msg& diff) {
    ++me.messages;
    const auto [sum, is_first] = me.sums.try_emplace(diff.id);
    const auto step_of = [](const presence& x) {
      return static_cast<std::size_t>(x.meta.view()["step"].as_int().value_or(0));
    };
    for (const auto& topic : *diff.changes) {
      sum->second += std::ssize(topic.joins) - std::ssize(topic.leaves);
      if (!me.is_judged) continue;
      for (const auto& one : topic.leaves)
        me.changes.push_back({diff.id, leave_of[step_of(one)], me.messages, is_first});
      for (const auto& one : topic.joins)
        me.changes.push_back({diff.id, step_of(one), me.messages, is_first});
    }
  }

  void check_sums() const {
    std::map<std::string, std::ptrdiff_t> sizes{{"", std::ssize(present)}};
    for (const auto& [name, joined] : present) ++sizes[std::get<1>(name)];
    CHECK(std::ranges::all_of(members, [&](const member& one) {
      return one.sums.size() == one.topics.size()
             && std::ranges::all_of(one.sums, [&](const auto& sum) {
                  return sum.second == sizes[one.topics.at(sum.first)];
                });
    }));
  }

  /// Returns the first rule that the member's diffs have broken.
  std::string judge(const member& me) const {
    std::map<std::string, std::vector<news>> by_key;
    std::map<std::uint64_t, std::map<std::size_t, std::size_t>> joins;
    for (const auto& one : me.changes) {
      if (one.is_in_first_diff) continue;
      by_key[steps[one.step].key].push_back(one);
      if (steps[one.step].joins) joins[one.subscription][one.step] = one.message;
      for (std::size_t i = 0; i < me.queries.size(); ++i)
        if ((one.step < me.queries[i]) != (one.message < me.replies.at(i)))
          return fmt::format("step {} has changed places with a reply", one.step);
    }
    for (const auto& [subscription, messages] : joins)
      if (!std::ranges::is_sorted(messages, {}, [](const auto& x) { return x.second; }))
        return "a join has overtaken another";
    for (const auto& [key, all] : by_key)
      for (const auto& first : all)
        for (const auto& second : all)
          if (must_precede(me, first, second) && first.message >= second.message)
            return fmt::format("step {} has overtaken step {}", second.step, first.step);
    return {};
  }
  bool must_precede(const member& me, const news& first, const news& second) const {
    const bool are_twins = first.subscription != second.subscription
                           && me.topics.at(first.subscription) == me.topics.at(second.subscription);
    if (first.step >= second.step || are_twins) return false; // Each twin has the whole order.
    const auto &one = steps[first.step], &other = steps[second.step];
    if (one.topic != other.topic) return one.joins != other.joins;
    // Consecutive tracks are one change.
    return first.subscription == second.subscription && !(one.joins && other.joins);
  }

  std::deque<member> members;
  std::vector<step> steps;
  std::map<std::tuple<caf::actor_id, std::string, std::string>, std::size_t> present;
  std::map<std::size_t, std::size_t> leave_of;
};

void add_crowd(arena& game, std::size_t size, const std::vector<std::string>& topics) {
  for (std::size_t i = 0; i < size; ++i) game.add_member(i == 0 || i + 1 == size);
  game.advance(1ms);
  for (auto& one : game.members)
    for (const auto& topic : topics) game.watch(one, topic);
  game.advance(100ms);
}

/// Each member completes its move before the next one begins, which is the most expensive order.
void check_mass_move(std::size_t size, const limits& bounds) {
  using names = std::vector<std::string>;
  const auto topics = GENERATE(names{"waiting", "playing"}, names{"waiting", "playing", ""});
  const std::string move =
      GENERATE("leave first", "join first", "swap", "swap in any way", "reconnect", "leave");
  CAPTURE(topics, move);
  arena game{bounds};
  const auto new_host = game.idle("a");
  const bool is_in_both = move == "reconnect" || move == "leave";
  const auto room_of = [&](std::size_t user, bool has_moved) {
    return (move.starts_with("swap") && user % 2 == 0) != has_moved ? "playing" : "waiting";
  };
  std::vector<caf::actor> sessions;
  for (std::size_t i = 0; i < size; ++i) {
    game.enter(sessions.emplace_back(game.idle("a")), room_of(i, false), std::to_string(i));
    if (is_in_both) game.enter(sessions[i], room_of(i, true), std::to_string(i));
  }
  add_crowd(game, size, topics);
  for (auto& one : game.members) one.messages = 0;
  for (std::size_t i = 0; i < size; ++i) {
    const auto key = std::to_string(i);
    const bool joins_first = move == "join first" || (move == "swap in any way" && i % 3 == 0);
    if (joins_first) game.enter(sessions[i], room_of(i, true), key);
    game.depart(sessions[i], room_of(i, false), key);
    if (is_in_both) game.depart(sessions[i], room_of(i, true), key);
    if (move == "reconnect") game.enter(new_host, room_of(i, false), key);
    if (!joins_first && move != "leave")
      game.enter(is_in_both ? new_host : sessions[i], room_of(i, true), key);
  }
  game.advance(1s);
  game.check_sums();
  CHECK(game.a.stats()->resyncs == 0);
  for (const auto& one : game.members)
    if (one.is_judged) CHECK(game.judge(one) == "");
  // A diff for each move would make hundreds or thousands for each selector.
  CHECK(std::ranges::max(game.members, {}, &arena::member::messages).messages
        <= (size < 1000 ? 10 : 30) * topics.size());
}

TEST_CASE("mass move: each of 200 members gets a few diffs, with each key's changes in order") {
  check_mass_move(200, {.batch = 64});
}

TEST_CASE("mass move: so does each of 5,000 members", "[large]") { check_mass_move(5000, {}); }

TEST_CASE("mass move: those who follow only one of the rooms get one diff") {
  arena game{{.batch = 1}};
  const auto host = game.idle("a");
  const std::array<std::string, 2> rooms{"red", "blue"};
  for (std::size_t i = 0; i < 20; ++i) game.enter(host, rooms[i % 2], std::to_string(i));
  add_crowd(game, 2, {"red", "blue"});
  auto& single = game.add_member(true);
  game.advance(1ms);
  game.watch(single, "red");
  game.advance(1ms);
  for (std::size_t i = 0; i < 20; ++i) {
    game.depart(host, rooms[i % 2], std::to_string(i));
    game.enter(host, rooms[1 - i % 2], std::to_string(i));
  }
  game.advance(1ms);
  CHECK(single.messages == 2);
}

TEST_CASE("mass move: the diffs for a member that does not read stay within its credit") {
  constexpr std::size_t credit = 64;
  arena game{{.batch = 1, .subscriber_credit = credit}};
  const auto host = game.idle("a");
  const std::array<std::string, 2> rooms{"red", "blue"};
  for (std::size_t i = 0; i < 20; ++i) game.enter(host, rooms[i % 2], std::to_string(i));
  add_crowd(game, 2, {"red", "blue"});
  compat::anon_send(game.members[0].actor, caf::timespan{2s});
  for (std::size_t round = 0; round < 30; ++round) {
    for (std::size_t i = 0; i < 20; ++i) {
      game.depart(host, rooms[(i + round) % 2], std::to_string(i));
      game.enter(host, rooms[(i + round + 1) % 2], std::to_string(i));
    }
    game.advance(1ms);
  }
  game.advance(5s);
  game.check_sums();
  CHECK(game.members[0].messages <= rooms.size() * (credit + credit / 4));
}

TEST_CASE("mass move: random moves, queries and newcomers keep the order of each key") {
  for (std::uint64_t seed = 1; seed <= sample_of(60); ++seed) {
    CAPTURE(seed);
    sim::random random{seed, "moves"};
    const bool keeps_up = random.chance(0.7);
    arena game{{.batch = random.pick({1U, 1U, 16U}), .subscriber_credit = keeps_up ? 1024U : 8U}};
    const std::array hosts{game.idle("a"), game.idle("a")};
    const std::vector<std::string> topics{"a", "b", "c", ""};
    for (int i = 0; i < 6; ++i) game.add_member(true);
    game.advance(1ms);
    const auto any_member = [&]() -> auto& { return game.members[random.below(6)]; };
    for (int i = 0; i < 14; ++i) game.watch(any_member(), topics[random.below(4)]);
    game.advance(1ms);
    const auto keys = random.pick({3U, 30U, 100U});
    for (int round = 0; round < 4; ++round) {
      if (!keeps_up) compat::anon_send(any_member().actor, caf::timespan{2ms});
      std::string key;
      for (int i = 0; i < 150; ++i) {
        if (i == 0 || random.chance(0.4)) key = std::to_string(random.below(keys));
        const auto& host = hosts[random.below(2)];
        const auto& topic = topics[random.below(3)];
        if (!game.present.contains({host.id(), topic, key}))
          game.enter(host, topic, key);
        else
          game.depart(host, topic, key);
        if (random.chance(0.03)) game.query(any_member());
        if (round == 3 && !keeps_up && random.chance(0.03))
          game.watch(any_member(), topics[random.below(4)]);
      }
      game.advance(1ms);
    }
    game.advance(5s);
    game.check_sums();
    if (!keeps_up) continue;
    for (const auto& one : game.members) CHECK(game.judge(one) == "");
  }
}

} // namespace
} // namespace virtual_mass_moves
