#include "cli/phoenix/command.hpp"

#include "json/names.hpp"
#include "phoenix/server.hpp"
#include "cli/output/log.hpp"
#include "cli/node.hpp"
#include "cli/phoenix/monitoring.hpp"

#include <algorithm>
#include <memory>
#include <mutex>
#include <set>
#include <string_view>
#include <variant>

namespace rollcall::tool {

namespace {

constexpr const char* bridge = "rollcall phoenix";
constexpr const char* bridge_intro =
    "Runs a node that also joins a Phoenix.Tracker cluster, so that each side sees the presences "
    "of\n"
    "the other. It accepts the same options and commands as `rollcall node`. Erlang's protocol is\n"
    "not encrypted, so the bridge only connects to loopback addresses unless --insecure is set.\n";

struct settings : phoenix::phoenix_options {
  std::string atom_key_list; ///< text of `atom_keys`
};

constexpr option_row<settings> bridge_options[] = {
    {nullptr, "erlang-name", "NAME@HOST",
     "name of this node in the Erlang cluster, for example bridge@127.0.0.1",
     [](settings& x) -> option_value { return &x.erlang_name; }},
    {nullptr, "erlang-cookie-file", "FILE",
     "file that contains the cookie of the Erlang cluster, like .erlang.cookie",
     [](settings& x) -> option_value { return &x.cookie_file; }},
    {nullptr, "erlang-node", "NAME@HOST",
     "an Erlang node to connect to; the other nodes are discovered through it",
     [](settings& x) -> option_value { return &x.erlang_nodes; }},
    {nullptr, "pubsub", "NAME",
     "name of the Phoenix.PubSub, for example MyApp.PubSub or :my_pubsub",
     [](settings& x) -> option_value { return &x.pubsub; }},
    {nullptr, "phoenix-tracker", "NAME",
     "name of the Phoenix.Tracker, for example MyApp.Tracker or :my_tracker",
     [](settings& x) -> option_value { return &x.tracker; }},
    {nullptr, "phoenix-pool-size", "N", "pool_size of the Phoenix.Tracker, 1 to 1024",
     [](settings& x) -> option_value { return &x.pool_size; }},
    {nullptr, "phoenix-broadcast-period", "TIME",
     "broadcast_period of the Phoenix.Tracker, at least 10ms",
     [](settings& x) -> option_value { return &x.broadcast_period; }},
    {nullptr, "phoenix-down-period", "TIME",
     "down_period of the Phoenix.Tracker, at least twice its broadcast_period",
     [](settings& x) -> option_value { return &x.down_period; }},
    {nullptr, "to-phoenix", "PATTERN",
     "topics to publish to Phoenix: a name, or a prefix such as room:*",
     [](settings& x) -> option_value { return &x.to_phoenix; }},
    {nullptr, "from-phoenix", "PATTERN",
     "Phoenix topics to make visible here: a name, or a prefix such as room:*",
     [](settings& x) -> option_value { return &x.from_phoenix; }},
    {nullptr, "atom-keys", "KEY,KEY",
     "metadata fields whose keys are atoms in Phoenix; all other keys are binaries",
     [](settings& x) -> option_value { return &x.atom_key_list; }},
};

std::set<std::string> split(std::string_view list) {
  std::set<std::string> all;
  while (!list.empty()) {
    const auto end = list.find(',');
    auto word = list.substr(0, end);
    word.remove_prefix(std::min(word.find_first_not_of(" \t"), word.size()));
    word = word.substr(0, word.find_last_not_of(" \t") + 1);
    if (!word.empty()) all.emplace(word);
    list.remove_prefix(end == std::string_view::npos ? list.size() : end + 1);
  }
  return all;
}

/// Writes events to stdout after the `ready` line.
class event_lines {
  static constexpr std::size_t max_before = 1024;

public:
  void to(std::function<void(std::string)> out) {
    std::lock_guard guard(mutex_);
    out_ = std::move(out);
    for (auto& line : before_)
      if (out_) out_(std::move(line));
    before_.clear();
  }
  void tell(const char* event, const std::string& name) {
    tell(json_writer{}.open('{').member("event", event).member("name", name).close('}').take());
  }
  void tell(std::string line) {
    std::lock_guard guard(mutex_);
    if (out_)
      out_(std::move(line));
    else if (before_.size() < max_before)
      before_.push_back(std::move(line));
  }

private:
  std::mutex mutex_;
  std::function<void(std::string)> out_;
  std::vector<std::string> before_; ///< `ready`
};

/// Lets the threads of the health server use the bridge while it may be stopping.
class shared_server {
public:
  void reset(std::unique_ptr<phoenix::server> next = nullptr) {
    std::unique_lock guard(mutex_);
    if (server_) last_ = server_->counters();
    last_.active = last_.nodes = 0;
    server_.swap(next);
    guard.unlock();
    next.reset(); // A handover takes seconds.
  }
  void caught_up() {
    std::lock_guard guard(mutex_);
    if (server_) server_->caught_up();
  }
  phoenix::phoenix_counters counters() {
    std::lock_guard guard(mutex_);
    return server_ ? server_->counters() : last_;
  }
  std::string unready() {
    std::lock_guard guard(mutex_);
    return server_ ? server_->unready() : std::string{};
  }

private:
  std::mutex mutex_;
  std::unique_ptr<phoenix::server> server_;
  phoenix::phoenix_counters last_;
};

phoenix::server_events events_to(event_lines& lines) {
  phoenix::server_events on;
  on.up = [&lines](const std::string& node) {
    log_line(log_level::info, "erlang_up", {{"name", node}});
    lines.tell("erlang_up", node);
  };
  on.down = [&lines](const std::string& node, const std::string& why) {
    log_line(log_level::warning, "erlang_down", {{"name", node}, {"why", why}});
    lines.tell("erlang_down", node);
  };
  on.not_reached = [](const std::string& node, const std::string& why) {
    log_seldom(log_level::warning, "erlang_not_reached", {{"name", node}, {"why", why}});
  };
  on.nothing_heard = [](const std::string& why) {
    log_seldom(log_level::warning, "nothing_heard", {{"why", why}});
  };
  on.active = [](bool active) {
    log_line(log_level::info, active ? "bridge_active" : "bridge_stands_by");
  };
  on.losses = [](const std::string& counters) {
    log_line(log_level::warning, "bridge_losses", {{"counters", counters}});
  };
  on.same_key = [&lines](const std::string& topic, const std::string& key,
                         const std::string& node) {
    lines.tell(json_writer{}
                   .open('{')
                   .member("event", "same_key")
                   .member("topic", spell_name(topic))
                   .member("key", spell_name(key))
                   .member("name", node)
                   .close('}')
                   .take());
  };
  on.name_clash = [&lines](const std::string& node) {
    log_seldom(log_level::error, "erlang_name_clash",
               {{"name", node},
                {"why", "another member of the Phoenix cluster has the same name: give this bridge "
                        "a unique --erlang-name"}});
    lines.tell("erlang_name_clash", node);
  };
  on.rejected = [log = std::make_shared<rejection_log>()](const auto&... x) { log->write(x...); };
  on.no_timeout = [](const std::string& node) {
    log_seldom(log_level::warning, "erlang_no_timeout",
               {{"name", node},
                {"why", "TCP_USER_TIMEOUT could not be set on this node, so a hung bridge can block "
                        "it: run the node on Linux, or kill a bridge whose /health times out"}});
  };
  return on;
}

/// Presence.fetch of an application usually takes each key for one of its own.
void warn_of_all_topics(const phoenix::phoenix_options& o) {
  if (o.to_phoenix.empty())
    log_line(log_level::warning, "all_topics",
             {{"why", "all topics are published to Phoenix, and its application may fail on keys "
                      "that it did not create: select topics with --to-phoenix PATTERN and "
                      "--from-phoenix PATTERN ('*' selects all)"}});
}

void append_members(json_writer& out, const phoenix::phoenix_counters& x) {
  out.key("phoenix").open('{');
  for (const auto& c : phoenix::counter_table()) out.member(c.name, x.*c.member);
  out.close('}');
}

} // namespace

int run_phoenix(const std::vector<std::string>& args) {
  settings options;
  std::string cookie;
  more_options more{bridge, bridge_intro,
                    [&](option_reader& all) {
                      all.add<settings>(bridge_options, options);
                      all.split_quoted("erlang-node");
                    },
                    [&](const node_options& node) {
                      options.atom_keys = split(options.atom_key_list);
                      options.insecure = node.cluster.insecure_plain_tcp;
                      if (node.tracker.link_grace) options.link_grace = *node.tracker.link_grace;
                      auto why = phoenix::validate(options);
                      if (why.empty()) cookie = phoenix::read_cookie(options.cookie_file, why);
                      return why;
                    }};
  auto parsed = read_options(args, more);
  if (auto* end = std::get_if<early_end>(&parsed)) return say(*end);
  auto& node = std::get<node_options>(parsed);
  // By default a shard has room for all presences that the bridge may hold, and for its own.
  auto& leases = node.tracker.limits.max_leases;
  if (leases == limits{}.max_leases) ++leases;
  event_lines lines;
  shared_server server;
  companion beside;
  beside.start = [&](caf::actor_system&, const tracker& t, const cluster_node& n) -> caf::error {
    warn_of_all_topics(options);
    server.reset(std::make_unique<phoenix::server>(t, n, options, cookie, events_to(lines)));
    return {};
  };
  beside.describe = [&](json_writer& out) { out.member("erlang", options.erlang_name); };
  beside.count = [&](json_writer& out) { append_members(out, server.counters()); };
  beside.caught_up = [&] { server.caught_up(); };
  beside.metrics = [&] { return bridge_metrics(node.cluster.node_name, server.counters()); };
  beside.unready = [&] { return server.unready(); };
  beside.told_by = [&](std::function<void(std::string)> out) { lines.to(std::move(out)); };
  beside.stop = [&] {
    server.reset();
    lines.to(nullptr);
  };
  return run_node(node, bridge, beside);
}

} // namespace rollcall::tool
