#include "gateway/auth/rights.hpp"

#include "gateway/auth/json_web_key.hpp"
#include "gateway/auth/origin.hpp"
#include "gateway/basics/url.hpp"
#include "test/support/catch.hpp"

using namespace rollcall::gateway;

TEST_CASE("rights: a star at the end of a pattern stands for any rest", "[gateway]") {
  CHECK(matches("room:*", "room:1"));
  CHECK(matches("room:*", "room:"));
  CHECK_FALSE(matches("room:*", "room"));
  CHECK(matches("*", "x"));
  CHECK(matches("a", "a"));
  CHECK_FALSE(matches("a", "ab"));
  CHECK_FALSE(matches("a*b", "axb"));
}

TEST_CASE("rights: claims allow what they name, and no more", "[gateway]") {
  const auto read =
      read_claims(R"({"sub":"ada","exp":12.5,"topics":{"a":["read"],"b*":["track","fly"]}})");
  const auto* g = std::get_if<grant>(&read);
  REQUIRE(g != nullptr);
  CHECK(*g->subject == "ada");
  CHECK(g->expires->count() == 12);
  CHECK(g->allows("a", right::read));
  CHECK_FALSE(g->allows("a", right::track));
  CHECK(g->allows("bb", right::track));
  CHECK_FALSE(g->allows("bb", right::broadcast));
  CHECK_FALSE(g->allows("c", right::read));
}

TEST_CASE("rights: invalid claims are refused", "[gateway]") {
  for (const char* text :
       {"", "[]", R"({"sub":1.5})", R"({"sub":""})", R"({"exp":"soon"})", R"({"exp":1e300})",
        R"({"topics":[]})", R"({"topics":{"a":"read"}})", R"({"topics":{"a":[1]}})"}) {
    INFO(text);
    CHECK(std::holds_alternative<std::string>(read_claims(text)));
  }
}

TEST_CASE("origin: the own page, listed origins, and requests without an origin are allowed",
          "[gateway]") {
  const std::vector<std::string> listed{"https://example.org"};
  const auto ok = [&](const char* origin, const char* host, bool tls = false) {
    return origin_allowed(origin, host, tls, listed);
  };
  CHECK(ok("", "x"));
  CHECK(ok("https://example.org", "127.0.0.1:1"));
  CHECK(ok("http://127.0.0.1:1", "127.0.0.1:1"));
  CHECK(ok("http://LOCALHOST:1", "localhost:1"));
  CHECK(ok("http://[::1]:1", "[::1]:1"));
  CHECK(ok("https://10.0.0.1", "10.0.0.1:443", true));
  CHECK_FALSE(ok("http://127.0.0.1:2", "127.0.0.1:1"));
  CHECK_FALSE(ok("https://127.0.0.1:1", "127.0.0.1:1"));
  CHECK_FALSE(ok("http://evil.example", "evil.example"));
  CHECK_FALSE(ok("http://127.0.0.1.evil.example:1", "127.0.0.1.evil.example:1"));
  CHECK_FALSE(ok("null", "127.0.0.1:1"));
}

TEST_CASE("origin: a list may have default ports and capitals, and nothing that no browser sends",
          "[gateway]") {
  CHECK(origin_allowed("https://a.example", "x:1", true, {"https://A.example:443"}));
  CHECK_FALSE(origin_allowed("https://a.example", "x:1", true, {"https://a.example:80"}));
  for (auto good : {"*", "https://a.example", "http://10.0.0.1:8080", "capacitor://localhost"})
    CHECK(origin_problem(good).empty());
  for (auto bad :
       {"", "a.example", "https://", "https://a.example/", "https://a.example/app",
        "https://*.example", "\"https://a.example\"", "https://a.example,https://b.example"})
    CHECK_FALSE(origin_problem(bad).empty());
}

TEST_CASE("origin: without tokens, hosts that a page could rebind are refused", "[gateway]") {
  for (const auto* host : {"127.0.0.1:4000", "localhost:4000", "[::1]:4000"})
    CHECK(host_allowed(host, {}));
  CHECK_FALSE(host_allowed("evil.example:4000", {}));
  CHECK(host_allowed("Dash.Example:4000", {"http://dash.example:4000"}));
  CHECK(host_allowed("any.example", {"*"}));
}

TEST_CASE("rights: the cluster's own topics can be read only", "[gateway]") {
  const auto all = grant::all();
  CHECK(all.allows("rollcall:phoenix", right::read));
  CHECK_FALSE(all.allows("rollcall:phoenix", right::track));
  CHECK_FALSE(all.allows("rollcall:phoenix", right::broadcast));
}

TEST_CASE("base64: both alphabets, padded or not", "[gateway]") {
  CHECK(decode_base64("YQ==") == "a");
  CHECK(decode_base64("YQ") == "a");
  CHECK(decode_base64("-_-_") == decode_base64("+/+/"));
  CHECK(decode_base64("") == "");
  CHECK_FALSE(decode_base64("a"));
  for (const char* text : {"a b=", "YQ==YQ==", "    YWJj", "YWJj\r\n\r\n", "YWJ\n", "YW\xc3\xa9"})
    CHECK_FALSE(decode_base64(text));
}

TEST_CASE("url: segments and parameters are decoded once", "[gateway]") {
  const auto x = parse_url("/api/topics/a%2Fb%2520?topic=x+y&topic=%C3%A9&flag&=");
  REQUIRE(x);
  CHECK(x->path == std::vector<std::string>{"api", "topics", "a/b%20"});
  REQUIRE(x->query.size() == 4);
  CHECK(x->query[0].second == "x y");
  CHECK(x->query[1].second == "\u00e9");
  CHECK(x->parameter("topic") == "x y");
  CHECK(x->parameter("none").empty());
  CHECK(parse_url("/")->path.empty());
  for (const char* bad : {"", "x", "http://x/", "/%", "/%g1", "/?a=%2", "*"})
    CHECK_FALSE(parse_url(bad));
}
