// Keepalives, timeouts, and bytes that arrive slowly.
#include "cluster/mesh/liveness.hpp"

#include "cluster/wire/arrival_meter.hpp"
#include "test/support/catch.hpp"

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::mesh;
using namespace std::chrono_literals;

TEST_CASE("a link times out after the configured silence, not counting a pause of this process") {
  link_liveness liveness{failure_times{link_timeouts{.silence = 10s}}};
  action_list out{1min};
  liveness.link_up(1, 0s);
  CHECK(liveness.record_activity(1, 1s));
  CHECK_FALSE(liveness.record_activity(2, 1s));
  liveness.discount_pause(3s, 5s);
  CHECK(liveness.tick(13'999ms, out).empty());
  CHECK(liveness.next_due() == 14s);
  CHECK(liveness.tick(14s, out) == std::vector<channel_id>{1});
}

TEST_CASE("a peer with a longer keepalive interval keeps its links to nodes with the default") {
  link_liveness slow{failure_times{link_timeouts{.silence = 20s, .keepalive = 6s}}};
  link_liveness standard{failure_times{}};
  slow.link_up(1, 0s);
  standard.link_up(1, 0s);
  action_list out{1min};
  for (instant now{0}; now < 2min; now += 100ms) {
    slow.record_activity(1, now);
    slow.tick(now, out);
    for (const auto& sent : out.take()) {
      standard.record_activity(1, now);
      REQUIRE(standard.on_keepalive(1, open_packet(std::get<send>(sent).bytes).body));
    }
    REQUIRE(standard.tick(now, out).empty());
    out.take();
  }
}

TEST_CASE("a short timeout keeps its links when the keepalive interval grows with their number") {
  const failure_times times{link_timeouts{.silence = 2s, .keepalive = 1s}};
  for (channel_id links = 1; links <= 40; ++links) {
    INFO(links << " links");
    link_liveness hub{times};
    link_liveness peer{times};
    for (channel_id channel = 1; channel <= links; ++channel) hub.link_up(channel, 0s);
    peer.link_up(1, 0s);
    action_list out{1min};
    for (instant now{0}; now < 20s; now += 100ms) {
      REQUIRE(peer.tick(now, out).empty());
      out.take();
      for (channel_id channel = 1; channel <= links; ++channel) hub.record_activity(channel, now);
      hub.tick(now, out);
      for (const auto& sent : out.take()) {
        peer.record_activity(1, now);
        peer.on_keepalive(1, open_packet(std::get<send>(sent).bytes).body);
      }
    }
  }
}

TEST_CASE("bytes are reported as arriving on a slow connection, and never on a fast one") {
  // Returns the number of reports in ten seconds.
  const auto count_reports = [](millis wait, millis interval) {
    arrival_meter meter;
    int reports = 0;
    for (instant now{0}; now < 10s; now += interval) {
      meter.begin_wait(now);
      if (meter.end_wait(now + wait)) ++reports;
    }
    return reports;
  };
  CHECK(count_reports(1ms, 10ms) == 0);
  CHECK(count_reports(10ms, 10ms) == 40);
  CHECK(count_reports(2s, 2s) == 5);
}
