// A program of CAF's usual shape: it registers the types in CAF_MAIN, spawns, and returns. It must
// exit by itself, and not before its actor has.
#include <caf/exec_main.hpp>
#include <caf/io/middleman.hpp>

#include <cstdio>
#include <rollcall/rollcall.hpp>

namespace {

struct printer : rollcall::tracker_handler {
  void handle_diff(const rollcall::diff& changes) override {
    for (const auto& one : changes.front().joins) std::printf("%s has joined\n", one.key.c_str());
    for (const auto& one : changes.front().leaves) std::printf("%s has left\n", one.key.c_str());
  }
};

void visitor(caf::event_based_actor* self, const rollcall::tracker_actor& lobby) {
  rollcall::send_request(self, lobby, rollcall::track_msg{self->address(), "room", "ada"},
                         caf::infinite)
      .then([](const rollcall::track_reply&) {});
}

void caf_main(caf::actor_system& system) {
  const auto node = system.spawn<rollcall::node_impl>(rollcall::cluster_options{.node_name = "a"});
  system.spawn(visitor, system.spawn<rollcall::tracker_impl>(rollcall::make_handler<printer>(),
                                                             rollcall::tracker_options{}, node));
}

} // namespace

CAF_MAIN(caf::id_block::rollcall, caf::io::middleman)
