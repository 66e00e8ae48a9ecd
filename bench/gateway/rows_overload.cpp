// Rows that ask a gateway for many times what it can serve.
#include "bench/gateway/rows.hpp"

#include <fmt/format.h>

#include <future>
#include <thread>
#include <unistd.h>

namespace fanout {

namespace {

/// Stays below the default `--update-rate`, so that every client keeps the limits.
constexpr double max_hz = 45;
constexpr std::int64_t probe_timeout = 3 * one_second;

/// What users outside the busy rooms experience. A probe without an answer counts as its timeout.
struct probe_times {
  histogram health;
  histogram join; ///< From the TCP connection to the reply.
  histogram heartbeat;
  histogram event;
};

/// Two clients in a quiet room, and visitors who connect, join and leave.
class prober {
public:
  explicit prober(std::uint16_t port)
      : port_(port), quiet_({.room_size = 2, .topic_prefix = "quiet:"}, {port}) {
    quiet_.join_and_settle();
  }

  probe_times run_until(const std::function<bool()>& done) {
    probe_times times;
    do {
      time(times.health, [&] { return check_health(); });
      time(times.join, [&] { return visit(); });
      time(times.heartbeat, [&] { return send_heartbeat(); });
      time(times.event, [&] { return send_event(); });
      std::this_thread::sleep_for(std::chrono::milliseconds{100});
    } while (!done());
    return times;
  }

private:
  static void time(histogram& times, const std::function<bool()>& probe) {
    const auto start = now_us();
    const bool answered = probe();
    times.add(std::max(now_us() - start, answered ? 0 : probe_timeout));
  }

  bool check_health() const {
    return http_request(port_, "GET /health", "", probe_timeout).status == 200;
  }

  bool visit() const {
    try {
      crowd visitor{{.topic_prefix = "visited:"}, {port_}};
      visitor.send_joins();
      return visitor.receive_until([&] { return visitor.counts.joins.count() != 0; },
                                   probe_timeout);
    } catch (const std::runtime_error&) { // the upgrade was rejected or not answered
      return false;
    }
  }

  bool send_heartbeat() {
    quiet_.send_heartbeat(0);
    return quiet_.receive_until(
        [&] { return quiet_.counts.heartbeats.count() == quiet_.counts.heartbeats_sent; },
        probe_timeout);
  }

  bool send_event() {
    const auto before = quiet_.counts.delivered;
    quiet_.send_cursors(0);
    return quiet_.receive_until([&] { return quiet_.counts.delivered > before; }, probe_timeout);
  }

  std::uint16_t port_;
  crowd quiet_;
};

std::string describe(const histogram& times) {
  return fmt::format("{:.1f}/{:.1f}/{:.1f}", times.quantile_ms(0.5), times.quantile_ms(0.99),
                     times.max_ms());
}

std::string describe(const probe_times& times) {
  return fmt::format("/health {}  join {}  quiet heartbeat {}  quiet event {}",
                     describe(times.health), describe(times.join), describe(times.heartbeat),
                     describe(times.event));
}

/// The deliveries per second that one cursor per client and second asks for.
double deliveries_per_hz(const crowd_plan& plan) {
  return static_cast<double>(plan.rooms * plan.room_size * (plan.room_size - 1));
}

/// Raises the load by half in each step, until two steps in a row deliver less than 80 % of it.
/// Returns the highest rate of deliveries.
double find_best_rate(const settings& given, const crowd_plan& plan) {
  const auto gateway = servers::gateways(given.server, 1);
  crowd clients{plan, gateway.ports()};
  clients.join_and_settle();
  const auto step_seconds = given.seconds / 2;
  double best = 0;
  int short_steps = 0;
  for (auto asked = std::min(2e5, deliveries_per_hz(plan));; asked *= 1.5) {
    const auto hz = asked / deliveries_per_hz(plan);
    clients.counts = {};
    clients.run(std::min(hz, max_hz), to_us(step_seconds));
    const auto rate = ratio(clients.counts.delivered, step_seconds);
    best = std::max(best, rate);
    short_steps = rate < 0.8 * asked ? short_steps + 1 : 0;
    if (short_steps == 2 || hz >= max_hz) return best;
  }
}

/// Returns the seconds until the backlog is gone and a light load is delivered in full.
std::optional<double> time_recovery(crowd& clients, double light_hz) {
  const auto start = now_us();
  while (seconds_since(start) < 30) {
    const auto quiet_since = clients.settle(one_second / 4, 30 * one_second);
    clients.counts = {};
    clients.run(light_hz, one_second / 2);
    clients.drain();
    if (clients.counts.delivered == clients.expected() && clients.counts.ages.max_ms() < 250)
      return static_cast<double>(quiet_since - start) / 1e6;
  }
  return std::nullopt;
}

std::string measure_overload(const settings& given, crowd_plan plan) {
  // Otherwise cursors would age in the generator's own sockets when it is the slower side.
  plan.receive_buffer = given.overload_receive_buffer;
  const auto best = given.best_rate != 0 ? given.best_rate : find_best_rate(given, plan);
  const auto hz = std::min(max_hz, given.overload_factor * best / deliveries_per_hz(plan));
  const auto gateway = servers::gateways(given.server, 1);
  crowd clients{plan, gateway.ports()};
  clients.join_and_settle();
  prober probes{gateway.ports().front()};
  const auto probe_for = [&](double seconds) {
    return probes.run_until([end = now_us() + to_us(seconds)] { return now_us() >= end; });
  };
  const auto before = probe_for(0.5);
  const auto memory_before = gateway.memory_mb();

  const auto seconds = given.overload_seconds;
  const auto server_cpu = gateway.cpu_seconds();
  const auto generator_cpu = cpu_seconds_of(getpid());
  auto during = std::async(std::launch::async, probe_for, seconds);
  clients.run(hz, to_us(seconds));
  const auto counts = clients.counts;
  const auto rate = ratio(counts.delivered, seconds);
  auto text = fmt::format(
      "{} rooms of {} at {:.1f} Hz; times are p50/p99/max in ms\n"
      "  rate      best {:.0f}/s  asked {:.1f} x  delivered {:.0f}/s, {:.0f}% of the best  "
      "cores {:.2f}  generator {:.2f}\n"
      "  busy      age {}  heartbeat {} ({} of {} answered)\n"
      "  shed      {} errors  {} notices  {} held back  {} closed  of {} sent\n",
      plan.rooms, plan.room_size, hz, best, ratio(clients.expected(), seconds) / best, rate,
      rate / best * 100, (gateway.cpu_seconds() - server_cpu) / seconds,
      (cpu_seconds_of(getpid()) - generator_cpu) / seconds, describe(counts.ages),
      describe(counts.heartbeats), counts.heartbeats.count(), counts.heartbeats_sent, counts.errors,
      counts.notices, counts.held_back, counts.closed, counts.sent);

  const auto recovery = time_recovery(clients, std::min(2.0, best / 10 / deliveries_per_hz(plan)));
  text += fmt::format("  before    {}\n  during    {}\n", describe(before), describe(during.get()));
  text += fmt::format("  after     {}\n", describe(probe_for(0.5)));
  text += fmt::format("  memory    {:.0f} MB before  {:.0f} MB peak  {:.0f} MB after\n",
                      memory_before, gateway.peak_memory_mb(), gateway.memory_mb());
  text += recovery ? fmt::format("  recovery  {:.2f} s", *recovery) : "  recovery  not within 30 s";
  if (plan.by == carrier::updates)
    text += fmt::format("  {:.1f}% current", clients.current_share() * 100);
  return text;
}

} // namespace

void add_overload_rows(std::vector<row>& rows) {
  // Large rooms let a generator on one core ask for many deliveries.
  for (const auto& plan : {crowd_plan{.rooms = 4, .room_size = 600},
                           crowd_plan{.rooms = 30, .room_size = 200, .by = carrier::updates}})
    rows.push_back({fmt::format("overload/{}", name_of(plan.by)), 1, [=](const settings& given) {
                      return measure_overload(given, given.adjusted(plan));
                    }});
}

} // namespace fanout
