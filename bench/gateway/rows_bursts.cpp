// Rows in which everything comes at once: events from the backend, and joins. Each runs at a tenth
// of its size and at its full size, and prints e if the CPU time grows as N^e.
#include "bench/gateway/rows.hpp"

#include <fmt/format.h>

#include <cmath>
#include <future>
#include <stdexcept>
#include <thread>
#include <utility>

namespace fanout {

namespace {

constexpr std::int64_t burst_timeout = 120 * one_second;

struct burst_result {
  double cpu = 0;
  std::string text;
};

std::string at_two_sizes(std::size_t size, const std::function<burst_result(std::size_t)>& run) {
  const auto small = run(size / 10);
  const auto large = run(size);
  return fmt::format("exponent {:.2f}\n  {}\n  {}", std::log10(large.cpu / small.cpu), small.text,
                     large.text);
}

/// Posts events in batches, and waits as long as a 429 says. Returns the number of 429s.
int post_events(std::uint16_t port, std::size_t total) {
  constexpr std::size_t batch = 5000;
  constexpr std::string_view retry_after = "Retry-After: ";
  const auto deadline = now_us() + burst_timeout;
  int refusals = 0;
  for (std::size_t accepted = 0; accepted < total;) {
    const auto count = std::min(batch, total - accepted);
    const auto message =
        fmt::format(R"({{"topic":"0","event":"e","payload":{{{}}}}})", cursor_stamp(now_us(), 0));
    auto body = R"({"messages":[)" + message;
    for (std::size_t i = 1; i < count; ++i) body.append(",").append(message);
    const auto response = http_request(port, "POST /api/broadcast", body + "]}", burst_timeout);
    const auto header = response.text.find(retry_after);
    if (response.status == 202) {
      accepted += count;
    } else if (response.status == 429 && header != std::string::npos && now_us() < deadline) {
      ++refusals;
      std::this_thread::sleep_for(
          std::chrono::seconds{std::stoi(response.text.substr(header + retry_after.size()))});
    } else {
      throw std::runtime_error(
          fmt::format("after {} events the response was: {}", accepted, response.text));
    }
  }
  return refusals;
}

/// The backend uses the first gateway, and the clients use the last.
burst_result run_backend(const settings& given, std::size_t gateways, std::size_t events) {
  const auto all = servers::gateways(given.server, gateways);
  const auto backend_port = all.ports().front();
  crowd listener{{.topic_prefix = "realtime:"}, {all.ports().back()}};
  crowd banned{{.topic_prefix = "banned"}, {all.ports().back()}};
  listener.join_and_settle();
  banned.join_and_settle();

  const auto cpu_before = all.cpu_seconds();
  const auto start = now_us();
  auto backend = std::async(std::launch::async, [&] {
    const auto refusals = post_events(backend_port, events);
    const auto posting_seconds = seconds_since(start);
    const auto asked = now_us();
    http_request(backend_port, "DELETE /api/connections/banned0%2F0", "", burst_timeout);
    const bool closed =
        banned.receive_until([&] { return banned.counts.closed != 0; }, burst_timeout);
    return fmt::format("accepted in {:.2f} s with {} x 429  disconnect {} {:.1f} ms",
                       posting_seconds, refusals, closed ? "in" : "not within",
                       seconds_since(asked) * 1e3);
  });
  listener.receive_until(
      [&] { return backend.wait_for(std::chrono::seconds{0}) == std::future_status::ready; },
      3 * burst_timeout);
  const auto backend_text = backend.get();
  const auto& counts = listener.counts;
  for (auto before = std::int64_t{-1}; std::exchange(before, counts.delivered) != counts.delivered;)
    listener.receive_until([&] { return counts.delivered >= static_cast<std::int64_t>(events); },
                           2 * one_second);
  const auto cpu = all.cpu_seconds() - cpu_before;
  return {cpu, fmt::format("{:6} events  {}  {} arrived  {} notices  age p99 {:.0f} ms  "
                           "{:.2f} us each  {:.0f} MB",
                           events, backend_text, counts.delivered, counts.notices,
                           counts.ages.quantile_ms(0.99), ratio(cpu * 1e6, events),
                           all.peak_memory_mb())};
}

burst_result run_joins(const settings& given, std::size_t count) {
  const auto gateway = servers::gateways(given.server, 1);
  auto plan = given.adjusted({.room_size = 30});
  plan.rooms = std::max<std::size_t>(1, count / plan.room_size);
  const auto cpu_at_start = gateway.cpu_seconds();
  crowd clients{plan, gateway.ports()};
  const auto cpu_connected = gateway.cpu_seconds();
  const auto start = now_us();
  const auto& counts = clients.counts;
  clients.send_joins();
  clients.receive_until(
      [&] {
        return counts.joins.count() + counts.errors >= static_cast<std::int64_t>(clients.size());
      },
      burst_timeout);
  const auto answered_seconds = seconds_since(start);
  const auto settled = clients.settle(one_second / 2, burst_timeout);
  const auto cpu = gateway.cpu_seconds() - cpu_connected;
  return {cpu,
          fmt::format("{:6} clients  {} joined in {:.2f} s  lists settled in {:.2f} s  "
                      "{:.1f} us per join  {:.1f} us per connection  {:.0f} MB",
                      clients.size(), counts.joins.count(), answered_seconds,
                      static_cast<double>(settled - start) / 1e6, ratio(cpu * 1e6, clients.size()),
                      ratio((cpu_connected - cpu_at_start) * 1e6, clients.size()),
                      gateway.peak_memory_mb())};
}

} // namespace

void add_burst_rows(std::vector<row>& rows) {
  for (const std::size_t gateways : {1U, 2U})
    rows.push_back({fmt::format("backend/{}", gateways), gateways, [=](const settings& given) {
                      return at_two_sizes(given.burst, [&](std::size_t events) {
                        return run_backend(given, gateways, events);
                      });
                    }});
  rows.push_back({"joins", 1, [](const settings& given) {
                    return at_two_sizes(given.joins,
                                        [&](std::size_t count) { return run_joins(given, count); });
                  }});
}

} // namespace fanout
