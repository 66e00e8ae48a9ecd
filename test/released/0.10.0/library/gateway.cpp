// An embedded gateway says why it sends no lists yet.
#include "../../0.1.0/library/check.hpp"
#include "../../0.3.0/library/page.hpp"

#include <caf/all.hpp>

#include <rollcall/gateway.hpp>
#include <rollcall/rollcall.hpp>

int main() {
  rollcall::config first_config;
  rollcall::config second_config;
  caf::actor_system first{first_config};
  caf::actor_system second{second_config};
  const rollcall::tracker_options options{.broadcast_period = rollcall::millis{100},
                                          .down_period = patience};
  const rollcall::scoped_node a{must(rollcall::start_cluster(first, {.node_name = "a"}))};
  const auto there = must(rollcall::start_tracker(first, {}, options, *a)).with_timeout(patience);
  must(there.track_lease("hall", "lamp", {}, patience));
  must(a->block("b"));

  const rollcall::scoped_node b{
      must(rollcall::start_cluster(second, {.node_name = "b", .seeds = {a->listen()}}))};
  const auto here = must(rollcall::start_tracker(second, {}, options, *b));
  rollcall::gateway::gateway_options web_options;
  CHECK(web_options.max_header_bytes >= 48 * 1024);
  web_options.origins = {"https://example.org"}; // of the page
  web_options.handshake_timeout = web_options.idle_timeout = web_options.send_timeout = patience;
  const auto web = must(rollcall::gateway::server::start(second, here, *b, web_options));
  CHECK(!web->missing_presences().empty());

  must(a->unblock("b"));
  until("nothing is missing", [&] { return web->missing_presences().empty(); });
  CHECK(here.count("hall") == 1);
  page ada(web->address(), "name=ada");
  ada.push("hall", "phx_join", "{}");
  CHECK(ada.hears({"presence_state", "lamp"}));
  web->stop();
  return failures == 0 ? 0 : 1;
}
