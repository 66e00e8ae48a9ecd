// What 0.11.0 promised to actors: a tracker reports what it drops, ignores or rejects.
#include "../../0.1.0/library/check.hpp"

#include <caf/all.hpp>

#include <mutex>
#include <rollcall/rollcall.hpp>
#include <set>

namespace {

namespace rc = rollcall;
using namespace std::chrono_literals;
using rc::errc;

/// Collects the names of the notices while it exists.
class notice_log {
public:
  notice_log() {
    rc::send_notices_to([this](const rc::notice& notice) {
      const std::lock_guard guard{mutex_};
      names_.emplace(notice.what);
    });
  }
  ~notice_log() { rc::send_notices_to(nullptr); }
  notice_log(const notice_log&) = delete;
  notice_log& operator=(const notice_log&) = delete;

  void await(const char* name) {
    until(name, [&] {
      const std::lock_guard guard{mutex_};
      return names_.contains(name);
    });
  }

private:
  std::mutex mutex_;
  std::set<std::string> names_;
};

void unexpected(const caf::error& why) { must(rc::expected<void>{why}); }

void unsent_dispatch_is_counted(const rc::tracker& lobby) {
  notice_log log;
  CHECK(must(lobby.stats()).dispatches_unsent == 0);
  const rc::dispatch_msg too_large{"room", caf::make_message(std::string(2 << 20, 'x'))};
#if CAF_MAJOR_VERSION >= 1
  caf::anon_mail(too_large).send(lobby.as_actor());
#else
  caf::anon_send(lobby.as_actor(), too_large);
#endif
  log.await("message_lost");
  CHECK(must(lobby.stats()).dispatches_unsent == 1);
}

void foreign_unsubscribe_is_logged(caf::actor_system& system, const rc::tracker& lobby) {
  notice_log log;
  caf::scoped_actor ada{system};
  caf::scoped_actor bob{system};
  rc::send_request(ada, lobby, rc::subscribe_msg{.id = 7}, patience)
      .receive([](const rc::subscribe_reply& reply) { CHECK(reply.id == 7); }, unexpected);
  rc::send_request(bob, lobby, rc::unsubscribe_msg{7}, patience).receive([] {}, unexpected);
  log.await("unsubscribe_ignored");
  CHECK(must(lobby.stats()).subscriptions == 1);
}

void slow_subscriber_is_logged(caf::actor_system& system) {
  notice_log log;
  rc::tracker_options options{.name = "slow_subscriber"};
  options.limits.subscriber_credit = 10;
  const auto lobby = must(rc::start_tracker(system, {}, options)).with_timeout(patience);
  std::atomic<bool> is_held{true};
  std::atomic<int> states{0};
  const auto on_state = [&](std::uint32_t, const auto&) { ++states; };
  const auto on_diff = [&](std::uint32_t, const auto&) {
    until("all tracks are done", [&] { return !is_held; });
  };
  const auto slow = must(lobby.subscribe(rc::on_all(), {.state = on_state, .diff = on_diff}));
  until("the first state has arrived", [&] { return states == 1; });
  const caf::scoped_actor ada{system};
  for (int i = 0; i < 100; ++i) must(lobby.track(ada, "room", std::to_string(i)));
  is_held = false;
  log.await("slow_subscriber");
  until("the state has arrived again", [&] { return states > 1; });
  slow.cancel();
  must(lobby.stop());
}

void overload_is_rejected(caf::actor_system& system) {
  notice_log log;
  std::atomic<bool> is_slow{true};
  const auto slow_update = [&](rc::meta_view) {
    if (is_slow) std::this_thread::sleep_for(200ms);
    return rc::meta{};
  };
  const auto lobby = must(rc::start_tracker(system, {}, {.name = "busy"})).with_timeout(patience);
  const caf::scoped_actor ada{system};
  must(lobby.track(ada, "room", "ada"));
  int sent = 0;
  std::atomic<int> answered{0};
  std::atomic<bool> is_rejected{false};
  until("an update is rejected", [&] {
    ++sent;
    const rc::update_with_msg update{ada->address(), "room", "ada", slow_update};
    static_cast<void>(lobby.async(update, [&](const auto& reply) {
      if (refused(reply, errc::limit_reached)) is_rejected = true;
      ++answered;
    }));
    return is_rejected.load();
  });
  log.await("overloaded");
  is_slow = false;
  until("every update has a reply", [&] { return answered == sent; });
  must(lobby.track(ada, "room", "again"));
  must(lobby.stop());
}

} // namespace

int main() {
  rc::config cfg;
  caf::actor_system system{cfg};
  const auto lobby = must(rc::start_tracker(system, {}, {.name = "lobby"})).with_timeout(patience);
  unsent_dispatch_is_counted(lobby);
  foreign_unsubscribe_is_logged(system, lobby);
  must(lobby.stop());
  slow_subscriber_is_logged(system);
  overload_is_rejected(system);
  return failures == 0 ? 0 : 1;
}
