// Which call of `own_presence::claim` wins, and what happens to the loser.
#include "actors/messages/call.hpp"
#include "rollcall/service.hpp"
#include "test/actors/virtual_nodes.hpp"
#include "test/system/virtual/notice_log.hpp"

#include <deque>

namespace latest_claim {
namespace {

using namespace fixture;
using namespace rollcall;
using calls = std::function<void(const own_presence&)>;

struct device {
  void run(calls given) {
    next.push_back(std::move(given));
    compat::anon_send(actor, true);
  }
  void claim() {
    run([this](const own_presence& me) { me.claim("users", "ada", {{"on", name}}); });
  }

  std::string name;
  std::deque<calls> next{};
  int defeats = 0;
  std::vector<errc> errors{};
  caf::actor actor{};
};

/// Ada's laptop is on "a", and has connected before her phone on "b". "c" follows the topic.
struct logins {
  logins() {
    connect(laptop, "a");
    connect(phone, "b");
    watcher = net.system("c").spawn([this](caf::event_based_actor* self) -> caf::behavior {
      follow(self, c, on_topic("users"));
      return {[this](const diff_msg& diff) {
        for (const auto& topic : *diff.changes)
          for (const auto& one : topic.leaves) went_offline = went_offline || one.last;
      }};
    });
    net.advance(10s);
  }

  void connect(device& who, const char* node) {
    const auto home = *find_tracker(net.system(node), "hub");
    who.actor = net.system(node).spawn([&who, home](caf::event_based_actor* self) -> caf::behavior {
      const own_presence me{self, home,
                            [&who](const auto& why) { who.errors.push_back(code_of(why)); }};
      return {[&who, me](bool) {
                who.next.front()(me);
                who.next.pop_front();
              },
              [&who](const replaced_msg&) { ++who.defeats; }};
    });
    net.advance(1s);
  }
  void log_in(device& who) {
    who.claim();
    net.advance(1s);
  }
  /// Returns the devices that all nodes list, once they are at rest.
  std::string owner() {
    net.advance(30s);
    std::set<std::string> views;
    for (const auto& node : {a, b, c}) {
      std::string names;
      for (const auto one : node.list("users")) names += one.meta()["on"].as_string().value_or("?");
      views.insert(names);
    }
    REQUIRE(views.size() == 1);
    return *views.begin();
  }

  notice_log log;
  bool went_offline = false;
  std::uint64_t seed = GENERATE(range(1U, 4U));
  virtual_nodes net{seed};
  device laptop{"laptop"};
  device phone{"phone"};
  tracker a = net.started("a", {.name = "hub"});
  tracker b = net.started("b", {.name = "hub"});
  tracker c = net.started("c", {.name = "hub"});
  caf::actor watcher;
};

TEST_CASE_METHOD(logins, "claims: the latest call wins, whichever session is older") {
  log_in(phone);
  log_in(laptop);
  CHECK(owner() == "laptop");
  log_in(phone); // "Use here"
  CHECK(owner() == "phone");
  CHECK((laptop.defeats == 1 && phone.defeats == 1));
  CHECK_FALSE(went_offline);
}

TEST_CASE_METHOD(logins, "claims: a repeated call wins although the first one is still listed") {
  log_in(laptop);
  SECTION("its node has not heard of the rival") { net.isolate("b"); }
  SECTION("its node waits for a peer to show the rival") { net.pause("c"); }
  log_in(phone);
  log_in(laptop);
  net.heal();
  if (a.count("users") == 2) net.resume("c");
  CHECK(owner() == "laptop");
  CHECK((laptop.defeats == 0 && phone.defeats == 1));
  CHECK_FALSE(went_offline);
}

TEST_CASE_METHOD(logins, "claims: a repeated call still loses to a later one that is listed") {
  log_in(laptop);
  const auto before_phone = a.now();
  net.advance(1s);
  net.pause("c");
  log_in(phone);
  laptop.run([&](const auto& me) { me.claim("users", "ada", {{"on", "laptop"}}, before_phone); });
  net.advance(1s);
  net.resume("c");
  CHECK(owner() == "phone");
  CHECK((laptop.defeats == 1 && phone.defeats == 0));
}

TEST_CASE_METHOD(logins, "claims: a set keeps the time of the claim") {
  net.isolate("b");
  log_in(laptop);
  log_in(phone);
  laptop.run([](const auto& me) { me.set("users", "ada", {{"on", "laptop"}, {"away", true}}); });
  net.advance(1s);
  net.heal();
  CHECK(owner() == "phone");
}

TEST_CASE_METHOD(logins, "claims: a retry keeps the time of the call") {
  laptop.run([this](const auto& me) {
    actors::post(caf::actor_cast<caf::actor>(a.shard(0)),
                 [] { throw std::runtime_error("crash"); });
    me.claim("users", "ada", {{"on", "laptop"}});
  });
  net.advance(50ms);
  REQUIRE(a.count("users") == 0);
  net.isolate("b");
  log_in(phone);
  REQUIRE(a.count("users") == 1);
  net.heal();
  CHECK(owner() == "phone");
}

TEST_CASE_METHOD(logins, "claims: a renewed time survives the restart of the shard") {
  net.isolate("b");
  log_in(laptop);
  log_in(phone);
  log_in(laptop);
  caf::anon_send_exit(a.shard(0), caf::exit_reason::kill);
  net.advance(1s);
  net.heal();
  CHECK(owner() == "laptop");
}

TEST_CASE_METHOD(logins, "claims: an earlier time loses, but does not lower a listed claim") {
  const auto greeting = a.now();
  const auto claim_late = [&](const auto& me) {
    me.claim("users", "ada", {{"on", "late"}}, greeting);
  };
  net.advance(1s);
  log_in(phone);
  laptop.run(claim_late);
  CHECK(owner() == "phone");
  net.isolate("b");
  log_in(laptop);
  laptop.run(claim_late);
  net.advance(1s);
  net.heal();
  CHECK(owner() == "late");
}

TEST_CASE_METHOD(logins, "claims: an invalid time is reported, and the claim stays as it was") {
  const auto since = GENERATE(caf::timestamp{}, caf::timestamp::min(), caf::timestamp::max());
  log_in(laptop);
  laptop.run([&](const auto& me) { me.claim("users", "ada", {}, since); });
  CHECK(owner() == "laptop");
  CHECK(laptop.errors == std::vector{errc::bad_option});
}

TEST_CASE_METHOD(logins, "claims: a renewal among other claims has a diff of its own") {
  std::string seen;
  const auto subscriber = a.subscribe(on_all(), {.diff = [&](std::uint32_t, const diff& changes) {
                                        for (const auto& one : changes.front().leaves)
                                          seen += "-" + std::string{to_string(one.reason)};
                                        seen +=
                                            std::string(changes.front().joins.size(), '+') + " ";
                                      }});
  REQUIRE(subscriber);
  int replies = 0;
  const auto sender = net.system("a").spawn([&](caf::event_based_actor* self) -> caf::behavior {
    for (const auto& [who, age] :
         {std::pair{laptop.actor, 3s}, {laptop.actor, 2s}, {caf::actor{self}, 1s}})
      send_request(self, a, claim_since_msg{who.address(), "users", "ada", a.now() - age})
          .then([&](const track_reply& reply) { replies += reply.ref != ref{} ? 1 : 0; });
    return {[](const replaced_msg&) {}};
  });
  net.advance(1s);
  CHECK(replies == 3);
  CHECK(seen == "+ -updated+ -untracked+ ");
}

TEST_CASE_METHOD(logins,
                 "claims: a loser without a handler for replaced_msg gets an exit message") {
  using deaf_actor = compat::typed_actor<caf::result<void>(bool)>;
  caf::error reason;
  const auto start = [&](caf::scheduled_actor* self) {
    own_presence{self, a}.claim("users", "ada");
    self->attach_functor([&](const caf::error& why) { reason = why; });
  };
  caf::actor deaf;
  SECTION("dynamically typed") {
    deaf = net.system("a").spawn([&](caf::event_based_actor* self) -> caf::behavior {
      start(self);
      return {[](bool) {}};
    });
  }
  SECTION("statically typed") {
    deaf = caf::actor_cast<caf::actor>(net.system("a").spawn([&](deaf_actor::pointer self) {
      start(self);
      return deaf_actor::behavior_type{[](bool) {}};
    }));
  }
  net.advance(1s);
  CHECK_FALSE(reason);
  log_in(phone);
  CHECK(owner() == "phone");
  CHECK(code_of(reason) == errc::not_delivered);
  CHECK(log.count("misuse", "no handler for replaced_msg") == 1);
}

} // namespace
} // namespace latest_claim
