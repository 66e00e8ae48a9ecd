// The URL of a provider's keys, its responses, and when it is asked.
#include "gateway/auth/key_url.hpp"

#include "gateway/auth/key_schedule.hpp"
#include "gateway/auth/published_keys.hpp"
#include "test/support/matchers.hpp"

#include <random>
#include <vector>

using namespace rollcall::gateway;
using namespace std::chrono_literals;

TEST_CASE("key URL: its parts", "[gateway]") {
  const auto parts = [](const char* text) {
    const auto x = parse_https_url(text).value();
    return x.host + " " + std::to_string(x.port) + " " + x.authority + " " + x.target;
  };
  CHECK(parts("https://example.org") == "example.org 443 example.org /");
  CHECK(parts("https://example.org?a=/b#c") == "example.org 443 example.org /?a=/b");
  CHECK(parts("https://example.org:8443/a@b:c") == "example.org 8443 example.org:8443 /a@b:c");
  CHECK(parts("https://[::1]:1/k") == "::1 1 [::1]:1 /k");
  const std::pair<const char*, const char*> bad[] = {
      {"http://example.org", "must start with https"},
      {"example.org/keys", "must start with https"},
      {"https://example.org/a b", "percent-encoded"},
      {"https://example.org/\r\nHost:x", "percent-encoded"},
      {"https://a:b@example.org", "password"},
      {"https:///keys", "no valid host"},
      {"https://{tenant}.example.org", "no valid host"},
      {"https://[::1/keys", "no valid host"},
      {"https://[::1]80", "port"},
      {"https://example.org:/", "port"},
      {"https://example.org:0", "port"},
      {"https://example.org:65536", "port"}};
  for (const auto& [text, cause] : bad) {
    INFO(text);
    CHECK_THAT(parse_https_url(text).error_or(""), ContainsSubstring(cause));
  }
}

TEST_CASE("key URL: a response without keys says why", "[gateway]") {
  const auto failure = [](const https_response& x) {
    const auto read = read_key_response(x);
    REQUIRE_FALSE(read);
    return read.error();
  };
  for (const unsigned status : {408U, 429U, 500U, 503U}) CHECK(failure({status, {}, {}}).temporary);
  for (const unsigned status : {200U, 301U, 401U, 404U})
    CHECK_FALSE(failure({status, {}, {}}).temporary);
  CHECK_THAT(failure({302, "/a\x1b", {}}).why, ContainsSubstring("redirects, and"));
  CHECK_THAT(failure({200, {}, "<html>"}).why, ContainsSubstring("not a JSON Web Key Set"));
  CHECK_THAT(failure({200, {}, R"({"jwks_uri":"x"})"}).why,
             ContainsSubstring("OpenID configuration"));
  CHECK_THAT(failure({200, {}, R"({"keys":[]})"}).why, ContainsSubstring("no public key"));
  CHECK_THAT(failure({200, {}, R"({"kty":"oct","k":"AAAB"})"}).why,
             ContainsSubstring("no public key"));
}

TEST_CASE("key schedule: failures are retried ever more slowly", "[gateway]") {
  key_schedule schedule;
  auto now = instant{} + 1h;
  CHECK(schedule.due() <= now);
  const auto delay_after = [&](bool succeeded) {
    schedule.begin(now);
    CHECK(schedule.due() == instant::max());
    schedule.end(succeeded, now);
    const auto before = std::exchange(now, schedule.due());
    return (now - before) / 1s;
  };
  for (const int seconds : {1, 2, 4, 8, 16, 30, 30}) CHECK(delay_after(false) == seconds);
  CHECK(delay_after(true) == 300);
  CHECK(delay_after(false) == 1);
  schedule.begin(now);
  schedule.on_reload(); // the running fetch may be too early
  schedule.end(true, now);
  CHECK(schedule.due() <= now);
}

TEST_CASE("key schedule: unknown keys are fetched soon, at a bounded rate", "[gateway]") {
  for (unsigned seed = 1; seed <= 50; ++seed) {
    INFO("seed " << seed);
    std::mt19937 random{seed};
    key_schedule schedule;
    const auto start = instant{} + 1h;
    auto fetch_ends = instant::max(), waiting_since = instant::max();
    long fetches = 0;
    bool in_time = true;
    for (auto now = start; now < start + 1000s; now += 100ms) {
      if (random() % (std::size_t{seed} * seed) == 0) {
        schedule.on_unknown_key();
        waiting_since = std::min(waiting_since, now);
      }
      if (now >= fetch_ends) {
        schedule.end(true, now);
        fetch_ends = instant::max();
      }
      if (now >= schedule.due()) {
        schedule.begin(now);
        ++fetches;
        fetch_ends = now + random() % 50 * 100ms;
        waiting_since = instant::max();
      }
      in_time = in_time && waiting_since >= now - timing::key_fetch_interval;
    }
    CHECK(in_time);
    CHECK(fetches >= 4);
    CHECK(fetches <= 1000s / timing::key_fetch_interval + 4);
  }
}

TEST_CASE("key schedule: Retry-After holds back retries and clients, but not the operator",
          "[gateway]") {
  const auto now = instant{} + 1h;
  for (const auto& [header, delay] : {std::pair{"60", 60s},
                                      {"Thu, 01 Jan 2026 00:02:00 GMT", 120s},
                                      {"99999999999999", 300s},
                                      {"-5", 0s},
                                      {"soon", 0s}}) {
    const auto read = read_key_response({429, {}, {}, header, "Thu, 01 Jan 2026 00:00:00 GMT"});
    key_schedule schedule;
    schedule.begin(now);
    schedule.end(false, now, read.error_or({}).retry_after);
    schedule.on_unknown_key();
    CHECK((schedule.due() - now) / 1s == delay.count());
    schedule.on_reload();
    CHECK(schedule.due() <= now);
  }
}

TEST_CASE("key URL: only a key set withdraws keys", "[gateway]") {
  const auto withdraws = [](unsigned status, const char* body) {
    return read_key_response({status, {}, body}).error_or({}).withdraws_keys;
  };
  CHECK(withdraws(200, R"({"keys":[]})"));
  CHECK_FALSE(withdraws(200, R"({"error":"busy"})"));
  CHECK_FALSE(withdraws(503, R"({"keys":[]})"));
}

TEST_CASE("published keys: only a fetch that began after a token can reject it", "[gateway]") {
  published_keys keys{[] {}};
  keys.begin_fetch();
  CHECK(keys.on_unknown_key("next", "first"));
  keys.replace({});
  CHECK(keys.on_unknown_key("next", "first"));
  keys.begin_fetch();
  keys.replace({});
  CHECK_FALSE(keys.on_unknown_key("next", "first"));
  CHECK(keys.on_unknown_key("next", "second"));
  for (std::size_t i = 0; i < published_keys::max_unknown_tokens; ++i)
    keys.on_unknown_key("next", std::to_string(i));
  CHECK(keys.on_unknown_key("next", "first")); // it was forgotten
}
