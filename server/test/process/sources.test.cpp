// Where real programs take their settings from: command line, environment,
// settings file. Also what Kubernetes puts into the environment, secrets, and
// the log as JSON.
#include "test/gateway/server/page.hpp"
#include "test/process/harness.hpp"
#include "test/support/catch.hpp"

#include <boost/json/parse.hpp>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <unistd.h>

using namespace rollcall::test;
using namespace std::chrono_literals;
using rollcall::tool::child_process;

namespace {

/// Variables of the environment, for the programs that are started while this
/// exists.
class variables {
public:
  variables(std::initializer_list<std::pair<std::string, std::string>> all) : all_(all) {
    for (const auto& [name, value] : all_) ::setenv(name.c_str(), value.c_str(), 1);
  }
  ~variables() {
    for (const auto& [name, value] : all_) ::unsetenv(name.c_str());
  }
  variables(const variables&) = delete;
  variables& operator=(const variables&) = delete;

private:
  std::vector<std::pair<std::string, std::string>> all_;
};

std::string in_folder(const std::string& name) {
  return std::filesystem::temp_directory_path()
         / ("rollcall-" + std::to_string(::getpid()) + "-" + name);
}

std::size_t count(std::string_view where, std::string_view what) {
  std::size_t n = 0;
  for (auto at = where.find(what); at != where.npos; at = where.find(what, at + 1)) ++n;
  return n;
}

/// Starts a program, whose input ends at once, and returns what it wrote. Fails
/// if it does not run.
finished served(std::vector<std::string> args) {
  auto result = run(std::move(args));
  INFO(result.err);
  CHECK(result.code == 0);
  CHECK(mentions(result.out, R"("event":"ready")"));
  return result;
}

/// Returns the status of the answer of a gateway on loopback: "200".
std::string status(const std::string& address, const std::string& path, const std::string& token) {
  connection gateway{address};
  gateway.send("GET " + path + " HTTP/1.1\r\nHost: " + address
               + (token.empty() ? "" : "\r\nAuthorization: Bearer " + token)
               + "\r\nConnection: close\r\n\r\n");
  const auto answer = gateway.read(std::string::npos);
  return answer.substr(std::min<std::size_t>(answer.find(' ') + 1, answer.size()), 3);
}

} // namespace

TEST_CASE("the command line is before the environment, and that before the "
          "settings file") {
  const auto file = in_folder("settings");
  std::ofstream(file) << "name = of-file\ncluster-name = of-file\ntracker = of-file\n";
  const variables set{{"ROLLCALL_CONFIG", file},
                      {"ROLLCALL_CLUSTER_NAME", "of-environment"},
                      {"ROLLCALL_NAME", "of-environment"}};
  const auto all = served({"node", "--name", "of-line"});
  CHECK(mentions(all.out, R"("name":"of-line")"));
  CHECK(mentions(all.err, "cluster=of-environment"));
  const auto without_flag = served({"node"});
  CHECK(mentions(without_flag.out, R"("name":"of-environment")"));
  ::unsetenv("ROLLCALL_NAME");
  CHECK(mentions(served({"node"}).out, R"("name":"of-file")"));
  std::filesystem::remove(file);
}

TEST_CASE("a wrong value in the environment is refused by the name of its variable") {
  const variables set{{"ROLLCALL_POOL_SIZE", "many"}};
  const auto all = run({"node"});
  CHECK(all.code == 2);
  CHECK(mentions(all.err, "ROLLCALL_POOL_SIZE \"many\": must be a whole number"));
}

TEST_CASE("an empty variable is like none, and never a yes") {
  const variables set{{"ROLLCALL_INSECURE", ""}, {"ROLLCALL_SEED", ""}, {"ROLLCALL_NAME", ""}};
  CHECK(mentions(run({"node", "--listen", "0.0.0.0:0"}).err, "not_loopback"));
  CHECK_FALSE(mentions(served({"node"}).err, " warning "));
}

TEST_CASE("a down period that cuts the link grace short is a warning") {
  CHECK(mentions(served({"node", "--link-grace", "60s", "--down-period", "30s"}).err,
                 "shorten link_grace"));
}

TEST_CASE("what Kubernetes sets for a service called rollcall is a warning, as "
          "is a misspelt name") {
  const variables set{{"ROLLCALL_PORT", "tcp://10.0.0.1:4000"},
                      {"ROLLCALL_PORT_4000_TCP", "tcp://10.0.0.1:4000"},
                      {"ROLLCALL_PORT_4000_TCP_ADDR", "10.0.0.1"},
                      {"ROLLCALL_PORT_4000_TCP_PORT", "4000"},
                      {"ROLLCALL_PORT_4000_TCP_PROTO", "tcp"},
                      {"ROLLCALL_SERVICE_HOST", "10.0.0.1"},
                      {"ROLLCALL_SERVICE_PORT", "4000"},
                      {"ROLLCALL_SERVICE_PORT_HTTP", "4000"},
                      {"ROLLCALL_HTTP_PORT", "tcp://10.0.0.1:4000"},
                      {"ROLLCALL_CLUSTERNAME", "c"},
                      {"ROLLCALL_OPTIONS", "--listen 127.0.0.1:4001"}, // of the systemd unit
                      {"ROLLCALL_COMMAND", "node"}};
  for (const auto* program : {"node", "gateway"}) {
    const auto all = served({program});
    CHECK(mentions(all.err, "ignored ROLLCALL_HTTP_PORT and 8 more"));
    CHECK(mentions(all.err, "ROLLCALL_CLUSTERNAME does not match any option: did you mean "
                            "\\\"ROLLCALL_CLUSTER_NAME\\\"?"));
    CHECK(count(all.err, " warning ") == 2);
  }
}

TEST_CASE("a secret can be in the environment, and no program repeats it") {
  const std::string secret = "a secret of 33 bytes, # 'quoted' ";
  const std::string token = // of that secret, until 2100
      "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9."
      "eyJzdWIiOiJhZGEiLCJleHAiOjQxMDI0NDQ4MDAsInRvcGljcyI6eyIqIjpbInJlYWQiXX19"
      "."
      "8AZ5PnN91UCMp8oE1jdpe9ZfHvLzUmoyhIX4iCszyBM";
  const variables set{{"ROLLCALL_JWT_SECRET", secret}, {"ROLLCALL_HTTP", "127.0.0.1:0"}};
  const auto log = in_folder("log");
  {
    child_process gateway({ROLLCALL_PROGRAM, "gateway", "--log-level", "debug"}, {log});
    std::string line;
    REQUIRE(gateway.read_line(line, patience) == child_process::read_result::line);
    const auto address = text(boost::json::parse(line).as_object(), "http");
    CHECK(status(address, "/api/topics", "") == "401");
    CHECK(status(address, "/api/topics", token) == "200");
    gateway.close_input();
    CHECK(gateway.wait(patience) == 0);
  }
  std::ostringstream written;
  written << std::ifstream(log).rdbuf();
  CHECK(mentions(written.str(), "ended"));
  CHECK_FALSE(mentions(written.str(), "32 bytes"));
  std::filesystem::remove(log);

  const variables also{{"ROLLCALL_JWT_SECRET_FILE", "/some/file"}};
  const auto both = run({"gateway"});
  CHECK(both.code == 2);
  CHECK(mentions(both.err, "ROLLCALL_JWT_SECRET_FILE: conflicts with ROLLCALL_JWT_SECRET"));
  CHECK_FALSE(mentions(both.err, "32 bytes"));
}

TEST_CASE("a key that stands where its file was expected is in no message") {
  const variables set{{"ROLLCALL_TLS_KEY", "-----BEGIN PRIVATE KEY-----\nsecret\n"}};
  const auto all = run({"node", "--name", "a", "--tls-cert", "/nowhere", "--tls-ca", "/nowhere"});
  CHECK(all.code == 2);
  CHECK(!mentions(all.err, "secret"));
}

TEST_CASE("the bridge reads the environment, too") {
  const variables set{{"ROLLCALL_ERLANG_NAME", "bridge@127.0.0.1"},
                      {"ROLLCALL_ERLANG_COOKIE", "cookie"},
                      {"ROLLCALL_ERLANG_NODE", "app@127.0.0.1, other@127.0.0.1"},
                      {"ROLLCALL_PUBSUB", "MyApp.PubSub"},
                      {"ROLLCALL_PHOENIX_TRACKER", "no module"}};
  const auto all = run({"phoenix"});
  CHECK(all.code == 2);
  if (!mentions(all.err, "Erlang's libei was not found"))
    CHECK(mentions(all.err, "set --phoenix-tracker to the name"));
}

TEST_CASE("a log in JSON has one object per line, also when a program cannot start") {
  const auto check = [](const std::string& log, std::string_view event) {
    std::istringstream lines(log);
    bool found = false;
    for (std::string line; std::getline(lines, line);) {
      INFO(line);
      const auto x = boost::json::parse(line).as_object();
      CHECK(text(x, "time").size() == std::string_view{"2026-01-01T00:00:00.000Z"}.size());
      CHECK_FALSE(text(x, "level").empty());
      CHECK(text(x, "message").size() >= text(x, "event").size());
      found |= text(x, "event") == event;
    }
    CHECK(found);
  };
  const std::string name = "the \"first\"\\\n\x1b[31m node";
  const auto all = served({"node", "--log-format", "json", "--name", name});
  check(all.err, "ended");
  const auto ready = boost::json::parse(all.err.substr(0, all.err.find('\n'))).as_object();
  CHECK(text(ready, "event") == "ready");
  CHECK(text(ready, "name") == name);
  CHECK(text(ready, "level") == "info");
  const variables set{{"ROLLCALL_LOG_FORMAT", "json"}};
  check(run({"gateway", "--no-such-option"}).err, "failed");
  check(run({"node", "--listen", "0.0.0.0:0"}).err, "failed");
  CHECK(run({"node", "--log-format", "xml"}).err.contains("use text or json"));
}

TEST_CASE("a peer that leaves in order is no warning, and one that is lost is one") {
  node a({.name = "a"});
  {
    node b({.name = "b", .seeds = {a.address()}});
    REQUIRE(eventually([&] { return mentions(a.log(), " replica_up replica=b"); }));
    CHECK(b.end_input() == 0);
  }
  CHECK(eventually([&] { return mentions(a.log(), " info peer_down name=b"); }));
  CHECK(eventually([&] { return mentions(a.log(), " info replica_permdown replica=b"); }));
  CHECK(count(a.log(), " warning ") == 0);
  node c({.name = "c", .seeds = {a.address()}});
  REQUIRE(eventually([&] { return mentions(a.log(), " replica_up replica=c"); }));
  c.kill();
  CHECK(eventually([&] { return mentions(a.log(), " info replica_down replica=c"); }));
  CHECK(eventually([&] { return mentions(a.log(), " info unreachable "); }));
  CHECK(count(a.log(), " warning peer_down name=c") == 1);
  CHECK(mentions(a.log(), "reason=\"the peer closed the connection\""));
  CHECK_FALSE(mentions(a.log(), "exit_reason"));
}
