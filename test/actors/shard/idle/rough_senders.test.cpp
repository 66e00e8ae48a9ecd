// Actors change a room, and misbehave right after they send, while its shard is killed and the
// tracker stops. Each call must get one reply, in order, and after the diff of its change.
#include "rollcall/service.hpp"
#include "test/actors/shard/idle/worker_site.hpp"
#include "test/support/sample.hpp"

#include <random>

namespace idle_tests {
namespace {

struct evidence {
  std::mutex of_handler;
  std::atomic<std::size_t> requests{0}, responses{0}, changes{0}, senders{0};
  std::atomic<std::size_t> misordered{0}, before_diff{0}, in_caller{0}, in_worker{0};
};

class rough_sender {
public:
  rough_sender(witness<>* self, tracker lobby, evidence& seen, unsigned seed)
      : self_(self), lobby_(std::move(lobby)), seen_(seen), random_(seed) {}

  static void spawn(caf::actor_system& system, const tracker& lobby, evidence& seen,
                    unsigned seed) {
    ++seen.senders;
    system.spawn([lobby, &seen, seed](witness<>* self) {
      self->on_response = [&seen] { ++seen.responses; };
      compat::set_exit_handler(self, [](const caf::exit_msg& /*tracker_has_stopped*/) {});
      follow(self, lobby, on_topic("room"));
      const auto state = std::make_shared<rough_sender>(self, lobby, seen, seed);
      state->send_burst();
      return caf::behavior{[state](const diff_msg& news) { state->apply(*news.changes); }};
    });
  }

private:
  void apply(const diff& changes) {
    for (const auto& topic : changes)
      for (const auto& one : topic.joins)
        if (one.key == key_) told_.insert(one.ref);
  }

  void send_burst() {
    if (!lobby_.running()) return quit();
    std::unique_lock lock{seen_.of_handler, std::defer_lock};
    const auto habit = random_() % 12;
    if (habit == 0) lock.lock();
    while_sending([&] {
      for (auto count = random_() % 4 == 0 ? 1 + random_() % 12 : 1; count != 0; --count)
        if (sent_ == 0)
          send(track_msg{self_->address(), "room", key_});
        else
          send(update_msg{self_->address(), "room", key_, {{"n", sent_}}});
      misbehave(habit);
    });
  }

  void misbehave(std::size_t habit) {
    const auto end = std::chrono::steady_clock::now() + random_() % 3000 * 1us;
    if (habit <= 1) std::this_thread::sleep_until(end);
    while (habit == 2 && std::chrono::steady_clock::now() < end) std::this_thread::yield();
    if (habit == 3) static_cast<void>(lobby_.untrack(self_->address(), "room", "nobody"));
    if (habit == 4) lobby_.async(untrack_msg{self_->address(), "room", "nobody"}).wait();
    if (habit == 5) spawn(self_->system(), lobby_, seen_, static_cast<unsigned>(random_()));
    if (habit == 5 || answered_ == sent_) quit();
  }

  /// It has no timeout, so a lost reply is missing from the count.
  template <class Message>
  void send(Message change) {
    const auto to = random_() % 2 == 0 ? lobby_.as_actor() : lobby_.actor_for(change);
    if (!to) return;
    ++seen_.requests;
    compat::request(self_, to, caf::infinite, std::move(change))
        .then(
            [this, number = ++sent_](const reply_of<Message>& reply) {
              if (std::exchange(latest_, number) > number) ++seen_.misordered;
              if (!told_.contains(reply.ref)) ++seen_.before_diff;
              ++seen_.changes;
              go_on();
            },
            [this](const caf::error& why) {
              if (code_of(why) != errc::nopresence) return go_on();
              spawn(self_->system(), lobby_, seen_, static_cast<unsigned>(random_()));
              quit(); // Its track was lost with a shard.
            });
  }

  void go_on() {
    if (++answered_ == sent_) send_burst();
  }
  void quit() {
    --seen_.senders;
    self_->quit();
  }

  witness<>* self_;
  tracker lobby_;
  evidence& seen_;
  std::mt19937 random_;
  std::string key_ = std::to_string(self_->id());
  std::set<ref> told_;
  int sent_ = 0, answered_ = 0, latest_ = 0;
};

TEST_CASE("each call of rough senders gets one reply, in order, and after its diff") {
  const int workers = GENERATE(1, 4, 16);
  const bool steals = GENERATE(true, false);
  CAPTURE(workers, steals);
  evidence seen;
  {
    worker_site site{workers, steals};
    auto options = undisturbed();
    options.limits.subscriber_credit = 1'000'000; // Without credit, a follower's diffs lag.
    options.limits.subscriber_credit_bytes = 1'000'000'000;
    options.pool_size = 16; // It allows 32 restarts in a second.
    const auto witness_thread = [&](const auto& /*context*/, const diff& /*changes*/) {
      if (is_sending) ++seen.in_caller;
      if (compat::is_scheduled_actor()) ++seen.in_worker;
      const std::lock_guard lock{seen.of_handler};
    };
    const auto lobby = site.start({.diff = witness_thread}, options);
    // A single sender finds the shard idle, and several ones take it from each other.
    for (unsigned stage = 1; stage <= 5; ++stage) {
      rough_sender::spawn(site.system, lobby, seen, stage);
      const auto wanted = seen.changes + sample_of(400);
      CAPTURE(stage);
      CHECK(eventually([&] { return seen.changes >= wanted; }));
      CHECK(eventually([&] { return (seen.in_worker != 0) == (workers != 1); }));
      caf::anon_send_exit(lobby.shard_for("room"), caf::exit_reason::kill);
    }
    CHECK(lobby.stop());
    CHECK(eventually([&] { return seen.senders == 0; }));
  }
  CHECK(seen.responses == seen.requests);
  CHECK(seen.misordered == 0);
  CHECK(seen.before_diff == 0);
  CHECK(seen.in_caller == 0);
}

} // namespace
} // namespace idle_tests
