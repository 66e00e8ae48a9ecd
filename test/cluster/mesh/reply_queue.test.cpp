// The replies that wait for a link.
#include "cluster/mesh/reply_queue.hpp"

#include "cluster/wire/key_message.hpp"
#include "test/support/catch.hpp"
#include "test/support/sample.hpp"

#include <map>
#include <random>

using namespace rollcall::cluster;

namespace {

/// Both ends of a link. The peer acknowledges only the packets that request it.
struct replying_link {
  static constexpr std::size_t limit = 100'000;
  static constexpr rollcall::millis timeout{3000};

  void reply(std::uint64_t number, std::size_t size) {
    std::string batch;
    const std::string content(size, 'x');
    std::string time_left;
    writer{time_left}.varint(timeout.count());
    append_dispatch(batch, {},
                    encode({key_message::kind::response, number, 0, {}, time_left, content}));
    const auto message = split_dispatches(batch).front();
    if (!queue.must_wait(message, limit) && backlog.take(message.payload.size(), limit))
      transmit(message.payload, backlog.defer_ack(limit));
    else
      queue.push({}, message, limit, now);
    release();
  }
  void release() {
    while (const auto next = queue.pop(backlog, now)) transmit(next->payload, false);
  }
  void transmit(std::string_view payload, bool defers_ack) {
    const auto response = decode_key_message(payload.substr(1)).value_or(key_message{});
    REQUIRE(results.emplace(response.number, static_cast<ask_status>(response.detail)).second);
    in_transit.emplace_back(response.number, payload.size());
    owed += payload.size();
    if (!defers_ack) acks.push_back(std::exchange(owed, 0));
  }
  void acknowledge(std::size_t count) {
    for (; count != 0 && !acks.empty(); --count, acks.pop_front()) {
      backlog.done(acks.front());
      release();
    }
  }

  rollcall::millis now{0};
  std::deque<std::pair<std::uint64_t, std::size_t>> in_transit; ///< Numbers and sizes.
  dispatch_backlog backlog;
  reply_queue queue;
  std::size_t owed = 0;
  std::deque<std::size_t> acks;
  std::map<std::uint64_t, ask_status> results;
};

} // namespace

TEST_CASE("replies wait within a bound, and later callers are told at once", "[replies]") {
  replying_link link;
  for (std::uint64_t number = 0; number < 20; ++number) link.reply(number, 30'000);
  CHECK(link.results.size() == 3 + 4);
  CHECK(link.results.at(16) == ask_status::reply_dropped);
  link.reply(20, 10);
  CHECK(link.results.at(20) == ask_status::answered);
  link.acknowledge(100);
  for (std::uint64_t number = 0; number < 16; ++number)
    CHECK(link.results.at(number) == ask_status::answered);
}

TEST_CASE("each request gets one response, whatever the sizes and the pace", "[replies]") {
  for (std::uint64_t seed = 1; seed <= rollcall::sample_of(50); ++seed) {
    CAPTURE(seed);
    std::mt19937_64 random{seed};
    replying_link link;
    for (std::uint64_t number = 0; number < 100; ++number) {
      link.reply(number, std::size_t{1} << (random() % 20));
      link.now += rollcall::millis{random() % 100};
      if (random() % 8 == 0) link.acknowledge(random() % 20);
    }
    link.acknowledge(100);
    CHECK(link.results.size() == 100);
  }
}

TEST_CASE("an overloaded link carries replies that arrive in time", "[replies]") {
  constexpr std::size_t size = 5000;
  constexpr std::uint64_t duration_ms = 30'000;
  const auto bytes_per_ms = GENERATE(40U, 75U);
  const auto pause_ms = GENERATE(10U, 50U);
  replying_link link;
  std::size_t carried = 0;
  std::size_t useful = 0;
  for (std::uint64_t ms = 0; ms < duration_ms; ++ms, ++link.now) {
    if (ms % pause_ms == 0) link.reply(ms, size); // Its number is its time.
    carried += bytes_per_ms;
    while (!link.in_transit.empty() && link.in_transit.front().second <= carried) {
      const auto [number, bytes] = link.in_transit.front();
      link.in_transit.pop_front();
      carried -= bytes;
      if (bytes > size && rollcall::millis{ms - number} < replying_link::timeout) useful += size;
      link.acknowledge(1);
    }
  }
  CHECK(useful > duration_ms * bytes_per_ms / 100 * 95);
}

TEST_CASE("a reply waits for half of its caller's time", "[replies]") {
  const bool is_expired = GENERATE(false, true);
  replying_link link;
  for (std::uint64_t number = 0; number < 500; ++number) link.reply(number, 600);
  link.now = replying_link::timeout / 2 + rollcall::millis{is_expired ? 1 : 0};
  link.acknowledge(500);
  CHECK(link.queue.empty());
  CHECK(link.results.at(499) == (is_expired ? ask_status::reply_dropped : ask_status::answered));
}
