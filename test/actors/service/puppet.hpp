// An actor that runs the test's functions, and records the diffs, strings and exit messages that it
// gets.
#pragma once

#include "actors/messages/call.hpp"
#include "rollcall/service.hpp"
#include "test/support/fixture.hpp"

#include <optional>

namespace fixture {

/// "-ada:ended! +bob!", where "!" is `first` or `last`.
inline std::string with_markers(const rollcall::diff& changes) {
  std::string text;
  for (const auto& topic : changes) {
    for (const auto& one : topic.leaves)
      text += " -" + one.key + ":" + std::string{to_string(one.reason)} + (one.last ? "!" : "");
    for (const auto& one : topic.joins) text += " +" + one.key + (one.first ? "!" : "");
  }
  return text.empty() ? "empty" : text.substr(1);
}

/// Keeps an actor busy until the result is destroyed.
template <class Handle>
std::shared_ptr<void> stall(const Handle& actor) {
  const auto go = std::make_shared<std::promise<void>>();
  const auto stalled = std::make_shared<std::promise<void>>();
  rollcall::actors::post(caf::actor_cast<caf::actor>(actor),
                         [stalled, waiting = go->get_future().share()] {
                           stalled->set_value();
                           waiting.wait();
                         });
  stalled->get_future().wait();
  return go;
}

/// Unlike an exit message, an exception loses the requests that are sent after it.
inline void crash_later(const rollcall::shard_actor& shard) {
  rollcall::actors::post(caf::actor_cast<caf::actor>(shard),
                         [] { throw std::runtime_error("crash"); });
}

struct puppet {
  explicit puppet(caf::actor_system& system) {
    actor = system.spawn([this](caf::event_based_actor* me) -> caf::behavior {
      self = me;
      rollcall::compat::set_exit_handler(me, [this](const caf::exit_msg& exit) {
        heard.add("exit " + to_string(code_of(exit.reason)));
      });
      return {[](const rollcall::actors::call_msg& call) { call.run(); },
              [this](const rollcall::diff_msg& diff) { heard.add(with_markers(*diff.changes)); },
              [this](const rollcall::replaced_msg&) { heard.add("replaced"); },
              [this](const std::string& text) { heard.add(text); }};
    });
  }
  ~puppet() {
    caf::anon_send_exit(actor, caf::exit_reason::kill);
    static_cast<void>(exit_reason_of(actor));
  }

  void run(const std::function<void()>& action) const {
    const auto done = std::make_shared<std::promise<void>>();
    rollcall::actors::post(actor, [&action, done] {
      action();
      done->set_value();
    });
    done->get_future().wait();
  }
  /// Waits for that many further messages, and returns all that are new, separated by commas.
  std::string next(std::size_t count = 1) {
    eventually([&] { return heard.get().size() >= read + count; });
    run([] {});
    std::string text;
    for (const auto all = heard.get(); read < all.size(); ++read)
      text += (text.empty() ? "" : ", ") + all[read];
    return text;
  }

  notes heard;
  std::size_t read = 0;
  caf::event_based_actor* self = nullptr;
  caf::actor actor;
};

} // namespace fixture
