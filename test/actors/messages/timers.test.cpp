// rollcall's timers, and the timeouts of `send_request`.
#include "cluster/runtime/timer_queue.hpp"
#include "test/support/fixture.hpp"

#include <future>
#include <numeric>

using namespace fixture;

namespace {

/// Stops the thread of CAF's clock while it exists, as a flood of timers would.
class stalled_clock {
public:
  explicit stalled_clock(caf::actor_system& system) {
    const auto reached = std::make_shared<std::promise<void>>();
    const auto trap = system.spawn<slow_mailbox>([reached, end = end_.get_future().share()] {
      reached->set_value();
      end.wait();
    });
    rollcall::compat::delayed_anon_send(trap, 1ms, std::int32_t{0});
    reached->get_future().wait();
  }

private:
  class slow_mailbox : public caf::event_based_actor {
  public:
    slow_mailbox(caf::actor_config& cfg, std::function<void()> wait)
        : caf::event_based_actor(cfg), wait_(std::move(wait)) {}
    caf::behavior make_behavior() override {
      return {[](std::int32_t) {}};
    }
    using caf::event_based_actor::enqueue;
    rollcall::compat::enqueued enqueue(caf::mailbox_element_ptr x,
                                       rollcall::compat::executor* caller) override {
      if (x->content().match_elements<std::int32_t>()) wait_();
      return caf::event_based_actor::enqueue(std::move(x), caller);
    }

  private:
    std::function<void()> wait_;
  };

  std::promise<void> end_;
};

caf::behavior never_replies(caf::event_based_actor* self) {
  const auto open = std::make_shared<std::vector<caf::response_promise>>();
  return {[self, open](const rollcall::stats_msg&) {
    return open->emplace_back(self->make_response_promise());
  }};
}

/// Returns once an actor has sent the request. The result says whether that has timed out.
template <class Receiver>
std::shared_future<bool> request_stats(test_system& system, const Receiver& to,
                                       rollcall::millis timeout) {
  const auto sent = std::make_shared<std::promise<void>>();
  const auto timed_out = std::make_shared<std::promise<bool>>();
  auto result = timed_out->get_future().share();
  system.adopt(system.get().spawn([=](caf::event_based_actor* self) {
    rollcall::send_request(self, to, rollcall::stats_msg{}, timeout)
        .then([timed_out](const rollcall::stats_reply&) { timed_out->set_value(false); },
              [timed_out](const caf::error& why) {
                timed_out->set_value(
                    rollcall::compat::is_caf_error(why, caf::sec::request_timeout));
              });
    sent->set_value();
  }));
  sent->get_future().wait();
  return result;
}

bool times_out(const std::shared_future<bool>& result) {
  REQUIRE(result.wait_for(patience) == std::future_status::ready);
  return result.get();
}

} // namespace

TEST_CASE("heartbeats, flushes and leases do not wait for CAF's clock") {
  test_system sa, sb;
  const rollcall::scoped_node node_a{rollcall::start_cluster(sa.get(), {.node_name = "a"}).value()};
  const rollcall::scoped_node node_b{
      rollcall::start_cluster(sb.get(), {.node_name = "b", .seeds = {node_a->listen()}}).value()};
  const auto a = sa.started(
      {.broadcast_period = 20ms, .max_silent_periods = 2, .down_period = 10min}, {}, *node_a);
  const auto b = sb.started(
      {.broadcast_period = 20ms, .max_silent_periods = 2, .down_period = 10min}, {}, *node_b);
  const auto ada = a.track_lease("room", "ada", {}, 10min);
  REQUIRE(eventually([&] { return b.count("room") == 1; }));

  const stalled_clock stall{sa.get()};
  const auto frames = [&b] {
    const auto by_kind = b.stats()->frames_in;
    return std::accumulate(by_kind.begin(), by_kind.end(), std::uint64_t{0});
  };
  const auto before = frames();
  CHECK(eventually([&] { return frames() > before + 3; }));
  REQUIRE(a.renew(ada->lease, 100ms));
  CHECK(eventually([&] { return b.count("room") == 0; }));
}

TEST_CASE("a request to a stuck shard times out") {
  test_system system;
  const auto t = system.started();
  const auto ada = system.idle();
  REQUIRE(t.track(ada, "room", "ada"));
#if !ROLLCALL_CAF_0
  const stalled_clock stall{system.get()};
#endif
  CHECK_FALSE(times_out(request_stats(system, t, patience)));
  std::promise<void> stuck;
  const auto block = [end = stuck.get_future().share()](rollcall::meta_view) {
    end.wait();
    return meta{};
  };
  rollcall::compat::anon_send(t.shard(0),
                              rollcall::update_with_msg{ada.address(), "room", "ada", block});
  const auto sent = std::chrono::steady_clock::now();
  CHECK(times_out(request_stats(system, t, 50ms)));
  CHECK(std::chrono::steady_clock::now() - sent >= 50ms);
}

TEST_CASE("a request times out without a tracker, and after the last one has stopped") {
  test_system system;
  const auto silent = system.get().spawn(never_replies);
  system.adopt(silent);
  CHECK(times_out(request_stats(system, silent, 10ms)));
  const auto t = system.started();
  const auto pending = request_stats(system, silent, 500ms);
  REQUIRE(t.stop());
  CHECK(times_out(pending));
}

TEST_CASE("a timer queue fires in the order of the deadlines, and takes no timer once closed") {
  notes heard;
  test_system system;
  const auto reader = system.get().spawn([&heard]() -> caf::behavior {
    return {[&heard](const std::string& text) { heard.add(text); }};
  });
  rollcall::cluster::timer_queue timers;
  std::thread server{[&timers] { timers.serve(); }};
  CHECK(timers.add_message(std::chrono::nanoseconds::max(), reader, caf::make_message("never")));
  CHECK(timers.add_message(1ms, reader, caf::make_message("first")));
  CHECK(timers.add_message(1ms, reader, caf::make_message("second")));
  CHECK(eventually([&] { return heard.get() == std::vector<std::string>{"first", "second"}; }));
  timers.close();
  server.join();
  CHECK_FALSE(timers.add_message(0ms, reader, caf::make_message("late")));
}
