#include "bench/cluster/node.hpp"

#include <boost/json/array.hpp>
#include <boost/json/serialize.hpp>
#include <boost/json/value_to.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <fstream>
#include <poll.h>
#include <stdexcept>
#include <thread>
#include <unistd.h>

namespace rollcall::bench {

namespace json = boost::json;
using namespace std::chrono_literals;

namespace {

std::vector<std::string> command_line(const std::string& name, const std::string& seed,
                                      std::vector<std::string> options) {
  std::vector<std::string> argv{ROLLCALL_PROGRAM, "node", "--name", name};
  if (!seed.empty()) argv.insert(argv.end(), {"--seed", seed});
  argv.insert(argv.end(), options.begin(), options.end());
  return argv;
}

} // namespace

double ms_since(steady::time_point from) {
  return std::chrono::duration<double, std::milli>(steady::now() - from).count();
}

usage usage_of(pid_t pid) {
  usage result;
  const auto process = fmt::format("/proc/{}", pid);
  // This clock includes threads that have exited. /proc/<pid>/stat has a resolution of only 10 ms.
  clockid_t clock{};
  timespec used{};
  if (::clock_getcpuclockid(pid, &clock) == 0 && ::clock_gettime(clock, &used) == 0)
    result.cpu_ms = static_cast<double>(used.tv_sec) * 1e3 + static_cast<double>(used.tv_nsec) / 1e6;
  double pages = 0, resident = 0;
  std::ifstream{process + "/statm"} >> pages >> resident;
  result.rss_bytes = resident * static_cast<double>(::sysconf(_SC_PAGESIZE));
  return result;
}

node::node(const std::string& name, const std::string& seed, std::vector<std::string> options,
           start how)
    : name_(name), process_(command_line(name, seed, std::move(options)), {"/dev/null"}) {
  if (!process_.failure().empty()) throw std::runtime_error{process_.failure()};
  if (how == start::and_wait) await_ready();
}

void node::await_ready() {
  address_ = json::value_to<std::string>(await("ready").at("listen"));
}

void node::send(const std::string& line) {
  if (!process_.write_line(line)) throw std::runtime_error{"node " + name_ + " has ended"};
}

json::object node::await(std::string_view event) {
  const auto until = steady::now() + patience;
  using result = tool::child_process::read_result;
  for (json::object x; steady::now() < until;) {
    const auto got = process_.read(x, 1000ms);
    if (got == result::closed) throw std::runtime_error{"node " + name_ + " has ended"};
    if (got == result::timeout) continue;
    const auto* e = x.if_contains("event");
    if (e && on_event_) on_event_(x);
    if (e ? e->as_string() == event : event.empty()) return x;
  }
  throw std::runtime_error{
      fmt::format("no {} of node {} in time", event.empty() ? "answer" : event, name_)};
}

void node::read_events() {
  using result = tool::child_process::read_result;
  for (json::object x;;) {
    const auto got = process_.read(x, 0ms);
    if (got == result::closed) throw std::runtime_error{"node " + name_ + " has ended"};
    if (got == result::timeout) return;
    if (on_event_ && x.contains("event")) on_event_(x);
  }
}

bool until_told(const std::vector<node*>& all, const std::function<bool()>& so,
                std::chrono::milliseconds within) {
  const auto until = steady::now() + within;
  std::vector<pollfd> fds;
  for (auto* x : all) {
    x->read_events(); // events that came with an answer need no poll
    fds.push_back({x->output_fd(), POLLIN, 0});
  }
  while (!so()) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - steady::now());
    if (left <= 0ms) return false;
    if (::poll(fds.data(), fds.size(), static_cast<int>(left.count())) <= 0) continue;
    for (std::size_t i = 0; i < all.size(); ++i)
      if (fds[i].revents != 0) all[i]->read_events();
  }
  return true;
}

json::object node::ask(const std::string& line) {
  send(line);
  auto x = await("");
  if (x.contains("error")) throw std::runtime_error{name_ + ": " + json::serialize(x)};
  return x;
}

std::int64_t node::count(const char* topic) {
  return ask(fmt::format(R"({{"op":"count","topic":"{}"}})", topic))
      .at("count")
      .to_number<std::int64_t>();
}

double node::track_many(const std::string& as, const char* topic, std::int64_t first,
                        std::int64_t count) {
  return ask(fmt::format(
                 R"({{"op":"track_many","as":"{}","topic":"{}","keys":[{},{}],"meta":{{"name":"user","status":"online"}}}})",
                 as, topic, first, count))
      .at("ms")
      .to_number<double>();
}

void until_counted(node& x, const char* topic, std::int64_t wanted) {
  const auto until = steady::now() + patience;
  for (std::int64_t seen = 0; (seen = x.count(topic)) != wanted;) {
    if (steady::now() > until)
      throw std::runtime_error{
          fmt::format("node {} holds {} of {} in time", x.name(), seen, wanted)};
    std::this_thread::sleep_for(1ms);
  }
}

double bytes_on_the_wire(const std::vector<node*>& all) {
  double sum = 0;
  for (auto* x : all)
    sum += x->ask(R"({"op":"stats"})").at("links").at("bytes_out").to_number<double>();
  return sum;
}

} // namespace rollcall::bench
