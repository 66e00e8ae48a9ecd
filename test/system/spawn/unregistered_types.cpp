// CAF 1.x: a program that forgets to register rollcall's types gets an error that says so.
#include <caf/exec_main.hpp>

#include <rollcall/rollcall.hpp>
#include <string>

namespace {

template <class T>
bool names_the_remedy(const rollcall::expected<T>& result) {
  return !result && rollcall::render(result.error()).contains("CAF_MAIN(caf::id_block::rollcall)");
}

int caf_main(caf::actor_system& system) {
  const auto node = system.spawn<rollcall::node_impl>(rollcall::cluster_options{.node_name = "a"});
  const auto lobby = system.spawn<rollcall::tracker_impl>(rollcall::tracker_options{}, node);
  const bool all_refused =
      names_the_remedy(rollcall::start_tracker(system, rollcall::tracker_spec{}))
      && names_the_remedy(rollcall::start_cluster(system, {.node_name = "a"}))
      && names_the_remedy(rollcall::find_node(node))
      && names_the_remedy(rollcall::find_tracker(lobby));
  return all_refused ? 0 : 1;
}

} // namespace

CAF_MAIN()
