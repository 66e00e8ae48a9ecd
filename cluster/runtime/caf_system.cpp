// The functions of caf_system.hpp that need further headers of CAF.
#include "cluster/runtime/caf_system.hpp"

#include "cluster/runtime/simulator.hpp"

#include <caf/actor_clock.hpp>
#include <caf/actor_registry.hpp>
#if ROLLCALL_CAF_0
#  include <caf/scheduler/test_coordinator.hpp>
#else
#  include <caf/action.hpp>
#  include <caf/detail/actor_system_access.hpp>
#endif

#include <array>
#include <chrono>
#include <memory>
#include <pthread.h>

namespace rollcall::compat {

namespace {

#if ROLLCALL_CAF_0

std::optional<caf::atom_value> registry_key(const std::string& name) {
  const auto atom = caf::atom_from_string(name);
  if (to_string(atom) != name) return std::nullopt;
  return atom;
}

#else

std::optional<std::string> registry_key(const std::string& name) { return name; }

/// The fixture begins its teardown by dropping all timers. So a timer that renews itself holds the
/// only reference to the guard. A single timer in the far future would not do: a test that
/// triggers all timeouts advances the clock to the last one.
void hold_in_timer(caf::actor_clock& clock, const std::shared_ptr<void>& guard) {
  clock.schedule(clock.now() + std::chrono::seconds{1},
                 caf::make_single_shot_action([&clock, guard] { hold_in_timer(clock, guard); }));
}

#endif

} // namespace

bool is_deterministic(caf::actor_system& system) {
#if ROLLCALL_CAF_0
  return dynamic_cast<caf::scheduler::test_coordinator*>(&system.scheduler()) != nullptr;
#else
  return caf::detail::actor_system_access{system}.mailbox_factory() != nullptr;
#endif
}

void at_fixture_teardown(caf::actor_system& system, std::function<void()> f) {
#if ROLLCALL_CAF_0
  system.spawn_serv()->get()->attach_functor(std::move(f));
#else
  const auto run = [f = std::move(f)](caf::actor_system* /*unused*/) { f(); };
  hold_in_timer(system.clock(), std::shared_ptr<caf::actor_system>{&system, run});
#endif
}

bool register_name(caf::actor_system& system, const std::string& name,
                   const caf::strong_actor_ptr& actor) {
  const auto key = registry_key(name);
  if (!key || system.registry().get(*key)) return false;
  system.registry().put(*key, actor);
  return true;
}

std::vector<caf::strong_actor_ptr> system_servers(caf::actor_system& system) {
  return {system.registry().get(registry_key("ConfigServ").value()),
          system.registry().get(registry_key("SpawnServ").value())};
}

void unregister_name(caf::actor_system& system, const std::string& name,
                     const caf::strong_actor_ptr& actor) {
  const auto key = registry_key(name);
  if (key && system.registry().get(*key) == actor) system.registry().erase(*key);
}

/// CAF marks its workers only by their names. A thread that a worker starts inherits that name, but
/// executes no actor.
bool is_scheduled_actor() {
  if (const auto* const simulation = cluster::simulator::current())
    return simulation->occupies_worker();
  thread_local const bool has_name = [] {
    std::array<char, 64> name{};
    return ::pthread_getname_np(::pthread_self(), name.data(), name.size()) == 0
           && std::string_view{name.data()} == (ROLLCALL_CAF_0 ? "caf.multiplexer" : "caf.worker");
  }();
  auto* const log = caf::logger::current_logger();
  return has_name && log != nullptr && log->thread_local_aid() != 0;
}

} // namespace rollcall::compat
