#include "program/settings/options.hpp"

#include <fmt/format.h>

#include <unistd.h>

namespace rollcall::tool {

namespace {

/// The options of all programs that are a node, beside those of the library.
constexpr option_row<node_options> program_table[] = {
    {nullptr, "drain-on-terminate", "TIME",
     "on SIGTERM: end, but let the presences of this node stay shown for this time, or until they "
     "are tracked elsewhere",
     [](node_options& x) -> option_value { return &x.drain_on_terminate; }, option_form::any, 0, 0,
     "0s, no drain; 10s for a gateway"},
    {nullptr, "health", "HOST:PORT",
     "address for load balancers, Prometheus and `rollcall peers`: /health, /ready, /metrics",
     [](node_options& x) -> option_value { return &x.health; }, option_form::listen_address},
    {nullptr, "alone-after", "TIME",
     "if no seed answers for this time, the node is ready without the others",
     [](node_options& x) -> option_value { return &x.alone_after; }, option_form::any, 0,
     86'400'000},
    {nullptr, "stop-delay", "TIME",
     "on SIGTERM: serve for this time, but be not ready, so that load balancers send nobody to a "
     "closed port",
     [](node_options& x) -> option_value { return &x.stop_delay; }, option_form::any, 0, 3'600'000,
     "0s; 5s with --health"},
    {nullptr, "log-level", "LEVEL", "error, warning, info or debug, to stderr",
     [](node_options& x) -> option_value { return &x.log_level; }},
    {nullptr, "log-format", "FORMAT", "text, or json: one object per line",
     [](node_options& x) -> option_value { return &x.log_format; }},
    {nullptr, "no-input", "", "read no commands: serve until a signal, also if the input ends",
     [](node_options& x) -> option_value { return &x.no_input; }},
    {nullptr, "test-ops", nullptr, "for tests: allow ops that damage this node (flip_a_bit)",
     [](node_options& x) -> option_value { return &x.test_ops; }},
    {nullptr, "config", "FILE",
     "also read options from a file with lines NAME = VALUE; command line and environment have "
     "precedence",
     [](node_options& x) -> option_value { return &x.config_file; }},
    {nullptr, "help", nullptr, "print this",
     [](node_options& x) -> option_value { return &x.help; }},
};

std::string default_name() {
  char host[256] = "node";
  ::gethostname(host, sizeof host - 1);
  return fmt::format("{}-{}", host, ::getpid());
}

std::string help_of(const more_options& more, const option_reader& all) {
  const std::string_view intro =
      more.intro.empty()
          ? "Runs one node, driven by JSON Lines: one command per line on stdin, one answer per "
            "line on\nstdout, logs on stderr. The node ends with its input. Try "
            "{\"op\":\"topics\"}.\n"
          : std::string_view{more.intro};
  return fmt::format("Usage: {} [options]\n{}\n{}\n"
                     "TIME is a number with a unit: 1500ms, 10s, 20min, 1h.\n"
                     "The environment sets options, too: ROLLCALL_POOL_SIZE=4 is --pool-size 4.\n",
                     more.program, intro, all.help());
}

/// Checks what concerns several options, and sets what follows from them.
std::string finish(const option_reader& all, node_options& o) {
  if (const auto& lease = o.drain_on_terminate;
      lease && (*lease < millis{0} || *lease > o.tracker.permdown_period))
    return all.wrong("drain-on-terminate",
                     "choose a time up to the permdown period, or 0s for none");
  if (!parse_log_level(o.log_level))
    return all.wrong("log-level", "use error, warning, info or debug");
  if (!parse_log_format(o.log_format)) return all.wrong("log-format", "use text or json");
  if (auto wrong = read_passphrase(o.passphrase_file, o.tls)) return wrong.message;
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
  all.add<node_settings>(node_option_table(), o);
  all.add(tracker_option_table(), o.tracker);
  all.add<node_options>(program_table, o);
  if (more.add) more.add(all);
  auto why = all.read_arguments(args);
  if (o.help) return early_end{exit_ok, help_of(more, all)};
  if (why.empty()) why = all.read_environment(variables);
  if (why.empty() && !o.config_file.empty()) why = all.read_file(o.config_file);
  if (why.empty()) why = finish(all, o);
  if (why.empty() && more.check) why = more.check(o);
  if (!why.empty()) return bad_arguments(more.program, why);
  o.warnings = all.warnings();
  return o;
}

} // namespace rollcall::tool
