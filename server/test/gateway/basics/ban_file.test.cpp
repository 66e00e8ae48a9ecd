#include "gateway/basics/ban_file.hpp"

#include "test/support/catch.hpp"

#include <sstream>

namespace ban_file_test {

namespace ban_file = rollcall::gateway::ban_file;
using rollcall::gateway::ban_record;

TEST_CASE("ban file: its name tells the cluster, at any address") {
  const std::string address =
      GENERATE("127.0.0.1:4000", "localhost:80", "web-1.example.org:4000", "[::]:4000", "[::1]:0",
               "[2001:db8::7]:4000", "[fe80::1%eth0]:4000", "0.0.0.0:0", "my_app-web_1:4000");
  const ban_file::owner own{"chat", "main_hall", "127.0.0.1:1"};
  const auto name_in = [&](const char* cluster) {
    return ban_file::name_of({cluster, own.tracker, address});
  };
  CHECK(ban_file::is_of_cluster(name_in("chat"), own));
  CHECK_FALSE(ban_file::is_of_cluster(name_in("chat") + ".new", own));
  for (const auto* other : {"chat-eu", "chat-", "cha", "rollcall"})
    CHECK_FALSE(ban_file::is_of_cluster(name_in(other), own));
  CHECK_FALSE(ban_file::is_of_cluster("bans-chat-", own));
}

TEST_CASE("ban file: a reader can skip the records of other trackers") {
  const auto line = [](const char* key) { return ban_file::lines_of({{key, "}\n"}}); };
  std::istringstream file{std::string{ban_file::header} + line("unnamed")
                          + ban_file::with_tracker(line("a") + line("b"), "lobby")
                          + ban_file::with_tracker(line("foreign"), "other")};
  std::string keys;
  const auto found =
      ban_file::read(file, [&](const ban_record& x) { keys += x.key + " "; }, "lobby");
  CHECK((found && found->damaged_lines == 0));
  CHECK(keys == "unnamed a b ");
}

} // namespace ban_file_test
