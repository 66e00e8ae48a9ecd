// Which rule gives what, and which claims go into a meta.
#include "gateway/auth/rules.hpp"

#include "gateway/auth/claims.hpp"
#include "gateway/auth/rights.hpp"
#include "test/support/matchers.hpp"

using namespace rollcall::gateway;

namespace {

access_rules rules_of(const std::vector<std::string>& texts) {
  auto parsed = access_rules::parse(texts);
  if (!parsed) FAIL(parsed.error());
  return std::move(*parsed);
}

grant granted(const std::vector<std::string>& rules, const std::string& claims) {
  auto rights = std::get<grant>(read_claims(claims));
  CHECK(rules_of(rules).apply(rights).empty());
  return rights;
}

bool reads(const std::string& rule, const std::string& claims, const std::string& topic) {
  return granted({rule}, claims).allows(topic, right::read);
}

} // namespace

TEST_CASE("rules: they add to the permissions of a token", "[gateway]") {
  for (const char* rule : {"read,track on room:* ,hall", " read track\ton room:*, hall,"}) {
    const auto x = granted({rule}, R"({"sub":"ada","topics":{"own":["broadcast"]}})");
    CHECK(x.allows("room:1", right::read));
    CHECK(x.allows("hall", right::track));
    CHECK(x.allows("own", right::broadcast));
    CHECK_FALSE(x.allows("room:1", right::broadcast));
    CHECK_FALSE(x.allows("hall:1", right::read));
    CHECK_FALSE(x.guest);
  }
  CHECK_FALSE(granted({"track on *"}, R"({"sub":"ada"})").allows("rollcall:x", right::track));
  CHECK(reads(R"(read on "for", "a b")", R"({"sub":"ada"})", "a b"));
}

TEST_CASE("rules: the value of a claim is literal text", "[gateway]") {
  CHECK(reads("read on user:{sub}", R"({"sub":"a*"})", "user:a*"));
  CHECK_FALSE(reads("read on user:{sub}", R"({"sub":"a*"})", "user:ada"));
  CHECK_FALSE(reads("read on {sub}", R"({"sub":"*"})", "room"));
  CHECK_FALSE(reads("read on {sub}", R"({"sub":"*"})", "")); // which stands for all topics
  CHECK_FALSE(granted({"disconnect on {sub}"}, R"({"sub":"*"})").allows("*", right::disconnect));
  CHECK(granted({"disconnect on {sub}:*"}, R"({"sub":"a"})").allows("a:1", right::disconnect));
  CHECK_FALSE(reads("read on org:{org}:*", R"({"sub":"a","org":"*"})", "org:acme:news"));
  CHECK_FALSE(reads("read on {org}", R"({"sub":"a","org":"{sub}"})", "a"));
  CHECK(
      reads("read on user:{sub}", R"({"sub":18446744073709551615})", "user:18446744073709551615"));
  CHECK(reads("read on {a.b}:{c}:*", R"({"sub":"a","a":{"b":[1,"x"]},"c":true})", "x:true:1"));
}

TEST_CASE("rules: a missing or empty claim matches nothing", "[gateway]") {
  for (const std::string org : {"null", R"("")", "[]", R"({"id":1})", "1.5", R"([[1],""])"}) {
    INFO(org);
    CHECK(granted({"read on org:{org}:*", "read on x if org"}, R"({"sub":"a","org":)" + org + "}")
              .topics.empty());
  }
  CHECK(granted({"read on org:{org}:*"}, R"({"sub":"a"})").topics.empty());
}

TEST_CASE("rules: conditions", "[gateway]") {
  const std::string claims = R"({"sub":7,"role":"admin","groups":["Site Admins",3],"paid":false,
      "scope":"openid chat:write","note":"a b","realm":{"roles":["editor"]},"huge":[18446744073709551615],
      "https://example.org/app":{"tier":"gold"}})";
  for (const std::string holds :
       {"role=admin", "role", "sub=7", R"(groups="Site Admins")", "groups=3", "paid=false",
        "scope=chat:write", "realm.roles=editor", "https://example.org/app.tier=gold",
        "role=admin and groups=3"}) {
    INFO(holds);
    CHECK(reads("read on x if " + holds, claims, "x"));
  }
  for (const std::string fails : {"role=Admin", "role=adm", "paid", "other", "scope=chat", "note=a",
                                  "roles=editor", "role=admin and paid", R"(role="*")"}) {
    INFO(fails);
    CHECK_FALSE(reads("read on x if " + fails, claims, "x"));
  }
}

TEST_CASE("rules: a token without a user is a guest, unless it was made for more", "[gateway]") {
  const std::vector<std::string> rules{"read on room", "track on lobby for guests",
                                       "backend on * if role=service"};
  const auto anonymous = granted(rules, R"({"role":"anon"})");
  CHECK(anonymous.guest);
  CHECK(anonymous.allows("lobby", right::track));
  CHECK_FALSE(anonymous.allows("room", right::read));
  CHECK(granted(rules, R"({"sub":"ada"})").allows("lobby", right::track));
  CHECK(is_backend(granted(rules, R"({"role":"service"})")));
  CHECK_FALSE(granted(rules, R"({"role":"service"})").guest);
  CHECK_FALSE(granted(rules, R"({"topics":{"a":["track"]}})").guest);
  CHECK_FALSE(granted({}, "{}").guest);

  const auto parsed = rules_of(rules);
  const auto guest = parsed.guest().value_or(grant{});
  CHECK(guest.guest);
  CHECK(guest.topics == anonymous.topics);
  CHECK(parsed.is_public("lobby"));
  CHECK_FALSE(parsed.is_public("room"));
  CHECK_FALSE(rules_of({"read on *"}).guest());
}

TEST_CASE("rules: a token gets a bounded number of topics", "[gateway]") {
  std::string numbers = "0";
  for (int i = 1; i < 32; ++i) numbers += "," + std::to_string(i);
  const auto claims = R"({"sub":"a","n":[)" + numbers + "]}";
  CHECK(granted({"read on {n}:{n}"}, claims).topics.size() == max_rule_patterns);
  for (const char* rule : {"read on {n}:{n}, x", "read on {n}:{n}:{n}:{n}:{n}:{n}:{n}"}) {
    auto rights = std::get<grant>(read_claims(claims));
    CHECK_THAT(rules_of({rule}).apply(rights), ContainsSubstring("more than 1024 topics"));
  }
  CHECK_FALSE(access_rules::parse({max_rule_patterns + 1, "read on x"}));
}

TEST_CASE("rules: a bad one is rejected with its cause", "[gateway]") {
  const std::pair<const char*, const char*> all[] = {
      {"", "PERMISSIONS on TOPICS"},
      {"read room:*", "PERMISSIONS on TOPICS"},
      {"read on", "PERMISSIONS on TOPICS"},
      {"write on x", "\"write\" is not a permission"},
      {"read on room:*:chat", "a star must be the last"},
      {"read on user:{sub}*", "put a separator"},
      {"read on user:${sub}", "has a $"},
      {"read on user:$sub", "write a claim like"},
      {"read on user:<sub>", "write a claim like"},
      {"read on user:{sub", "unmatched brace or empty braces"},
      {"read on user:{{sub}}", "unmatched brace or empty braces"},
      {"read on user:{}", "unmatched brace or empty braces"},
      {"read on \"\"", "is empty"},
      {"read on \"a", "closing quote"},
      {"read on staff when role=admin", "\"when\" is out of place"},
      {"read on staff, IF role=admin", "out of place"},
      {"read on a and b", "out of place"},
      {"read on a; track on b", "out of place"},
      {"read on a\ntrack on b", "one line"},
      {"read on a\u00A0if\u00A0admin", "no-break space"},
      {"read on a for admins", "for guests"},
      {"read on a for guests if x", "out of place"},
      {"read on a if", "CLAIM=VALUE"},
      {"read on a if role = admin", "CLAIM=VALUE"},
      {"read on a if role==admin", "CLAIM=VALUE"},
      {"read on a if role!=admin", "CLAIM=VALUE"},
      {"read on a if role=a or role=b", "CLAIM=VALUE"},
      {"read on a if email=*@example.org", "compared as text"},
      {"read on a if user_metadata.role=admin", "app_metadata"},
      {"read on org:{user_metadata.org}", "app_metadata"},
      {"backend on room:*", "on *"},
      {"backend on *, {sub}", "on *"},
      {"backend on * for guests", "guests cannot"},
      {"read on user:{sub} for guests", "guests have no claims"}};
  for (const auto& [text, cause] : all) {
    INFO(text);
    const auto parsed = access_rules::parse({"read on x", text});
    REQUIRE_FALSE(parsed);
    CHECK_THAT(parsed.error(), ContainsSubstring(cause) && ContainsSubstring(text));
  }
}

TEST_CASE("claims: those in a meta come from the token or are absent", "[gateway]") {
  const auto rights =
      granted({}, R"({"name":"Ada","user":{"pic":"a.png"},"https://x.org/tags":[1]})");
  const std::vector<std::string> wanted{"name", "role", "avatar=user.pic", "https://x.org/tags"};
  CHECK(check_meta_claims(wanted).empty());
  CHECK(with_claims({{"name", "Bob"}, {"role", "admin"}, {"n", 1}}, wanted, rights).to_json()
        == R"({"avatar":"a.png","n":1,"name":"Ada","tags":[1]})");
  CHECK_FALSE(with_claims(rollcall::meta::from_json("["), wanted, rights).valid());
  for (const char* bad : {"", "a=", "=a", "a.", "a,b", "phx_ref=sub", "user.name"}) {
    INFO(bad);
    CHECK_FALSE(check_meta_claims({"name", bad}).empty());
  }
}

TEST_CASE("rules: a flag is off however it is written", "[gateway]") {
  for (const std::string off :
       {"0", "0.0", R"("0")", R"("False")", R"("NO")", R"(" ")", "[0,false]"})
    CHECK_FALSE(reads("read on x if admin", R"({"admin":)" + off + "}", "x"));
  for (const std::string on : {"1", "true", R"("True")", R"("acme")", "[0,7]"})
    CHECK(reads("read on x if admin", R"({"admin":)" + on + "}", "x"));
  CHECK(reads("read on x if sub and level=0", R"({"sub":0,"level":0})", "x"));
}

TEST_CASE("rules: the claims in an array of objects are read element by element", "[gateway]") {
  const std::string claims = R"({"sub":"ada","ids":[18446744073709551615,99999999999999999999,7],
    "orgs":[{"id":"a","role":"admin","teams":[{"id":1,"lead":true},{"id":2}]},{"id":"b","teams":[{"id":3}]}]})";
  const auto topics = [&](const char* rule) {
    std::string all;
    for (const auto& [name, bits] : granted({rule}, claims).topics) all += name + " ";
    return all;
  };
  CHECK(topics("read on {orgs.id}") == "a b ");
  CHECK(topics("read on {orgs.id}, hall if orgs.role=admin") == "a hall ");
  CHECK(topics("read on hall if orgs.id=b and orgs.role=admin").empty());
  CHECK(topics("read on {orgs.id}:{orgs.teams.id}") == "a:1 a:2 b:3 ");
  CHECK(topics("read on {orgs.teams.id}:{sub} if orgs.teams.lead") == "1:ada ");
  CHECK(topics("read on {ids}") == "18446744073709551615 7 ");
}

TEST_CASE("rules: a value that contains the separator after its claim gives no topic",
          "[gateway]") {
  const std::string claims = R"({"sub":"ada","org":["acme:eu","other"]})";
  CHECK_FALSE(reads("read on t:{org}:*", claims, "t:acme:eu:plans"));
  CHECK_FALSE(reads("read on t:{org}:{sub}", claims, "t:acme:eu:ada"));
  CHECK(reads("read on t:{org}:*", claims, "t:other:plans"));
  CHECK(reads("read on t:{org}/*", claims, "t:acme:eu/plans"));
  CHECK(reads("read on t:{org}", claims, "t:acme:eu"));
  const auto warns = [](const std::string& topic, const std::string& value) {
    auto rights = std::get<grant>(read_claims(R"({"sub":"ada","org":)" + value + "}"));
    std::vector<rule_effect> effects;
    rules_of({"read on " + topic}).apply(rights, &effects);
    return !effects.at(0).warning.empty();
  };
  CHECK(warns("t:{org}:*", R"("acme:eu")"));
  CHECK(warns("t:{org}:{sub}", R"(["acme","acme:eu"])"));
  CHECK(warns("t::{org}::*", R"("acme:")"));
  CHECK_FALSE(warns("t:{org}:*", R"("acme")"));
  CHECK_FALSE(warns("t:{org}/*", R"("acme:eu")"));
  CHECK_FALSE(warns("t:{org}", R"("acme:eu")"));
  CHECK_FALSE(warns("t:{org}:news", R"("acme:news")"));
}
