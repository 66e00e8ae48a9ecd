// A handler with state of its own, which uses all functions of the interface.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <atomic>
#include <chrono>
#include <map>
#include <rollcall/rollcall.hpp>
#include <string>
#include <thread>

using namespace std::chrono_literals;

namespace {

std::atomic<int> reports{0};

/// Counts presences by topic, and prints the counts when it gets a message.
class census : public rollcall::tracker_handler {
public:
  explicit census(std::string title) : title_(std::move(title)) {}

  rollcall::init_result init() override {
    if (title_.empty())
      return rollcall::init_result::stop(
          rollcall::make_error(rollcall::errc::init_failed, "a census needs a title"));
    return rollcall::init_result::ok();
  }

  void handle_diff(const rollcall::diff& changes) override {
    for (const auto& topic : changes) {
      auto& here = here_[topic.topic];
      here += topic.joins.size();
      here -= topic.leaves.size(); // an update is in both lists, so it changes nothing
      // Reads already show this diff.
      if (here != context().tracker->count(topic.topic)) fmt::print("this cannot be\n");
    }
  }

  void handle_info(const rollcall::info& what) override {
    if (const auto* text = what.get_if<std::string>(); text && *text == "report") {
      for (const auto& [topic, here] : here_)
        fmt::print("{}, {}: {}: {}\n", title_, context().shard_name, topic, here);
      ++reports;
    }
  }

  void handle_event(const rollcall::tracker_event& what) override {
    fmt::print("{}: {}\n", to_string(what.kind), what.replica.name);
  }

private:
  std::string title_;
  std::map<std::string, std::size_t> here_;
};

} // namespace

int main() {
  rollcall::config cfg;
  caf::actor_system system(cfg);
  // Unlike spawn, start_tracker waits for init and returns its error.
  auto failed = rollcall::start_tracker(system, rollcall::make_handler<census>(std::string{}),
                                        {.name = "untitled"});
  fmt::print("{}\n", rollcall::render(failed.error())); // init_failed: a census needs a title

  auto t = rollcall::find_tracker(system.spawn<rollcall::tracker_impl>(
      rollcall::make_handler<census>(std::string{"Sunday"}),
      rollcall::tracker_options{.name = "census", .pool_size = 2}));
  if (!t) return fmt::print("{}\n", rollcall::render(t.error())), 1;
  auto someone =
      system.spawn([](caf::event_based_actor*) -> caf::behavior { return {[](caf::unit_t) {}}; });
  bool ok = true;
  for (int i = 0; i < 10; ++i)
    ok = ok && t->track(someone, fmt::format("house:{}", i % 3), fmt::format("person:{}", i));
  caf::scoped_actor self{system};
  const rollcall::info_msg report{caf::make_message(std::string{"report"})};
  for (std::size_t i = 0; i < t->pool_size(); ++i) // one handler for each shard
    rollcall::send_request(self, t->shard(i), report)
        .receive([] {}, [&](const caf::error&) { ok = false; });
  while (ok && reports < 2) std::this_thread::sleep_for(1ms);
  caf::anon_send_exit(someone, caf::exit_reason::user_shutdown);
  return ok && t->stop() ? 0 : 1;
}
