// Properties of the authorizer under random rules and tokens. clients/access.test.mjs checks that
// every transport and route obeys it.
#include "gateway/auth/authorizer.hpp"

#include "gateway/auth/rules.hpp"
#include "gateway/channels/client.hpp"
#include "test/support/matchers.hpp"
#include "test/support/sample.hpp"

#include <algorithm>
#include <random>
#include <set>

using namespace rollcall::gateway;

namespace {

struct access_case {
  std::vector<std::string> rules;
  std::string claims, topics; ///< fields of JSON objects

  grant rights() const {
    auto x = std::get<grant>(read_claims("{" + claims + R"("topics":{)" + topics + "}}"));
    REQUIRE(access_rules::parse(rules).value().apply(x).empty());
    return x;
  }
  access_case with(std::string rule) const {
    auto more = *this;
    more.rules.push_back(std::move(rule));
    return more;
  }
};

struct access_dice {
  std::mt19937 random;

  std::string pick(const std::vector<std::string>& all) { return all[random() % all.size()]; }
  std::string condition() { return pick({"paid", "role=staff", "org=a", "sub"}); }
  std::string plain_rule() {
    const auto permissions = pick({"read", "track", "broadcast", "read, track", "disconnect"});
    return permissions + " on " + pick({"a", "b", "a:*", "*", "{org}", "{org}:*", "a:{sub}"});
  }
  access_case make() {
    access_case x{{plain_rule(), plain_rule() + " if ", "backend on * if role=service"}, {}, {}};
    x.rules[1] += condition();
    x.rules.push_back(pick({"read, track on a", "broadcast on *", "track on a:*"}) + " for guests");
    x.claims = pick({"", "", R"("sub":"ada",)", R"("sub":"*",)"});
    x.claims += R"("role":)" + pick({"null", R"("member")", R"("staff")", R"("service")"});
    x.claims += R"(,"org":)" + pick({"null", R"("a")", R"(["a","b"])", R"("*")"});
    x.claims += R"(,"paid":)" + pick({"true", "0"}) + ",";
    x.topics = pick({"", "", R"("b":["track"])", R"("a:*":["read","broadcast"])"});
    return x;
  }
};

const std::vector<access_request>& all_access_requests() {
  static const auto all = [] {
    std::vector<access_request> result;
    for (const auto what :
         {access_to::read, access_to::track, access_to::broadcast, access_to::disconnect})
      for (const std::string_view topic : {"", "*", "a", "b", "a:ada", "rollcall:x"})
        for (const auto* key : {"", "ada"})
          for (const auto way : {way_in::http, way_in::socket})
            result.push_back({what, topic, key, topic.empty(), way, "guest:1"});
    return result;
  }();
  return all;
}

std::set<const access_request*> allowed_requests(const access_case& x) {
  const auto rights = x.rights();
  std::set<const access_request*> allowed;
  for (const auto& one : all_access_requests())
    if (decide(rights, one)) allowed.insert(&one);
  return allowed;
}

template <class Check>
void for_random_cases(Check check) {
  for (unsigned seed = 1; seed <= rollcall::sample_of(500U); ++seed) {
    access_dice dice{std::mt19937{seed}};
    const auto x = dice.make();
    CAPTURE(seed, x.rules, x.claims, x.topics);
    check(x, dice);
  }
}

} // namespace

TEST_CASE("authorizer: nothing is allowed by default", "[gateway]") {
  CHECK_FALSE(decide(grant::all(), {}));
  CHECK(allowed_requests({}).empty());
}

TEST_CASE("authorizer: a rule only adds, and one more condition never does", "[gateway]") {
  for_random_cases([](const access_case& x, access_dice& dice) {
    const auto plain = dice.plain_rule(), rule = plain + " if " + dice.condition();
    auto more = x.with(rule);
    const auto allowed = allowed_requests(more);
    CHECK(std::ranges::includes(allowed, allowed_requests(x)));
    CHECK(std::ranges::includes(allowed,
                                allowed_requests(x.with(rule + " and " + dice.condition()))));
    CHECK(allowed_requests(x.with(plain)) == allowed_requests(x.with(plain + " if sub")));
    std::shuffle(more.rules.begin(), more.rules.end(), dice.random);
    CHECK(allowed_requests(more) == allowed);
  });
}

TEST_CASE("authorizer: a permission in one topic gives none in another", "[gateway]") {
  for_random_cases([](const access_case& x, access_dice& dice) {
    auto more = x.with("read, track, broadcast, disconnect on other:* if " + dice.condition());
    more.topics +=
        (x.topics.empty() ? "" : ",") + std::string{R"("other":["track","disconnect","backend"])"};
    CHECK(allowed_requests(more) == allowed_requests(x));
    const auto before = x.rights(), after = more.rights();
    for (const auto* one : allowed_requests(x))
      CHECK(sender_json(decide(after, *one), "chosen")
            == sender_json(decide(before, *one), "chosen"));
  });
}

TEST_CASE("authorizer: the advice of a denial gives only what the caller lacked", "[gateway]") {
  int followed = 0;
  for_random_cases([&](const access_case& x, access_dice& dice) {
    const auto& wanted = all_access_requests()[dice.random() % all_access_requests().size()];
    const auto rights = x.rights();
    const auto text = denial_text(rights, wanted, decide(rights, wanted).why);
    constexpr std::string_view option = "--allow \"";
    if (!text.contains(option)) return;
    auto rule = text.substr(text.find(option) + option.size());
    rule.pop_back();
    ++followed;
    const auto before = allowed_requests(x), after = allowed_requests(x.with(rule));
    CHECK(after.contains(&wanted));
    for (const auto* one : after)
      if (!before.contains(one))
        CHECK((one->what == wanted.what && (wanted.is_prefix || one->topic == wanted.topic)));
    const access_case other{x.rules, R"("sub":"bob",)", {}};
    CHECK(allowed_requests(other.with(rule)) == allowed_requests(other));
  });
  CHECK(followed > 0);
}

TEST_CASE("client: a token waits for its key, and never overtakes a newer one", "[gateway]") {
  bool has_key = false;
  client_setup setup;
  setup.check = [&](const std::string& token) -> admission {
    if (token == "new" && !has_key) return awaits_keys{};
    auto rights = grant::all();
    rights.audiences = {token};
    return rights;
  };
  client_limits limits;
  limits.max_channels = 2;
  client c{limits, grant::all(), [] { return std::string{"random"}; }, setup};
  const auto now = instant{} + std::chrono::hours{1};
  const auto show = [&](const std::string& token) {
    return c.receive(R"(["1","2","realtime:a","access_token",{"access_token":")" + token + "\"}]",
                     now);
  };
  c.receive(R"(["1","1","realtime:a","phx_join",{"config":{}}])", now);
  CHECK(show("new").empty());
  CHECK(show("new").empty());
  CHECK_THAT(std::get<send_text>(show("new").at(0)).text, ContainsSubstring("unavailable"));
  CHECK(c.wake(c.wake_time().value_or(now)).empty());
  const std::string last = GENERATE("new", "newer");
  show(last);
  has_key = true;
  c.wake(c.wake_time().value_or(now));
  CHECK(c.rights().audiences == std::vector{last});
  CHECK(c.channels() == 1);
  CHECK_FALSE(c.wake_time());
}

TEST_CASE("client: a join that waits for the application loses the key of an earlier token",
          "[gateway]") {
  const auto user = [](const std::string& name) {
    auto rights = grant::all();
    rights.subject = name;
    return rights;
  };
  const client_limits limits;
  client c{limits, user("ada"), nullptr, {serializer::v2, user, true}};
  const auto now = instant{} + std::chrono::hours{1};
  const auto join = [&](const char* text) {
    return std::get<ask_application>(c.receive(text, now).at(0)).channel;
  };
  c.answered(join(R"(["1","1","a","phx_join",{"track":false}])"), 0, {}, now);
  const auto waiting = join(R"(["1","2","b","phx_join",{}])");
  c.receive(R"(["1","3","a","access_token",{"access_token":"bob"}])", now);
  c.answered(waiting, 0, {}, now);
  CHECK(c.presences().empty());
}
