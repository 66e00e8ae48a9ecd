// CAF 1.x: handles, topics and keys can be sent and printed, and a dumped config can be read.
#include <caf/all.hpp>
#include <caf/caf_main.hpp>

#include <cstdlib>
#include <rollcall/rollcall.hpp>
#include <sstream>

int caf_main(caf::actor_system& system, const rollcall::config& cfg) {
  const auto lobby = system.spawn<rollcall::tracker_impl>(rollcall::tracker_options{});
  const caf::scoped_actor self{system};
  rollcall::presence ada;
  ada.key = "ada";
  self->println("<{}>", ada.key);
  self->mail(ada.key, lobby, rollcall::node_actor{}, rollcall::reader_actor{}).send(self);
  bool arrived = false;
  self->receive([&](const std::string& key, const rollcall::tracker_actor& tracker,
                    const rollcall::node_actor&,
                    const rollcall::reader_actor&) { arrived = key == "ada" && tracker == lobby; });

  std::istringstream dumped{"rollcall " + to_string(cfg.dump_content()["rollcall"])};
  rollcall::config again;
  if (again.parse({}, dumped)) return EXIT_FAILURE;
  const auto options = rollcall::read_tracker_options(again, {.broadcast_period = {}});
  if (!arrived || !options || options->broadcast_period.count() != 1500) return EXIT_FAILURE;
  self->println("all is well");
  return EXIT_SUCCESS;
}

CAF_MAIN(caf::id_block::rollcall)
