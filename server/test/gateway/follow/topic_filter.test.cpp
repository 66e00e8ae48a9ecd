// The topics of a stream on which the application decides.
#include "gateway/follow/topic_filter.hpp"

#include "test/gateway/engine_rig.hpp"
#include "test/support/catch.hpp"

namespace rig {

TEST_CASE("topic filter: events keep their order, and a verdict lasts until its topic is empty") {
  topic_filter filter;
  std::string sent;
  const auto add = [&](const std::string& topic, std::ptrdiff_t growth) {
    const bool fits = filter.add({{topic, {{topic}}, growth}}, {}, [&](const event_text& x) {
      for (const auto& part : x.parts) sent += part;
    });
    filter.release();
    return fits;
  };
  for (const auto* topic : {"a", "b", "c", "a"}) add(topic, 1);
  CHECK(filter.take_questions() == std::vector<std::string>{"a", "b", "c"});
  filter.decide("c", true);
  filter.decide("b", false);
  add("b", -1);
  CHECK(sent.empty());
  filter.decide("a", true);
  add("a", -1);
  CHECK(sent == "acaa");
  for (const auto* topic : {"a", "b"}) add(topic, 1);
  CHECK(filter.take_questions() == std::vector<std::string>{"b"});
  std::size_t topics = 3;
  while (add(std::to_string(topics), 1)) ++topics;
  CHECK(topics == topic_filter::max_topics);
}

} // namespace rig
