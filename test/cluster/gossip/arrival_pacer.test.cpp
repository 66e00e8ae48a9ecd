#include "cluster/gossip/arrival_pacer.hpp"

#include "cluster/wire/dispatch.hpp"
#include "test/support/catch.hpp"

namespace rollcall::cluster {
namespace {

/// Two messages to any topic use up a link's turn.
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
    for (const auto& one : pacer.admit(std::move(fresh), receivers, is_in_inbox)) {
      text += (text.empty() ? "" : " ") + one.from + one.stamp;
      if (one.what == arrival::kind::link_receiving) text += "~";
      for (const auto& message : split_dispatches(one.bytes)) text += message.content;
    }
    return text;
  }

  arrival_pacer pacer;
  bool has_undelivered = false;
  arrival_pacer::is_undelivered is_in_inbox = [this](const auto&) { return has_undelivered; };
};

TEST_CASE_METHOD(paced_input, "arrival_pacer: a link keeps its order, and delays no other link") {
  CHECK(admit({batch("a", "123"), frame("a"), batch("b", "1"), frame("b"), batch("a", "45")})
        == "a*12 b*1 b");
  has_undelivered = true;
  CHECK_FALSE(pacer.can_continue(is_in_inbox));
  CHECK(admit({frame("a"), frame("b")}) == "b");
  has_undelivered = false;
  CHECK(pacer.can_continue(is_in_inbox));
  CHECK(admit() == "a~ a3 a a*4");
  CHECK(admit() == "a~ a5 a");
  CHECK_FALSE(pacer.can_continue(is_in_inbox));
  CHECK(admit().empty());
  CHECK(pacer.empty());
}

} // namespace
} // namespace rollcall::cluster
