#include "cli/node.hpp"

#include "base/address.hpp"
#include "base/down_period.hpp"
#include "cli/commands/command_input.hpp"
#include "cli/commands/events.hpp"
#include "cli/commands/session.hpp"
#include "cli/monitoring/cluster_watch.hpp"
#include "cli/monitoring/health.hpp"
#include "cli/output/systemd.hpp"
#include "cli/process/descriptors.hpp"
#include "cli/process/end_guard.hpp"
#include "cli/process/interrupt.hpp"
#include "cli/process/thread_limit.hpp"
#include "cli/settings/environment.hpp"
#include "host/host.hpp"
#include "json/writer.hpp"
#include "rollcall/cluster.hpp"
#include "rollcall/config.hpp"
#include "rollcall/notices.hpp"
#include "rollcall/tracker.hpp"
#include "rollcall/version.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <unistd.h>
#include <variant>

namespace rollcall::tool {

namespace {

/// Longer than load balancers take to send nobody to a node that is not ready any more.
constexpr millis usual_stop_delay{5000};

/// The kinds of notices that are logged as they are. They have no event that `events` could report.
constexpr std::string_view logged_notices[] = {"behind",         "frame_rejected", "frozen",
                                               "journal_in_use", "message_early",  "not_ready",
                                               "overloaded",     "slow_end",       "thread_limit"};

std::string ready_line(const cluster_node& node, const std::string& health,
                       const companion& beside) {
  json_writer out;
  out.open('{')
      .member("event", "ready")
      .member("name", node.name())
      .member("listen", node.listen());
  if (node.advertise() != node.listen()) out.member("advertise", node.advertise());
  if (beside.describe) beside.describe(out);
  if (!health.empty()) out.member("health", health);
  out.member("version", ROLLCALL_VERSION_STRING).member("pid", ::getpid()).close('}');
  return out.take();
}

/// Reads commands until the session or the input ends, or the end of the program is requested.
/// Returns why it ended.
const char* serve(session& s, const interrupt& stop, bool no_input) {
  line_splitter lines;
  auto take = [&](std::string_view line, bool too_long) {
    if (!s.over() && !stop.asked()) s.take(line, too_long);
  };
  command_input input(no_input);
  while (!s.over() && input.read(stop, [&](std::string_view bytes) { lines.feed(bytes, take); }))
    s.answer_changes();
  if (!s.over() && !stop.asked()) lines.finish(take);
  s.answer_changes();
  if (s.over()) return "quit";
  if (stop.terminated()) return "SIGTERM";
  return stop.asked() ? "a signal arrived, or stdout was closed" : "end of input";
}

/// The reason why the node had to end. Thread-safety: any thread; the first reason is kept.
class fatal_reason {
public:
  void set(std::string text) {
    std::lock_guard guard(mutex_);
    if (text_.empty()) text_ = std::move(text);
  }
  std::string get() {
    std::lock_guard guard(mutex_);
    return text_;
  }

private:
  std::mutex mutex_;
  std::string text_;
};

/// Handles SIGHUP, so that certificates can be renewed while the node runs.
void reload(const cluster_node& node, bool tls, const companion& beside) {
  if (tls) {
    if (const auto done = node.reload_tls()) {
      log_line(log_level::info, "tls_reloaded", {{"name", node.name()}});
    } else {
      log_line(log_level::error, "tls_not_reloaded", {{"why", render(done.error())}});
    }
  }
  if (beside.reload) {
    if (const auto why = beside.reload())
      log_line(log_level::error, "http_not_reloaded", {{"why", render(why)}});
    else
      log_line(log_level::info, "http_reloaded", {{"name", node.name()}});
  }
  if (!tls && !beside.reload)
    log_line(log_level::info, "nothing_to_reload", {{"name", node.name()}});
}

/// All connections of this program are links of the cluster, which have signs of life of their own.
/// With a hundred peers CAF's heartbeats would be a quarter of the packets of an idle node.
/// If only the timeout were 0, CAF 1.x would close every connection at the next heartbeat. With the
/// timeout on, CAF 0.17 may fail a `remote_actor` call, since it checks before the handshake arrives.
void turn_off_caf_heartbeats(config& cfg) {
  for (const auto* key : {"middleman.heartbeat-interval", "middleman.connection-timeout"})
    cfg.set(hosting::caf_option(key), caf::timespan{0});
}

/// Returns true if the log shall be JSON, as far as it can be known before the options are read: what
/// is wrong with them is told in that form, too.
bool asks_for_json(const std::vector<std::string>& args, const std::vector<std::string>& variables) {
  const auto has = [](const auto& all, const char* x) {
    return std::find(all.begin(), all.end(), x) != all.end();
  };
  const auto flag = std::find(args.begin(), args.end(), "--log-format");
  if (flag != args.end()) return flag + 1 != args.end() && flag[1] == "json";
  return has(args, "--log-format=json") || has(variables, "ROLLCALL_LOG_FORMAT=json");
}

bool has_host_name(const std::vector<std::string>& seeds) {
  return std::any_of(seeds.begin(), seeds.end(), [](const std::string& x) {
    const auto where = parse_address(x);
    return !where || !is_numeric(where->host);
  });
}

} // namespace

std::variant<node_options, early_end> read_options(const std::vector<std::string>& args,
                                                   const more_options& more) {
  const auto variables = settings_in_environment();
  if (asks_for_json(args, variables)) set_log_format(log_format::json);
  return parse_node_options(args, more, variables);
}

int say(const early_end& end) {
  if (end.code == exit_ok)
    fmt::print("{}", end.text);
  else
    log_end(end.text);
  return end.code;
}

int run_node(const node_options& o, const std::string& program, const companion& beside,
             http_server_factory make_server) {
  set_log_level(parse_log_level(o.log_level).value_or(log_level::info));
  set_log_format(parse_log_format(o.log_format).value_or(log_format::text));
  send_notices_to([](const notice& x) { // `events` reports and logs the others
    // The library's advice for an unknown type is to register it, which this program cannot do.
    constexpr const char* unknown_type = "a dispatched message has an unsupported type: send two "
                                         "std::string values, the topic and the text";
    // An ignored caf::error has no code either, but its notice names no tracker.
    const bool has_unknown_type = x.code == errc::none && !x.tracker.empty();
    if (x.what == "message_lost")
      log_seldom(log_level::warning, "message_lost",
                 {{"why", has_unknown_type ? unknown_type : x.text}});
    if (std::ranges::count(logged_notices, x.what) != 0)
      log_seldom(log_level::warning, x.what, {{"why", x.text}});
  });
  if (auto wrong = too_few_descriptors(); !wrong.empty())
    return say({exit_bad_arguments, program + ": " + wrong});
  exit_when_threads_run_out(program);
  if (auto wrong = too_few_threads(
          threads_at_start(beside.start != nullptr, !o.health.empty(), o.tracker.pool_size));
      !wrong.empty())
    return say({exit_bad_arguments, program + ": " + wrong});
  const int lines = take_stdout();
  if (lines < 0)
    return say({exit_bad_arguments, program + ": no file descriptor is left for stdout"});
  // Before any other thread.
  interrupt stop{o.stop_delay.value_or(o.health.empty() ? millis{0} : usual_stop_delay)};
  fatal_reason fatal;
  std::atomic<int> code{exit_ok};
  line_output* output = nullptr;
  // Declared first, since the end of the actor system or of the log may block.
  end_guard guard([&] { return code.load(); },
                  [&] { return output == nullptr ? 0 : output->written(); });
  log_writer log(STDERR_FILENO);
  const auto start_failed = [&](const caf::error& why) {
    code = say({exit_bad_arguments, fmt::format("{}: {}", program, render(why))});
    guard.begin();
    return code.load();
  };
  config cfg;
  if (auto why = load(cfg, o.tls)) return start_failed(why);
  turn_off_caf_heartbeats(cfg);
  cfg.set(hosting::caf_option("scheduler.max-threads"),
          static_cast<std::int64_t>(scheduler_threads(o.tracker.pool_size)));
  caf::actor_system system(cfg);
  auto node = start_cluster(system, o.cluster);
  if (!node) return start_failed(node.error());
  const auto watch = std::make_shared<cluster_watch>();
  static_cast<void>(node->observe([watch](const cluster_event& e) { watch->on_event(e); }));
  auto tracker = start_tracker(system, handler_factory{}, o.tracker, *node);
  if (!tracker) {
    static_cast<void>(node->stop());
    return start_failed(tracker.error());
  }
  if (const auto why = describe_capped_grace(o.tracker); !why.empty())
    log_line(log_level::warning, "warning", {{"why", why}});
  if (beside.start) {
    if (auto why = beside.start(system, *tracker, *node)) {
      static_cast<void>(tracker->stop());
      static_cast<void>(node->stop());
      return start_failed(why);
    }
  }

  const bool needs_dns = o.wait_for_dns && has_host_name(o.cluster.seeds);
  auto state = std::make_unique<health>(
      *tracker, *node,
      health_setup{o.health, o.cluster.seeds, o.alone_after, beside.metrics, beside.https_expiry,
                   beside.unready, [=] { return needs_dns && !watch->has_addresses(); }});
  if (beside.watched_by) beside.watched_by(*state);
  if (!o.health.empty()) {
    if (const auto why = state->serve(make_server); !why.empty()) {
      if (beside.stop) beside.stop();
      state = nullptr;
      static_cast<void>(tracker->stop());
      static_cast<void>(node->stop());
      return start_failed(make_error(errc::cannot_listen, "--health " + o.health + ": " + why));
    }
  }

  const char* why_ended = "";
  {
    // Order: all that writes lines must end before the output ends, and nothing may wait for
    // space in the output after the end was requested.
    line_output_setup how;
    how.on_broken = [&] { stop.ask(); };
    how.lost = [](std::size_t n) {
      return json_writer{}.open('{').member("event", "lost").member("events", n).close('}').take();
    };
    line_output out(lines, std::move(how));
    output = &out;
    stop.on_signal([&] { out.stop_waiting(); });
    stop.on_hangup([&, n = *node] { reload(n, o.tls.any(), beside); });
    events told(out, o.cluster.node_name, o.tracker.pool_size, *tracker, [&](std::string why) {
      fatal.set(std::move(why));
      code = exit_bad_arguments;
      out.stop_waiting();
      stop.ask();
    });
    out.write(ready_line(*node, o.health.empty() ? std::string{} : state->address(), beside));
    if (beside.told_by) beside.told_by([&out](std::string line) { out.offer(std::move(line)); });
    log_line(log_level::info, "ready",
             {{"name", o.cluster.node_name},
              {"listen", node->listen()},
              {"cluster", o.cluster.cluster_name},
              {"version", ROLLCALL_VERSION_STRING}});
    for (const auto& x : o.warnings) log_always(log_level::warning, "environment", {{"what", x}});
    if (o.cluster.insecure_plain_tcp && !o.tls.any()) // reported before there are observers
      log_line(
          log_level::warning, "insecure",
          {{"why", "--insecure allows plain TCP with other hosts and other users, so whoever can "
                   "reach the port is trusted: set --tls-cert, --tls-key and --tls-ca instead"}});
    static_cast<void>(tracker->observe([&](const tracker_event& e) { told.on_tracker(e); }));
    watch->report_to([&](const cluster_event& e) { told.on_cluster(e); });
    notify_started();
    state->watch([&] {
      if (beside.caught_up) beside.caught_up();
      out.offer(R"({"event":"caught_up"})");
      log_line(log_level::info, "caught_up", {{"name", o.cluster.node_name}});
    });
    {
      stand_ins actors(system, [&out](const std::string& line) { out.write(line); });
      session s(
          *tracker, *node, actors, out, [&] { return state->await_peers(); },
          [&] { return stop.asked(); }, beside.count, beside.operations);
      if (o.test_ops) s.allow_damage();
      // Load balancers see it first, and clients are served until they have.
      stop.on_terminate([&] { state->retire(); });
      why_ended = serve(s, stop, o.no_input);
      out.stop_waiting();
      stop.on_terminate(nullptr);
      state->retire();
      if (stop.terminated()) std::this_thread::sleep_until(stop.stops_at()); // if the input has ended
      const auto stop_began = std::chrono::steady_clock::now();
      // Drain before connections end, so that presences of their actors stay until the lease ends.
      const bool drains = 
          stop.terminated() && o.drain_on_terminate.value_or(millis{0}) > millis{0};
      if (drains)
        if (auto done = tracker->drain(*o.drain_on_terminate); !done)
          log_line(log_level::error, "drain_failed", {{"why", render(done.error())}});
      if (beside.stop) beside.stop();
      if (beside.stop_waits_for_peers)
        guard.count_wait_for_peers(std::chrono::steady_clock::now() - stop_began);
      guard.begin();
      static_cast<void>(drains ? tracker->graceful_permdown() : tracker->stop());
      static_cast<void>(node->stop());
    }
    stop.on_signal(nullptr);
    stop.on_hangup(nullptr);
    state = nullptr;
    system.await_all_actors_done(); // callbacks that write to `out` are actors
    out.finish();                   // a slow reader gets the rest: the guard sees its progress
    guard.no_more_progress();
  }
  const auto failure = fatal.get();
  log_line(log_level::info, "ended",
           {{"name", o.cluster.node_name}, {"why", failure.empty() ? why_ended : failure}});
  if (!failure.empty()) return say({exit_bad_arguments, program + ": " + failure});
  return exit_ok;
}

int run_node(const std::vector<std::string>& args, http_server_factory make_server) {
  auto parsed = read_options(args);
  if (auto* end = std::get_if<early_end>(&parsed)) return say(*end);
  return run_node(std::get<node_options>(parsed), "rollcall node", {}, make_server);
}

} // namespace rollcall::tool
