// A gateway as a guest in the process of an application: exceptions, descriptors, restarts, exit.
#include "gateway/server_access.hpp"
#include "rollcall/gateway.hpp"
#include "rollcall/rollcall.hpp"
#include "test/gateway/server/page.hpp"
#include "test/support/catch.hpp"

#include <caf/all.hpp>

#include <atomic>
#include <cstdlib>
#include <fcntl.h>
#include <filesystem>
#include <future>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace {

namespace web = rollcall::gateway;

struct host_program {
  host_program() {
    options.origins = {"https://example.org"}; // of `page`
    options.warned = [this](const std::string& text) {
      const std::lock_guard guard(mutex);
      warnings += text + "\n";
      throw 1;
    };
  }

  const std::string& start() {
    auto x = web::server::start(system, *guests, {}, options);
    REQUIRE(x);
    server = std::move(*x);
    return server->address();
  }

  rollcall::config cfg;
  caf::actor_system system{cfg};
  rollcall::scoped_tracker guests{*rollcall::start_tracker(system, {}, {.name = "guests"})};
  web::gateway_options options;
  std::mutex mutex;
  std::string warnings;
  std::unique_ptr<web::server> server;
};

/// Returns the sockets of this process that are bound to the address.
std::vector<int> sockets_at(const std::string& address) {
  const auto port = std::stoi(address.substr(address.find(':') + 1));
  std::vector<int> found;
  for (int fd = 0; fd < 1024; ++fd) {
    sockaddr_in own{};
    socklen_t size = sizeof own;
    if (::getsockname(fd, reinterpret_cast<sockaddr*>(&own), &size) == 0
        && own.sin_family == AF_INET && ntohs(own.sin_port) == port)
      found.push_back(fd);
  }
  return found;
}

} // namespace

TEST_CASE_METHOD(host_program, "embedded: every handler may throw anything", "[gateway]") {
  const auto error = caf::make_error(caf::sec::runtime_error);
  options.authorize = [&](const web::credentials& who) -> web::decision {
    if (who.parameters.contains("throw")) throw caf::error{error};
    return web::grant::all();
  };
  options.unready = [&]() -> std::string { throw caf::error{error}; };
  options.more_metrics = [&]() -> std::string { throw caf::error{error}; };
  options.joins = [&](const web::request& x, const web::answer& to) {
    if (x.topic == "bad") throw caf::error{error};
    to.pass();
  };
  options.events = [&](const web::request&, const web::answer&) { throw caf::error{error}; };
  options.fetch = [&](const auto&, const auto&) { throw caf::error{error}; };
  options.departed = [&](std::uint64_t, std::string_view) { throw caf::error{error}; };
  const auto& where = start();
  CHECK_FALSE(page(where, "throw=1").connected());
  CHECK(get(where, "/ready").contains(" 503 "));
  CHECK(get(where, "/metrics").contains("# more_metrics has thrown"));
  page ada(where, "");
  ada.push("bad", "phx_join", "{}");
  CHECK(ada.hears({R"("bad")", "internal"}));
  ada.push("room", "phx_join", R"({"key":"ada"})");
  CHECK(ada.hears({"presence_state", "ada"}));
  ada.push("room", "hello", "{}");
  CHECK(ada.hears({R"("room")", "internal"}));
  server->stop();
  for (const std::string name : {"authorize", "unready", "joins", "events", "fetch", "departed"}) {
    INFO(name);
    CHECK(warnings.contains("`" + name + "` of the application threw"));
  }
}

TEST_CASE_METHOD(host_program, "embedded: handlers get the claims that authorize has set",
                 "[gateway]") {
  options.authorize = [](const web::credentials&) -> web::decision {
    web::grant x;
    x.topics = {{"room", web::right::read | web::right::track | web::right::broadcast}};
    x.claims = {{"role", "staff"}};
    return x;
  };
  options.joins = [](const web::request& x, const web::answer& to) { to.ok(x.claims); };
  page ada(start(), "");
  ada.push("room", "phx_join", "{}");
  CHECK(ada.hears({"phx_reply", R"("role":"staff")"}));
}

TEST_CASE_METHOD(host_program, "embedded: senders and claims in metas work with handlers",
                 "[gateway]") {
  options.authorize = [](const web::credentials&) -> web::decision {
    auto x = web::grant::all();
    x.claims = {{"role", "staff"}};
    return x;
  };
  options.events = [](const web::request& x, const web::answer& to) {
    to.broadcast("news", x.payload);
    to.pass();
  };
  options.client.echo_events = options.event_sender = true;
  options.backend_events = {"news"};
  options.meta_claims = {"role"};
  page ada(start(), "");
  ada.push("room", "phx_join", R"({"key":"ada","meta":{"role":"admin"}})");
  CHECK(ada.hears({"presence_state", R"("role":"staff")"}));
  ada.push("room", "news", "{}");
  CHECK(ada.hears({"unauthorized", "--backend-event"})); // although it has all permissions
  ada.push("room", "hello", "{}");
  CHECK(ada.hears({R"("news",{"phx_sender":{"backend":true}})"}));
  CHECK(ada.hears({R"("hello",{"phx_sender":{"key":"ada"}})"}));
  CHECK(server->missing_keys().empty());

  options.jwt_secret_file = "secret";
  options.allow = {"read on *"};
  const auto both = web::server::start(system, *guests, {}, options);
  REQUIRE_FALSE(both);
  CHECK(rollcall::render(both.error()).contains("no effect with `authorize`"));
}

TEST_CASE_METHOD(host_program,
                 "embedded: whoever joins during a fetch is never shown without a profile",
                 "[gateway]") {
  std::promise<std::function<void()>> first;
  bool asked = false;
  options.fetch_timeout = std::chrono::hours{1};
  options.fetch = [&](const std::vector<std::string>& keys, const auto& done) {
    web::profiles found;
    for (const auto& key : keys) found[key] = {{"name", "checked"}};
    if (std::exchange(asked, true)) return done(found);
    first.set_value([done, found] { done(found); });
  };
  page ada(start(), ""), eve(server->address(), "");
  ada.push("room", "phx_join", R"({"key":"ada"})");
  const auto finish = first.get_future().get();
  eve.push("room", "phx_join", R"({"key":"eve","meta":{"name":"boss"}})");
  REQUIRE(eve.hears({"phx_reply"}));
  finish();
  CHECK(ada.hears({R"("eve":{"metas":[{"name":"checked")"}));
  server->stop();
  CHECK_FALSE(ada.hears({"boss"}));
}

TEST_CASE_METHOD(host_program, "embedded: child processes inherit no socket of the gateway",
                 "[gateway]") {
  page ada(start(), "");
  const auto sockets = sockets_at(server->address());
  CHECK(sockets.size() == 2);
  for (const auto fd : sockets) CHECK((::fcntl(fd, F_GETFD) & FD_CLOEXEC) != 0);
}

TEST_CASE_METHOD(host_program, "embedded: two threads may each restart a gateway", "[gateway]") {
  std::atomic<int> failures{0};
  const auto restart = [&] {
    for (int i = 0; i < 25; ++i)
      if (!web::server::start(system, *guests, {}, {})) ++failures;
  };
  std::thread other{restart};
  restart();
  other.join();
  CHECK(failures == 0);
}

TEST_CASE_METHOD(host_program, "embedded: a stopped gateway says so", "[gateway]") {
  page ada(start(), "");
  ada.push("room", "phx_join", R"({"track":false})");
  REQUIRE(ada.hears({"presence_state"}));
  REQUIRE(guests->track_lease("room", "pump", {}, std::chrono::minutes{1}));
  REQUIRE(ada.hears({"presence_diff", "pump"}));
  server->stop();
  CHECK(rollcall::code_of(server->broadcast("room", "news", {})) == rollcall::errc::shutting_down);
  CHECK(rollcall::code_of(server->disconnect("ada")) == rollcall::errc::shutting_down);
}

TEST_CASE_METHOD(host_program, "embedded: a stop serves all connections that wait at its port",
                 "[gateway]") {
  std::promise<void> blocked, queued;
  options.unready = [&] {
    blocked.set_value();
    queued.get_future().wait();
    server->stop();
    return std::string{};
  };
  sockaddr address{};
  socklen_t size = sizeof address;
  REQUIRE(::getsockname(sockets_at(start()).at(0), &address, &size) == 0);
  const std::jthread probe{[this] { get(server->address(), "/ready"); }};
  blocked.get_future().wait();
  constexpr std::string_view request = "GET /api/topics/room HTTP/1.0\r\nHost: localhost\r\n\r\n";
  std::vector<int> clients(64);
  for (auto& fd : clients) {
    fd = ::socket(AF_INET, SOCK_STREAM, 0);
    CHECK(::connect(fd, &address, size) == 0);
    CHECK(::send(fd, request.data(), request.size(), 0) > 0);
  }
  queued.set_value();
  for (const auto fd : clients) {
    std::string status(12, ' ');
    ::recv(fd, status.data(), status.size(), MSG_WAITALL);
    CHECK(status == "HTTP/1.0 200");
    ::close(fd);
  }
}

TEST_CASE_METHOD(host_program, "embedded: a tracker of another actor system is rejected",
                 "[gateway]") {
  caf::actor_system other{cfg};
  const auto x = web::server::start(other, *guests, {}, options);
  REQUIRE_FALSE(x);
  CHECK(rollcall::code_of(x.error()) == rollcall::errc::other_system);
}

TEST_CASE_METHOD(host_program, "embedded: a drain turns /ready off, and moves the clients",
                 "[gateway]") {
  page ada(start(), "");
  ada.push("room", "phx_join", R"({"key":"ada"})");
  REQUIRE(ada.hears({"presence_state"}));
  REQUIRE(guests->drain(std::chrono::minutes{1}));
  CHECK(get(server->address(), "/ready").contains("the node is draining"));
  CHECK(get(server->address(), "/health").contains(" 200 "));
  ada.end();
  CHECK_FALSE(page(server->address(), "").connected());
  CHECK(guests->count("room") == 1);
}

// The handlers of OpenSSL run as late as this test's, and free what a handshake uses.
TEST_CASE_METHOD(host_program, "embedded: exit() halts the gateway while clients connect",
                 "[.exit]") {
  static std::atomic<int> admitted{0};
  REQUIRE(std::atexit([] {
            const int before = admitted;
            std::this_thread::sleep_for(std::chrono::milliseconds{300});
            std::_Exit(admitted == before ? 0 : 1);
          })
          == 0);
  options.authorize = [](const web::credentials&) -> web::decision {
    ++admitted;
    return web::grant::all();
  };
  std::thread{[where = start()] {
    while (page(where, "").connected()) {
    }
  }}.detach();
  while (admitted < 10) std::this_thread::yield();
  std::exit(2); // NOLINT(concurrency-mt-unsafe): this is what is tested
}

TEST_CASE_METHOD(host_program,
                 "embedded: broadcast waits for a gateway that is behind, and loses nothing",
                 "[gateway]") {
  std::promise<void> blocked, go_on;
  options.events = [&](const web::request&, const web::answer& to) {
    blocked.set_value();
    go_on.get_future().wait();
    to.ok();
  };
  options.max_waiting_bytes = std::size_t{64} << 20;
  page ada(start(), "");
  ada.push("room", "phx_join", R"({"key":"ada"})");
  REQUIRE(ada.hears({"presence_state"}));
  ada.push("room", "block", "{}");
  blocked.get_future().wait();

  const std::string text(10'000, 'x');
  int accepted = 0;
  const auto send = [&] {
    const auto error = server->broadcast("room", "news", {{"n", accepted}, {"text", text}});
    if (!error) ++accepted;
    return rollcall::code_of(error);
  };
  auto result = rollcall::errc::none;
  while (result == rollcall::errc::none && accepted < 100) result = send();
  go_on.set_value();
  CHECK(result == rollcall::errc::limit_reached);
  CHECK(accepted == 26);
  while (accepted < 200) send();

  // A removal comes after the events that were accepted before it.
  CHECK(!server->remove("room", "ada"));
  CHECK(rollcall::code_of(server->remove("room", "")) == rollcall::errc::bad_key);
  REQUIRE(ada.hears({"phx_close"}));
  CHECK(server->metrics().contains("rollcall_gateway_broadcasts_total 200\n"));
  server->stop();
  for (int n = 0; n < 200; ++n) REQUIRE(ada.hears({("\"n\":" + std::to_string(n) + ",").c_str()}));
}

TEST_CASE_METHOD(host_program, "embedded: a disconnect may hold a lock that a handler takes",
                 "[gateway]") {
  std::mutex users;
  std::atomic<bool> has_departed{false};
  options.departed = [&](std::uint64_t, std::string_view) {
    const std::lock_guard guard(users);
    has_departed = true;
  };
  page ada(start(), "");
  ada.push("room", "phx_join", R"({"key":"ada"})");
  REQUIRE(ada.hears({"presence_state", "ada"}));
  {
    // If each call waited for the gateway until a timeout, this would take hours.
    const std::lock_guard guard(users);
    for (int i = 0; i < 1000; ++i) REQUIRE(!server->disconnect("ada"));
  }
  CHECK(ada.hears({"phx_close"}));
  server->stop();
  CHECK(has_departed);
}

TEST_CASE_METHOD(host_program, "embedded: a gateway whose tracker has exited sends everybody away",
                 "[gateway]") {
  const auto& where = start();
  page ada(where, "");
  ada.push("room", "phx_join", R"({"key":"ada"})");
  REQUIRE(ada.hears({"presence_state", "ada"}));
  caf::anon_send_exit(guests->as_actor(), caf::exit_reason::kill);
  ada.end();
  for (const auto* path : {"/ready", "/api/topics/room", "/socket/longpoll"}) {
    const auto response = get(where, path);
    CHECK(response.contains(" 503 "));
    CHECK(response.contains("the tracker has exited"));
  }
  server->stop();
  CHECK(warnings.contains("the tracker has exited"));
}

TEST_CASE_METHOD(host_program, "embedded: a gateway whose actor has died sends everybody away",
                 "[gateway]") {
  const auto which = GENERATE(std::size_t{0}, std::size_t{1});
  const auto& where = start();
  page ada(where, "");
  ada.push("room", "phx_join", R"({"key":"ada"})");
  REQUIRE(ada.hears({"presence_state", "ada"}));
  caf::anon_send_exit(web::server_access::actors_of(*server).at(which), caf::exit_reason::kill);
  ada.end();
  for (const auto* path : {"/health", "/ready", "/api/topics/room", "/socket/longpoll"})
    CHECK(get(where, path).contains(" 503 "));
  CHECK(server->missing_presences() == "an actor of the gateway has died");
  server->stop();
  CHECK(warnings.contains("has died"));
}

TEST_CASE_METHOD(host_program, "embedded: the gateway's actors ignore stray messages and errors",
                 "[gateway]") {
  start();
  const caf::scoped_actor self{system};
  for (const auto& x : web::server_access::actors_of(*server)) {
    rollcall::compat::anon_send(x, caf::make_error(caf::sec::runtime_error));
    rollcall::compat::anon_send(x, 1.5);
    rollcall::compat::request(self.ptr(), x, caf::infinite, 1.5)
        .receive([] {}, [](const caf::error& why) { FAIL_CHECK(rollcall::render(why)); });
  }
}

TEST_CASE_METHOD(host_program, "embedded: a ban closes her channel, and holds until it is lifted",
                 "[gateway]") {
  using namespace std::chrono_literals;
  options.state_directory = std::filesystem::temp_directory_path() / "rollcall-state-XXXXXX";
  REQUIRE(::mkdtemp(options.state_directory.data()) != nullptr);
  const auto& where = start();
  const auto joins = [](const std::string& at, const char* result) {
    page tab(at, "");
    tab.push("room", "phx_join", R"({"key":"ada"})");
    return tab.hears({"phx_reply", result});
  };
  page ada(where, "");
  ada.push("room", "phx_join", R"({"key":"ada"})");
  REQUIRE(ada.hears({"presence_state"}));
  CHECK_FALSE(server->ban("room", "ada", 1h));
  CHECK(ada.hears({"phx_close", R"("reason":"banned")"}));
  CHECK(joins(where, "banned"));
  CHECK_FALSE(server->unban("room", "ada"));
  CHECK_FALSE(server->ban("bob", 1h));
  CHECK_FALSE(server->ban("eve", 1h));
  CHECK_FALSE(server->unban("eve"));
  CHECK(server->metrics().contains("\nrollcall_gateway_bans 1\n"));
  CHECK(joins(where, R"("ok")"));
  CHECK(rollcall::code_of(server->ban("ada", 25h)) == rollcall::errc::bad_option);
  CHECK(rollcall::code_of(server->ban("room:*", "ada", 1h)) == rollcall::errc::bad_topic);
  CHECK(rollcall::code_of(server->unban("")) == rollcall::errc::bad_key);
  server->stop();
  CHECK(rollcall::code_of(server->ban("ada", 1h)) == rollcall::errc::shutting_down);
  server.reset();
  start(); // The stop has waited for the file.
  CHECK(server->metrics().contains("\nrollcall_gateway_bans 1\n"));
  server.reset();
  std::filesystem::remove_all(options.state_directory);
}

TEST_CASE_METHOD(host_program, "embedded: keys and topics that are not UTF-8 stay different",
                 "[gateway]") {
  const caf::scoped_actor self{system};
  // The last name is valid, and looks like the spelling of a byte that sorts before it.
  const std::string mark = "\xEF\xBF\xBD",
                    names[] = {"m\xF6ller", "m\xFCller", "\x80", mark + "81"};
  for (const auto& x : names) {
    REQUIRE(guests->track(caf::actor_cast<caf::actor>(self), "room", x));
    REQUIRE(guests->track(caf::actor_cast<caf::actor>(self), x, "ada"));
  }
  options.authorize = [&](const web::credentials&) -> web::decision {
    auto x = web::grant::all();
    x.subject = names[0];
    return x;
  };
  const auto& where = start();
  const std::string spelled[] = {"m" + mark + "f6ller", "m" + mark + "fcller", mark + "80",
                                 names[3]};
  for (const std::string path : {"/api/topics/room", "/api/topics"}) {
    std::string all, after;
    for (int pages = 0; !all.contains(R"("next":null)"); ++pages) {
      REQUIRE(pages < 10);
      const auto response = get(where, (path + "?limit=1&after=").append(after));
      const auto next = response.rfind(R"("next":)");
      all += response.substr(0, next + 11);
      after = response.substr(next + 8, response.rfind('"') - next - 8);
    }
    for (const auto& x : spelled) CHECK(all.contains('"' + x + '"'));
  }
  page tab(where, "");
  tab.push("room", "phx_join", "{}");
  CHECK(tab.hears({"presence_state", spelled[0].c_str(), spelled[1].c_str(), spelled[2].c_str()}));
  tab.push("room", "presence_list", R"({"limit":1,"after":")" + spelled[0] + "\"}");
  CHECK(tab.hears({"phx_reply", (R"("next":")" + spelled[1]).c_str()}));
  const auto from_json = [] { return web::server_access::task{}; };
  CHECK_FALSE(web::server_access::expel(*server, "room", spelled[0], from_json));
  CHECK(tab.hears({"phx_close"}));
}

TEST_CASE_METHOD(host_program, "embedded: the size of a room does not limit the number of gateways",
                 "[gateway]") {
  const rollcall::scoped_tracker booths{*rollcall::start_tracker(
      system, {}, {.name = "booths", .limits = {.max_presences_per_topic = 1}})};
  const auto first = web::server::start(system, *booths, {}, options);
  const auto second = web::server::start(system, *booths, {}, options);
  CHECK((first && second));
}
