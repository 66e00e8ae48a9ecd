// An embedded gateway: rules, guests, senders of events, and removing a user from a topic.
#include "../../0.1.0/library/check.hpp"
#include "../../0.3.0/library/page.hpp"

#include <caf/all.hpp>

#include <fstream>
#include <rollcall/gateway.hpp>
#include <rollcall/rollcall.hpp>

namespace gateway = rollcall::gateway;
using gateway::right;

namespace {

void grants() {
  gateway::grant x;
  x.topics = {{"room:*", right::read | right::track | right::broadcast},
              {"*", right::backend | 0U}};
  x.literal_topics = {{"star*", right::read | right::track}};
  CHECK(!x.guest && x.allows("room:1", right::broadcast) && x.allows("*", right::backend));
  CHECK(x.allows("star*", right::read) && !x.allows("stars", right::read));
}

void guests(caf::actor_system& system, const rollcall::tracker& tracker) {
  std::ofstream{"secret"} << "a secret of at least thirty-two bytes";
  std::atomic<std::uint64_t> departed{0};
  gateway::gateway_options o;
  o.origins = {"https://example.org"}; // of the page
  o.handshake_timeout = o.idle_timeout = o.send_timeout = patience;
  o.jwt_secret_file = "secret";
  o.jwt_issuers = {"https://id.example.org"};
  o.allow = {"read, track, broadcast on hall for guests"};
  o.event_sender = true;
  o.backend_events = {"news"};
  o.meta_claims = {"role"};
  o.departed = [&](std::uint64_t actor, std::string_view reason) {
    CHECK(!reason.empty());
    departed = actor;
  };
  const auto web = must(gateway::server::start(system, tracker, {}, o));
  const std::optional<std::chrono::sys_seconds> expiry = web->certificate_expiry();
  CHECK(!expiry && web->missing_keys().empty());

  page guest(web->address(), "name=guest");
  guest.push("hall", "phx_join", R"({"meta":{"role":"admin"}})");
  CHECK(guest.hears({"phx_reply", R"("status":"ok")"}));
  until("the guest is listed", [&] { return tracker.count("hall") == 1; });
  const auto listed = tracker.list("hall").to_vector().at(0);
  CHECK(listed.key.starts_with("guest:") && !listed.meta.view()["role"]);
  guest.push("hall", "news", "{}");
  CHECK(guest.hears({"phx_reply", "unauthorized"}));
  CHECK(!web->broadcast("hall", "news", {{"text", "tea"}}));
  CHECK(guest.hears({R"("phx_sender":{"backend":true})"}));
  CHECK(!web->remove("hall", listed.key));
  until("the guest has left", [&] { return tracker.count("hall") == 0; });
  CHECK(departed == listed.who.actor);
  web->stop();
}

void key_url(caf::actor_system& system, const rollcall::tracker& tracker) {
  gateway::gateway_options o;
  o.jwt_key_url = "no URL";
  o.jwt_ca_file = "no-such-file.pem";
  CHECK(!gateway::server::start(system, tracker, {}, o));
}

} // namespace

int main() {
  rollcall::config cfg;
  caf::actor_system system{cfg};
  const rollcall::scoped_tracker tracker{
      must(rollcall::start_tracker(system, {}, {.name = "guests"}))};
  grants();
  guests(system, *tracker);
  key_url(system, *tracker);
  return failures == 0 ? 0 : 1;
}
