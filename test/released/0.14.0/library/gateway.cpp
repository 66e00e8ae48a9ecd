// A gateway whose handler asks what a client may do, and how it is connected.
#include "../../0.1.0/library/check.hpp"
#include "../../0.3.0/library/page.hpp"

#include <caf/all.hpp>

#include <rollcall/gateway.hpp>
#include <rollcall/rollcall.hpp>

namespace gateway = rollcall::gateway;
using gateway::right;

int main() {
  const gateway::answer made{[](const auto& /*outcome*/) {}, nullptr,
                             static_cast<unsigned>(right::track), true};
  CHECK(made.by_http() && made.allows(right::track) && !made.allows(right::read));

  rollcall::config cfg;
  caf::actor_system system{cfg};
  const rollcall::scoped_tracker guests{
      must(rollcall::start_tracker(system, {}, {.name = "guests"}))};
  gateway::gateway_options options;
  options.http = "127.0.0.1:0";
  options.origins = {"https://example.org"};
  options.handshake_timeout = options.answer_timeout = patience;
  options.authorize = [](const gateway::credentials& /*who*/) -> gateway::decision {
    gateway::grant reader;
    reader.subject = "ada";
    reader.topics = {{"hall", static_cast<unsigned>(right::read)}};
    return reader;
  };
  options.joins = [](const gateway::request& join, const gateway::answer& to) {
    CHECK(to.allows(right::read) == (join.topic == "hall") && !to.allows(right::broadcast));
    to.refuse(to.by_http() ? "by_http" : "by_socket");
  };
  const auto web = must(gateway::server::start(system, *guests, {}, options));
  for (const auto* topic : {"hall", "office"}) {
    page ada{web->address(), "name=ada"};
    ada.push(topic, "phx_join", "{}");
    CHECK(ada.hears({"phx_reply", "by_socket"}));
  }
  CHECK(get(web->address(), "/api/topics/hall").find("by_http") != std::string::npos);
  web->stop();
  return failures;
}
