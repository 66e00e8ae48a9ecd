// Rows with a steady load of cursors: on one or two gateways, and on clusters of growing size.
#include "bench/gateway/rows.hpp"

#include <fmt/format.h>

#include <map>
#include <numeric>
#include <stdexcept>
#include <thread>
#include <unistd.h>

namespace fanout {

namespace {

struct steady_result {
  tally counts;
  double delivered_share = 0; ///< Of the deliveries that the sent cursors ask for.
  double sent_share = 0;      ///< Of the cursors that the row asks for.
  double current_share = 0;
  double generator_cpu = 0;
  std::vector<double> cpu; ///< In seconds, for each server.

  double total_cpu() const { return std::accumulate(cpu.begin(), cpu.end(), 0.0); }
  double us_per_delivery() const { return ratio(total_cpu() * 1e6, counts.delivered); }
};

steady_result run_steady(const settings& given, const crowd_plan& plan, const servers& all,
                         const std::vector<std::uint16_t>& ports) {
  crowd clients{plan, ports};
  clients.join_and_settle();
  steady_result result;
  for (std::size_t i = 0; i < all.ports().size(); ++i) result.cpu.push_back(-all.cpu_seconds(i));
  result.generator_cpu = -cpu_seconds_of(getpid());
  clients.run(given.hz, to_us(given.seconds));
  clients.drain();
  result.generator_cpu += cpu_seconds_of(getpid());
  for (std::size_t i = 0; i < result.cpu.size(); ++i) result.cpu[i] += all.cpu_seconds(i);
  if (clients.counts.delivered == 0) throw std::runtime_error("nothing was delivered");
  result.counts = clients.counts;
  result.delivered_share = ratio(clients.counts.delivered, clients.expected());
  result.sent_share = ratio(clients.counts.sent, clients.size()) / given.hz / given.seconds;
  result.current_share = clients.current_share();
  return result;
}

/// Names what makes a result doubtful, or what the server has refused.
std::string remarks_on(const steady_result& result) {
  std::string text;
  const auto& counts = result.counts;
  if (result.sent_share < 0.97) text += fmt::format("  only {:.0f}% sent", result.sent_share * 100);
  if (counts.errors != 0) text += fmt::format("  {} errors", counts.errors);
  if (counts.notices != 0) text += fmt::format("  {} notices", counts.notices);
  if (counts.closed != 0) text += fmt::format("  {} closed", counts.closed);
  return text;
}

/// The floor does the same for events and updates, so it runs once for each shape and transport.
const steady_result& floor_of(const settings& given, crowd_plan plan) {
  static std::map<std::tuple<std::size_t, std::size_t, bool>, steady_result> known;
  const std::tuple key{plan.rooms, plan.room_size, plan.tls};
  if (!known.contains(key)) {
    plan.by = carrier::events;
    const auto relay = servers::floor(given.server, plan.tls);
    known.emplace(key, run_steady(given, plan, relay, relay.ports()));
  }
  return known.at(key);
}

std::string measure_cursors(const settings& given, const crowd_plan& plan, std::size_t gateways) {
  const auto* floor = given.with_floor ? &floor_of(given, plan) : nullptr;
  const auto all = servers::gateways(given.server, gateways, plan.tls);
  const auto result = run_steady(given, plan, all, all.ports());
  auto text = fmt::format(
      "{:5.1f}% {:6.2f} us {:4.2f} cores  p50 {:6.1f} p99 {:6.1f} ms {:4.0f} MB {:4.0f} B  "
      "generator {:4.2f}",
      result.delivered_share * 100, result.us_per_delivery(), result.total_cpu() / given.seconds,
      result.counts.ages.quantile_ms(0.5), result.counts.ages.quantile_ms(0.99),
      all.peak_memory_mb(), ratio(result.counts.bytes, result.counts.delivered),
      result.generator_cpu / given.seconds);
  if (floor != nullptr)
    text += fmt::format("  {:5.2f} x floor ({:.0f}%, {:.2f} us, p99 {:.1f} ms)",
                        result.us_per_delivery() / floor->us_per_delivery(),
                        floor->delivered_share * 100, floor->us_per_delivery(),
                        floor->counts.ages.quantile_ms(0.99));
  if (plan.by == carrier::updates)
    text += fmt::format("  {:.1f}% current", result.current_share * 100);
  return text + remarks_on(result);
}

std::string measure_scaling(const settings& given, placement place, std::size_t gateways) {
  const auto all = servers::gateways(given.server, gateways);
  const auto plan = given.adjusted({.rooms = 24, .room_size = 30, .place = place});
  const auto result = run_steady(given, plan, all, all.ports());
  const auto busiest = *std::max_element(result.cpu.begin(), result.cpu.end());
  auto text = fmt::format("{:5.1f}%  p99 {:6.1f} ms  {:8.0f} deliveries per CPU second of the "
                          "busiest  cores",
                          result.delivered_share * 100, result.counts.ages.quantile_ms(0.99),
                          ratio(result.counts.delivered, busiest));
  for (const auto cpu : result.cpu) text += fmt::format(" {:.3f}", cpu / given.seconds);
  return text + remarks_on(result);
}

std::string measure_bystander(const settings& given) {
  const auto all = servers::gateways(given.server, 2);
  const auto before = all.cpu_seconds(1);
  std::this_thread::sleep_for(std::chrono::seconds{1});
  const auto idle_cores = all.cpu_seconds(1) - before;
  const auto plan = given.adjusted({.rooms = 50, .room_size = 4});
  const auto result = run_steady(given, plan, all, {all.ports().front()});
  return fmt::format("{:.2f} us per event on the gateway without listeners ({:.4f} cores, and "
                     "{:.4f} when idle; {} events){}",
                     ratio(result.cpu[1] * 1e6, result.counts.sent), result.cpu[1] / given.seconds,
                     idle_cores, result.counts.sent, remarks_on(result));
}

} // namespace

void add_cursor_rows(std::vector<row>& rows) {
  constexpr std::array<std::pair<std::size_t, std::size_t>, 6> shapes{
      {{5, 30}, {8, 30}, {20, 30}, {60, 30}, {1, 200}, {500, 4}}};
  for (const std::size_t gateways : {1U, 2U})
    for (const bool tls : {false, true})
      for (const auto by : {carrier::events, carrier::updates})
        for (const auto& [rooms, size] : shapes) {
          if (gateways == 2 && tls && rooms != 60) continue;
          const crowd_plan plan{.rooms = rooms, .room_size = size, .by = by, .tls = tls};
          rows.push_back({fmt::format("cursors/{}/{}/{}/{}", rooms * size, name_of(by),
                                      tls ? "tls" : "plain", gateways),
                          gateways, [=](const settings& given) {
                            return measure_cursors(given, given.adjusted(plan), gateways);
                          }});
        }
}

void add_scaling_rows(std::vector<row>& rows) {
  for (const auto place : {placement::spread, placement::by_room})
    for (const std::size_t gateways : {1U, 2U, 4U, 8U}) {
      if (place == placement::by_room && gateways == 1) continue;
      rows.push_back({fmt::format("scaling/{}/{}",
                                  place == placement::spread ? "spread" : "by_room", gateways),
                      gateways, [=](const settings& given) {
                        return measure_scaling(given, place, gateways);
                      }});
    }
  rows.push_back({"scaling/bystander", 2, measure_bystander});
}

} // namespace fanout
