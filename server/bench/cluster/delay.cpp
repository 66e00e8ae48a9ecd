// The time from `track` to `handle_diff` on another node, at several rates of changes. The control
// is a bare CAF message between the same processes. Both carry the time of the steady
// clock, which all processes of a host share.
#include "bench/cluster/scenarios.hpp"
#include "cli/process/child_process.hpp"
#include "rollcall/rollcall.hpp"

#include <caf/io/middleman.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <iostream>
#include <iterator>
#include <mutex>
#include <sstream>
#include <stdexcept>
#include <thread>

namespace rollcall::bench {

namespace {

using std::chrono::nanoseconds;
using std::chrono::steady_clock;

std::int64_t timestamp() { return nanoseconds{steady_clock::now().time_since_epoch()}.count(); }

template <class Result>
auto value_of(Result result) {
  if (!result) throw std::runtime_error{render(result.error())};
  return std::move(*result);
}

/// Delays in microseconds. Thread-safety: any thread.
class delay_samples {
public:
  void add(std::int64_t sent) {
    const auto delay = static_cast<double>(timestamp() - sent) / 1000;
    const std::lock_guard guard{mutex_};
    delays_.push_back(delay);
  }
  std::string take() {
    const std::lock_guard guard{mutex_};
    const auto delays = std::exchange(delays_, {});
    return fmt::format("{:.1f}", fmt::join(delays, " "));
  }

private:
  std::mutex mutex_;
  std::vector<double> delays_;
};

class join_timer : public tracker_handler {
public:
  explicit join_timer(delay_samples* samples) : samples_(samples) {}
  void handle_diff(const diff& changes) override {
    for (const auto& topic : changes)
      for (const auto& joined : topic.joins)
        samples_->add(joined.meta.view()["sent"].as_int().value_or(0));
  }

private:
  delay_samples* samples_;
};

std::vector<double> read_numbers(tool::child_process& process) {
  std::string line;
  if (process.read_line(line, std::chrono::seconds{60}) != tool::child_process::read_result::line)
    throw std::runtime_error{"a receiving node does not respond"};
  std::istringstream words{line};
  return {std::istream_iterator<double>{words}, {}};
}

enum class traffic : std::uint8_t { joins, messages };

/// The sending node, in this process, and the receiving processes.
class delay_cluster {
public:
  struct delays {
    std::vector<double> track;
    std::vector<double> bare;
    double rate = 0; ///< It is below the requested rate if the sender cannot keep up.
  };

  delay_cluster(std::size_t nodes, std::size_t shards)
      : node_(value_of(start_cluster(system_, {.node_name = "sender", .listen = "127.0.0.1:0"}))),
        tracker_(value_of(start_tracker(system_, {}, {.pool_size = shards}, node_))) {
    for (std::size_t i = 1; i < nodes; ++i) {
      auto& peer = peers_.emplace_back(std::vector<std::string>{tool::own_path(), "--delay-peer"});
      peer.write_line(fmt::format("receiver{} {} {}", i, node_.listen(), shards));
      const auto port = static_cast<std::uint16_t>(read_numbers(peer).at(0));
      sinks_.push_back(value_of(system_.middleman().remote_actor("127.0.0.1", port)));
    }
  }

  /// The control runs after the joins, since the workers that it wakes would compete with them.
  delays measure(std::size_t rate, std::size_t joins, std::size_t burst = 1) {
    auto result = run(traffic::joins, rate, joins, burst);
    result.bare = run(traffic::messages, rate, joins, burst).bare;
    return result;
  }

  /// Requires that `count` is a multiple of `burst`.
  delays run(traffic what, std::size_t rate, std::size_t count, std::size_t burst = 1) {
    const nanoseconds half_gap{500'000'000 * burst / rate};
    const auto joins = what == traffic::messages ? 0 : count;
    const auto messages = what == traffic::joins ? 0 : count;
    const auto start = steady_clock::now();
    auto due = start;
    for (std::size_t i = 0; i < count; i += burst, due += 2 * half_gap) {
      if (joins != 0) {
        std::this_thread::sleep_until(due + half_gap);
        for (auto n = i; n < i + burst; ++n) join(fmt::format("room:{}", n % 64));
      }
      if (messages != 0) {
        std::this_thread::sleep_until(due + 2 * half_gap);
        for (auto n = i; n < i + burst; ++n)
          compat::anon_send(sinks_[n % sinks_.size()], timestamp());
      }
    }
    std::this_thread::sleep_until(due);
    const std::chrono::duration<double> elapsed = steady_clock::now() - start;
    auto result = collect(joins, messages);
    result.rate = static_cast<double>(count) / elapsed.count();
    return result;
  }

private:
  /// A sender that waited for each reply could not reach the higher rates.
  void join(const std::string& topic) {
    const auto key = fmt::format("user:{}", ++keys_);
    compat::anon_send(tracker_.shard_for(topic),
                      track_msg{owner_->address(), topic, key, {{"sent", timestamp()}}});
  }

  delays collect(std::size_t joins, std::size_t messages) {
    delays result;
    const auto deadline = steady_clock::now() + std::chrono::seconds{60};
    while (result.bare.size() < messages || result.track.size() < joins * peers_.size()) {
      if (steady_clock::now() > deadline) throw std::runtime_error{"joins or messages were lost"};
      std::this_thread::sleep_for(std::chrono::milliseconds{100});
      for (auto& peer : peers_) {
        peer.write_line("report");
        for (const auto delay : read_numbers(peer)) result.track.push_back(delay);
        for (const auto delay : read_numbers(peer)) result.bare.push_back(delay);
      }
    }
    return result;
  }

  config config_;
  caf::actor_system system_{config_};
  caf::scoped_actor owner_{system_};
  cluster_node node_;
  scoped_node stopper_{node_};
  tracker tracker_;
  std::vector<tool::child_process> peers_;
  std::vector<caf::actor> sinks_;
  std::size_t keys_ = 0;
};

void print_delays(const std::string& name, const delay_cluster::delays& measured) {
  print_figure(name + "_rate", measured.rate);
  for (const auto& [what, delays] : {std::pair{"track", &measured.track}, {"bare", &measured.bare}})
    for (const int percent : {50, 99})
      print_figure(fmt::format("{}_{}_p{}_ns", name, what, percent),
                   quantile(*delays, percent / 100.) * 1e3);
}

} // namespace

void delay_over_rate(const sizes& n) {
  const auto scaled = [&n](std::size_t count) {
    return std::max<std::size_t>(1, count * static_cast<std::size_t>(n.delay_percent) / 100);
  };
  for (const auto& [nodes, shards] :
       {std::pair{2U, 1U}, {2U, 8U}, {4U, 1U}, {10U, 1U}, {20U, 1U}}) {
    const auto name = fmt::format("delay_{}n{}s_", nodes, shards);
    delay_cluster processes{nodes, shards};
    processes.measure(500, 200); // This warms up the caches and the allocator.
    for (const auto& [rate, joins] :
         {std::pair{10U, 150U}, {50U, 400U}, {500U, 1500U}, {5000U, 10'000U}, {20'000U, 40'000U}}) {
      if (rate == 20'000 && (nodes != 2 || shards != 1)) continue;
      if (nodes > 4 && rate != 50 && rate != 500) continue;
      print_delays(name + std::to_string(rate), processes.measure(rate, scaled(joins)));
    }
    constexpr std::size_t burst = 100;
    print_delays(name + "bursts", processes.measure(10 * burst, scaled(40) * burst, burst));
  }
}

int run_delay_peer() {
  std::string name;
  std::string seed;
  std::size_t shards = 0;
  std::cin >> name >> seed >> shards;
  delay_samples joins;
  delay_samples messages;
  config cfg;
  caf::actor_system system{cfg};
  const auto node = value_of(
      start_cluster(system, {.node_name = name, .listen = "127.0.0.1:0", .seeds = {seed}}));
  const scoped_node stopper{node};
  const auto here = value_of(
      start_tracker(system, make_handler<join_timer>(&joins), {.pool_size = shards}, node));
  if (!wait_until_ready(here, node, std::chrono::seconds{30})) return 1;
  const auto sink = system.spawn([&messages]() -> caf::behavior {
    return {[&messages](std::int64_t sent) { messages.add(sent); }};
  });
  std::cout << value_of(system.middleman().publish(sink, 0, "127.0.0.1", true)) << std::endl;
  for (std::string command; std::cin >> command;)
    std::cout << joins.take() << '\n' << messages.take() << std::endl;
  caf::anon_send_exit(sink, caf::exit_reason::user_shutdown);
  return 0;
}

} // namespace rollcall::bench
