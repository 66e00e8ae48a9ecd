// Options of rollcall in a config file of CAF and on the command line.
#include "rollcall/config.hpp"

#include "actors/callbacks/notices.hpp"
#include "actors/messages/unread_options.hpp"
#include "test/support/fixture.hpp"
#include "test/support/catch.hpp"

#include <filesystem>
#include <fstream>
#include <sstream>
#include <unistd.h>

using namespace rollcall;
using namespace std::chrono_literals;

namespace {

/// A config with the content of a file. `declared`: whether CAF knows rollcall's options when it
/// parses the file, or not, as in a config class of a user.
class of_file : public rollcall::config {
public:
  explicit of_file(const std::string& text, bool declared = true) {
    std::istringstream in{text};
    const caf::config_option_set none;
    taken_ = !parse_config(in, declared ? custom_options_ : none, content);
  }
  bool taken() const { return taken_; }

private:
  bool taken_ = false;
};

} // namespace

// It needs a process in which no other case has read the cluster's options.
TEST_CASE("nodes and trackers log the options that their program has not read", "[.][unread-options]") {
  fixture::notes logged;
  send_notices_to([&](const notice& x) {
    if (x.what == "misuse") logged.add((x.tracker.empty() ? x.node : x.tracker) + ": " + x.text.substr(0, x.text.find(", because")));
  });
  config cfg;
  caf::put(cfg.content, "rollcall.seeds", std::vector<std::string>{"127.0.0.1:1"});
  caf::put(cfg.content, "rollcall.cluster-name", "chat");
  caf::put(cfg.content, "rollcall.pool-size", 2);
  actors::warn_of_unread_options(cfg, {.node_name = "equal", .cluster_name = "chat", .seeds = {"127.0.0.1:1"}});
  caf::actor_system system{cfg};
  REQUIRE(start_cluster(system, {.node_name = "unread", .cluster_name = "chat"})->stop());
  REQUIRE(read_cluster_options(cfg, {.node_name = "a"}));
  REQUIRE(start_cluster(system, {.node_name = "overridden"})->stop());
  REQUIRE(start_tracker(system, {}, {.name = "equal", .pool_size = 2})->stop());
  REQUIRE(start_tracker(system, {}, {.name = "unread"})->stop());
  REQUIRE(read_tracker_options(cfg));
  REQUIRE(start_tracker(system, {}, {.name = "overridden"})->stop());
  actors::notify_misuse("last", {}, {}); // Notices keep their order.
  CHECK(fixture::eventually([&] { return logged.count("last: ") == 1; }));
  send_notices_to(nullptr);
  CHECK(logged.get() == std::vector<std::string>{"unread: this node ignores rollcall.seeds",
                                                 "unread: this tracker ignores rollcall.pool-size", "last: "});
}

TEST_CASE("options of trackers and of the cluster are read from CAF's config file") {
  for (bool declared : {true, false}) {
    const of_file cfg{R"(rollcall {
      name = "lobby"
      pool-size = 8
      broadcast-period = 1s
      down-period = 20s
      permdown-period = 5min
      permdown-on-shutdown = true
      node-name = "a"
      listen = "10.0.0.1:4001"
      seeds = ["10.0.0.2:4001", "10.0.0.3:4001"]
    })",
                      declared};
    REQUIRE(cfg.taken());
    const auto x = read_tracker_options(cfg);
    REQUIRE(x);
    CHECK(x->name == "lobby");
    CHECK(x->pool_size == 8);
    CHECK(x->broadcast_period == 1s);
    CHECK(x->down_period == millis{20s});
    CHECK(x->permdown_period == 5min);
    CHECK(x->permdown_on_shutdown);
    CHECK(x->flush_interval == tracker_options{}.flush_interval); // not set: the default
    CHECK(x->link_grace == 3s);
    const auto y = read_cluster_options(cfg);
    REQUIRE(y);
    CHECK(y->node_name == "a");
    CHECK(y->listen == "10.0.0.1:4001");
    CHECK(y->seeds == std::vector<std::string>{"10.0.0.2:4001", "10.0.0.3:4001"});
    CHECK_FALSE(y->tls);
  }
}

TEST_CASE("values in the config override the defaults that are passed in") {
  tracker_options defaults;
  defaults.name = "lobby";
  defaults.pool_size = 4;
  const auto x = read_tracker_options(of_file{"rollcall { pool-size = 2 }"}, defaults);
  REQUIRE(x);
  CHECK(x->name == "lobby");
  CHECK(x->pool_size == 2);
}

TEST_CASE("an invalid value is refused, and the error names the rule") {
  const auto x = read_tracker_options(of_file{"rollcall { name = \"t\"\n down-period = 2s }"});
  REQUIRE_FALSE(x);
  CHECK(code_of(x.error()) == errc::bad_option);
  CHECK(text_of(x.error())
        == "down_period must be at least twice as large as the broadcast_period");
  CHECK_FALSE(read_cluster_options(of_file{"rollcall { listen = \"x:1\" }"})); // no node-name
}

TEST_CASE("a section rollcall inside the section caf stops the start") {
  of_file misplaced{"caf { rollcall { seeds = [\"127.0.0.1:1\"] } }"};
  REQUIRE(misplaced.taken());
  const auto names_the_step = [](const auto& result) {
    return !result && text_of(result.error()).contains("move it to the top level");
  };
  CHECK(names_the_step(read_cluster_options(misplaced, {.node_name = "a"})));
  CHECK(names_the_step(read_tracker_options(misplaced)));
  caf::actor_system system{misplaced};
  CHECK(names_the_step(start_cluster(system, {.node_name = "a"})));
}

TEST_CASE("a limit for peers that is out of its bounds is refused") {
  const auto x =
      read_cluster_options(of_file{"rollcall { node-name = \"a\"\n max-unfinished = 0 }"});
  REQUIRE_FALSE(x);
  CHECK(code_of(x.error()) == errc::bad_option);
  CHECK(text_of(x.error())
        == "max_unfinished must be 1 to 1000000, but is 0: use a value in that range");
  CHECK(read_cluster_options(of_file{"rollcall { node-name = \"a\"\n max-unfinished = 1 }"}));
}

TEST_CASE("a value of the wrong type is refused, and not replaced by the default") {
  struct {
    const char *file, *says;
  } const of_tracker[] = {
      {"pool-size = \"many\"", "rollcall.pool-size must be a number, 0 or more"},
      {"pool-size = -1", "rollcall.pool-size must be a number, 0 or more"},
      {"broadcast-period = 1500", "rollcall.broadcast-period must be a duration such as 1500ms"},
      {"link-grace = true", "rollcall.link-grace must be a duration such as 1500ms"},
      {"link-grace = 1500us", "rollcall.link-grace must be in whole milliseconds"},
      {"permdown-on-shutdown = 5", "rollcall.permdown-on-shutdown must be true or false"},
  };
  for (auto& one : of_tracker) {
    INFO(one.file);
    const auto text = std::string{"rollcall { name = \"t\"\n"} + one.file + "\n}";
    const auto x = read_tracker_options(of_file{text, false});
    REQUIRE_FALSE(x);
    CHECK(code_of(x.error()) == errc::bad_option);
    CHECK(text_of(x.error()) == one.says);
  }
  const of_file cfg{"rollcall { node-name = \"a\"\n seeds = 7 }", false};
  const auto y = read_cluster_options(cfg);
  REQUIRE_FALSE(y);
  CHECK(text_of(y.error()) == "rollcall.seeds must be a list of strings: [\"...\"]");
}

TEST_CASE("the error for a missing passphrase file is one line, whatever the name of the file") {
  const of_file cfg{"rollcall { node-name = \"a\"\n tls-passphrase-file = \"no\\nfile\" }"};
  REQUIRE(cfg.taken());
  const auto x = read_cluster_options(cfg);
  REQUIRE_FALSE(x);
  CHECK(code_of(x.error()) == errc::bad_tls);
  CHECK(text_of(x.error()).find("\"no\\nfile\"") != std::string::npos);
}

namespace {

/// An application's own config, prepared with `load`.
class own_config : public caf::actor_system_config {
public:
  own_config() {
    (void)rollcall::load(*this);
    opt_group{custom_options_, "app"}.add<std::string>("motto", "of the application");
  }
};

/// A config derived from rollcall::config, with options of its own.
class derived_config : public rollcall::config {
public:
  derived_config() { opt_group{custom_options_, "app"}.add<std::string>("motto", "its own"); }
};

template <class Config>
void refuses_what_it_cannot_take(const std::string& before, const std::string& between) {
  const struct {
    const char *line, *says;
  } wrong[] = {
      {"seeds=\"127.0.0.1:4001\"", "rollcall.seeds must be a list of strings: [\"...\"]"},
      {"listen=4001", "rollcall.listen must be a string: \"...\""},
      {"insecure-plain-tcp=\"yes\"", "rollcall.insecure-plain-tcp must be true or false"},
      {"seed=[\"127.0.0.1:4001\"]", "rollcall.seed is not an option of rollcall"},
      {"pool-sise=8", "rollcall.pool-sise is not an option of rollcall: did you mean pool-size?"},
  };
  for (const auto& one : wrong) {
    INFO(before << one.line);
    Config cfg;
    std::istringstream file{before + "node-name=\"a\"" + between + one.line
                            + (before.back() == '{' ? "}\n" : "\n")};
    if (cfg.parse(std::vector<std::string>{}, file)) continue; // CAF itself refused it
    const auto x = read_cluster_options(cfg);
    REQUIRE_FALSE(x);
    CHECK(code_of(x.error()) == errc::bad_option);
    CHECK(text_of(x.error()).find(one.says) == 0);
  }
}

} // namespace

TEST_CASE(
    "a value of the wrong type and an unknown option are refused in each syntax and config class") {
  rollcall::init_types();
  for (const auto& [before, between] :
       {std::pair{"[rollcall]\n", "\n"}, std::pair{"rollcall {", "\n"}}) {
    refuses_what_it_cannot_take<rollcall::config>(before, between);
    refuses_what_it_cannot_take<derived_config>(before, between);
    refuses_what_it_cannot_take<own_config>(before, between);
  }
}

TEST_CASE("a config that is parsed before `load` keeps the options of its file") {
  rollcall::init_types();
  caf::actor_system_config cfg;
  std::istringstream file{"rollcall {\npool-size = 8\n}\n"};
  REQUIRE_FALSE(cfg.parse(std::vector<std::string>{}, file));
  REQUIRE_FALSE(rollcall::load(cfg));
  CHECK(read_tracker_options(cfg)->pool_size == 8);
}

TEST_CASE("options on the command line have the types of the options, and are read") {
  rollcall::config cfg;
  std::istringstream none;
  REQUIRE_FALSE(cfg.parse(
      {"--rollcall.node-name=a", "--rollcall.seeds=[\"127.0.0.1:1\"]", "--rollcall.pool-size=4"},
      none));
  const auto x = read_cluster_options(cfg);
  REQUIRE(x);
  CHECK(x->seeds == std::vector<std::string>{"127.0.0.1:1"});
  CHECK(read_tracker_options(cfg)->pool_size == 4);
}

#if ROLLCALL_CAF_0
TEST_CASE("a switch on the command line takes a value") {
  for (const std::string value : {"true", "false"}) {
    rollcall::config cfg;
    REQUIRE_FALSE(cfg.parse(
        std::vector<std::string>{"--rollcall.node-name=a", "--rollcall.passages=" + value}));
    CHECK(read_cluster_options(cfg)->passages == (value == "true"));
  }
}

TEST_CASE(
    "a config file is read as Windows programs save it, and errors name the file and the line") {
  rollcall::init_types();
  const auto path = (std::filesystem::temp_directory_path()
                     / ("rollcall-config-" + std::to_string(::getpid()) + ".ini"))
                        .string();
  const auto parse = [&](auto&& cfg, const std::string& text) {
    std::ofstream{path, std::ios::binary} << text;
    auto why = cfg.parse({"--config-file=" + path});
    std::filesystem::remove(path);
    return why;
  };
  for (const std::string begin : {"[rollcall]\r\n", "\xef\xbb\xbf[rollcall]\n", "[rollcall]\n"}) {
    rollcall::config cfg;
    REQUIRE_FALSE(
        parse(cfg, begin + "seeds=[\"127.0.0.1:1\"]\nnode-name=\"a\"\r\npool-size=4\r\n"));
    const auto x = read_cluster_options(cfg);
    REQUIRE(x);
    CHECK(x->node_name == "a");
    CHECK(x->seeds.size() == 1);
    CHECK(read_tracker_options(cfg)->pool_size == 4);
  }
  const auto wrong = parse(rollcall::config{}, "[rollcall]\r\npool-size 4\r\n");
  CHECK(code_of(wrong) == errc::bad_option);
  CHECK(text_of(wrong)
        == path + ", line 2, column 12: unexpected character (a string needs quotes)");
  CHECK(text_of(parse(rollcall::config{}, std::string{"\xff\xfe[\0r\0", 6}))
            .starts_with(path + ", line 1"));
  // CAF reads the first of these as one comment.
  for (const std::string begin : {"# our nodes\r[rollcall]\r", "[rollcall]\r"}) {
    const auto old = parse(rollcall::config{}, begin + "pool-size=4\r");
    CHECK(code_of(old) == errc::bad_option);
    CHECK(text_of(old).starts_with(path + ": its lines end with a bare carriage return"));
  }
  // A config class without rollcall reads its file by itself.
  const auto own = render(parse(own_config{}, "[rollcall]\r\n"));
  CHECK(own.find("line 1, column 11: trailing character") != own.npos);
  CHECK(own.find("Unix line endings") != own.npos);
}
#endif

#if !ROLLCALL_CAF_0
TEST_CASE("config: idle workers poll less, unless the user has configured the scheduler") {
  const auto is_tuned = [](const std::string& option) {
    rollcall::config cfg;
    REQUIRE_FALSE(cfg.parse({option}));
    const auto* const key = "caf.work-stealing.moderate-steal-interval";
    const auto dumped = cfg.dump_content();
    const caf::actor_system system{cfg};
    CHECK(caf::get_or(dumped, key, 0) == caf::get_or(system.config(), key, 5));
    return caf::get_or(system.config(), key, 5) == 1;
  };
  CHECK(is_tuned("--caf.scheduler.max-threads=2"));
  CHECK_FALSE(is_tuned("--caf.scheduler.policy=stealing"));
  CHECK_FALSE(is_tuned("--caf.work-stealing.relaxed-sleep-duration=5ms"));
}
#endif
