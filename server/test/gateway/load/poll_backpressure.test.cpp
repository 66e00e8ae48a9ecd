// Events of the backend wait for healthy long-poll clients, and not for the others.
#include "gateway/transport/long_poll.hpp"
#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

namespace rig {

namespace {

/// A long-poll client that listens in "room", and polls when the test says so.
class poller {
public:
  explicit poller(host& at) : polls_(*at.logic->polls) {
    polls_.begin({grant::all()}, [this](const std::string& json) { receive(json); });
    polls_.post(token_, encode_push("1", "1", "room", "phx_join", R"({"track":false})"),
                [](const auto&) {});
    at.advance(1s);
    poll(); // the reply and the state
    poll();
  }

  /// Does nothing while a poll is open.
  void poll() {
    if (!std::exchange(polling_, true))
      polls_.poll(token_, [this](const auto& json) { receive(json.value()); });
  }

  std::size_t events = 0, notices = 0;

private:
  void receive(const std::string& json) {
    const auto count = [&](std::string_view text) {
      std::size_t n = 0;
      for (auto at = json.find(text); at != json.npos; at = json.find(text, at + 1)) ++n;
      return n;
    };
    const auto begin = json.find(R"("token":")") + 9;
    token_ = json.substr(begin, json.find('"', begin) - begin);
    events += count("news");
    notices += count("phx_missed");
    polling_ = false;
  }

  long_polls& polls_;
  std::string token_;
  bool polling_ = false;
};

/// A queue holds about 100 events of `news`.
gateway_options small_queues() {
  gateway_options x;
  x.max_waiting_bytes = 11'000;
  return x;
}

void pass_time(host& at, instant::duration length) {
  for (const auto end = at.time + length; at.time < end;) at.advance(load_control::retry_interval);
}

} // namespace

TEST_CASE("polls: a burst of the backend waits for healthy long-poll clients") {
  load_limits capacity;
  capacity.min_client_allowance = 1000;
  capacity.slow_clients = GENERATE(1'000'000U, 12'000U); // the second is less than two queues
  host a{'a', capacity, small_queues()}, b{'b'};
  b.meet(a);
  poller fast{a}, distant{a};
  auto& publisher = GENERATE(false, true) ? b : a;
  publisher.logic->http_events->publish(news("room", 1000), nullptr);
  for (int i = 1; i <= 200; ++i) {
    b.deliver_to(a);
    pass_time(a, 20ms);
    a.deliver_to(b);
    b.advance(20ms);
    fast.poll();
    if (i % 3 == 0) distant.poll();
  }
  CHECK(fast.events == 1000);
  CHECK(distant.events == 1000);
  CHECK(a.logic->count.broadcasts_dropped == 0);
}

TEST_CASE("polls: a client that stops polling holds the backend back once, for a second") {
  host a{'a', {}, small_queues()};
  browser ada{a};
  ada.join("room");
  poller gone{a};
  auto& queue = *a.logic->http_events;
  queue.publish(news("room", 1000), nullptr);
  pass_time(a, timing::poll_round_trip - 10ms);
  CHECK(ada.count("news") < 100);
  pass_time(a, 10ms);
  CHECK(ada.count("news") == 1000);
  for (int i = 2; i <= 3; ++i) {
    queue.publish(news("room", 1000), nullptr);
    a.settle();
    CHECK(queue.empty());
    gone.poll(); // It is late, so the next burst does not wait for it either.
  }
  gone.poll();
  CHECK(gone.notices >= 1);
}

TEST_CASE("polls: a full queue holds back neither other topics nor a disconnect") {
  host a{'a', {}, small_queues()}, b{'b'};
  b.meet(a);
  browser ada{a};
  ada.join("other", "ada");
  poller full{a};
  auto& publisher = GENERATE(false, true) ? b : a;
  auto& queue = *publisher.logic->application_events;
  queue.publish(news("room", 500), nullptr);
  b.deliver_to(a);
  a.logic->http_events->publish(news("other", 500), nullptr);
  a.settle();
  CHECK(ada.count("news") == 500);
  REQUIRE(a.logic->count.broadcasts_dropped == 0);
  queue.after_accepted([&] { publisher.logic->disconnect_key("ada", nullptr); });
  b.deliver_to(a);
  a.advance(load_control::retry_interval);
  CHECK(ada.closed);
}

TEST_CASE("polls: a full queue does not hold back the leases of a gateway that stops") {
  host a{'a', {}, small_queues()}, b{'b'};
  b.meet(a);
  poller full{a};
  b.logic->http_events->publish(news("room", 500), nullptr);
  b.settle();
  b.logic->others->send_lease(a.logic->name, "{}");
  b.deliver_to(a);
  a.deliver_to(b);
  CHECK(!b.logic->others->has_unconfirmed());
}

TEST_CASE("polls: after ten seconds, long polls take at most a fifth of the backend's time") {
  poll_backpressure all;
  poll_backpressure::entry client{all};
  auto now = instant{} + 1h;
  // Returns how long the backend waits for a client that is always full, and just in time.
  const auto waited_in = [&](instant::duration length) {
    instant::duration waited{};
    for (const auto end = now + length; now < end; now += load_control::retry_interval) {
      client.on_acknowledged(now);
      client.hold({"room"}, now);
      if (all.delays("room", now)) waited += load_control::retry_interval;
    }
    return waited;
  };
  CHECK(waited_in(9900ms) == 9900ms);
  CHECK(waited_in(100s) <= 20'100ms);
  now += 1min;
  CHECK(waited_in(9900ms) == 9900ms);
  client.release();
  CHECK(all.empty());
}

} // namespace rig
