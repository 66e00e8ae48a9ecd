// One server of a chat application, on the public API of rollcall 0.9 or later. `run` starts it
// with NAME=VALUE arguments. It prints its address, and then answers each command with one line:
//
//     state       what shows whether the cluster has settled
//     load TIME   carries out the load from that time of `now_us` on, and then prints the state
//     report      all other observations
#include "session.hpp"

#include <fmt/format.h>

#include <ctime>
#include <deque>
#include <iostream>
#include <memory>
#include <random>
#include <stdexcept>
#include <thread>

#ifdef __GLIBC__
#  include <malloc.h>
#endif

namespace workload {

namespace {

using std::chrono::microseconds;
using figures = std::map<std::string, std::int64_t>;

template <class T>
T required(rollcall::expected<T> result) {
  if (!result) throw std::runtime_error{rollcall::render(result.error())};
  return std::move(*result);
}

class arguments {
public:
  explicit arguments(const std::vector<std::string>& words) {
    for (const auto& word : words)
      values_[word.substr(0, word.find('='))] = word.substr(word.find('=') + 1);
  }
  const std::string& text(const std::string& name) const {
    if (!values_.contains(name))
      throw std::runtime_error{name + "= is missing: start this program with bench/workload/run"};
    return values_.at(name);
  }
  std::int64_t number(const std::string& name) const { return std::stoll(text(name)); }
  std::size_t size(const std::string& name) const { return std::stoul(text(name)); }

private:
  std::map<std::string, std::string> values_;
};

std::int64_t heap_bytes() {
#ifdef __GLIBC__
  const auto heap = mallinfo2();
  return static_cast<std::int64_t>(heap.uordblks + heap.hblkhd);
#else
  return 0;
#endif
}

/// Sums of this value tell whether two lists are equal.
std::int64_t checksum(const rollcall::ref& x) {
  return static_cast<std::int64_t>(((x.inc.salt + x.clock) * 0x9E3779B97F4A7C15) >> 32);
}

/// Waits for each diff, as for a write to a database.
class slow_handler : public rollcall::tracker_handler {
public:
  slow_handler(observations* seen, microseconds cost) : seen_(*seen), cost_(cost) {}
  void handle_diff(const rollcall::diff&) override {
    if (now_us() < seen_.start_us) return;
    ++seen_.handler_calls;
    std::this_thread::sleep_for(cost_);
  }

private:
  observations& seen_;
  microseconds cost_;
};

class server {
public:
  explicit server(arguments given) : given_(std::move(given)) {
    const rollcall::millis timeout{given_.number("timeout_ms")};
    rollcall::send_notices_to([this](const rollcall::notice& x) {
      if (x.level == rollcall::notice_level::info || x.what == "shard_restarted") return;
      app_.seen.note("logged:" + x.what);
      std::cerr << to_string(x) + '\n';
    });
    rollcall::cluster_options options{.node_name = fmt::format("node{}", index_)};
    options.timeouts.silence = timeout;
    options.advertise = given_.text("advertise");
    if (index_ > 0) options.seeds = {given_.text("peer")};
    node_ = required(rollcall::start_cluster(system_, options));
    const auto handler =
        rollcall::make_handler<slow_handler>(&app_.seen, microseconds{given_.number("handler_us")});
    app_.tracker = required(
        rollcall::start_tracker(system_, handler, {.pool_size = given_.size("shards")}, node_));
    app_.message_bytes = given_.size("message_bytes");
    app_.upload_bytes = given_.size("upload_bytes");
    app_.sync_timeout_ms = given_.size("timeout_ms");
    follow_all_rooms(microseconds{given_.number("callback_us")});
    for (std::size_t i = 0; i < rooms_; ++i)
      archives_.push_back(start(
          {.room = room(i), .key = archive_key(index_), .subscribes = i == 0, .is_archive = true}));
    while (sessions_.size() < given_.size("sessions")) log_in();
  }

  const std::string& address() const { return node_.listen(); }

  /// Begins each action when it is due, whether or not earlier ones have finished.
  void load(std::int64_t start_us) {
    struct stream {
      action what;
      std::int64_t per_second;
      std::int64_t begun = 0;
      std::int64_t next_us() const {
        return per_second == 0 ? INT64_MAX : begun * 1'000'000 / per_second;
      }
    };
    std::array<stream, 7> streams{{{action::update, given_.number("updates")},
                                   {action::say, given_.number("messages")},
                                   {action::upload, given_.number("uploads")},
                                   {action::sync, given_.number("syncs")},
                                   {action::visit, given_.number("visits")},
                                   {action::restart, given_.number("restarts")},
                                   {action::leave, given_.number("logins")}}};
    const auto earlier = [](const stream& a, const stream& b) { return a.next_us() < b.next_us(); };
    const auto deadline_us = start_us + duration_us_ + given_.number("patience_ms") * 1000;
    app_.seen.start_us = start_us;
    for (auto i = given_.number("impostors"); i > 0; --i)
      start({.room = room(0), .key = "impostor", .visitor = -i});
    for (auto i = given_.number("burst"); i > 0; --i) begin(action::visit, start_us);
    for (bool finished = false; !finished; std::this_thread::sleep_for(tick)) {
      const auto elapsed_us = std::min(now_us() - start_us, duration_us_);
      for (;;) {
        auto& first = *std::min_element(streams.begin(), streams.end(), earlier);
        if (first.next_us() >= elapsed_us) break;
        begin(first.what, start_us + first.next_us());
        ++first.begun;
      }
      for (; probe_time(index_, probes_sent_) < start_us + elapsed_us; ++probes_sent_)
        tell(archives_[probes_sent_ % rooms_], action::update, probe_time(index_, probes_sent_));
      finished = read_probes(now_us() > deadline_us) && elapsed_us == duration_us_;
    }
  }

  figures state() const {
    const auto& seen = app_.seen;
    figures result{{"unfinished", seen.unfinished},
                   {"dispatched", seen.dispatched},
                   {"promised", seen.promised},
                   {"received", seen.received},
                   {"now_us", now_us()}};
    result["present"] = std::ssize(sessions_) + std::ssize(archives_) - seen.rejected_sessions;
    result["listed"] = static_cast<std::int64_t>(app_.tracker.count_presences());
    auto& listed = result["list_checksum"];
    for (std::size_t i = 0; i < rooms_; ++i)
      for (const auto presence : app_.tracker.list(room(i))) listed += checksum(presence.ref());
    for (const auto& sum : followed_) result["callback_checksum"] += sum;
    return result;
  }

  figures report() const {
    const auto& seen = app_.seen;
    auto result = seen.notes();
    result["cpu_ms"] = std::clock() / (CLOCKS_PER_SEC / 1000);
    result["misordered"] = seen.misordered;
    result["handler_calls"] = seen.handler_calls;
    result["list_age_ms"] = seen.list_age.percentile(95);
    result["message_delay_ms"] = seen.message_delay.percentile(95);
    result["subscriber_delay_ms"] = seen.subscriber_delay.percentile(95);
    result["longest_request_ms"] = seen.request_delay.percentile(100);
    if (const auto links = node_.stats())
      result["links_lost"] = static_cast<std::int64_t>(links->links_lost);
    if (const auto stats = app_.tracker.stats()) {
      result["counted_drops"] =
          static_cast<std::int64_t>(stats->dispatches_dropped + stats->dispatches_unsent);
      result["resyncs"] = static_cast<std::int64_t>(stats->resyncs);
      result["other_heap_bytes"] = heap_bytes() - static_cast<std::int64_t>(stats->memory_bytes);
    }
    return result;
  }

private:
  static constexpr microseconds tick{1000};
  /// This adds little load, and is no multiple of the flush interval.
  static constexpr std::size_t probe_period_us = 53'000;

  static std::string room(std::size_t number) { return fmt::format("room:{}", number); }
  static std::string archive_key(std::size_t node) { return fmt::format("archive:{}", node); }

  caf::actor start(user who) {
    ++app_.seen.unfinished;
    return system_.spawn<session>(&app_, std::move(who));
  }

  void tell(const caf::actor& receiver, action what, std::int64_t due_us) {
    ++app_.seen.unfinished;
#if CAF_MAJOR_VERSION < 1
    caf::anon_send(receiver, static_cast<std::int32_t>(what), due_us);
#else
    caf::anon_mail(static_cast<std::int32_t>(what), due_us).send(receiver);
#endif
  }

  void log_in() {
    const auto serial = logins_++;
    const auto id = serial % (message_header::max_sender / nodes_) * nodes_ + index_;
    sessions_.push_back(start({.room = room(random_() % rooms_),
                               .key = fmt::format("user:{}:{}", index_, serial),
                               .id = static_cast<std::uint32_t>(id),
                               .subscribes = random_() % 100 < given_.size("subscribe_percent")}));
  }

  void begin(action what, std::int64_t due_us) {
    if (what == action::restart)
      return caf::anon_send_exit(app_.tracker.shard_for(room(0)), caf::exit_reason::kill);
    if (what == action::visit) {
      const auto number = static_cast<std::int64_t>(++visits_ * nodes_ + index_);
      start({.room = room(0), .key = std::to_string(number), .visitor = number});
      return;
    }
    if (what != action::leave) return tell(sessions_[random_() % sessions_.size()], what, due_us);
    tell(sessions_.front(), what, due_us);
    sessions_.pop_front();
    log_in();
  }

  void follow_all_rooms(microseconds cost) {
    const auto on_state = [this](std::uint32_t shard, const std::vector<rollcall::presence>& all) {
      followed_[shard] = 0;
      for (const auto& presence : all) followed_[shard] += checksum(presence.ref);
    };
    const auto on_diff = [this, cost](std::uint32_t shard, const rollcall::diff& changes) {
      session::time_diff(app_.seen, changes);
      if (now_us() >= app_.seen.start_us) std::this_thread::sleep_for(cost);
      for (const auto& topic : changes) {
        for (const auto& joined : topic.joins) followed_[shard] += checksum(joined.ref);
        for (const auto& left : topic.leaves) followed_[shard] -= checksum(left.ref);
      }
    };
    required(app_.tracker.with_timeout(rollcall::millis::max())
                 .subscribe(rollcall::on_all(), {on_state, on_diff}));
  }

  /// A probe is an update of an archive's presence, at a time that all nodes know. So a node can
  /// tell the age of its lists even while nothing arrives.
  std::int64_t probe_time(std::size_t node, std::size_t number) const {
    return app_.seen.start_us
           + static_cast<std::int64_t>(number * probe_period_us + node * probe_period_us / nodes_);
  }

  /// Returns true once the lists have shown all probes of the other nodes.
  bool read_probes(bool give_up) {
    bool complete = true;
    for (std::size_t node = 0; node < nodes_; ++node) {
      if (node == index_) continue;
      for (auto& next = probes_seen_[node];
           probe_time(node, next) < app_.seen.start_us + duration_us_; ++next) {
        if (!give_up && !shows_probe(node, next)) {
          complete = false;
          break;
        }
        app_.seen.list_age.add_since(probe_time(node, next));
      }
    }
    return complete;
  }

  bool shows_probe(std::size_t node, std::size_t number) const {
    const auto due_us = probe_time(node, number);
    if (now_us() < due_us) return false;
    const auto found = app_.tracker.get_by_key(room(number % rooms_), archive_key(node));
    return !found.empty() && (*found.begin()).meta()["at"].as_int() >= due_us;
  }

  const arguments given_;
  const std::size_t index_ = given_.size("index");
  const std::size_t nodes_ = given_.size("nodes");
  const std::size_t rooms_ = given_.size("rooms");
  const std::int64_t duration_us_ = given_.number("duration_ms") * 1000;
  std::mt19937_64 random_{index_};
  rollcall::config config_;
  caf::actor_system system_{config_};
  rollcall::cluster_node node_;
  application app_;
  std::vector<caf::actor> archives_;
  std::deque<caf::actor> sessions_; ///< Oldest first.
  std::size_t logins_ = 0;
  std::size_t visits_ = 0;
  /// The checksum of what the callback has seen, by shard.
  std::vector<observations::counter> followed_ =
      std::vector<observations::counter>(given_.size("shards"));
  std::size_t probes_sent_ = 0;
  std::vector<std::size_t> probes_seen_ = std::vector<std::size_t>(nodes_);
};

} // namespace

} // namespace workload

int main(int argc, char** argv) try {
  const auto here =
      std::make_unique<workload::server>(workload::arguments{{argv + 1, argv + argc}});
  std::cout << here->address() << std::endl;
  for (std::string command; std::cin >> command; std::cout << std::endl) {
    if (std::int64_t start_us = 0; command == "load" && std::cin >> start_us) here->load(start_us);
    for (const auto& [name, value] : command == "report" ? here->report() : here->state())
      std::cout << name << '=' << value << ' ';
  }
  std::_Exit(0); // An overloaded node would first work off its backlog.
} catch (const std::exception& error) {
  std::cerr << "rollcall_workload_node: " << error.what() << '\n';
  return 2;
}
