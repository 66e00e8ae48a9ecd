// A gateway whose handler takes one ticket for each admission, and looks up bans in a database that
// goes down.
#include "../../0.1.0/library/check.hpp"
#include "../../0.3.0/library/page.hpp"

#include <caf/all.hpp>

#include <map>
#include <rollcall/gateway.hpp>
#include <rollcall/rollcall.hpp>

namespace gateway = rollcall::gateway;

namespace {

struct box_office {
  std::atomic<bool> is_down{false};
  std::atomic<bool> bans_ada{false};
  std::atomic<int> renewals{0};
  std::map<std::string, int> tickets{{"ada", 1}, {"bob", 2}};

  void decide(const gateway::answer& to) {
    if (is_down) return to.fail();
    if (to.user() == "ada" && bans_ada) return to.refuse("banned");
    if (!to.is_renewal() && tickets[to.user()]-- <= 0) return to.refuse("no_ticket");
    to.pass();
    if (to.is_renewal()) ++renewals;
  }
};

/// A token is the user's name, a dash, and a further topic that it allows.
gateway::decision authorize(const gateway::credentials& who) {
  constexpr auto rights =
      static_cast<unsigned>(gateway::right::read) | static_cast<unsigned>(gateway::right::track);
  gateway::grant user;
  user.subject = who.token.substr(0, who.token.find('-'));
  user.topics = {{"hall", rights}, {who.token, rights}};
  return user;
}

bool has(const std::string& text, const char* part) { return text.find(part) != std::string::npos; }

void keep_a_lease(const std::string& address, box_office& office, const rollcall::tracker& guests) {
  const auto ask = [&](const std::string& request) {
    connection to{address};
    to.send(request + " HTTP/1.1\r\nHost: " + address
            + "\r\nAuthorization: Bearer ada-1\r\nConnection: close\r\n"
              "Content-Type: application/json\r\nContent-Length: 14\r\n\r\n{\"ttl\":\"600s\"}");
    return to.read(std::string::npos);
  };
  const std::string create = "POST /api/topics/hall/presences";
  office.is_down = true;
  const auto failed = ask(create);
  CHECK(has(failed, " 503 ") && has(failed, "unavailable") && guests.count("hall") == 0);
  office.is_down = false;
  const auto created = ask(create);
  if (!CHECK(has(created, " 201 "))) return;
  const std::string field = R"("lease":")";
  const auto from = created.find(field) + field.size();
  const auto renew = "PUT /api/leases/" + created.substr(from, created.find('"', from) - from);
  CHECK(has(ask(renew), " 200 ") && has(ask(create), "no_ticket"));
  office.is_down = true;
  CHECK(has(ask(renew), " 503 ") && guests.count("hall") == 1);
  office.is_down = false;
  CHECK(has(ask(renew), " 200 "));
  office.bans_ada = true;
  CHECK(has(ask(renew), "banned"));
}

void keep_a_channel(const std::string& address, box_office& office) {
  page listener{address, "token=ada-1"};
  listener.push("hall", "phx_join", R"({"track":false})");
  CHECK(listener.hears({"phx_reply", "banned"}));

  office.renewals = 0;
  page bob{address, "token=bob-1"};
  bob.push("hall", "phx_join", "{}");
  CHECK(bob.hears({"presence_state"}));
  bob.push("hall", "access_token", R"({"access_token":"bob-2"})");
  until("the renewal", [&] { return office.renewals == 1; });
  office.is_down = true;
  bob.push("hall", "access_token", R"({"access_token":"bob-3"})");
  CHECK(bob.hears({"phx_error", "unavailable"}));
  office.is_down = false;
  bob.push("hall", "phx_join", "{}");
  CHECK(bob.hears({R"("4","hall","phx_reply")", R"("ok")"}));
}

} // namespace

int main() {
  std::string reasons;
  const gateway::answer made{
      [&](const auto& outcome) { reasons += outcome.reason; }, nullptr, 0, false, "ada", true};
  made.fail();
  made.refuse("late");
  CHECK(made.user() == "ada" && made.is_renewal() && reasons == "unavailable");

  box_office office;
  rollcall::config cfg;
  caf::actor_system system{cfg};
  const rollcall::scoped_tracker guests{
      must(rollcall::start_tracker(system, {}, {.name = "guests"}))};
  gateway::gateway_options options;
  options.http = "127.0.0.1:0";
  options.origins = {"https://example.org"};
  options.handshake_timeout = options.answer_timeout = patience;
  options.authorize = authorize;
  options.joins = [&](const auto& /*join*/, const gateway::answer& to) { office.decide(to); };
  const auto web = must(gateway::server::start(system, *guests, {}, options));
  keep_a_lease(web->address(), office, *guests);
  keep_a_channel(web->address(), office);
  web->stop();
  return failures;
}
