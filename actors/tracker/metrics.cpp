// Metrics of trackers and nodes; as text for Prometheus; in the registry of CAF.
#include "rollcall/metrics.hpp"

#include "actors/messages/access.hpp"
#include "actors/messages/clock.hpp"
#include "actors/state/node_state.hpp"
#include "actors/state/tracker_state.hpp"
#include "actors/shard/request_counts.hpp"
#include "actors/shard/shard_drains.hpp"
#include "base/lost_nodes.hpp"
#include "cluster/runtime/caf_actors.hpp"
#include "cluster/runtime/simulator.hpp"
#include "rollcall/caf_metrics.hpp"

#include <fmt/format.h>
#if !ROLLCALL_CAF_0
#  include <caf/telemetry/collector/prometheus.hpp>
#  include <caf/telemetry/label_view.hpp>
#  include <caf/telemetry/metric_registry.hpp>
#endif

#include <algorithm>
#include <array>
#include <cmath>
#include <condition_variable>
#include <cstddef>
#include <exception>
#include <initializer_list>
#include <iterator>
#include <limits>
#include <map>
#include <memory>
#include <mutex>
#include <ranges>
#include <set>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

namespace rollcall {

namespace {

using labels = std::vector<std::pair<std::string, std::string>>;

/// Collects metrics with common labels.
class collector {
public:
  explicit collector(labels common) : common_(std::move(common)) {}

  void counter(std::string_view name, std::string_view help, std::uint64_t value, labels own = {}) {
    add(metric_kind::counter, name, help, static_cast<double>(value), std::move(own));
  }
  void seconds(std::string_view name, std::string_view help, std::chrono::duration<double> total) {
    add(metric_kind::counter, name, help, total.count(), {});
  }
  void gauge(std::string_view name, std::string_view help, double value, labels own = {}) {
    add(metric_kind::gauge, name, help, value, std::move(own));
  }
  void histogram(std::string_view name, std::string_view help, double sum,
                 std::vector<metric_bucket> buckets) {
    add(metric_kind::histogram, name, help, sum, {});
    all_.back().buckets = std::move(buckets);
  }
  std::vector<metric> take() { return std::move(all_); }

private:
  void add(metric_kind kind, std::string_view name, std::string_view help, double value,
           labels own) {
    own.insert(own.begin(), common_.begin(), common_.end());
    all_.push_back({std::string{name}, std::string{help}, kind, std::move(own), value, {}});
  }

  labels common_;
  std::vector<metric> all_;
};

std::string bound_text(double x) { return std::isinf(x) ? "+Inf" : fmt::format("{}", x); }

void add_frames(collector& to, const tracker_stats& s) {
  // All metrics of one name must stand together.
  for (std::size_t i = 0; i < frame_kind_count; ++i) {
    constexpr auto help = "protocol frames, by kind and direction";
    to.counter("rollcall_frames_total", help, s.frames_in[i],
               {{"kind", name_of_frame_kind(i)}, {"direction", "in"}});
    if (i != 0) // sent frames are not refused
      to.counter("rollcall_frames_total", help, s.frames_out[i],
                 {{"kind", name_of_frame_kind(i)}, {"direction", "out"}});
  }
  for (std::size_t i = 0; i < frame_kind_count; ++i) {
    constexpr auto help = "bytes of protocol frames, by kind and direction";
    to.counter("rollcall_frame_bytes_total", help, s.bytes_in[i],
               {{"kind", name_of_frame_kind(i)}, {"direction", "in"}});
    if (i != 0)
      to.counter("rollcall_frame_bytes_total", help, s.bytes_out[i],
                 {{"kind", name_of_frame_kind(i)}, {"direction", "out"}});
  }
}

/// A metric for each usual reason, also while it is 0: else an alert on an increase misses the
/// first refusal. Other reasons follow when they occur.
void add_refusals(collector& to, std::string_view name, std::string_view help,
                  const refusal_counts& counts, std::initializer_list<errc> usual) {
  for (std::size_t i = 0; i < errc_count; ++i) {
    const auto reason = static_cast<errc>(i);
    if (counts[reason] != 0 || std::find(usual.begin(), usual.end(), reason) != usual.end())
      to.counter(name, help, counts[reason], {{"reason", to_string(reason)}});
  }
}

/// Counters whose metric has another name than `rollcall_` and the counter's.
constexpr std::pair<std::string_view, std::string_view> other_names[] = {
    {"memory", "rollcall_memory_bytes"},
    {"monitored", "rollcall_monitored_actors"},
    {"restarts", "rollcall_shard_restarts_total"},
    {"lags_negative", "rollcall_negative_lags_total"},
};

std::string metric_name(const counter& c) {
  for (const auto& [of, name] : other_names)
    if (of == c.name) return std::string{name};
  return fmt::format("rollcall_{}{}", c.name, c.what == counter::kind::total ? "_total" : "");
}

/// Counters that are values of rollcall_limits_hit_total: one name, so that one alert covers
/// all limits.
constexpr std::string_view limits_hit[] = {"no_room", "evicted", "frames_costly", "pulls_dropped",
                                           "lives_refused"};

void add_counters(collector& to, const tracker_stats& s) {
  const auto is_limit = [](const counter& c) {
    return std::find(std::begin(limits_hit), std::end(limits_hit), c.name) != std::end(limits_hit);
  };
  for (const auto& c : counters()) {
    if (is_limit(c) || c.how == counter::sum::greatest) continue;
    if (c.member == &tracker_stats::lag_sum_ms || c.member == &tracker_stats::busy_sum_us)
      continue; // parts of histograms
    if (c.what == counter::kind::total)
      to.counter(metric_name(c), c.help, s.*c.member);
    else
      to.gauge(metric_name(c), c.help, static_cast<double>(s.*c.member));
  }
  constexpr auto help = "times that a limit rejected or truncated something";
  const auto hit = [&](const char* what, std::uint64_t times) {
    to.counter("rollcall_limits_hit_total", help, times, {{"limit", what}});
  };
  for (const auto& c : counters())
    if (is_limit(c)) hit(c.name, s.*c.member);
  hit("subscriber_credit", s.resyncs);
}

/// From counts of which [0] is of values below `unit` seconds, and each next one of values up to
/// twice as long.
template <std::size_t N>
std::vector<metric_bucket> buckets_of(const std::array<std::uint64_t, N>& counts, double unit) {
  std::vector<metric_bucket> result;
  std::uint64_t sum = 0;
  for (std::size_t i = 0; i < N; ++i) {
    sum += counts[i];
    result.push_back({i + 1 == N ? std::numeric_limits<double>::infinity()
                                 : std::ldexp(unit, static_cast<int>(i)),
                      sum});
  }
  return result;
}

void add_busy(collector& to, const tracker_stats& s) {
  to.histogram("rollcall_busy_seconds", "time that a shard spent handling one message",
               static_cast<double>(s.busy_sum_us) * 1e-6, buckets_of(s.busy, 1e-6));
  to.gauge("rollcall_longest_busy_seconds", "longest time that a shard spent on one message",
           static_cast<double>(s.longest_busy_us) * 1e-6);
}

void add_lag(collector& to, const tracker_stats& s) {
  to.histogram("rollcall_propagation_lag_seconds",
               "time from a change on another node to its diff on this node, measured with the "
               "wall clocks of both nodes",
               static_cast<double>(s.lag_sum_ms) * 1e-3, buckets_of(s.lag, 1e-3));
  to.gauge("rollcall_longest_propagation_lag_seconds",
           "longest time from a change on another node to its diff on this node",
           static_cast<double>(s.longest_lag_ms) * 1e-3);
}

constexpr std::string_view lost_node_metric = "rollcall_replica_down";

void add_lost_nodes(collector& to, const std::vector<replica_state>& replicas) {
  const auto add = [&](std::string_view peer) {
    to.gauge(lost_node_metric, "1 for each lost node whose presences are hidden", 1,
             {{"peer", std::string{peer}}});
  };
  const auto named = named_lost_nodes(replicas);
  for (const auto name : named) add(name);
  if (std::any_of(replicas.begin(), replicas.end(),
                  [&](const replica_state& x) { return !x.up && !named.contains(x.id.name); }))
    add({});
}

void add_limit_usage(collector& to, const tracker& t, const tracker_stats& s, std::size_t replicas) {
  const auto add = [&](const char* limit, std::uint64_t used, std::uint64_t allowed) {
    to.gauge("rollcall_limit_usage_ratio", "the fraction of a limit that is in use",
             static_cast<double>(used) / static_cast<double>(allowed), {{"limit", limit}});
  };
  const auto& most = t.options().limits;
  const auto shards = t.pool_size();
  add("max_presences", s.presences, most.max_presences * shards);
  add("max_presences_per_replica", s.fullest_shard, most.max_presences_per_replica);
  add("max_replicas", replicas - std::min<std::size_t>(replicas, shards), most.max_replicas * shards);
}

void add_leaving(collector& to, const tracker& t) {
  std::size_t sum = 0;
  for (std::size_t shard = 0; shard < t.pool_size(); ++shard)
    if (const auto count = actors::count_leaving(t, shard)) sum += *count;
  to.gauge("rollcall_leaving_presences",
           "presences in a drain or a link's grace period, including those that have moved",
           static_cast<double>(sum));
}

void add_requests(collector& to, const tracker& t) {
  using actors::request_counts;
  std::vector<request_counts> shards;
  for (std::size_t shard = 0; shard < t.pool_size(); ++shard) {
    const auto counts = actors::count_requests(t, shard);
    // A sum without one shard would look like the reset of a counter.
    if (!counts && code_of(counts.error()) != errc::ignored) return;
    if (counts) shards.push_back(*counts);
  }
  const auto sum = [&](auto member) {
    return std::ranges::fold_left(shards | std::views::transform(member), 0uz, std::plus{});
  };
  for (const auto& [result, member] : {std::pair{"ok", &request_counts::ok},
                                       {"failed", &request_counts::failed},
                                       {"not_delivered", &request_counts::not_delivered},
                                       {"outcome_unknown", &request_counts::outcome_unknown}})
    to.counter("rollcall_requests_total",
               "asks and requests to services that this node has made; failed means that the actor "
               "replied with an error",
               sum(member), {{"result", result}});
  to.gauge("rollcall_open_requests", "asks and requests to services that wait for their result",
           static_cast<double>(sum(&request_counts::open)));
  to.gauge("rollcall_avoided_workers", "workers that get fewer jobs because they have failed",
           static_cast<double>(sum(&request_counts::avoided_workers)));
}

void add_identity(collector& to, const actors::node_state& node) {
  to.gauge("rollcall_cluster_info", "the name of the cluster; always 1", 1,
           {{"cluster_name", node.cluster_name}});
  std::unique_lock lock{node.mutex};
  const auto files = node.tls;
  lock.unlock();
  if (files == nullptr) return;
  to.gauge("rollcall_tls_reload_failed", "1 while the TLS files on disk cannot be used",
           files->reload_failed() ? 1 : 0);
  for (const auto& x : files->current()->ca_fingerprints())
    to.gauge("rollcall_tls_ca_info", "the SHA-256 fingerprint of each trusted CA; always 1", 1,
             {{"fingerprint", x}});
}

std::string escaped(std::string_view text, bool quotes) {
  std::string out;
  for (const char c : text) {
    if (c == '\n')
      out += "\\n";
    else if (c == '\\' || (c == '"' && quotes))
      (out += '\\') += c;
    else
      out += c;
  }
  return out;
}

} // namespace

std::vector<metric> metrics_of(const tracker& t) {
  if (!t) return {};
  const auto counted = t.stats();
  const auto replicas = t.replicas();
  if (!counted || !replicas) return {};
  const auto& s = *counted;
  const auto lists = actors::access::for_own_reads(t);
  collector to{{{"tracker", t.name()}}};

  to.gauge("rollcall_topics", "topics that have at least one presence", static_cast<double>(lists.count_topics()));
  std::size_t up = 0;
  for (const auto& r : *replicas) up += r.up;
  constexpr auto of_replicas = "known replicas, including this node's own";
  to.gauge("rollcall_replicas", of_replicas, static_cast<double>(up), {{"state", "up"}});
  to.gauge("rollcall_replicas", of_replicas, static_cast<double>(replicas->size() - up),
           {{"state", "down"}});
  to.gauge("rollcall_fullest_shard_presences",
           "this node's presences in its fullest shard; limits apply per shard",
           static_cast<double>(s.fullest_shard));
  to.gauge("rollcall_listed_presences", "presences that lists show",
           static_cast<double>(lists.count_presences()));
  add_leaving(to, t);
  add_requests(to, t);
  add_lost_nodes(to, *replicas);
  add_limit_usage(to, t, s, replicas->size());
  add_counters(to, s);
  add_frames(to, s);
  add_refusals(to, "rollcall_tracks_refused_total", "rejected requests to track an actor or create a lease",
               s.tracks_refused, {errc::limit_reached, errc::too_large, errc::draining});
  add_busy(to, s);
  add_lag(to, s);
  return to.take();
}

std::vector<metric> metrics_of(const cluster_node& n) {
  if (!n) return {};
  const auto counted = n.stats();
  if (!counted) return {};
  const auto& s = *counted;
  collector to{{{"node", n.name()}}};
  to.gauge("rollcall_links", "links to other nodes", static_cast<double>(s.links_up));
  to.counter("rollcall_links_lost_total", "links that failed; graceful shutdowns are not counted",
             s.links_lost);
  to.gauge("rollcall_peers_behind", "peers whose presences are out of date on this node",
           static_cast<double>(s.peers_behind));
  to.counter("rollcall_dials_total", "connections attempted", s.dials);
  to.counter("rollcall_dials_failed_total", "connections that failed", s.dials_failed);
  to.counter("rollcall_handshakes_refused_total", "connections that this node rejected",
             s.handshakes_refused);
  add_refusals(
      to, "rollcall_links_refused_total", "links that this node rejected, by reason", s.refused,
      {errc::name_in_use, errc::cluster_mismatch, errc::version_mismatch, errc::pool_mismatch,
       errc::unreachable, errc::bad_tls, errc::limit_reached, errc::bad_frame});
  to.counter("rollcall_link_frames_total", "frames on links", s.frames_in, {{"direction", "in"}});
  to.counter("rollcall_link_frames_total", "frames on links", s.frames_out, {{"direction", "out"}});
  to.counter("rollcall_link_bytes_total", "bytes on links", s.bytes_in, {{"direction", "in"}});
  to.counter("rollcall_link_bytes_total", "bytes on links", s.bytes_out, {{"direction", "out"}});
  to.gauge("rollcall_links_via", "links that go through a relay node",
           static_cast<double>(s.links_via));
  to.gauge("rollcall_passages_open", "links between other nodes that this node is relaying",
           static_cast<double>(s.passages));
  to.counter("rollcall_passages_total", "links between other nodes that this node has relayed",
             s.passages_opened);
  to.counter("rollcall_passages_refused_total", "relay requests that were over a limit or had an invalid ticket",
             s.passages_refused);
  to.counter("rollcall_passage_bytes_total", "bytes relayed between other nodes",
             s.passage_bytes);
  to.counter("rollcall_link_dropped_total", "frames dropped because there was no link or no shard",
             s.dropped());
  to.counter("rollcall_messages_refused_total",
             "messages to actors of other nodes that were too large, or found the link full",
             s.messages_refused);
  const auto& state = *actors::access::state_of(n);
  to.seconds("rollcall_frozen_seconds_total",
             "time in which this node's process was frozen, without pauses under 0.6 s",
             actors::frozen_time_of(*state.system) - state.frozen_before);
  add_identity(to, state);
  return to.take();
}

// -- text ---------------------------------------------------------------------

namespace {

const char* type_of(metric_kind x) noexcept {
  switch (x) {
  case metric_kind::counter:
    return "counter";
  case metric_kind::histogram:
    return "histogram";
  case metric_kind::gauge:
    break;
  }
  return "gauge";
}

template <class Value>
void append_line(std::string& out, std::string_view name, const labels& all, Value value) {
  out += name;
  char before = '{';
  for (const auto& [label, text] : all) {
    out += fmt::format("{}{}=\"{}\"", before, label, escaped(text, true));
    before = ',';
  }
  if (!all.empty()) out += '}';
  out += fmt::format(" {}\n", value);
}

void append_histogram(std::string& out, const metric& x) {
  for (const auto& b : x.buckets) {
    auto with_bound = x.labels;
    with_bound.emplace_back("le", bound_text(b.upper_bound));
    append_line(out, x.name + "_bucket", with_bound, b.count);
  }
  append_line(out, x.name + "_sum", x.labels, x.value);
  append_line(out, x.name + "_count", x.labels, x.buckets.empty() ? 0 : x.buckets.back().count);
}

} // namespace

std::string to_text(const std::vector<metric>& all) {
  std::string out;
  std::vector<bool> done(all.size());
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (done[i]) continue;
    const auto& first = all[i];
    out += fmt::format("# HELP {} {}\n# TYPE {} {}\n", first.name, escaped(first.help, false),
                       first.name, type_of(first.kind));
    for (auto j = i; j < all.size(); ++j) {
      const auto& x = all[j];
      if (x.name != first.name) continue;
      done[j] = true;
      if (x.kind == metric_kind::histogram)
        append_histogram(out, x);
      else
        append_line(out, x.name, x.labels, x.value);
    }
  }
  return out;
}

// -- the registry of CAF ------------------------------------------------------

namespace {

#if ROLLCALL_CAF_0

void export_metrics(caf::actor_system&, const tracker&, const cluster_node&) {}

#else

using metric_labels = std::vector<caf::telemetry::label_view>;

/// Writes the metrics of one tracker or node into the registry. A successor with the same name has
/// the same series, and CAF can neither reset a counter nor remove a series. So a counter grows by
/// what its source has counted since the last copy, and a gauge that is gone becomes 0.
class registry_writer {
public:
  /// All exporters of one source share a writer, so that nothing is counted twice. May throw.
  static void write(caf::actor_system& system, const std::weak_ptr<const void>& source,
                    const std::vector<metric>& all) {
    static std::mutex mutex;
    // Never destroyed: an exporter may be a static object itself.
    static auto& writers =
        *new std::map<std::weak_ptr<const void>, registry_writer, std::owner_less<>>;
    const std::lock_guard guard{mutex};
    std::erase_if(writers, [](const auto& x) { return x.first.expired(); });
    auto& own = writers.try_emplace(source, system.metrics()).first->second;
    const auto before = std::exchange(own.gauges_, {});
    for (const auto& x : all)
      if (x.name != lost_node_metric) own.set(x); // Its series would pile up.
    for (auto* gauge : before)
      if (std::none_of(writers.begin(), writers.end(),
                       [&](const auto& x) { return x.second.gauges_.contains(gauge); }))
        gauge->value(0);
  }

  explicit registry_writer(caf::telemetry::metric_registry& registry) : registry_(registry) {}

private:
  using label_span = caf::span<const caf::telemetry::label_view>;

  template <class T>
  void set_counter(std::string_view name, const metric_labels& views, std::string_view help,
                   bool is_sum, T value) {
    auto* x = registry_.counter_instance<T>("rollcall", name, label_span{views.data(), views.size()},
                                            help, "1", is_sum);
    auto& copied = copied_[x];
    if (value <= static_cast<T>(copied)) return;
    x->inc(value - static_cast<T>(copied));
    copied = static_cast<double>(value);
  }

  void set(const metric& x) {
    metric_labels views;
    for (const auto& [name, text] : x.labels) views.emplace_back(name, text);
    std::string_view name = x.name;
    constexpr std::string_view prefix = "rollcall_", total = "_total"; // CAF adds them
    name.remove_prefix(prefix.size());
    if (x.kind == metric_kind::counter) {
      name.remove_suffix(total.size());
      if (name.ends_with("_seconds")) return set_counter(name, views, x.help, true, x.value);
      return set_counter(name, views, x.help, true, static_cast<std::int64_t>(x.value));
    }
    if (x.kind == metric_kind::gauge) {
      auto* gauge = registry_.gauge_instance<double>("rollcall", name,
                                                     label_span{views.data(), views.size()}, x.help);
      gauge->value(x.value);
      gauges_.insert(gauge);
      return;
    }
    const std::string whole{name};
    const auto count = [&](const std::string& of, std::uint64_t value) {
      set_counter(whole + of, views, x.help, false, static_cast<std::int64_t>(value));
    };
    set_counter(whole + "_sum", views, x.help, false, x.value);
    count("_count", x.buckets.empty() ? 0 : x.buckets.back().count);
    for (const auto& b : x.buckets) {
      const auto bound = std::isinf(b.upper_bound) ? "+Inf" : std::to_string(b.upper_bound);
      views.emplace_back("le", bound);
      count("_bucket", b.count);
      views.pop_back();
    }
  }

  caf::telemetry::metric_registry& registry_;
  std::map<const void*, double> copied_; ///< By counter.
  std::set<caf::telemetry::dbl_gauge*> gauges_;
};

/// A source that runs, but does not respond, keeps its last values. May throw.
void export_metrics(caf::actor_system& system, const tracker& t, const cluster_node& n) {
  if (t)
    if (const auto all = metrics_of(t); !all.empty() || !t.running())
      registry_writer::write(system, actors::access::state_of(t)->weak_from_this(), all);
  if (n)
    if (const auto all = metrics_of(n); !all.empty() || !n.as_actor())
      registry_writer::write(system, actors::access::state_of(n)->weak_from_this(), all);
}

#endif

} // namespace

bool caf_has_metrics() noexcept { return !ROLLCALL_CAF_0; }

struct caf_metrics::impl {
  impl(caf::actor_system& s, tracker t, cluster_node n, std::chrono::milliseconds p)
      : system(s), of_tracker(std::move(t)), of_node(std::move(n)), period(p) {}
  ~impl() { end(); }
  impl(const impl&) = delete;
  impl& operator=(const impl&) = delete;

  caf::actor_system& system;
  const tracker of_tracker;
  const cluster_node of_node;
  const std::chrono::milliseconds period;
  std::mutex mutex;
  std::condition_variable changed;
  bool ending = false;
  std::thread thread;
  std::shared_ptr<void> alive = std::make_shared<char>();

  void run_in(cluster::simulator& simulation) {
    simulation.post(period, [this, &simulation, self = std::weak_ptr{alive}](bool is_cancelled) {
      if (is_cancelled || self.expired()) return;
      run_in(simulation);
      copy(of_node);
    });
  }

  void run() {
    std::unique_lock guard{mutex};
    while (!ending) {
      guard.unlock();
      copy(of_node);
      guard.lock();
      changed.wait_for(guard, period, [this] { return ending; });
    }
  }

  void copy(const cluster_node& node) noexcept {
    try {
      export_metrics(system, of_tracker, node);
    } catch (const std::exception&) {
      // no memory, or a metric of the program has one of our names: the next period may succeed
    }
  }

  void end() {
    {
      const std::lock_guard guard{mutex};
      ending = true;
    }
    changed.notify_all();
    if (thread.joinable()) thread.join();
    if (of_tracker && !of_tracker.running()) copy({}); // It may have exited since the last copy.
  }
};

caf_metrics::caf_metrics(caf::actor_system& system, tracker t, cluster_node n,
                         std::chrono::milliseconds period) {
  if constexpr (!ROLLCALL_CAF_0) {
    impl_ = std::make_unique<impl>(system, std::move(t), std::move(n), period);
    impl_->copy(impl_->of_node);
    if (auto* const simulation = cluster::simulator::current()) {
      impl_->run_in(*simulation);
      return;
    }
    try {
      impl_->thread = std::thread{[x = impl_.get()] { x->run(); }};
    } catch (const std::system_error&) {
      // no thread is left: the registry keeps the first values
    }
  }
}

caf_metrics::~caf_metrics() = default;
caf_metrics::caf_metrics(caf_metrics&&) noexcept = default;
caf_metrics& caf_metrics::operator=(caf_metrics&&) noexcept = default;

} // namespace rollcall
