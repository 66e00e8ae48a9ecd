// Real nodes with TLS, and without it beyond loopback: who may join, and what the nodes log.
// script/certs makes the certificates.
#include "test/support/catch.hpp"
#include "test/support/certificates.hpp"
#include "test/process/harness.hpp"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <unistd.h>

using namespace rollcall::test;
using namespace std::chrono_literals;

namespace {

finished start(std::vector<std::string> options) {
  std::vector<std::string> args{"node", "--name", "a"};
  args.insert(args.end(), options.begin(), options.end());
  return run(args);
}

} // namespace

TEST_CASE("beyond loopback a node needs TLS or --insecure") {
  const auto refused = start({"--listen", "0.0.0.0:0", "--advertise", "127.0.0.1:9"});
  CHECK(refused.code == 2);
  CHECK(refused.out == "");
  CHECK(mentions(refused.err, "not_loopback"));
  CHECK(mentions(refused.err, "TLS"));
  CHECK(start({"--seed", "192.0.2.1:4000"}).code == 2);
  node insecure(
      {.name = "a", .listen = "0.0.0.0:0", .more = {"--advertise", "127.0.0.1:9", "--insecure"}});
  CHECK(eventually([&] {
    return insecure.log().find("allows plain TCP with other hosts") != std::string::npos;
  }));
}

TEST_CASE(
    "processes with certificates of script/certs form a cluster, and one without is refused") {
  const certificates made{"a b"};
  auto incomplete = made.options("a");
  incomplete.resize(4);
  const auto refused = start(incomplete);
  CHECK(refused.code == 2);
  CHECK(mentions(refused.err, "bad_tls"));
  auto swapped = made.options("a");
  swapped[3] = made.path("b.key");
  CHECK(mentions(start(swapped).err, "does not belong"));

  node a({.name = "a", .more = made.options("a")});
  node b({.name = "b", .seeds = {a.address()}, .more = made.options("b")});
  a.track("ada", "lobby", "ada", R"({"secret":"do not log me"})");
  CHECK(eventually([&] { return b.list("lobby") == keys{"ada"}; }));
  // A node without a certificate is refused on loopback, too, and both nodes log it.
  node c({.name = "c", .seeds = {a.address()}});
  CHECK(eventually([&] { return a.log().find("does not speak TLS") != std::string::npos; }));
  CHECK(eventually([&] {
    return c.log().find("it speaks TLS") != std::string::npos
           || c.log().find("closes them") != std::string::npos
           || c.log().find("does not answer like a rollcall node") != std::string::npos;
  }));
  CHECK(c.replica("a") == "");
  // The log lines have the form that is documented for operators.
  CHECK(eventually([&] { return mentions(b.log(), " info peer_up name=a address="); }));
  CHECK(eventually([&] { return mentions(b.log(), " info replica_up replica=a"); }));
  a.kill();
  CHECK(eventually([&] { return b.log().find(" warning peer_down name=a") != std::string::npos; }));
  CHECK(eventually(
      [&] { return b.log().find(" replica_down replica=a") != std::string::npos; }));
  for (auto* n : {&a, &b, &c}) {
    CHECK(n->log().find("do not log me") == std::string::npos);
    CHECK(n->log().find("PRIVATE KEY") == std::string::npos);
  }
}
