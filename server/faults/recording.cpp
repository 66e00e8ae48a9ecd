#include "faults/recording.hpp"

#include "base/address.hpp"
#include "base/random_stream.hpp"
#include "cli/monitoring/http_server.hpp"
#include "faults/incidents.hpp"
#include "faults/member.hpp"
#include "rollcall/cluster_limits.hpp"
#include "test/support/proxy.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <csignal>
#include <cstdio>
#include <fstream>
#include <map>
#include <optional>
#include <set>
#include <sstream>
#include <stdexcept>
#include <thread>

namespace rollcall::faults {

namespace {

// All times are seconds of the recording, which pass `--speed` times as fast as real ones.
constexpr int scrape_interval = 15;
constexpr int time_to_spread = 15; ///< A list may lag by this much. It includes a drain.
constexpr int all_seats = recorded_clusters * seats;
/// A new address is the next port of the proxy. A port is used again long after its node has gone.
constexpr int ports_per_cluster = 48;

/// The presences of one cluster, according to the replies of their nodes.
class presence_ledger {
public:
  void add(const std::string& key, int node, int now) { all_[key] = {node, now, {}}; }
  void remove(const std::string& key, int now) { all_.at(key).removed = now; }

  std::vector<std::string> keys_of(int node) const {
    std::vector<std::string> keys;
    for (const auto& [key, x] : all_)
      if (x.node == node && !x.removed) keys.push_back(key);
    return keys;
  }

  /// The presences of a paused node may be listed or not.
  bool agrees_with(const std::set<std::string>& listed, const std::set<int>& paused,
                   int now) const {
    return std::all_of(all_.begin(), all_.end(), [&](const auto& pair) {
      const auto& x = pair.second;
      if (paused.contains(x.node) || x.removed.value_or(x.added) > now - time_to_spread)
        return true;
      return listed.contains(pair.first) != x.removed.has_value();
    });
  }

private:
  struct entry {
    int node = 0;
    int added = 0;
    std::optional<int> removed;
  };
  std::map<std::string, entry> all_;
};

class series_table {
public:
  void set(const std::string& name, int now, std::string value) {
    auto& values = all_[name];
    values.resize(static_cast<std::size_t>(now / scrape_interval), "_");
    values.push_back(std::move(value));
  }

  /// Adds the response to a scrape, without the buckets of histograms.
  void add_scrape(const std::string& body, const std::string& target_label, int now) {
    std::istringstream lines{body};
    for (std::string line; std::getline(lines, line);) {
      if (line.empty() || line[0] == '#' || line.contains(",le=")) continue;
      const auto space = line.rfind(' ');
      auto name = line.substr(0, space);
      if (name.back() == '}')
        name.back() = ',';
      else
        name += '{';
      set(fmt::format("{}{}}}", name, target_label), now, line.substr(space + 1));
    }
  }

  void write(std::ostream& out) const {
    for (const auto& [name, values] : all_) {
      out << name;
      char separator = '\t';
      for (const auto& x : values) out << std::exchange(separator, ' ') << x;
      out << '\n';
    }
  }

private:
  std::map<std::string, std::vector<std::string>> all_;
};

class recorded_nodes {
public:
  recorded_nodes(const arguments& args, std::string directory)
      : args_(args),
        directory_(std::move(directory)),
        random_(args.seed),
        proxy_(
            recorded_clusters * ports_per_cluster,
            [this](int port) { return pids_[static_cast<std::size_t>(port)].load(); }, args.seed) {
    if (!proxy_.failure().empty()) throw std::runtime_error{proxy_.failure()};
    for (int n = 0; n < all_seats; ++n)
      if (n % seats != seats - 1) apply(node_action::start, n);
  }

  void play(const incident_plan& plan) {
    auto next = plan.steps.begin();
    for (int second = 0; second < plan.seconds; ++second, ++now_) {
      // Time that is lost on a busy machine is not made up for, so the nodes get their share.
      const auto end = std::chrono::steady_clock::now() + milliseconds{1000} / args_.speed;
      for (; next != plan.steps.end() && next->second == second; ++next)
        apply(next->what, next->node);
      for (int n = 0; n < all_seats; ++n) {
        if (is_serving(n) && random_.up_to(3) == 0) change_presences(n);
        if (now_ % scrape_interval == at(n).scrape_offset) observe(n);
      }
      std::this_thread::sleep_until(end);
    }
  }

  int now() const noexcept { return now_; }
  const series_table& table() const noexcept { return table_; }

private:
  struct seat {
    member process;
    int generation = 0; ///< part of its name
    int port = 0;       ///< of the proxy
    int scrape_offset = 0;
    std::string health;   ///< where it serves its metrics
    std::string instance; ///< its name as a target; empty if it is none
    std::vector<int> seed_ports;
    node_action setting = node_action::revert_setting; ///< the last change of its settings
    bool wanted = false;
    bool running = false;
    bool was_ready = false;
  };

  seat& at(int n) { return seats_[static_cast<std::size_t>(n)]; }
  presence_ledger& ledger_of(int n) { return ledgers_[static_cast<std::size_t>(n / seats)]; }
  bool is_serving(int n) { return at(n).running && !paused_.contains(n); }
  static const char* cluster_of(int n) { return n < seats ? "red" : "blue"; }
  std::string name_at(int n) { return node_name(n % seats) + std::to_string(at(n).generation); }

  void apply(node_action what, int n) {
    auto& x = at(n);
    switch (what) {
    case node_action::start:
    case node_action::start_broken:
    case node_action::start_alone:
    case node_action::start_limited:
    case node_action::restart:
      return launch(n, what);
    case node_action::stop:
    case node_action::kill:
      x.process.signal(what == node_action::stop ? SIGTERM : SIGKILL);
      x.running = false;
      for (const auto& key : ledger_of(n).keys_of(n)) ledger_of(n).remove(key, now_);
      return;
    case node_action::undiscover:
      return x.instance.clear();
    case node_action::retire:
      x.wanted = false;
      ++x.generation;
      return;
    case node_action::pause:
      paused_.insert(n);
      return x.process.signal(SIGSTOP);
    case node_action::resume:
      paused_.erase(n);
      return x.process.signal(SIGCONT);
    case node_action::isolate:
      return set_paths(n, {.hold = true}, {.hold = true});
    case node_action::deafen:
      return set_paths(n, {.hold = true}, {});
    case node_action::narrow:
      return set_paths(n, {.max_packet = 1200}, {});
    case node_action::heal:
      return set_paths(n, {}, {});
    case node_action::change_tracker:
    case node_action::change_cluster_name:
    case node_action::change_pool_size:
    case node_action::revert_setting:
      x.setting = what;
      return;
    }
  }

  void set_paths(int n, const proxy_rule& in, const proxy_rule& out) {
    for (int other = 0; other < recorded_clusters * ports_per_cluster; ++other) {
      proxy_.set_rule(other, at(n).port, in);
      proxy_.set_rule(at(n).port, other, out);
    }
  }

  std::vector<std::string> command_of(int n, node_action how) {
    const auto* suffix = at(n).setting == node_action::change_cluster_name ? "-new" : "";
    std::vector<std::string> words{
        args_.program,          "node",
        "--name=" + name_at(n), fmt::format("--cluster-name={}{}", cluster_of(n), suffix),
        "--health=127.0.0.1:0", "--advertise=" + proxy_.address(at(n).port)};
    const auto scaled = [&](const char* option, milliseconds usual) {
      words.push_back(fmt::format("--{}={}ms", option, (usual / args_.speed).count()));
    };
    const tracker_options tracker;
    const link_timeouts links;
    scaled("broadcast-period", tracker.broadcast_period);
    scaled("permdown-period", tracker.permdown_period);
    scaled("link-grace", tracker.link_grace.value_or(milliseconds{0}));
    scaled("link-timeout", links.silence);
    scaled("link-keepalive", links.keepalive);
    scaled("link-connect-timeout", links.connect);
    scaled("link-handshake-timeout", links.handshake);
    scaled("alone-after", milliseconds{4000});
    scaled("stop-delay", milliseconds{3000});
    scaled("drain-on-terminate", milliseconds{10'000});
    if (how == node_action::start_broken)
      words.push_back("--tls-key=" + directory_ + "/missing.key");
    if (how == node_action::start_limited) words.emplace_back("--max-presences=30");
    if (at(n).setting == node_action::change_tracker) words.emplace_back("--tracker=other");
    if (at(n).setting == node_action::change_pool_size) words.emplace_back("--pool-size=2");
    for (const int port : at(n).seed_ports) words.push_back("--seed=" + proxy_.address(port));
    return words;
  }

  /// Returns the ports of the running nodes in the cluster of node `n`.
  std::vector<int> running_ports(int n) {
    std::vector<int> ports;
    for (int other = 0; other < all_seats; ++other)
      if (other / seats == n / seats && at(other).running) ports.push_back(at(other).port);
    return ports;
  }

  bool has_dead_seed(int n) {
    const auto live = running_ports(n);
    return std::any_of(at(n).seed_ports.begin(), at(n).seed_ports.end(), [&](int port) {
      return std::find(live.begin(), live.end(), port) == live.end();
    });
  }

  void launch(int n, node_action how) {
    auto& x = at(n);
    if (x.process.now() != member::state::off) x.process.exit_code();
    if (!x.health.empty()) route(x.port, 0, 0);
    x.health.clear();
    if (how != node_action::restart) {
      do x.port = n / seats * ports_per_cluster + ++addresses_ % ports_per_cluster;
      while (pids_[static_cast<std::size_t>(x.port)] != 0);
      x.instance = fmt::format("{}-{}:{}", cluster_of(n), name_at(n), addresses_);
      x.scrape_offset = static_cast<int>(random_.up_to(scrape_interval - 1));
    }
    x.wanted = true;
    x.seed_ports = how == node_action::start_alone ? std::vector<int>{} : running_ports(n);
    x.process.start(command_of(n, how), fmt::format("{}/{}.log", directory_, x.instance));
    if (how == node_action::start_broken) return;
    route(x.port, x.process.pid(), 0);
    const auto ready = x.process.await_event("ready", args_.patience);
    x.health = ready.at("health").as_string().c_str();
    route(x.port, x.process.pid(),
          rollcall::parse_address(ready.at("listen").as_string().c_str()).value().port);
    x.running = true;
    x.was_ready = false;
    for (int i = 0; i < usual_presences; ++i) track(n);
  }

  void route(int port, pid_t process, std::uint16_t target) {
    pids_[static_cast<std::size_t>(port)] = process;
    proxy_.set_target(port, target);
  }

  void track(int n) {
    const auto key = std::to_string(++keys_);
    const std::string padding(random_.up_to(4) == 0 ? 2000 : 0, 'x'); // larger than a packet
    const auto command = fmt::format(
        R"({{"op":"track","as":"all","topic":"room","key":"{0}","meta":{{"about":"{0}{1}"}}}})",
        key, padding);
    if (at(n).process.call(command, args_.patience).contains("ok")) ledger_of(n).add(key, n, now_);
  }

  void change_presences(int n) {
    const auto keys = ledger_of(n).keys_of(n);
    const auto pick = random_.up_to(std::uint64_t{2} * usual_presences);
    if (pick >= keys.size()) return track(n);
    at(n).process.call(
        fmt::format(R"({{"op":"untrack","as":"all","topic":"room","key":"{}"}})", keys[pick]),
        args_.patience);
    ledger_of(n).remove(keys[pick], now_);
  }

  void observe(int n) {
    auto& x = at(n);
    if (!x.instance.empty()) {
      // The scrape of a paused node would time out. The port of one that has exited may be
      // another's.
      const bool may_respond =
          !x.health.empty() && !paused_.contains(n) && x.process.take([](const auto&) {});
      const auto response =
          may_respond ? tool::http_get(x.health, "/metrics") : tool::http_result{};
      const auto label = fmt::format(R"(instance="{}")", x.instance);
      table_.set("up{" + label + "}", now_, response.status == 200 ? "1" : "0");
      if (response.status == 200) table_.add_scrape(response.body, label, now_);
    }
    if (!x.wanted) return;
    const auto labels =
        fmt::format(R"({{cluster_name="{}",node="{}"}})", cluster_of(n), name_at(n));
    table_.set("truth_missing" + labels, now_, is_serving(n) ? "0" : "1");
    if (!is_serving(n)) return;
    table_.set("truth_seed" + labels, now_, has_dead_seed(n) ? "1" : "0");
    std::set<std::string> listed;
    // Until a node is ready it lists nobody, and a read would wait for that.
    x.was_ready = x.was_ready || tool::http_get(x.health, "/ready").status == 200;
    if (x.was_ready) {
      const auto reply = x.process.call(R"({"op":"list","topic":"room"})", args_.patience);
      for (const auto& one : reply.at("presences").as_array())
        listed.emplace(one.at("key").as_string().c_str());
    }
    table_.set("truth_wrong" + labels, now_,
               ledger_of(n).agrees_with(listed, paused_, now_) ? "0" : "1");
  }

  static constexpr int usual_presences = 25; ///< of a node

  const arguments& args_;
  std::string directory_;
  random_stream random_;
  /// By port. The thread of the proxy reads them.
  std::array<std::atomic<pid_t>, std::size_t{recorded_clusters} * ports_per_cluster> pids_{};
  proxy proxy_;
  std::array<seat, all_seats> seats_;
  std::array<presence_ledger, recorded_clusters> ledgers_;
  std::set<int> paused_;
  series_table table_;
  int now_ = 0;
  int addresses_ = 0;
  int keys_ = 0;
};

} // namespace

int record_incidents(const arguments& a, const std::string& directory) {
  std::ofstream file{a.record};
  const auto check_file = [&] {
    if (!file.flush()) throw std::runtime_error{"cannot write " + a.record + ": check the path"};
  };
  file << fmt::format(
      "# rollcall_faults --record FILE --seed {} --from-cycle {} --cycles {} --speed {}\n", a.seed,
      a.from_cycle, a.cycles, a.speed);
  check_file();
  recorded_nodes nodes{a, directory};
  for (std::uint64_t done = 0; done < a.cycles; ++done) {
    const auto cycle = plan_incident(a.seed, a.from_cycle + done);
    const auto line = fmt::format("minute {}: {}\n", nodes.now() / 60, cycle.name);
    file << "# " << line;
    std::fputs(line.c_str(), stderr);
    nodes.play(cycle);
  }
  nodes.table().write(file);
  check_file();
  fmt::print("recorded {} minutes; now run: packaging/prometheus/judge {}\n", nodes.now() / 60,
             a.record);
  return 0;
}

} // namespace rollcall::faults
