#include "cluster/gossip/arrival_pacer.hpp"

#include "cluster/wire/dispatch.hpp"
#include "test/support/catch.hpp"

namespace rollcall::cluster {
namespace {

/// Two messages to any topic use up a turn.
struct paced_input {
  static arrival batch(const std::string& from, std::string_view letters) {
    arrival result{arrival::kind::messages, instant{0}, from, {}, "*"};
    for (const char& letter : letters) append_dispatch(result.bytes, "room", {&letter, 1});
    return result;
  }
  static arrival frame(const std::string& from) { return {arrival::kind::frame, instant{0}, from}; }

  /// Returns the sender of each arrival, with its stamp and its messages. "~" is a keepalive.
  std::string admit(std::list<arrival> fresh = {}) {
    const auto receivers = [](std::string_view) { return arrival_pacer::max_deliveries / 2; };
    std::string text;
    for (const auto& one : pacer.admit(std::move(fresh), receivers, is_delivering)) {
      text += (text.empty() ? "" : " ") + one.from + one.stamp;
      if (one.what == arrival::kind::link_receiving) text += "~";
      for (const auto& message : split_dispatches(one.bytes)) text += message.content;
    }
    return text;
  }

  arrival_pacer pacer;
  bool is_delivering = false;
};

TEST_CASE_METHOD(paced_input, "arrival_pacer: the input keeps its order, and its senders stay up") {
  CHECK(admit({frame("b"), batch("a", "123"), frame("a"), batch("b", "1"), batch("a", "45")})
        == "b a*12");
  is_delivering = true;
  CHECK(admit({frame("c")}).empty());
  is_delivering = false;
  CHECK(admit() == "a~ b~ c~ a3 a b*1");
  CHECK(admit() == "a~ c~ a*45 c");
  CHECK(pacer.empty());
  CHECK(admit().empty());
}

TEST_CASE_METHOD(paced_input, "arrival_pacer: admit_all gives what waits before what is new") {
  CHECK(admit({batch("a", "123")}) == "a*12");
  const auto all = pacer.admit_all({frame("b")});
  REQUIRE(all.size() == 2);
  CHECK(all.front().from + all.back().from == "ab");
  CHECK(admit().empty());
}

} // namespace
} // namespace rollcall::cluster
