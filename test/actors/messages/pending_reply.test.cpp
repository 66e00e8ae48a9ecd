// A reply is given once, or fails when it is dropped.
#include "actors/messages/pending_reply.hpp"

#include "test/support/catch.hpp"

#include <functional>
#include <stdexcept>
#include <string>
#include <vector>

using rollcall::actors::pending_reply;
using rollcall::actors::shared_reply;

namespace {

/// Appends the reply to a string, or its own name if it fails.
struct reply_log {
  std::string* text;
  std::string name = "failed";

  void deliver(const std::string& reply) const {
    *text += reply;
    if (reply == "throws") throw std::runtime_error{reply};
  }
  void fail() const { *text += name; }
};

static_assert(!std::is_copy_constructible_v<pending_reply<reply_log>>);

} // namespace

TEST_CASE("a pending reply delivers only its first reply, even if that throws") {
  std::string log;
  {
    pending_reply reply{reply_log{&log}};
    CHECK_THROWS(reply("throws"));
    reply("second");
  }
  CHECK(log == "throws");
}

TEST_CASE("pending replies that are moved and then dropped fail once each, in order") {
  std::string log;
  std::vector<pending_reply<reply_log>> batch;
  batch.emplace_back(reply_log{&log, "a"});
  batch.front()("1");
  for (const auto* name : {"b", "c", "d", "e"}) batch.emplace_back(reply_log{&log, name});
  CHECK(log == "1");
  batch.clear();
  CHECK(log == "1bcde");
}

TEST_CASE("a shared reply fails with its last copy, unless one of them has replied") {
  std::string log;
  std::function<void(std::string)> first = shared_reply{reply_log{&log}};
  auto second = first;
  const bool replies = GENERATE(false, true);
  if (replies) first("1");
  first = nullptr;
  if (replies) second("2");
  CHECK(log == (replies ? "1" : ""));
  second = nullptr;
  CHECK(log == (replies ? "1" : "failed"));
}
