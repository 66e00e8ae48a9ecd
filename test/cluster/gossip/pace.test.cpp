// The size of the frames of a state transfer. lines.test.cpp runs whole transfers.
#include "cluster/gossip/pace.hpp"

#include "test/support/catch.hpp"

#include <algorithm>
#include <chrono>

using namespace rollcall;
using namespace std::chrono_literals;

namespace {

struct paced_sender {
  static constexpr std::size_t max_limit = std::size_t{256} << 10U;

  cluster::transfer_pace pace;
  cluster::instant now{0};
  std::size_t packing = 1; ///< Unpacked bytes for each byte on the wire.
  std::uint64_t proof = 0;

  std::size_t limit() const { return std::min(pace.limit(), max_limit); }
  std::size_t size() const { return limit() / packing; }

  void send(bool is_last = false) { pace.record_frame({limit(), size(), ++proof, is_last, now}); }
  void deliver(cluster::instant took, bool is_last = false) {
    send(is_last);
    now += took;
    pace.record_pull(proof, now);
  }
  void lose() {
    send();
    now += 6s;
    pace.record_pull(proof - 1, now);
  }
};

} // namespace

TEST_CASE("the second frame on a fast line has the full size") {
  paced_sender sender;
  sender.packing = GENERATE(1U, 8U);
  sender.deliver(GENERATE(0ms, 300ms));
  CHECK(sender.limit() == paced_sender::max_limit);
  CHECK_FALSE(sender.pace.is_slow(sender.size()));
}

TEST_CASE("a frame has the size that a slow line carries in four seconds") {
  paced_sender sender;
  sender.packing = GENERATE(1U, 4U);
  sender.deliver(cluster::instant{sender.size() / 2}); // 2,000 bytes per second
  CHECK(sender.size() == 8000);
  CHECK(sender.pace.is_slow(sender.size()));
  CHECK_FALSE(sender.pace.is_slow(100));
}

TEST_CASE("frames are small after a loss, until one has arrived quickly") {
  paced_sender sender;
  sender.packing = GENERATE(1U, 8U);
  sender.deliver(1ms);
  sender.lose();
  CHECK(sender.size() == cluster::transfer_pace::min_size);
  sender.lose();
  CHECK(sender.size() == cluster::transfer_pace::min_size);
  sender.deliver(1ms);
  CHECK(sender.limit() == paced_sender::max_limit);
}

TEST_CASE("a constant delay does not keep the frames small") {
  paced_sender sender;
  for (int frame = 0; frame < 40; ++frame) sender.deliver(10s);
  CHECK(sender.limit() == paced_sender::max_limit);
}

TEST_CASE("each transfer measures the line again") {
  paced_sender sender;
  sender.deliver(GENERATE(1ms, 60'000ms));
  sender.deliver(1s, true);
  CHECK(sender.limit() == cluster::transfer_pace::first_limit);
  CHECK_FALSE(sender.pace.is_slow(sender.size()));
}
