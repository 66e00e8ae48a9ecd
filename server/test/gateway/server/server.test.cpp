// A gateway in a program of its own, whose handlers are late, throw, or call the gateway.
#include "rollcall/gateway.hpp"
#include "rollcall/rollcall.hpp"
#include "test/gateway/server/page.hpp"
#include "test/support/catch.hpp"

#include <caf/all.hpp>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

using namespace std::chrono_literals;
using namespace rollcall::gateway;

namespace {

struct program {
  program() { options.origins = {"https://example.org"}; } // of `page`

  const std::string& start() {
    auto x = server::start(system, *guests, {}, options);
    REQUIRE(x);
    web = std::move(*x);
    return web->address();
  }
  caf::actor spawn_guest() {
    // Without an argument, CAF 0.17 dereferences a null pointer, which the sanitizer reports.
    return system.spawn([](int /*unused*/) -> caf::behavior { return {[](int) {}}; }, 0);
  }

  rollcall::config cfg;
  caf::actor_system system{cfg};
  rollcall::scoped_tracker guests{*rollcall::start_tracker(system, {}, {.name = "guests"})};
  gateway_options options;
  std::unique_ptr<server> web;
};

profiles avatars_of(const std::vector<std::string>& keys) {
  profiles found;
  for (const auto& key : keys) found[key] = {{"avatar", key + ".png"}};
  return found;
}

} // namespace

TEST_CASE("server: names that come late are shown all the same", "[gateway]") {
  program p;
  std::promise<std::function<void()>> asked; // for once only
  p.options.fetch_timeout = 1ms;
  p.options.fetch = [&](const std::vector<std::string>& keys, const auto& done) {
    asked.set_value([keys, done] { done(avatars_of(keys)); });
  };
  const auto& where = p.start();
  page ada(where, ""), bob(where, "");
  ada.push("room", "phx_join", R"({"key":"ada"})");
  CHECK(ada.hears({"presence_state", R"("ada")"}));
  asked.get_future().get()();
  CHECK(ada.hears({"presence_diff", "ada.png"}));
  bob.push("room", "phx_join", R"({"track":false})");
  CHECK(bob.hears({"presence_state", "ada.png"}));
}

TEST_CASE("server: names that come late each time do not cost a state each time", "[gateway]") {
  program p;
  std::mutex mutex;
  std::vector<std::function<void()>> asked;
  p.options.window = {200ms, 200ms, 10ms};
  p.options.fetch_timeout = 1ms;
  p.options.fetch = [&](const std::vector<std::string>& keys, const auto& done) {
    const std::lock_guard guard(mutex);
    asked.push_back([keys, done] { done(avatars_of(keys)); });
  };
  page ada(p.start(), "");
  const auto guest = p.spawn_guest();
  ada.push("room", "phx_join", R"({"track":false})");
  for (const std::string key : {"k0", "k1", "k2", "k3", "k4", "k5"}) {
    REQUIRE(p.guests->track(guest, "room", key));
    REQUIRE(ada.hears({('"' + key + '"').c_str()}));
    const std::lock_guard guard(mutex);
    for (const auto& answer : std::exchange(asked, {})) answer();
  }
  for (const auto* avatar : {"k0.png", "k5.png"}) CHECK(ada.hears({avatar}));
  const auto counters = p.web->metrics();
  const std::string name = "\nrollcall_gateway_states_encoded_total ";
  const auto at = counters.find(name);
  REQUIRE(at != std::string::npos);
  CHECK(std::stoi(counters.substr(at + name.size())) == 1);
  caf::anon_send_exit(guest, caf::exit_reason::user_shutdown);
}

TEST_CASE("server: a slow client gets what it missed, and no second state, while changes go on",
          "[gateway]") {
  program p;
  p.options.max_waiting_bytes = 65'536;
  p.options.window = {50ms, 50ms, 10ms};
  page slow(p.start(), "");
  const auto counter = [&](const std::string& name) {
    const auto all = p.web->metrics();
    const auto at = all.find("\n" + name + " ");
    REQUIRE(at != std::string::npos);
    return std::stoi(all.substr(at + name.size() + 2));
  };
  const auto guest = p.spawn_guest();
  std::vector<std::string> many(2000); // so that the changes are fewer than the members
  for (std::size_t i = 0; i < many.size(); ++i) many[i] = "m" + std::to_string(i);
  REQUIRE(p.guests->track_many(guest, "room", many));
  slow.push("room", "phx_join", R"({"track":false})");
  REQUIRE(slow.hears({"presence_state"}));
  const std::string text(60'000, 'x');
  int n = 0;
  while (counter("rollcall_gateway_resyncs_total") == 0) { // more than the kernel holds
    ++n;
    for (std::size_t i = 0; i < 10; ++i)
      REQUIRE(p.guests->update(guest, "room", many[i], {{"n", n}, {"text", text}}));
  }
  std::atomic<bool> over{false};
  std::thread others{[&] { // a change in each window
    for (int i = 0; !over; ++i) {
      (void)p.guests->update(guest, "room", "m99", {{"i", i}});
      std::this_thread::sleep_for(5ms);
    }
  }};
  const auto newest = "\"n\":" + std::to_string(n) + ",";
  CHECK(slow.hears({R"("m9")", newest.c_str()}));
  over = true;
  others.join();
  CHECK(counter("rollcall_gateway_states_encoded_total") == 1);
  caf::anon_send_exit(guest, caf::exit_reason::user_shutdown);
}

TEST_CASE("server: an application that cannot tell names is not asked for all each time",
          "[gateway]") {
  program p;
  std::atomic<std::size_t> asked{0};
  p.options.fetch = [&](const std::vector<std::string>& keys, const auto&) {
    asked += keys.size();
    throw std::runtime_error("no database");
  };
  page ada(p.start(), "");
  const auto guest = p.spawn_guest();
  std::vector<std::string> many(100);
  for (std::size_t i = 0; i < many.size(); ++i) many[i] = "m" + std::to_string(i);
  REQUIRE(p.guests->track_many(guest, "room", many));
  ada.push("room", "phx_join", R"({"track":false})");
  CHECK(ada.hears({R"("m99")"}));
  for (const std::string key : {"a", "b", "c", "d", "e", "f", "g", "h", "i", "j"}) {
    REQUIRE(p.guests->track(guest, "room", key));
    CHECK(ada.hears({"presence_diff", ('"' + key + '"').c_str()}));
  }
  CHECK(asked < 600); // more than 1,000 if all were asked for each time
  caf::anon_send_exit(guest, caf::exit_reason::user_shutdown);
}

TEST_CASE("server: people who came while a topic was too large have names", "[gateway]") {
  program p;
  p.options.max_listed = 5;
  p.options.fetch = [](const auto& keys, const auto& done) { done(avatars_of(keys)); };
  page ada(p.start(), "");
  ada.push("room", "phx_join", R"({"key":"ada"})");
  CHECK(ada.hears({"presence_state", "ada.png"}));
  const auto stay = p.spawn_guest(), go = p.spawn_guest();
  REQUIRE(p.guests->track_many(go, "room", {"a", "b", "c", "d", "e", "f"}));
  REQUIRE(p.guests->track_many(stay, "room", {"x", "y"}));
  CHECK(ada.hears({"presence_count", R"("count":9)"}));
  caf::anon_send_exit(go, caf::exit_reason::user_shutdown);
  CHECK(ada.hears({"presence_state", "ada.png", "x.png", "y.png"}));
  caf::anon_send_exit(stay, caf::exit_reason::user_shutdown);
}

TEST_CASE("server: what a handler throws is told once, and clients go on", "[gateway]") {
  program p;
  std::vector<std::string> told;
  p.options.warned = [&](const std::string& text) { told.push_back(text); };
  p.options.fetch_timeout = 1h;
  p.options.fetch = [](const auto&, const auto&) { throw std::runtime_error("no database"); };
  p.options.authorize = [](const credentials& who) -> decision {
    if (who.parameters.count("who") == 0) throw std::runtime_error("no name");
    return grant::all();
  };
  const auto& where = p.start();
  for (int i = 0; i < 3; ++i) CHECK_FALSE(page(where, "").connected());
  page ada(where, "who=ada"), bob(where, "who=bob");
  for (auto* x : {&ada, &bob}) {
    x->push("room", "phx_join", "{}");
    CHECK(x->hears({"presence_state"}));
  }
  p.web->stop();
  const auto count = [&](const char* what) {
    return std::count_if(told.begin(), told.end(),
                         [&](const std::string& x) { return x.contains(what); });
  };
  CHECK(count("`authorize` of the application threw an exception: no name") == 1);
  CHECK(count("`fetch` of the application threw an exception: no database") == 1);
}

TEST_CASE("server: its functions may be called by handlers, and by several threads", "[gateway]") {
  program p;
  std::atomic<bool> counted{false};
  p.options.events = [&](const request& x, const answer& to) {
    counted = p.web->metrics().contains("rollcall_gateway_connections");
    if (x.event == "close") p.web->stop();
    to.ok();
  };
  const auto& where = p.start();
  connection idle(where);
  idle.send("GET /health HTTP/1.1\r\nHost: " + where + "\r\n\r\n");
  idle.read(100);
  page ada(where, "");
  ada.push("room", "phx_join", "{}");
  CHECK(ada.hears({"phx_reply"}));
  ada.push("room", "close", "{}");
  ada.end();
  CHECK(counted);
  std::thread other([&] { p.web->stop(); });
  p.web->stop();
  other.join();
  idle.read(std::string::npos); // its connection has ended, though the object is still there
  CHECK(idle.ended());
}

TEST_CASE("server: times by which nobody could connect are refused", "[gateway]") {
  program p;
  for (auto* time : {&p.options.handshake_timeout, &p.options.idle_timeout}) {
    const auto usual = std::exchange(*time, 0ms);
    const auto x = server::start(p.system, *p.guests, {}, p.options);
    REQUIRE_FALSE(x);
    CHECK(rollcall::code_of(x.error()) == rollcall::errc::bad_option);
    *time = usual;
  }
}

TEST_CASE("server: the thread that has started it may outlive the actor system", "[gateway]") {
  std::promise<void> started, end;
  bool worked = false;
  std::thread caller;
  auto system_ended = std::async(std::launch::async, [&] {
    program p;
    caller = std::thread{[&] {
      if (auto x = server::start(p.system, *p.guests, {}, p.options)) {
        worked = true;
        p.web = std::move(*x);
      }
      started.set_value();
      end.get_future().wait();
    }};
    started.get_future().wait();
  });
  CHECK(system_ended.wait_for(1min) == std::future_status::ready);
  end.set_value();
  caller.join();
  CHECK(worked);
}
