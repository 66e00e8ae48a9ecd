#include "cli/settings/options.hpp"

#include "base/text.hpp"
#include "common/duration.hpp"
#include "test/process/harness.hpp"
#include "test/support/catch.hpp"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <unistd.h>

using namespace rollcall;
using namespace rollcall::tool;
using rollcall::test::mentions;
using namespace std::chrono_literals;

namespace {

node_options good(const std::vector<std::string>& args,
                  const std::vector<std::string>& variables = {}) {
  auto result = parse_node_options(args, {}, variables);
  if (auto* end = std::get_if<early_end>(&result)) FAIL(end->text);
  return std::get<node_options>(result);
}

std::string bad(const std::vector<std::string>& args) {
  auto result = parse_node_options(args);
  REQUIRE(std::holds_alternative<early_end>(result));
  const auto& end = std::get<early_end>(result);
  CHECK(end.code == 2);
  CHECK(end.text.find('\n') == std::string::npos);
  return end.text;
}

} // namespace

TEST_CASE("durations are numbers with a unit") {
  CHECK(parse_duration("1500ms") == 1500ms);
  CHECK(parse_duration("10s") == 10s);
  CHECK(parse_duration("20min") == 20min);
  CHECK(parse_duration("2h") == 2h);
  CHECK(parse_duration("0") == 0ms);
  for (auto wrong : {"", "10", "s", "-1s", "1.5s", "10 s", "10S", "1s ", " 1s", "999999999999h",
                     "99999999999999999999ms"})
    CHECK_FALSE(parse_duration(wrong));
  CHECK(format_duration(1500ms) == "1500ms");
  CHECK(format_duration(20s) == "20s");
  CHECK(format_duration(20min) == "20min");
  CHECK(format_duration(0ms) == "0ms");
}

TEST_CASE("the value of an option follows a space or an equals sign") {
  for (const auto& o :
       {good({"--name", "a", "--seed", "127.0.0.1:1", "--seed", "127.0.0.1:2", "--down-period",
              "4s"}),
        good({"--name=a", "--seed=127.0.0.1:1", "--seed=127.0.0.1:2", "--down-period=4s"})}) {
    CHECK(o.cluster.node_name == "a");
    CHECK(o.cluster.seeds == std::vector<std::string>{"127.0.0.1:1", "127.0.0.1:2"});
    CHECK(o.tracker.down_period == 4s);
  }
}

TEST_CASE("without options the documented defaults hold") {
  const auto o = good({});
  CHECK_FALSE(o.cluster.node_name.empty());
  CHECK(o.cluster.listen == "127.0.0.1:0");
  CHECK(o.tracker.name == "lobby");
  CHECK(o.tracker.pool_size == 1);
  CHECK(o.tracker.broadcast_period == 1500ms);
  CHECK(o.tracker.max_silent_periods == 10);
  CHECK(o.tracker.effective_down_period() == 30s);
  CHECK(o.tracker.permdown_period == 20min);
  CHECK(o.tracker.flush_interval == 25ms);
  CHECK(o.tracker.link_grace == 3s);
  CHECK(o.tracker.permdown_on_shutdown);
  CHECK_FALSE(o.cluster.insecure_plain_tcp);
}

TEST_CASE("switches need no value and may have one") {
  CHECK(good({"--permdown-on-shutdown", "--insecure"}).tracker.permdown_on_shutdown);
  CHECK_FALSE(good({"--permdown-on-shutdown=no"}).tracker.permdown_on_shutdown);
  CHECK(good({"--insecure=yes"}).cluster.insecure_plain_tcp);
  CHECK_FALSE(good({"--insecure=no"}).cluster.insecure_plain_tcp);
}

TEST_CASE("invalid periods are refused with the rule that they break") {
  CHECK(mentions(bad({"--broadcast-period", "1s", "--down-period", "1999ms"}),
                 "down_period must be at least twice as large as the broadcast_period"));
  CHECK(mentions(bad({"--down-period", "10s", "--permdown-period", "10s"}),
                 "--permdown-period must be longer than the down period of"));
}

TEST_CASE("an unknown option or an invalid value is refused in one line that names it") {
  CHECK(mentions(bad({"--nmae", "a"}), "did you mean \"name\"?"));
  CHECK(mentions(bad({"--nam", "a"}), "nam"));
  CHECK(mentions(bad({"stray"}), "unexpected argument \"stray\""));
  CHECK(mentions(bad({"--name"}), "name"));
  CHECK(mentions(bad({"--name", ""}), "--name"));
  CHECK(mentions(bad({"--name", "a", "--name", "b"}), "name"));
  CHECK(mentions(bad({"--down-period", "12 parsecs"}), "12 parsecs"));
  CHECK(mentions(bad({"--pool-size", "many"}), "many"));
  CHECK(mentions(bad({"--pool-size", "-1"}), "-1"));
  CHECK(mentions(bad({"--pool-size=4097"}), "--pool-size \"4097\": pool_size must be 1 to 4096"));
  CHECK(mentions(bad({"--insecure=maybe"}), "--insecure \"maybe\": must be yes or no"));
  CHECK(mentions(bad({"--drain-on-terminate=30min"}), "--drain-on-terminate \"30min\""));
  CHECK(mentions(bad({"--listen", "here"}), "HOST:PORT"));
  CHECK(mentions(bad({"--seed", "127.0.0.1:70000"}), "HOST:PORT"));
  CHECK(mentions(bad({"--log-level", "loud"}), "debug"));
  CHECK(mentions(bad({"--config", "/does/not/exist"}), "/does/not/exist"));
}

namespace {

/// A settings file with this text.
class settings {
public:
  explicit settings(std::string_view text)
      : path_(std::filesystem::temp_directory_path()
              / ("rollcall-options-" + std::to_string(::getpid()))) {
    std::ofstream(path_, std::ios::binary) << text;
  }
  ~settings() { std::filesystem::remove(path_); }
  settings(const settings&) = delete;
  settings& operator=(const settings&) = delete;
  std::string path() const { return path_; }

private:
  std::filesystem::path path_;
};

node_options from_file(std::string_view text, std::vector<std::string> more = {}) {
  const settings file(text);
  more.push_back("--config=" + file.path());
  return good(more);
}

/// Returns the error without the path of the file.
std::string refused(std::string_view text) {
  const settings file(text);
  const auto why = bad({"--config", file.path()});
  const auto at = why.find(file.path());
  REQUIRE(at != why.npos);
  return why.substr(at + file.path().size());
}

} // namespace

TEST_CASE("a settings file sets options, the command line overrides it, and lists add up") {
  const auto o = from_file("name = from-file\npool-size = 3\ninsecure = yes\nseed = 10.0.0.1:1\n",
                           {"--name", "from-line", "--seed", "10.0.0.2:2"});
  CHECK(o.cluster.node_name == "from-line");
  CHECK(o.tracker.pool_size == 3);
  CHECK(o.cluster.insecure_plain_tcp);
  CHECK(o.cluster.seeds == std::vector<std::string>{"10.0.0.2:2", "10.0.0.1:1"});
}

TEST_CASE("a settings file is read as people and Windows save it") {
  const auto o = from_file("\xEF\xBB\xBF; the first node\r\n\r\n"
                           "name=node#1\r\n"
                           "\tcluster_name = \"my # cluster\"   # not the other one\r\n"
                           "tracker = 'chat'\r\n"
                           "seed = 10.0.0.1:1, \"10.0.0.2:2\" ; two\r\n"
                           "seed = [\"10.0.0.3:3\", \"[::1]:4\"]\r\n"
                           "seed = [::1]:5\r\n"
                           "insecure = True\r\n"
                           "down-period = 40s # no newline follows");
  CHECK(o.cluster.node_name == "node#1");
  CHECK(o.cluster.cluster_name == "my # cluster");
  CHECK(o.tracker.name == "chat");
  CHECK(
      o.cluster.seeds
      == std::vector<std::string>{"10.0.0.1:1", "10.0.0.2:2", "10.0.0.3:3", "[::1]:4", "[::1]:5"});
  CHECK(o.cluster.insecure_plain_tcp);
  CHECK(o.tracker.down_period == 40s);
  const auto old =
      from_file("# as old editors of Apple save it\rname = a\rtracker =\u00A0chat\u00A0");
  CHECK(old.cluster.node_name == "a");
  CHECK(old.tracker.name == "chat");
}

TEST_CASE("a retired option is skipped in every source, and the help does not show it") {
  CHECK(from_file("clock_sample_periods = 3\nname = a\n").cluster.node_name == "a");
  CHECK(good({"--clock-sample-periods", "3", "--name", "a"}).cluster.node_name == "a");
  CHECK(good({}, {"ROLLCALL_CLOCK_SAMPLE_PERIODS=3"}).warnings.empty());
  CHECK_FALSE(mentions(std::get<early_end>(parse_node_options({"--help"})).text, "clock-sample"));
}

TEST_CASE("what a settings file cannot mean is refused with its line and the nearest name") {
  const struct {
    std::string_view text, why;
  } all[] = {
      {"\nbrodcast-period = 1s", ", line 2: brodcast-period: unknown option: did you mean "
                                 "\"broadcast-period\"?"},
      {"colour = red", ", line 1: colour: unknown option (see"},
      {"insecure =", ", line 1: insecure: must be yes or no"},
      {"# two\npool_size = many", ", line 2: pool_size \"many\": must be a whole number"},
      {"name =", ", line 1: name: must not be empty"},
      {"log-level = loud", ", line 1: log-level \"loud\": use error"},
      {"tls-any-name = # later", ", line 1: tls-any-name: must be yes or no"},
      {"name = \"a", ", line 1: name: the closing quote is missing"},
      {"name = \"a\" b", "remove what follows"},
      {"name = a // b", "start a comment with #"},
      {"name = \u201Ca\u201D", "plain quotes"},
      {"name = a\nname = b", ", line 2: name: already set in line 1"},
      {"seed = [\n\"10.0.0.1:1\"\n]", "in one line"},
      {"[rollcall]", ", line 1: sections are not supported"},
      {"name: a", ", line 1: write NAME = VALUE"},
      {"config = other.conf", "is only valid on the command line"},
      {"help = yes", "is only valid on the command line"},
      {{"\xff\xfen\0a\0", 6}, "must be UTF-8 text"},
      {{"\x1f\x8b\0=\0", 5}, "must be UTF-8 text"},
      {"name = a\ncluster-name = caf\xe9", ", line 2: the file must be UTF-8 text"},
  };
  for (const auto& [text, why] : all) {
    INFO(text);
    CHECK(mentions(refused(text), why));
  }
  CHECK(mentions(bad({"--config", "/tmp"}), "directory"));
  CHECK(mentions(bad({"--seed", "tcp://10.0.0.1:1"}), "without a scheme"));
}

TEST_CASE("a variable of the environment is written like a line of a settings file") {
  const auto o = good({"--tracker=chat", "--seed=10.0.0.1:1"},
                      {"ROLLCALL_NAME=\"a\"", "ROLLCALL_PERMDOWN_ON_SHUTDOWN=no",
                       "ROLLCALL_SEED=10.0.0.2:2, 10.0.0.3:3", "ROLLCALL_TRACKER=hall",
                       "ROLLCALL_WAIT_FOR_NAME=", "ROLLCALL_seed=10.0.0.4:4", "ROLLCALL_HELP=yes"});
  CHECK(o.cluster.node_name == "a");
  CHECK_FALSE(o.tracker.permdown_on_shutdown);
  CHECK(o.cluster.seeds == std::vector<std::string>{"10.0.0.1:1", "10.0.0.2:2", "10.0.0.3:3"});
  CHECK(o.tracker.name == "chat");
  CHECK_FALSE(o.cluster.wait_for_name);
  REQUIRE(o.warnings.size() == 2);
  CHECK(mentions(o.warnings[0], "did you mean \"ROLLCALL_SEED\"?"));
  CHECK(o.warnings[1] == "ROLLCALL_HELP does not match any option");
}

TEST_CASE("what Kubernetes sets for a service changes no option, also if one has that name") {
  struct ports {
    std::string port, service_port;
  };
  constexpr option_row<ports> table[] = {
      {nullptr, "port", "N", "", [](ports& x) -> option_value { return &x.port; }},
      {nullptr, "service-port", "N", "", [](ports& x) -> option_value { return &x.service_port; }},
  };
  ports read;
  option_reader all;
  all.add<ports>(table, read);
  CHECK(all.read_environment({"ROLLCALL_PORT=tcp://10.0.0.1:4000", "ROLLCALL_SERVICE_PORT=4000"})
            .empty());
  CHECK(read.port.empty());
  CHECK(read.service_port.empty());
  CHECK(all.warnings().size() == 1);
  CHECK(all.read_environment({"ROLLCALL_PORT=4000"}).empty());
  CHECK(read.port == "4000");
}

TEST_CASE("the option --help ends with exit code 0") {
  auto result = parse_node_options({"--help"});
  REQUIRE(std::holds_alternative<early_end>(result));
  CHECK(std::get<early_end>(result).code == 0);
  CHECK(mentions(std::get<early_end>(result).text, "--broadcast-period"));
}

TEST_CASE("--help shows defaults and ranges, in lines of at most 100 characters") {
  const auto text = std::get<early_end>(parse_node_options({"--help"})).text;
  std::istringstream lines{text};
  for (std::string line; std::getline(lines, line);) CHECK(line.size() <= 100);
  // The words, whatever the line breaks are.
  std::string words;
  std::istringstream all{text};
  for (std::string word; all >> word;) words += word + ' ';
  const auto entry = [&](const std::string& usage) {
    const auto at = words.find(usage + ' ');
    REQUIRE(at != words.npos);
    return words.substr(at, words.find(')', at) - at);
  };
  CHECK(entry("--pool-size N").ends_with("(default: 1; range: 1 to 4096"));
  CHECK(entry("--flush-interval TIME").ends_with("(default: 25ms; range: 0ms to 1h"));
  CHECK(entry("--passages[=yes|no]").ends_with("(default: yes"));
  CHECK(entry("--permdown-on-shutdown[=yes|no]").ends_with("(default: yes"));
  CHECK(entry("--seed HOST:PORT").ends_with("(may be repeated"));
  CHECK_FALSE(mentions(text, "(=1)"));
}

TEST_CASE("mistakes in the form of an argument are named") {
  CHECK(mentions(bad({"--name"}), "--name needs a value"));
  CHECK(mentions(bad({"--name="}), "--name needs a value"));
  CHECK(mentions(bad({"--test-ops=yes"}), "--test-ops takes no value"));
  CHECK(mentions(bad({"--colour"}), "unknown option --colour"));
  CHECK(mentions(bad({"--name=a", "--name=b"}), "--name is given more than once"));
}

TEST_CASE("an address may have brackets whether it is IPv4 or IPv6") {
  CHECK(good({"--listen=[10.0.0.1]:4001"}).cluster.listen == "10.0.0.1:4001");
  CHECK(good({"--listen=[fd00::1]:4001"}).cluster.listen == "[fd00::1]:4001");
  CHECK(good({"--name=[1]:2"}).cluster.node_name == "[1]:2");
  CHECK(mentions(bad({"--listen=[]:4001"}), "HOST:PORT"));
  CHECK(mentions(bad({"--listen=[host]:4001"}), "HOST:PORT"));
}

TEST_CASE("every option of a node and a tracker has a flag") {
  for (const auto& row : node_option_table()) CHECK(row.flag != nullptr);
  for (const auto& row : tracker_option_table()) CHECK(row.flag != nullptr);
  const auto o = good({"--reachable=none", "--max-link-message-bytes=8000000"},
                      {"ROLLCALL_MAX_CONNECTIONS_PER_CERTIFICATE=500"});
  CHECK(o.cluster.reachable == remote_actors::none);
  CHECK(o.cluster.limits.max_message_bytes == 8'000'000);
  CHECK(o.cluster.limits.max_connections_per_certificate == 500);
  CHECK(good({}).cluster.reachable == remote_actors::handed_out);
  CHECK(mentions(bad({"--reachable=some"}), "use none, handed-out or all"));
}

TEST_CASE("-h is --help for every command") {
  CHECK(test::run({"-h"}).out == test::run({"--help"}).out);
  for (const std::string command : {"node", "gateway", "peers", "stats", "why", "demo"}) {
    const auto done = test::run({command, "-h"});
    CHECK(done.code == 0);
    CHECK(done.out.starts_with("Usage: rollcall "));
    CHECK(done.out == test::run({command, "--help"}).out);
  }
}

TEST_CASE("a placeholder of Boost's messages in an argument causes no endless loop") {
  for (const std::string given : {"--x'%canonical_option%'", "--pool-size=%value%", "%option%"})
    CHECK(bad({"--name=x", given}).find("percent signs") != std::string::npos);
}

TEST_CASE("an error message contains no control characters of the bad argument that it quotes") {
  for (const std::string given : {"--a\nb", "--a\x1b[31m", "--a\r", "--a\x7f", "stray\nword"}) {
    const auto text = bad({given});
    CHECK(std::none_of(text.begin(), text.end(),
                       [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7f; }));
  }
  CHECK(bad({"--name=x", "--größe=1"}).find("größe") != std::string::npos);
}
