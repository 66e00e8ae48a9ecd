// What 0.13.0 promised to actors: a claim with the time at which its session began.
#include "../../0.1.0/library/check.hpp"

#include <caf/all.hpp>

#include <rollcall/rollcall.hpp>

namespace {

namespace rc = rollcall;

void expect_winner(const caf::scoped_actor& loser, const caf::scoped_actor& winner) {
  loser->receive([&](const rc::replaced_msg& news) { CHECK(news.winner.actor == winner->id()); });
}

void newest_session_wins(caf::actor_system& system, const rc::tracker& hub) {
  const caf::scoped_actor oldest{system};
  const caf::scoped_actor older{system};
  const caf::scoped_actor newest{system};
  const auto now = caf::make_timestamp();
  const auto claim = [&](const caf::scoped_actor& session, int hours) {
    const auto since = now + std::chrono::hours{hours};
    return hub.async(rc::claim_since_msg{session->address(), "devices", "pump", since}).get();
  };
  must(claim(older, -1));
  CHECK(must(claim(oldest, -2)).ref == rc::ref{});
  expect_winner(oldest, older);
  CHECK(refused(claim(newest, 48), rc::errc::bad_option));

  const rc::claim_since_msg request{.who = newest->address(),
                                    .topic = "devices",
                                    .key = "pump",
                                    .since = now,
                                    .meta = {{"firmware", 2}}};
  rc::send_request(newest, hub, request, patience)
      .receive([](const rc::track_reply&) {}, [](const caf::error& why) { CHECK(!why); });
  expect_winner(older, newest);
  const auto& [who, topic, key, since, meta] = request;
  const auto listed = hub.get_by_key(topic, key).to_vector();
  CHECK(listed.size() == 1 && listed[0].meta == meta);
}

} // namespace

int main() {
  rc::config config;
  caf::actor_system system{config};
  const auto hub = must(rc::start_tracker(system, {}, {.name = "hub"})).with_timeout(patience);
  newest_session_wins(system, hub);
  must(hub.stop());
  return failures == 0 ? 0 : 1;
}
