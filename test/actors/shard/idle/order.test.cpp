// Followers query a room on real threads, while others change it, its shard is killed, and the
// tracker stops. Each result must equal what that follower's diffs have told it by then.
#include "rollcall/service.hpp"
#include "test/actors/shard/idle/witness.hpp"
#include "test/support/sample.hpp"

#include <random>

namespace idle_tests {
namespace {

constexpr std::size_t keys_in_room = 6;

struct tally {
  reply_counts replies;
  std::atomic<std::size_t> requests{0}, compared{0}, wrong{0}, finished{0};
};

/// Sends one query after the other until the tracker has stopped.
class querying_follower {
public:
  querying_follower(witness<>* self, tracker lobby, tally& seen, std::size_t queries_in_a_row)
      : self_(self), lobby_(std::move(lobby)), seen_(seen), in_a_row_(queries_in_a_row) {}

  void apply(const diff& changes) {
    for (const auto& topic : changes) {
      for (const auto& one : topic.leaves) known_.erase({one.key, one.ref});
      for (const auto& one : topic.joins) known_.emplace(one.key, one.ref);
    }
  }
  /// With `queries_in_a_row`, it then pauses until the next call.
  void resume() {
    if (std::exchange(left_, in_a_row_) == 0) query();
  }

private:
  using entries = std::set<std::pair<std::string, ref>>;

  void query() {
    const auto key = std::to_string(++queries_ % keys_in_room);
    switch (queries_ / keys_in_room % 4) {
    case 0:
      return send(list_msg{"room"}, [this](auto& x) { return entries_of(x) == known_; });
    case 1:
      return send(page_msg{"room"}, [this](auto& x) { return entries_of(x) == known_; });
    case 2:
      return send(count_msg{"room"}, [this](auto& x) { return x.count == known_.size(); });
    default:
      return send(get_by_key_msg{"room", key}, [this, key](auto& x) {
        auto of_key = known_;
        std::erase_if(of_key, [&](const auto& one) { return one.first != key; });
        return entries_of(x) == of_key;
      });
    }
  }
  template <class Reply>
  static entries entries_of(const Reply& reply) {
    entries result;
    for (const auto& one : reply.presences) result.emplace(one.key, one.ref);
    return result;
  }
  /// It has no timeout, so a lost reply keeps the follower from finishing.
  template <class Message, class Agrees>
  void send(Message query, Agrees agrees) {
    const auto to = queries_ % 2 == 0 ? lobby_.as_actor() : lobby_.actor_for(query);
    if (!to) return finish();
    ++seen_.requests;
    const auto check = [this, agrees](const reply_of<Message>& reply) {
      if (!agrees(reply)) ++seen_.wrong;
      ++seen_.compared;
      go_on();
    };
    while_sending([&] {
      compat::request(self_, to, caf::infinite, std::move(query))
          .then(check, [this](const caf::error& /*killed_or_stopped*/) { go_on(); });
    });
  }
  void go_on() {
    if (!lobby_.running()) return finish();
    if (--left_ != 0) query();
  }
  void finish() {
    ++seen_.finished;
    in_a_row_ = left_ = SIZE_MAX; // `resume` does nothing from now on.
  }

  witness<>* self_;
  tracker lobby_;
  tally& seen_;
  std::size_t in_a_row_;
  std::size_t left_ = 0;
  std::size_t queries_ = self_->id();
  entries known_;
};

caf::behavior follow_and_query(witness<>* self, const tracker& lobby, tally* seen,
                               std::size_t queries_in_a_row) {
  self->on_response = [seen] {
    // If the sender did not hold the shard's lock, a diff would overtake the reply now.
    if (is_sending && seen->replies.at_once % 16 == 0) std::this_thread::sleep_for(200us);
    seen->replies.add();
  };
  compat::set_exit_handler(self, [](const caf::exit_msg& /*tracker_has_stopped*/) {});
  follow(self, lobby, on_topic("room"));
  const auto state = std::make_shared<querying_follower>(self, lobby, *seen, queries_in_a_row);
  return {[state](const diff_msg& news) { state->apply(*news.changes); },
          [state](std::int32_t /*tick*/) { state->resume(); }};
}

struct scene {
  std::size_t followers = 4;
  std::size_t queries_in_a_row = SIZE_MAX;
  std::size_t changes = 0;          ///< It makes at least that many.
  std::size_t changes_per_kill = 0; ///< With 0, the shard is never killed.
  std::size_t batch = limits{}.batch;
};

void play(const scene& plan) {
  tally seen;
  {
    test_system world;
    auto options = undisturbed();
    options.limits.batch = plan.batch;
    options.limits.subscriber_credit = 1'000'000; // Without credit, a follower's diffs lag.
    options.limits.subscriber_credit_bytes = 1'000'000'000;
    options.pool_size = 16; // It allows 32 restarts in a second.
    const auto lobby = world.started(options);
    std::vector<caf::actor> followers;
    followers.reserve(plan.followers);
    for (std::size_t i = 0; i < plan.followers; ++i)
      followers.push_back(world.get().spawn(follow_and_query, lobby, &seen, plan.queries_in_a_row));
    for (const auto& one : followers) world.adopt(one);

    const auto who = world.idle().address();
    std::mt19937 random{1};
    const auto wake = [&] { compat::anon_send(followers[random() % followers.size()], 0); };
    const auto deadline = std::chrono::steady_clock::now() + patience;
    const auto has_both_paths = [&] {
      const std::size_t at_once = seen.replies.at_once;
      return at_once > plan.changes && seen.replies.all > at_once;
    };
    for (std::size_t i = 1; i <= plan.changes || !has_both_paths(); ++i) {
      if (std::chrono::steady_clock::now() > deadline) break;
      wake();
      const auto key = std::to_string(random() % keys_in_room);
      static_cast<void>(lobby.async(track_msg{who, "room", key}));
      if (random() % 2 == 0) static_cast<void>(lobby.async(untrack_msg{who, "room", key}));
      if (plan.changes_per_kill != 0 && i <= plan.changes && i % plan.changes_per_kill == 0)
        caf::anon_send_exit(lobby.shard_for("room"), caf::exit_reason::kill);
      static_cast<void>(lobby.update(who, "room", key, meta{{"change", i}}));
      std::this_thread::sleep_for(200us); // The shard is then often idle.
    }
    CHECK(has_both_paths());
    CHECK(lobby.stop());
    for (const auto& one : followers) compat::anon_send(one, 0);
    CHECK(eventually([&] { return seen.finished == plan.followers; }));
  }
  CHECK(seen.replies.all == seen.requests);
  CHECK(seen.compared != 0);
  CHECK(seen.wrong == 0);
}

TEST_CASE("each reply agrees with the diffs that its follower has got") {
  play({.changes = sample_of(600)});
}

TEST_CASE("each reply agrees with the diffs of a crowd") {
  play({.followers = 40, .queries_in_a_row = 12, .changes = sample_of(200), .batch = 8});
}

TEST_CASE("each reply agrees with the diffs while the shard is killed") {
  play({.changes = sample_of(400), .changes_per_kill = 20});
}

TEST_CASE("each query gets one reply while the tracker stops") {
  for (std::size_t i = 0; i < sample_of(20); ++i) play({.changes = 5});
}

} // namespace
} // namespace idle_tests
