#include "actors/lifetime.hpp"

#include "actors/call.hpp"
#include "actors/notices.hpp"
#include "base/user_file.hpp"
#include "runtime/own_threads.hpp"

#include <caf/actor_registry.hpp>

#include <cstdint>
#include <filesystem>
#include <optional>
#include <sstream>
#include <system_error>
#include <utility>

namespace rollcall::actors {

namespace {

/// Our actors are hidden from CAF's count of running actors. Only their threads are in it.
bool program_has_actors(caf::actor_system& system) {
  return system.registry().running() > cluster::own_threads::running_in(system);
}

// CAF does not show that a thread waits for the actor system. That thread waits on a condition
// variable inside the registry, and Linux shows the first argument of a blocked system call. With
// glibc, this argument is an address inside the condition variable.
[[maybe_unused]] std::optional<bool> waits_in_registry(const std::filesystem::path& thread,
                                                       const caf::actor_registry& registry) {
  std::istringstream file{read_user_file(thread / "syscall", 256).bytes};
  std::string call;
  if (!(file >> call)) return std::nullopt;
  std::uintptr_t address = 0;
  if (!(file >> std::hex >> address)) return false; // the thread is running
  const auto begin = reinterpret_cast<std::uintptr_t>(&registry);
  return address >= begin && address < begin + sizeof registry;
}

std::optional<bool> is_awaited([[maybe_unused]] caf::actor_system& system,
                               [[maybe_unused]] bool by_any_thread) {
#ifdef __GLIBC__
  if (!lifetime_watch::sees_waiting_threads) return std::nullopt;
  const auto by_main_thread = waits_in_registry("/proc/self", system.registry());
  if (by_main_thread.value_or(true) || !by_any_thread) return by_main_thread;
  std::error_code failed;
  for (std::filesystem::directory_iterator thread{"/proc/self/task", failed}, end;
       !failed && thread != end; thread.increment(failed))
    if (waits_in_registry(thread->path(), system.registry()).value_or(false)) return true;
  return false;
#else
  return std::nullopt;
#endif
}

} // namespace

void lifetime_watch::start(subject watched) {
  subject_ = std::move(watched);
  schedule();
}

void lifetime_watch::schedule() {
  compat::delayed_anon_send(caf::actor_cast<caf::actor>(self_.ctrl()), policy_.interval(),
                            call_msg{[this] { observe(); }});
}

void lifetime_watch::observe() {
  if (!subject_.stop) return;
  auto& system = self_.home_system();
  lifetime_policy::observation now{.program_has_actors = program_has_actors(system)};
  if (!now.program_has_actors) {
    now.system_is_awaited = is_awaited(system, policy_.stops_with_program());
    now.program_has_handle = subject_.has_value()
                             || (policy_.stops_with_program()
                                 && self_.ctrl()->strong_refs.load() > subject_.own_references());
    // The waiting thread may have spawned an actor since the first count.
    now.program_has_actors = program_has_actors(system);
  }
  switch (policy_.step(now)) {
  case lifetime_policy::verdict::keep:
    break;
  case lifetime_policy::verdict::stop:
    std::function{subject_.stop}(); // a copy, since stopping cancels the watch
    break;
  case lifetime_policy::verdict::report_lost_handle:
    report("is still running but has no handles left, so the actor system cannot shut down");
    break;
  case lifetime_policy::verdict::report_blocked_system:
    report("is still running, so the actor system cannot shut down");
    break;
  }
  if (subject_.stop) schedule();
}

void lifetime_watch::report(const char* problem) const {
  const std::string kind = subject_.tracker.empty() ? "node" : "tracker";
  notify({notice_level::warning, "forgotten", errc::none, subject_.node, subject_.tracker,
          "this " + kind + " " + problem + ": call stop() first, or declare a scoped_" + kind
              + " after the actor system",
          true});
}

} // namespace rollcall::actors
