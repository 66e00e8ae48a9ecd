#include "faults/detection.hpp"

#include "faults/member.hpp"

#include <fmt/format.h>

#include <array>
#include <csignal>
#include <optional>
#include <stdexcept>
#include <thread>

namespace rollcall::faults {

namespace {

struct promised_detection {
  const char* victim;
  int signal;
  milliseconds within;
};

/// The times that the manual promises. They are not derived from the defaults, which they check.
constexpr promised_detection promised_detections[] = {
    {"a killed node", SIGKILL, milliseconds{3000}}, {"a hung node", SIGSTOP, milliseconds{8000}}};
/// A busy machine delays some attempts, whereas a wrong timeout delays all.
constexpr int detection_attempts = 3;
constexpr milliseconds detection_slack{2000};

/// Returns the time until two nodes have hidden the presence of a third; nothing if they are late.
std::optional<milliseconds> time_to_detect(const arguments& a, const std::string& directory,
                                           const promised_detection& promise) {
  using steady = std::chrono::steady_clock;
  std::array<member, 3> nodes;
  std::vector<std::string> command{a.program, "node", "--name", ""};
  int number = 0;
  for (auto& x : nodes) {
    command[3] = node_name(number++);
    x.start(command, directory + "/" + command[3] + ".log");
    const auto ready = x.await_event("ready", a.patience);
    command.push_back(fmt::format("--seed={}", ready.at("listen").as_string().c_str()));
    x.call(R"({"op":"track","as":"user","topic":"room","key":"user"})", a.patience);
  }
  const auto others_count = [&](int wanted, milliseconds limit) {
    const auto agrees = [&](member& x) {
      return x.call(R"({"op":"count","topic":"room"})", a.patience).at("count") == wanted;
    };
    for (const auto end = steady::now() + limit; steady::now() < end;) {
      if (agrees(nodes[0]) && agrees(nodes[1])) return true;
      std::this_thread::sleep_for(milliseconds{50});
    }
    return false;
  };
  if (!others_count(3, a.patience)) throw std::runtime_error{"the nodes did not form a cluster"};
  nodes[2].signal(promise.signal);
  const auto start = steady::now();
  if (!others_count(2, promise.within + detection_slack)) return {};
  return std::chrono::duration_cast<milliseconds>(steady::now() - start);
}

} // namespace

int check_detection(const arguments& a, const std::string& directory) {
  int passed = 0, failed = 0;
  for (const auto& promise : promised_detections) {
    std::optional<milliseconds> took;
    for (int i = 0; i < detection_attempts && !took; ++i)
      took = time_to_detect(a, directory, promise);
    ++(took ? passed : failed);
    fmt::print("{} was {} after {} ms; the promise is {} ms\n", promise.victim,
               took ? "hidden" : "STILL LISTED",
               took.value_or(promise.within + detection_slack).count(), promise.within.count());
  }
  fmt::print("{} passed, {} failed\n", passed, failed);
  return failed == 0 ? 0 : 1;
}

} // namespace rollcall::faults
