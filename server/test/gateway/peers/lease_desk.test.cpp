// The leases of users, and handovers that fail. server/sim/gateway checks those that succeed.
#include "gateway/peers/lease_desk.hpp"

#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

#include <boost/json/parse.hpp>

namespace rig {

struct lease_clients {
  void create(host& at, const std::string& user, const std::string& topic, bool backend = false) {
    grant rights;
    rights.subject = user;
    rights.topics = {{"*", right::read | right::track}};
    at.logic->leases->create(topic, R"({"ttl":"1h","key":")" + user + "\"}",
                             backend ? grant::all() : rights, [this](const http_reply& x) {
                               statuses.push_back(x.status);
                               last_body = x.body;
                             });
  }
  /// Lets the tracker answer, and returns the statuses since the last call.
  std::vector<unsigned> finish(host& at) {
    while (!at.unanswered.empty()) at.answer_one();
    return std::exchange(statuses, {});
  }

  std::vector<unsigned> statuses;
  std::string last_body;
};

TEST_CASE("leases: a user has a share, and the backend can end the leases that a user has made") {
  gateway_options options;
  options.client.max_channels = 2;
  host a{'a', {}, options};
  lease_clients x;
  for (const auto* topic : {"one", "two", "three"}) x.create(a, "eve", topic);
  CHECK(x.finish(a) == std::vector<unsigned>{429, 201, 201});
  x.create(a, "eve", "three");
  x.create(a, "bob", "one");
  x.create(a, "eve", "one", true);
  CHECK(x.finish(a) == std::vector<unsigned>{429, 201, 201});

  a.logic->remove_here("one", "eve");
  CHECK(a.untracks == 1);
  x.create(a, "eve", "three");
  a.logic->disconnect_here("eve");
  CHECK(x.finish(a) == std::vector<unsigned>{403});
  CHECK(a.untracks == 3);
}

TEST_CASE("leases: one that has expired during a freeze is not handed over after the grace") {
  const auto [freeze, wait, is_handed_over] = GENERATE(table<millis, millis, bool>({
      {2h, 7s, true},
      {2h, 9s, false},
      {50min, 20min, true},
  }));
  host a{'a'}, b{'b'};
  a.logic->leases->set_grace_after_freeze(8s);
  a.meet(b);
  b.meet(a);
  lease_clients x;
  x.create(a, "eve", "room");
  x.finish(a);
  a.freeze(freeze);
  a.advance(wait);
  a.logic->retire(true);
  a.deliver_to(b);
  CHECK(b.unanswered.size() == (is_handed_over ? 1 : 0));
}

TEST_CASE("leases: a lease keeps its user in a handover, and its loss is logged") {
  host a{'a'}, b{'b'};
  a.meet(b);
  b.meet(a);
  lease_clients x;
  x.create(a, "eve", "room");
  x.finish(a);
  a.logic->retire(true);
  CHECK(a.logic->waits_for_peers());
  const auto logs_loss = [](host& at) {
    at.advance(1s);
    return at.warnings.size() == 1 && at.warnings[0].starts_with("no gateway has taken over 1 ");
  };
  SECTION("its user is removed while it travels") {
    b.logic->disconnect_here("eve");
    a.deliver_to(b);
    b.answer_one();
    CHECK(b.untracks == 1);
  }
  SECTION("the heir keeps it") {
    a.deliver_to(b);
    b.answer_one();
    b.deliver_to(a);
    a.logic->say_bye();
    CHECK(!logs_loss(a));
    CHECK(!a.logic->waits_for_peers());
    b.logic->disconnect_here("eve");
    CHECK(b.untracks == 1);
  }
  SECTION("a late request goes to the heir, although the draining tracker still has the lease") {
    a.deliver_to(b);
    b.answer_one();
    b.deliver_to(a);
    a.finds_leases = true;
    b.finds_leases = GENERATE(true, false);
    if (!b.finds_leases) b.logic->disconnect_here("eve");
    b.deliver_to(a);
    for (int i = 0; i < 5; ++i) a.advance(1s);
    const std::string name{boost::json::parse(x.last_body).at("lease").as_string()};
    a.logic->leases->change(name, true, {}, grant::all(), [](const http_reply&) {});
    a.settle();
    a.deliver_to(b);
    b.settle();
    CHECK(a.untracks == 0);
    CHECK(b.untracks == 1);
  }
  SECTION("the tracker of the heir is full") {
    a.deliver_to(b);
    b.answer_one(errc::limit_reached);
    CHECK(logs_loss(b));
  }
  SECTION("the heir stops first") {
    b.logic->say_bye();
    b.deliver_to(a);
    a.advance(1s);
    CHECK(logs_loss(a));
  }
  SECTION("the heir hangs") {
    a.logic->say_bye();
    CHECK(logs_loss(a));
  }
}

TEST_CASE("leases: a gateway is an heir before the tracker's notification of it arrives") {
  host a{'a'}, b{'b'};
  lease_clients x;
  x.create(a, "eve", "room");
  x.finish(a);
  a.list_peer(b);
  a.logic->retire(true);
  a.deliver_to(b);
  CHECK(b.unanswered.size() == 1);
}

TEST_CASE("leases: a handover that events push out of the log makes no second lease") {
  load_limits capacity;
  capacity.relay_log = 200;
  host a{'a', capacity}, b{'b'}, c{GENERATE('c', 'd', 'e', 'f', '0', '1')};
  a.meet(b);
  b.meet(c);
  lease_clients x;
  x.create(a, "eve", "room");
  x.finish(a);
  a.logic->retire(true);
  a.deliver_to(b);
  b.answer_one(GENERATE(errc::none, errc::limit_reached));
  for (const auto& event : news("room", 3)) a.logic->events->send(event);
  a.meet(c);
  a.advance(100ms);
  REQUIRE(a.logic->leases->is_handing_over());
  for (const auto& message : a.sent) c.logic->on_message(message);
  a.deliver_to(b);
  CHECK(b.unanswered.empty());
  CHECK(c.unanswered.empty());
}

TEST_CASE("leases: of two heirs, only the later one keeps the lease") {
  host a{'a'}, suspended{'c'}, heir{'b'};
  a.meet(suspended);
  heir.meet(suspended);
  std::string name;
  a.logic->leases->create("room", R"({"ttl":"1h","key":"eve"})", grant::all(),
                          [&](const http_reply& x) {
                            name = boost::json::parse(x.body).at("lease").as_string().c_str();
                          });
  a.answer_one();
  a.logic->retire(true);
  a.deliver_to(suspended); // Its acknowledgment never arrives.
  a.meet(heir);
  a.logic->on_message({suspended.logic->name, "bye"});
  a.advance(100ms);
  a.advance(100ms);
  a.deliver_to(heir);
  for (auto* x : {&suspended, &heir}) {
    REQUIRE(x->unanswered.size() == 1);
    x->answer_one();
  }
  heir.logic->leases->change(name, false, {}, grant::all(), [](const http_reply&) {});
  heir.deliver_to(suspended);
  CHECK(suspended.untracks == 1);
  CHECK(heir.untracks == 0);
}

/// A gateway with leases, and two possible heirs. Only one of them responds by itself.
struct two_heirs {
  static constexpr std::size_t lease_count = 20;

  void stop(const std::string& ttl, bool draining) {
    for (auto* x : {&hung, &healthy}) a.meet(*x);
    healthy.meet(hung);
    for (std::size_t i = 0; i < lease_count; ++i)
      a.logic->leases->create("room", R"({"key":"eve","ttl":")" + ttl + "\"}", grant::all(),
                              [this](const http_reply& x) {
                                names.emplace_back(
                                    boost::json::parse(x.body).at("lease").as_string().c_str());
                              });
    adopted_by(a);
    a.logic->retire(draining);
  }
  void run_for(millis time) {
    for (; time > 0ms; time -= 20ms) {
      a.advance(20ms);
      unread.insert(unread.end(), a.sent.begin(), a.sent.end());
      a.deliver_to(healthy);
      healthy.deliver_to(a);
    }
  }
  void wake_up() {
    for (const auto& x : std::exchange(unread, {})) hung.logic->on_message(x);
    hung.deliver_to(a);
  }
  /// Lets the tracker accept all new leases, and returns their number.
  static std::size_t adopted_by(host& x) {
    const auto count = x.unanswered.size();
    while (!x.unanswered.empty()) x.answer_one();
    return count;
  }

  host a{'a'}, hung{'b'}, healthy{'c'};
  std::vector<std::string> names;
  std::vector<peer_message> unread; ///< by the gateway that hangs
};

TEST_CASE_METHOD(two_heirs, "leases: a gateway that hangs gets none if another one responds") {
  const bool draining = GENERATE(true, false);
  stop(GENERATE("1h", "1s"), draining);
  run_for(a.logic->max_stop_time());
  a.logic->say_bye();
  wake_up();
  CHECK(adopted_by(healthy) == lease_count);
  CHECK(adopted_by(hung) == 0);
  CHECK(a.warnings.empty());
}

TEST_CASE_METHOD(two_heirs, "leases: the only heir that keeps running gets all, without a probe") {
  a.meet(healthy);
  healthy.meet(a);
  healthy.logic->retire(true);
  healthy.deliver_to(a);
  a.list_peers({});
  stop("1h", true);
  a.deliver_to(hung);
  CHECK(adopted_by(hung) == lease_count);
}

TEST_CASE_METHOD(two_heirs, "leases: if all heirs hang, each lease waits for one of them") {
  stop("1h", true);
  for (int i = 0; i < 30; ++i) a.advance(100ms);
  unread = a.sent;
  a.deliver_to(healthy);
  wake_up();
  CHECK(adopted_by(healthy) + adopted_by(hung) == lease_count);
}

TEST_CASE_METHOD(two_heirs,
                 "leases: an heir that hangs during the handover loses its copies later") {
  stop("1h", true);
  run_for(20ms);
  wake_up();
  run_for(a.logic->max_stop_time());
  REQUIRE(adopted_by(healthy) == lease_count);
  const auto list_leases = [&](const std::string& node, std::size_t count) {
    while (count-- != 0)
      healthy.show("room", "eve", node + std::to_string(count), first_lease_number);
  };
  const auto messages_in = [&](millis time) {
    healthy.settle();
    healthy.sent.clear();
    for (; time > 0ms; time -= 500ms) healthy.advance(500ms);
    return healthy.sent.size();
  };
  SECTION("the leases are not renewed") {
    list_leases("c", lease_count);
    CHECK(messages_in(1min) < 8 * lease_count); // They share a key, so they look like copies.
  }
  SECTION("the leases are deleted") {
    for (const auto& name : names)
      healthy.logic->leases->change(name, true, {}, grant::all(), [](const http_reply&) {});
    CHECK(messages_in(1min) == 0);
  }
  wake_up();
  const auto copies = adopted_by(hung);
  REQUIRE(copies != 0);
  list_leases("b", copies);
  CHECK(messages_in(500ms) == copies); // These claims are lost.
  CHECK(messages_in(500ms) == copies);
  healthy.deliver_to(hung);
  CHECK(hung.untracks == copies);
}

TEST_CASE("leases: a stopping gateway returns a lease once to a gateway that was full") {
  host full{'a'}, stopping{'b'};
  full.meet(stopping);
  stopping.meet(full);
  stopping.logic->retire(true);
  full.logic->leases->adopt(
      R"({"lease":"x","topic":"room","key":"ada","meta":{},"ttl":9000,"left":9000})");
  for (int attempt = 0; attempt < 2; ++attempt) {
    REQUIRE(full.unanswered.size() == 1);
    full.answer_one(errc::limit_reached);
    full.deliver_to(stopping);
    stopping.deliver_to(full);
  }
  CHECK(full.unanswered.empty());
  full.advance(1s);
  CHECK(full.warnings.size() == 1);
}

} // namespace rig
