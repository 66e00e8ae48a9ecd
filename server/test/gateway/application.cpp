// An embedded gateway whose handlers ask the test that has started it (clients/application.mjs).
// It takes a few options and operations of `rollcall gateway`, so that the same harness drives it.
#include <caf/all.hpp>

#include <atomic>
#include <iostream>
#include <map>
#include <mutex>
#include <rollcall/gateway.hpp>
#include <rollcall/rollcall.hpp>
#include <rollcall/service.hpp>
#include <stdexcept>
#include <thread>

namespace {

using rollcall::meta;
using rollcall::meta_view;
namespace web = rollcall::gateway;

std::string text(meta_view x) { return std::string{x.as_string().value_or("")}; }

unsigned rights_in(meta_view names) {
  unsigned bits = 0;
  for (const auto x : names)
    bits = bits
           | (text(x.value) == "read"    ? web::right::read
              : text(x.value) == "track" ? web::right::track
                                         : web::right::broadcast);
  return bits;
}

web::grant grant_of(meta_view x) {
  web::grant result;
  if (x["subject"]) result.subject = text(x["subject"]);
  result.everything = x["everything"].as_bool().value_or(false);
  result.guest = x["guest"].as_bool().value_or(false);
  for (const auto [topic, names] : x["topics"]) result.topics.emplace_back(topic, rights_in(names));
  return result;
}

class test_link {
public:
  void print(const meta& x) {
    const std::lock_guard guard{mutex_};
    std::cout << x.to_json() << '\n' << std::flush;
  }
  /// Thread-safety: the gateway's thread only.
  void call(const char* handler, const meta& request, std::function<void(meta_view)> then) {
    {
      const std::lock_guard guard{mutex_};
      calls_[++last_call_] = std::move(then);
    }
    print({{"handler", handler}, {"call", last_call_}, {"request", request.to_value()}});
  }
  void on_result(meta_view x) {
    const std::lock_guard guard{mutex_};
    calls_.extract(x["call"].as_int().value_or(0)).mapped()(x["result"]);
  }

  /// Returns the result of `authorize`.
  web::grant grant() {
    const std::lock_guard guard{mutex_};
    return grant_;
  }
  void set_grant(web::grant x) {
    const std::lock_guard guard{mutex_};
    grant_ = std::move(x);
  }

  std::atomic<bool> handlers_throw{false};

private:
  std::mutex mutex_;
  std::map<std::int64_t, std::function<void(meta_view)>> calls_;
  std::int64_t last_call_ = 0;
  web::grant grant_ = web::grant::all();
};

web::gateway_options::handler asking(test_link& test, const char* handler) {
  return [&test, handler](const web::request& x, const web::answer& to) {
    if (test.handlers_throw) throw std::runtime_error{"no database"};
    const meta request{{"topic", x.topic},
                       {"event", x.event},
                       {"payload", x.payload.to_value()},
                       {"key", x.key},
                       {"claims", x.claims.to_value()},
                       {"user", to.user()},
                       {"isRenewal", to.is_renewal()},
                       {"byHttp", to.by_http()},
                       {"mayBroadcast", to.allows(web::right::broadcast)}};
    test.call(handler, request, [to](meta_view result) {
      if (text(result) == "pass") return to.pass();
      if (text(result) == "ok") return to.ok();
      if (result["admit"]) return to.admit(rights_in(result["admit"]));
      if (text(result) == "fail") return to.fail();
      if (!text(result).empty()) to.refuse(text(result));
    });
  };
}

struct ban_database {
  /// The result is empty if the query has failed.
  void is_banned(const std::string& user, std::function<void(std::optional<bool>)> done) const {
    test->call("isBanned", {{"user", user}},
               [done = std::move(done)](meta_view x) { done(x.as_bool()); });
  }
  test_link* test;
};

/// docs/web/embedding.md shows this handler.
void add_seats_and_bans(const rollcall::tracker& guests, ban_database db, web::gateway_options& o) {
  using web::answer, web::request, web::right;
  o.allow = {"read on * if role", "track on * if role=device"};
  o.joins = [guests, db](const request& who, const answer& to) {
    if (to.user().empty() || !to.allows(right::read)) return to.refuse("unauthorized");
    db.is_banned(to.user(), [guests, who, to](std::optional<bool> banned) {
      if (!banned.has_value()) return to.fail(); // The database is down.
      if (*banned) return to.refuse("banned");
      const bool wants_seat = to.by_http() ? to.allows(right::track) : !who.key.empty();
      const bool has_seat = to.is_renewal() || !guests.get_by_key(who.topic, to.user()).empty();
      if (wants_seat && !has_seat && guests.count_keys(who.topic) >= 4) return to.refuse("full");
      to.admit(right::read | right::track | right::broadcast);
    });
  };
}

/// docs/web/embedding.md describes these steps.
caf::error drain_at_signal(const rollcall::tracker* guests, web::server& server) {
  auto result = rollcall::wait_for_shutdown_signal(*guests);
  if (result) result = guests->drain(std::chrono::seconds{30});
  server.stop(); // It closes the connections, so it must follow the drain.
  return result ? caf::error{} : result.error();
}

void add_handler(const std::string& name, test_link& test, web::gateway_options& o) {
  if (name == "joins") o.joins = asking(test, "joins");
  if (name == "events") o.events = asking(test, "events");
  if (name == "departed")
    o.departed = [&test](std::uint64_t, std::string_view why) {
      test.call("departed", {{"why", why}}, [](meta_view) {});
    };
  if (name == "authorize")
    o.authorize = [&test](const web::credentials& who) -> web::decision {
      if (who.parameters.contains("throw")) throw std::runtime_error{who.parameters.at("throw")};
      return test.grant();
    };
  if (name == "fetch")
    o.fetch = [&test](const std::vector<std::string>& keys, const auto& done) {
      const std::vector<rollcall::meta_value> list(keys.begin(), keys.end());
      test.call("fetch", {{"keys", list}}, [done](meta_view names) {
        web::profiles found;
        for (const auto [key, value] : names) {
          auto& profile = found[std::string{key}];
          if (!text(value).empty()) profile = {{"name", text(value)}};
        }
        if (!found.empty()) done(found);
      });
    };
}

} // namespace

int main(int argc, char** argv) { // NOLINT(bugprone-exception-escape): the test then fails
  test_link test;
  rollcall::cluster_options cluster;
  web::gateway_options o;
  o.warned = [](const std::string& what) { std::cerr << what + "\n"; };
  bool has_bans = false;
  for (int i = 2; i + 1 < argc; ++i) {
    const std::string flag = argv[i], value = argv[i + 1];
    if (flag == "--name") cluster.node_name = value;
    if (flag == "--listen") cluster.listen = value;
    if (flag == "--seed") cluster.seeds.push_back(value);
    if (flag == "--http") o.http = value;
    if (flag == "--jwt-secret-file") o.jwt_secret_file = value;
    if (flag == "--allow") o.allow.push_back(value);
    if (flag == "--default-log") o.warned = nullptr;
    if (flag == "--event-sender") o.event_sender = true;
    if (flag == "--backend-event") o.backend_events.push_back(value);
    if (flag == "--reader-event") o.reader_events.push_back(value);
    if (flag == "--meta-claim") o.meta_claims.push_back(value);
    if (flag == "--join-rate") o.client.join_rate = std::stod(value);
    if (flag == "--update-rate") o.client.update_rate = std::stod(value);
    if (flag == "--max-listed") o.max_listed = std::stoul(value);
    if (flag == "--leave-grace") o.leave_grace = rollcall::millis{std::stoi(value)};
    if (flag == "--answer-timeout") o.answer_timeout = rollcall::millis{std::stoi(value)};
    if (flag == "--trusted-proxy") o.trusted_proxies.push_back(value);
    if (flag == "--handler" && value == "isBanned") has_bans = true;
    if (flag == "--handler") add_handler(value, test, o);
  }
  rollcall::config cfg;
  caf::actor_system system{cfg};
  const rollcall::scoped_node node{
      *rollcall::find_node(system.spawn<rollcall::node_impl>(cluster))};
  const rollcall::scoped_tracker users{
      *rollcall::start_tracker(system, {}, {.name = "users"}, *node)};
  if (has_bans) add_seats_and_bans(*users, {&test}, o);
  const auto started = web::server::start(system, *users, *node, o);
  if (!started) throw std::runtime_error{rollcall::render(started.error())};
  auto& server = **started;
  test.print({{"event", "ready"}, {"http", server.address()}, {"listen", cluster.listen}});
  std::vector<std::jthread> operations; // They may wait for the results of handlers.
  for (std::string line; std::getline(std::cin, line);) {
    const auto input = meta::from_json(line);
    if (input.view()["call"].as_int()) {
      test.on_result(input.view());
      continue;
    }
    operations.emplace_back([&server, &users, &test, input] {
      const auto x = input.view();
      caf::error why;
      if (text(x["op"]) == "throw") test.handlers_throw = x["on"].as_bool().value_or(false);
      if (text(x["op"]) == "drain") static_cast<void>((*users).drain(std::chrono::minutes{1}));
      if (text(x["op"]) == "catch_signals") rollcall::catch_shutdown_signals();
      if (text(x["op"]) == "drain_at_signal") why = drain_at_signal(&*users, server);
      if (text(x["op"]) == "stop") server.stop();
      if (text(x["op"]) == "dispatch")
        static_cast<void>(
            (*users).async(rollcall::dispatch_msg{text(x["topic"]), caf::make_message(0)}).get());
      if (text(x["op"]) == "authorize") test.set_grant(grant_of(x["grant"]));
      if (text(x["op"]) == "ban") why = server.ban(text(x["key"]), std::chrono::hours{1});
      if (text(x["op"]) == "disconnect") why = server.disconnect(text(x["key"]));
      if (text(x["op"]) == "broadcast")
        why = server.broadcast(text(x["topic"]), text(x["event"]), meta{x["payload"].to_value()});
      test.print({{"id", x["id"].to_value()}, {"ok", !why}});
    });
  }
}
