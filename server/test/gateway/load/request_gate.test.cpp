// Which requests a starting gateway serves, and when.
#include "gateway/load/request_gate.hpp"

#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

namespace rig {

struct starting_gateway {
  explicit starting_gateway(const gateway_options& o = {}) : a{'a', {}, o, start_stage::alone} {}

  using kind = gated_request::kind;
  using key_need = gated_request::key_need;

  /// Returns the result and the time that the request has waited, such as "503 after 500".
  std::string ask(kind what, bool proxied, key_need keys = key_need::none) {
    std::string result;
    a.logic->gate.enter({what, proxied, keys},
                        [&](bool admitted) { result = admitted ? "ok" : "503"; });
    int waited = 0;
    for (; result.empty() && waited < 10'000; waited += 50) a.advance(50ms);
    return result + " after " + std::to_string(waited);
  }

  host a;
};

struct starting_with_tokens : starting_gateway {
  starting_with_tokens() : starting_gateway(options()) {}

  static gateway_options options() {
    gateway_options o;
    o.jwt_secret_file = "secret";
    return o;
  }
  void get_bans_of(const std::string& peer) {
    a.logic->banning.on_message(peer, msg::ban_changes{});
  }
};

TEST_CASE_METHOD(starting_with_tokens, "gate: users wait for the bans, and the backend does not") {
  CHECK(ask(kind::checked, true) == "503 after 8000");
  a.list_peers({{.name = "b", .node = "b", .open = false, .has_bans = true}});
  const auto stage = GENERATE(start_stage::linked, start_stage::synced, start_stage::complete);
  a.logic->on_start_progress(stage, true);
  CHECK(ask(kind::write, true) == (stage == start_stage::linked ? "ok after 500" : "ok after 0"));
  if (stage == start_stage::complete) CHECK(ask(kind::read, true) == "ok after 0");
  int admitted = 0;
  for (const auto what : {kind::session, kind::checked})
    a.logic->gate.enter({what}, [&](bool x) { admitted += x ? 1 : 0; });
  a.advance(4s);
  a.logic->on_start_progress(stage, true);
  CHECK(admitted == 0);
  SECTION("they arrive") { get_bans_of("b"); }
  SECTION("the peer hangs") { a.advance(1s); }
  a.logic->on_start_progress(std::max(stage, start_stage::synced), true);
  CHECK(admitted == 2);
}

TEST_CASE_METHOD(starting_gateway, "gate: without tokens, only the list of bans waits for them") {
  a.list_peers({{.name = "b", .node = "b", .has_bans = true}});
  a.logic->on_start_progress(start_stage::complete, true);
  CHECK(ask(kind::session, false) == "ok after 0");
  CHECK(ask(kind::checked, false) == "503 after 8000");
}

TEST_CASE_METHOD(starting_with_tokens, "gate: the bans of a ready peer suffice if a node hangs") {
  a.logic->on_start_progress(start_stage::linked, true);
  CHECK(ask(kind::session, false) == "503 after 8000");
  a.list_peers({{.name = "b", .node = "b", .has_bans = true}});
  a.logic->on_start_progress(start_stage::linked, true);
  CHECK(ask(kind::session, false) == "503 after 8000");
  a.logic->on_start_progress(start_stage::linked, true);
  CHECK(a.logic->gate.lacks_bans());
  get_bans_of("b");
  a.logic->on_start_progress(start_stage::linked, true);
  CHECK(ask(kind::session, false) == "ok after 0");
}

TEST_CASE_METHOD(starting_gateway, "gate: no read passes without the presences") {
  a.logic->on_start_progress(GENERATE(start_stage::alone, start_stage::linked, start_stage::synced),
                             true);
  CHECK(ask(kind::read, true) == "503 after 8000");
  a.list_peers({{"b", "b"}});
  CHECK(ask(kind::read, true) == "503 after 100");
  CHECK(ask(kind::read, false) == "503 after 8000");
  bool served = false;
  a.logic->gate.enter({}, [&](bool admitted) { served = admitted; });
  CHECK(a.announcements == 0);
  a.logic->on_start_progress(start_stage::complete, true);
  CHECK(served);
  CHECK(a.announcements == 1);
}

TEST_CASE_METHOD(starting_gateway, "gate: a client connects early only if it cannot go elsewhere") {
  CHECK(ask(kind::session, true) == "ok after 500");
  CHECK(ask(kind::session, true) == "ok after 0");
  a.logic->on_start_progress(start_stage::misconfigured, true);
  CHECK(ask(kind::session, true) == "503 after 100");
  a.logic->on_start_progress(GENERATE(start_stage::linked, start_stage::synced), true);
  a.list_peers(
      {{.name = "b", .node = "b", .open = false}, {.name = "c", .node = "c", .up = false}});
  CHECK(ask(kind::session, true) == "ok after 0");
  a.list_peers({{"b", "b"}});
  CHECK(ask(kind::session, true) == "503 after 100");
  CHECK(ask(kind::session, false) == "ok after 0");
}

TEST_CASE_METHOD(starting_gateway, "gate: missing keys stop only a client that may need them") {
  a.logic->on_start_progress(start_stage::complete, false);
  CHECK(ask(kind::session, false, key_need::certain) == "503 after 0");
  CHECK(ask(kind::session, true, key_need::possible) == "ok after 0");
  a.list_peers({{"b", "b"}});
  CHECK(ask(kind::session, true, key_need::possible) == "503 after 0");
  CHECK(ask(kind::session, false, key_need::possible) == "ok after 0");
  for (const auto what : {kind::read, kind::session, kind::write})
    CHECK(ask(what, true) == "ok after 0");
  CHECK(a.announcements == 0);
}

TEST_CASE_METHOD(starting_gateway,
                 "gate: a write that has waited does not pass at the first link") {
  bool served = false;
  a.logic->gate.enter({kind::write}, [&](bool admitted) { served = admitted; });
  a.advance(1s);
  a.logic->on_start_progress(start_stage::linked, true);
  CHECK_FALSE(served);
  a.logic->on_start_progress(start_stage::synced, true);
  CHECK(served);
}

TEST_CASE_METHOD(starting_gateway, "gate: a client that has connected early gets its lists later") {
  browser ada{a};
  ada.push("room", "phx_join", R"({"track":false})");
  ada.push("room", "presence_list");
  a.advance(1s);
  CHECK(ada.count("unavailable") == 1);
  CHECK(ada.count("presence") == 0);
  a.logic->on_start_progress(start_stage::complete, true);
  a.advance(1s);
  CHECK(ada.count("presence_state") == 1);
}

TEST_CASE_METHOD(starting_gateway, "gate: a gateway that reaches no peer sends its clients away") {
  const auto stage = GENERATE(start_stage::alone, start_stage::sole_seed, start_stage::linked);
  const browser ada{a};
  a.advance(7999ms);
  a.logic->on_start_progress(stage, true);
  CHECK_FALSE(ada.closed);
  a.advance(1ms);
  a.logic->on_start_progress(stage, true);
  CHECK(ada.closed == (stage == start_stage::alone));
  CHECK(ask(kind::session, false) == (ada.closed ? "503 after 0" : "ok after 0"));
  CHECK(ask(kind::read, true) == (ada.closed ? "503 after 100" : "503 after 8000"));
}

TEST_CASE_METHOD(starting_gateway, "gate: a sole seed has time to reach a peer that comes late") {
  const browser ada{a};
  a.logic->on_start_progress(start_stage::sole_seed, true);
  for (const bool is_cut_off : {false, true}) {
    a.advance(8s);
    a.logic->on_start_progress(start_stage::alone, true);
    CHECK(ada.closed == is_cut_off);
  }
}

TEST_CASE_METHOD(starting_gateway, "gate: nothing is served after the tracker has exited") {
  a.logic->on_start_progress(start_stage::complete, true);
  browser ada{a};
  ada.join("room");
  a.has_tracker = false;
  ada.push("room", "presence_list");
  CHECK(ada.count("unavailable") == 1);
  for (const auto what : {kind::read, kind::session, kind::write})
    CHECK(ask(what, false) == "503 after 0");
  a.logic->check_tracker();
  CHECK(ada.closed);
}

TEST_CASE_METHOD(starting_gateway, "gate: a write needs only the other gateways") {
  CHECK(ask(kind::write, true) == "503 after 8000");
  a.logic->on_start_progress(start_stage::linked, false);
  CHECK(ask(kind::write, true) == "ok after 500");
  a.logic->on_start_progress(start_stage::synced, false);
  CHECK(ask(kind::write, true) == "ok after 0");
}

TEST_CASE_METHOD(starting_gateway, "gate: a gateway that stops keeps no request waiting") {
  bool rejected = false;
  a.logic->gate.enter({}, [&](bool admitted) { rejected = !admitted; });
  a.logic->retire(true);
  CHECK(rejected);
}

} // namespace rig
