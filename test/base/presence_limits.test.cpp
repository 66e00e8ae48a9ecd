#include "base/presence_rules.hpp"

#include "test/support/catch.hpp"

#include <string>

using namespace rollcall;

TEST_CASE("names of a presence are not empty, and not longer than the limits") {
  const limits x;
  const std::string topic(x.max_topic_bytes, 't'), key(x.max_key_bytes, 'k');
  CHECK(check_names(x, topic, key) == errc::none);
  CHECK(check_names(x, "", key) == errc::bad_topic);
  CHECK(check_names(x, topic + "t", key) == errc::bad_topic);
  CHECK(check_names(x, topic, "") == errc::bad_key);
  CHECK(check_names(x, topic, key + "k") == errc::bad_key);
}

TEST_CASE("a meta is valid, and not longer than the limit") {
  const meta some{{"status", "online"}};
  limits x;
  x.max_meta_bytes = some.bytes().size();
  CHECK(check_meta(x, some) == errc::none);
  --x.max_meta_bytes;
  CHECK(check_meta(x, some) == errc::too_large);
  const meta invalid{{"text", std::string(70'000, 'x')}};
  CHECK(invalid.why() != errc::none);
  CHECK(check_meta(limits{}, invalid) == invalid.why());
}
