// Common parts of the tests of actors: an actor system with rollcall, actors to track, handlers
// that record their calls, and functions that wait.
#pragma once

#include "rollcall/rollcall.hpp"
#include "test/support/catch.hpp"
#include "test/support/eventually.hpp"

#include <algorithm>
#include <chrono>
#include <fstream>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace fixture {

using namespace std::chrono_literals;
using rollcall::code_of;
using rollcall::errc;
using rollcall::meta;

/// Generous, so that tests do not fail on a busy machine.
constexpr auto patience = std::chrono::seconds{60};

using polling::eventually;

/// Options with short periods: a silent node is down within 0.2 s.
inline rollcall::tracker_options quick(std::size_t pool_size = 1) {
  rollcall::tracker_options x;
  x.name = "lobby";
  x.pool_size = pool_size;
  x.broadcast_period = 50ms;
  x.max_silent_periods = 2;
  x.flush_interval = 5ms;
  x.permdown_period = 120s;
  return x;
}

/// The same with a long `down_period`, so that no node is called down on a busy machine.
inline rollcall::tracker_options patient(std::size_t pool_size = 1) {
  auto x = quick(pool_size);
  x.down_period = 60s;
  return x;
}

/// An actor system. Stops its trackers before it ends.
class test_system {
public:
  test_system() : system_(cfg_) {}
  ~test_system() {
    for (auto& x : trackers_) (void)x.with_timeout(rollcall::millis{patience}).stop();
    for (auto& x : actors_) caf::anon_send_exit(x, caf::exit_reason::kill);
  }
  caf::actor_system& get() { return system_; }

  rollcall::expected<rollcall::tracker> start(rollcall::tracker_options options,
                                              rollcall::handler_factory handler = {},
                                              const rollcall::cluster_node& node = {}) {
    auto x = rollcall::start_tracker(system_, std::move(handler), std::move(options), node);
    if (x) {
      *x = x->with_timeout(rollcall::millis{patience});
      trackers_.push_back(*x);
    }
    return x;
  }
  rollcall::tracker started(rollcall::tracker_options options = {},
                            rollcall::handler_factory handler = {},
                            const rollcall::cluster_node& node = {}) {
    auto x = start(std::move(options), std::move(handler), node);
    if (!x) FAIL(rollcall::render(x.error()));
    return *x;
  }

  /// Spawns an actor that does nothing until it is killed.
  caf::actor idle() {
    auto x = system_.spawn([](caf::event_based_actor*) -> caf::behavior {
      return {[](std::int32_t i) { return i; }};
    });
    actors_.push_back(x);
    return x;
  }
  /// Kills the actor when the system ends.
  void adopt(caf::actor x) { actors_.push_back(std::move(x)); }
  void kill(caf::actor x) {
    for (auto& mine : actors_)
      if (mine == x) mine = nullptr;
    caf::anon_send_exit(x, caf::exit_reason::kill);
  }

private:
  rollcall::config cfg_;
  caf::actor_system system_;
  std::vector<rollcall::tracker> trackers_;
  std::vector<caf::actor> actors_;
};

/// Sends a request and returns the answer.
template <class Reply, class Handle, class Message>
rollcall::expected<Reply> ask(caf::actor_system& system, const Handle& to, Message x) {
  caf::scoped_actor self{system};
  rollcall::expected<Reply> result{rollcall::make_error(errc::timed_out)};
  rollcall::compat::request(self, to, patience, std::move(x))
      .receive([&](Reply& y) { result = std::move(y); },
               [&](caf::error& e) { result = std::move(e); });
  return result;
}
template <class Handle, class Message>
errc tell(caf::actor_system& system, const Handle& to, Message x) {
  caf::scoped_actor self{system};
  auto result = errc::timed_out;
  rollcall::compat::request(self, to, patience, std::move(x))
      .receive([&] { result = errc::none; }, [&](caf::error& e) { result = code_of(e); });
  return result;
}

/// Waits until the actor has exited, and returns its exit reason.
template <class Handle>
caf::error exit_reason_of(const Handle& actor) {
  const auto reason = std::make_shared<std::promise<caf::error>>();
  caf::actor_cast<caf::abstract_actor*>(actor)->attach_functor(
      [reason](const caf::error& why) { reason->set_value(why); });
  return reason->get_future().get();
}

inline std::size_t threads_of_process() {
  std::ifstream in{"/proc/self/status"};
  for (std::string line; std::getline(in, line);)
    if (line.rfind("Threads:", 0) == 0) return std::stoul(line.substr(8));
  return 0;
}

/// "ada bob", in the order of the list.
inline std::string keys(const rollcall::presence_list& list) {
  std::string result;
  for (const auto x : list) result += (result.empty() ? "" : " ") + std::string{x.key()};
  return result;
}

template <class T>
errc code(const rollcall::expected<T>& x) {
  return x ? errc::none : code_of(x.error());
}

/// The calls of handlers, recorded for the test.
class notes {
public:
  void add(std::string x) {
    const std::lock_guard guard{mutex_};
    lines_.push_back(std::move(x));
  }
  std::vector<std::string> get() const {
    const std::lock_guard guard{mutex_};
    return lines_;
  }
  std::size_t count(const std::string& line) const {
    const std::lock_guard guard{mutex_};
    return static_cast<std::size_t>(std::count(lines_.begin(), lines_.end(), line));
  }

private:
  mutable std::mutex mutex_;
  std::vector<std::string> lines_;
};

/// Records the kind of each notice during its lifetime.
struct notice_kinds : notes {
  notice_kinds() {
    rollcall::send_notices_to([this](const rollcall::notice& x) { add(x.what); });
  }
  ~notice_kinds() { rollcall::send_notices_to(nullptr); }
};

/// A handler made of functions.
struct script {
  std::function<rollcall::init_result(const rollcall::handler_context&)> init{};
  std::function<void(const rollcall::handler_context&, const rollcall::diff&)> diff{};
  std::function<void(const rollcall::handler_context&, const rollcall::info&)> info{};
  std::function<void(const rollcall::handler_context&, const rollcall::tracker_event&)> event{};
};

class scripted : public rollcall::tracker_handler {
public:
  explicit scripted(script x) : x_(std::move(x)) {}
  rollcall::init_result init() override {
    return x_.init ? x_.init(context()) : rollcall::init_result::ok();
  }
  void handle_diff(const rollcall::diff& d) override {
    if (x_.diff) x_.diff(context(), d);
  }
  void handle_info(const rollcall::info& i) override {
    if (x_.info) x_.info(context(), i);
  }
  void handle_event(const rollcall::tracker_event& e) override {
    if (x_.event) x_.event(context(), e);
  }

private:
  script x_;
};

inline rollcall::handler_factory scripted_handler(script x) {
  return rollcall::make_handler<scripted>(std::move(x));
}

/// A handler that blocks its shard on an `info_msg` until the promise is fulfilled.
inline rollcall::handler_factory blocks_on_info(std::promise<void>& go) {
  return scripted_handler(
      {.info = [waiting = go.get_future().share()](const auto&, const auto&) { waiting.wait(); }});
}

/// "+ada -bob", in the order of the diff.
inline std::string brief(const rollcall::diff& d) {
  std::string result;
  for (const auto& t : d) {
    for (const auto& x : t.leaves) result += (result.empty() ? "-" : " -") + x.key;
    for (const auto& x : t.joins) result += (result.empty() ? "+" : " +") + x.key;
  }
  return result;
}

} // namespace fixture
