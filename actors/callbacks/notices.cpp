#include "actors/callbacks/notices.hpp"

#include "actors/callbacks/callbacks.hpp"
#include "base/platform.hpp"
#include "base/safe_text.hpp"
#include "cluster/runtime/caf_system.hpp"
#include "cluster/runtime/simulator.hpp"
#include "cluster/runtime/user_code.hpp"

#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

namespace rollcall {

namespace {

using namespace std::chrono_literals;
using cluster::log_throttle;
using clock = std::chrono::steady_clock;

constexpr std::size_t most_waiting = 1024;
constexpr std::size_t most_remembered = 1024;
constexpr auto say_again = 60s;

struct target {
  target(notice_sink f, bool to_caf_log, bool by_program = true)
      : caf_log(to_caf_log), chosen(by_program) {
    if (!f) return;
    auto owned = std::make_shared<notice_sink>(std::move(f));
    sink = owned.get();
    gate = std::make_shared<actors::callback_gate>(std::move(owned));
  }
  std::shared_ptr<actors::callback_gate> gate; ///< owns the sink
  const notice_sink* sink = nullptr;           ///< null: no sink, or CAF's log
  bool caf_log;
  bool chosen; ///< by a call of the program
};

void say_on_stderr(const notice& x) { platform::write_standard_error(to_string(x) + "\n"); }

/// The sink of a program that chose none.
target unasked() {
  auto write = [log = actors::default_log{}](const notice& x) mutable {
    const auto now = std::chrono::floor<cluster::instant>(clock::now().time_since_epoch());
    if (const auto line = log.line_for(x, now); !line.empty()) platform::write_standard_error(line);
  };
  return {std::move(write), false, false};
}

struct notice_state {
  std::mutex mutex;
  std::shared_ptr<const target> to = std::make_shared<const target>(unasked());
  std::weak_ptr<actors::callback_queue> queue; ///< exists while notices wait in it
  std::vector<std::weak_ptr<actors::callback_gate>> replaced; ///< sinks that may still run
  log_throttle told{say_again, log_throttle::no_quota, most_remembered};
  std::uint64_t lost = 0;

  static notice_state& get() {
    static auto& all = *new notice_state; // not destroyed: threads may outlive main
    return all;
  }

  /// Requires the mutex. Returns false if an equal notice was sent lately.
  bool news(const notice& x) {
    const auto key = x.what + '\n' + x.node + '\n' + x.tracker + '\n' + x.text;
    return told.news(key, clock::now());
  }
};

/// Sends it to the sink that is set now.
void deliver(const notice& x) {
  auto& all = notice_state::get();
  std::shared_ptr<const target> to;
  {
    const std::lock_guard guard{all.mutex};
    to = all.to;
  }
  if (to->sink) {
    bool called = false;
    (void)to->gate->call([&] { // exceptions are ignored, as documented
      called = true;
      (*to->sink)(x);
    });
    if (!called) deliver(x); // the sink was replaced meanwhile
  } else if (x.ends) {
    say_on_stderr(x);
  }
}

void replace(target next) {
  auto& all = notice_state::get();
  std::shared_ptr<const target> old; // destroyed without the lock
  std::vector<std::weak_ptr<actors::callback_gate>> replaced;
  {
    const std::lock_guard guard{all.mutex};
    old = std::exchange(all.to, std::make_shared<const target>(std::move(next)));
    std::erase_if(all.replaced, [](const auto& x) { return x.expired(); });
    all.replaced.push_back(old->gate);
    replaced = all.replaced;
    all.told.forget();
  }
  for (const auto& x : replaced)
    if (const auto gate = x.lock()) gate->cancel();
}

unsigned caf_level(notice_level x) {
  switch (x) {
  case notice_level::info:
    return CAF_LOG_LEVEL_INFO;
  case notice_level::warning:
    return CAF_LOG_LEVEL_WARNING;
  case notice_level::error:
    break;
  }
  return CAF_LOG_LEVEL_ERROR;
}

const char* to_text(notice_level x) {
  switch (x) {
  case notice_level::info:
    return "info";
  case notice_level::warning:
    return "warning";
  case notice_level::error:
    break;
  }
  return "error";
}

} // namespace

std::string to_string(const notice& x) {
  auto result = std::string{"rollcall: "} + to_text(x.level) + " " + x.what;
  if (!x.node.empty()) result += " node=" + x.node;
  if (!x.tracker.empty()) result += " tracker=" + x.tracker;
  if (x.code != errc::none && to_string(x.code) != x.what) result += " code=" + to_string(x.code);
  return escape_controls(x.text.empty() ? result : result + ": " + x.text);
}

void send_notices_to(notice_sink sink) { replace({std::move(sink), false}); }

void send_notices_to_stderr(notice_level least) {
  replace({[least](const notice& x) {
             if (x.level >= least || x.ends) say_on_stderr(x);
           },
           false});
}

void send_notices_to_caf_log() { replace({nullptr, true}); }

namespace actors {

void notify(notice x, bool needs_action) {
  auto& all = notice_state::get();
  std::shared_ptr<callback_queue> queue; // may be the last reference: destroyed without the lock
  std::unique_lock lock{all.mutex};
  if (auto* const simulation = cluster::simulator::current()) {
    // The limits below are those of the process, so earlier runs would affect this one.
    simulation->trace(to_string(x));
    if (all.to->chosen && all.to->sink)
      simulation->post(0ms, [x](bool is_cancelled) {
        if (!is_cancelled) deliver(x);
      });
    return;
  }
  if (!all.to->sink && !all.to->caf_log && !x.ends) return;
  if (!all.to->chosen && !x.ends && (!needs_action || x.level < notice_level::warning)) return;
  if (!all.news(x)) return;
  if (all.to->caf_log) compat::log_to_caf(caf_level(x.level), to_string(x));
  // CAF's log is off by default, and the program may exit before another thread has run.
  if (x.ends && (!all.to->sink || !all.to->chosen)) {
    lock.unlock();
    return say_on_stderr(x);
  }
  if (all.to->caf_log) return;
  queue = all.queue.lock();
  if (!queue) all.queue = queue = callback_queue::make(nullptr);
  if (!queue && x.level >= notice_level::warning) { // No thread can be started for the sink.
    lock.unlock();
    return say_on_stderr(x);
  }
  if (!queue || queue->waiting() >= most_waiting) {
    ++all.lost;
    return;
  }
  if (all.lost != 0) {
    notice missing;
    missing.what = "notices_lost";
    missing.text =
        std::to_string(std::exchange(all.lost, 0)) + " notices were dropped: the sink was too slow";
    queue->push([missing, queue] { deliver(missing); });
  }
  queue->push([x = std::move(x), queue] { deliver(x); });
}

void notify_misuse(std::string node, std::string tracker, std::string text) {
  notify({notice_level::warning, "misuse", errc::none, std::move(node), std::move(tracker),
          std::move(text)});
}

bool call_or_log(const std::string& node, const std::string& tracker, const char* callback_name,
                 const std::function<void()>& callback) {
  const auto thrown = call_user_code(callback);
  if (thrown)
    notify({notice_level::error, "callback_failed", errc::none, node, tracker,
            std::string{callback_name} + " threw an exception: " + *thrown});
  return !thrown;
}

std::string default_log::line_for(const notice& x, cluster::instant now) {
  if (x.ends) return to_string(x) + "\n";
  const bool was_dropping = std::exchange(is_dropping_, !quota_.allows(now));
  if (!is_dropping_) return to_string(x) + "\n";
  if (was_dropping) return {};
  notice lost;
  lost.what = "notices_lost";
  lost.text = "further notices of this minute are not shown: call rollcall::send_notices_to_stderr";
  return to_string(lost) + "\n";
}

} // namespace actors

} // namespace rollcall
