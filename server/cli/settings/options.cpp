#include "cli/settings/options.hpp"

#include "base/text.hpp"

#include <fmt/format.h>

#include <unistd.h>

namespace rollcall::tool {

namespace {

/// The options of all programs that are a node, beside those of the library.
constexpr option_row<node_options> program_table[] = {
    {nullptr, "drain-on-terminate", "TIME",
     "on SIGTERM, keep this node's presences visible for this long, or until they are tracked on "
     "another node; at most the permdown period",
     [](node_options& x) -> option_value { return &x.drain_on_terminate; }, option_form::any, 0, 0,
     "0s, or 10s for a gateway"},
    {nullptr, "health", "HOST:PORT",
     "serve /health, /ready and /metrics on this address; `rollcall peers`, `stats` and `why` need "
     "it",
     [](node_options& x) -> option_value { return &x.health; }, option_form::listen_address},
    {nullptr, "alone-after", "TIME",
     "become ready without peers if no seed responds within this time",
     [](node_options& x) -> option_value { return &x.alone_after; }, option_form::any, 0,
     86'400'000},
    {nullptr, "wait-for-dns", "",
     "stay unready until the host name of a seed has been resolved, or a peer has connected",
     [](node_options& x) -> option_value { return &x.wait_for_dns; }},
    {nullptr, "stop-delay", "TIME",
     "on SIGTERM, keep serving for this long while /ready returns 503",
     [](node_options& x) -> option_value { return &x.stop_delay; }, option_form::any, 0, 3'600'000,
     "0s, or 5s with --health"},
    {nullptr, "log-level", "LEVEL", "least severe level to log: error, warning, info or debug",
     [](node_options& x) -> option_value { return &x.log_level; }},
    {nullptr, "log-format", "FORMAT",
     "format of the log on stderr: text, or json (one object per line)",
     [](node_options& x) -> option_value { return &x.log_format; }},
    {nullptr, "no-input", "", "do not read commands from stdin; run until a signal arrives",
     [](node_options& x) -> option_value { return &x.no_input; }},
    {nullptr, "test-ops", nullptr, "enable the op flip_a_bit, which corrupts data; for tests only",
     [](node_options& x) -> option_value { return &x.test_ops; }},
    {nullptr, "config", "FILE",
     "read options from a file of NAME = VALUE lines; the command line and the environment take "
     "precedence, but the values of a repeatable option are combined",
     [](node_options& x) -> option_value { return &x.config_file; }, option_form::not_empty},
    {nullptr, "help", nullptr, "print this help and exit; -h does the same",
     [](node_options& x) -> option_value { return &x.help; }},
};

std::string default_name() {
  char host[256] = "node";
  ::gethostname(host, sizeof host - 1);
  return fmt::format("{}-{}", host, ::getpid());
}

std::string help_of(const more_options& more, const option_reader& all) {
  const std::string_view intro = more.intro.empty()
                                     ? "Runs one node. It reads one JSON command per line from "
                                       "stdin, writes one reply per line to\n"
                                       "stdout, and logs to stderr. It exits at the end of its "
                                       "input. Try {\"op\":\"topics\"}.\n"
                                     : std::string_view{more.intro};
  return fmt::format(
      "Usage: {} [options]\n{}{}\n"
      "TIME is a duration with a unit, for example 1500ms, 10s, 20min or 1h.\n"
      "Every option has an environment variable: ROLLCALL_POOL_SIZE=4 means --pool-size 4.\n",
      more.program, intro, all.help());
}

/// Checks what concerns several options, and sets what follows from them.
std::string finish(const option_reader& all, node_options& o) {
  if (const auto& lease = o.drain_on_terminate;
      lease && (*lease < millis{0} || *lease > o.tracker.permdown_period))
    return all.wrong("drain-on-terminate",
                     "must be at most the permdown period; 0s disables the drain");
  if (!parse_log_level(o.log_level))
    return all.wrong("log-level", "use error, warning, info or debug");
  if (!parse_log_format(o.log_format)) return all.wrong("log-format", "use text or json");
  if (o.reachable == "none")
    o.cluster.reachable = remote_actors::none;
  else if (o.reachable == "all")
    o.cluster.reachable = remote_actors::all;
  else if (!o.reachable.empty() && o.reachable != "handed-out")
    return all.wrong("reachable", "use none, handed-out or all");
  if (auto wrong = read_passphrase(o.passphrase_file, o.tls)) return wrong.message;
  if (const auto down = o.tracker.effective_down_period();
      validate_permdown_period(o.tracker.permdown_period, down))
    return "--permdown-period must be longer than the down period of " + format_duration(down)
           + ": raise it, or set a shorter --down-period";
  if (auto wrong = validate(o.tracker)) return wrong.message;
  if (o.cluster.node_name.empty()) o.cluster.node_name = default_name();
  o.cluster.tls = o.tls.any();
  return {};
}

} // namespace

early_end bad_arguments(std::string_view name, std::string_view why) {
  auto text = fmt::format("{}: {} (see {} --help)", name, why, name);
  // The text may quote an argument: remove line breaks and control characters.
  for (auto& c : text)
    if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f) c = '?';
  return {exit_bad_arguments, std::move(text)};
}

std::variant<node_options, early_end>
parse_node_options(const std::vector<std::string>& args, const more_options& more,
                   const std::vector<std::string>& variables) {
  node_options o;
  option_reader all;
  all.begin_section("Options of " + more.program);
  if (more.add) more.add(all);
  all.begin_section("Cluster options");
  all.add<node_settings>(node_option_table(), o);
  all.begin_section("Tracker options");
  all.add(tracker_option_table(), o.tracker);
  all.begin_section("Process options");
  all.add<node_options>(program_table, o);
  all.skip_retired_options();
  for (const auto* flag : {"config", "tls-crl"}) all.mark_as_guard(flag);
  auto why = all.read_arguments(args);
  if (o.help) return early_end{exit_ok, help_of(more, all)};
  if (why.empty()) why = all.read_environment(variables);
  if (why.empty() && !o.config_file.empty()) why = all.read_file(o.config_file);
  if (why.empty()) why = all.check_guards();
  if (why.empty()) why = finish(all, o);
  if (why.empty() && more.check) why = more.check(o);
  if (!why.empty()) return bad_arguments(more.program, why);
  o.warnings = all.warnings();
  return o;
}

} // namespace rollcall::tool
