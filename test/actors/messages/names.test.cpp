// The names that programs print and compare: of enumerators, error codes and the version.
#include "rollcall/rollcall.hpp"
#include "rollcall/version.hpp"
#include "test/support/catch.hpp"

#include <fmt/format.h>

#include <utility>

namespace {

template <class Enum>
void check_names(std::initializer_list<std::pair<Enum, std::string_view>> all) {
  for (const auto& [value, name] : all) CHECK(std::string{to_string(value)} == name);
}

} // namespace

TEST_CASE("states and events of links and trackers are printed by their names", "[names]") {
  using state = rollcall::peer_state;
  check_names<state>({{state::up, "up"},
                      {state::dialing, "dialing"},
                      {state::handshaking, "handshaking"},
                      {state::looking_up, "looking_up"},
                      {state::waiting, "waiting"}});
  CHECK(fmt::format("{}", state::looking_up) == "looking_up");
  using link = rollcall::cluster_event_kind;
  check_names<link>({{link::peer_up, "peer_up"},
                     {link::peer_down, "peer_down"},
                     {link::refused, "refused"},
                     {link::warning, "warning"},
                     {link::resolved, "resolved"},
                     {link::name_lost, "name_lost"},
                     {link::fatal, "fatal"}});
  using event = rollcall::tracker_event_kind;
  check_names<event>({{event::replica_up, "replica_up"},
                      {event::replica_down, "replica_down"},
                      {event::replica_permdown, "replica_permdown"},
                      {event::reborn, "reborn"},
                      {event::diverged, "diverged"},
                      {event::name_conflict, "name_conflict"},
                      {event::handler_failed, "handler_failed"},
                      {event::shard_restarted, "shard_restarted"},
                      {event::tracker_failed, "tracker_failed"},
                      {event::no_room, "no_room"},
                      {event::clock_ahead, "clock_ahead"}});
}

TEST_CASE("the causes of changes have the names that journals store", "[names]") {
  using cause = rollcall::story_cause;
  check_names<cause>({{cause::operation, "operation"},
                      {cause::restart, "restart"},
                      {cause::heartbeat, "heartbeat"},
                      {cause::pull, "pull"},
                      {cause::state, "state"},
                      {cause::bye, "bye"},
                      {cause::down, "down"},
                      {cause::permdown, "permdown"},
                      {cause::up, "up"},
                      {cause::superseded, "superseded"},
                      {cause::drain, "drain"}});
}

TEST_CASE("an error code is found by its name and by its number", "[names]") {
  using rollcall::errc;
  auto code = errc::none;
  CHECK(rollcall::from_string("name_conflict", code));
  CHECK(code == errc::name_conflict);
  CHECK(rollcall::from_integer(10, code));
  CHECK(code == errc::limit_reached);
  CHECK_FALSE(rollcall::from_string("no such code", code));
  CHECK(rollcall::from_integer(static_cast<std::uint8_t>(rollcall::errc_count - 1), code));
  CHECK_FALSE(rollcall::from_integer(static_cast<std::uint8_t>(rollcall::errc_count), code));

  rollcall::refusal_counts counts;
  counts[errc::limit_reached] += 2;
  CHECK(counts.by_code.at(10) == 2);
  CHECK(std::as_const(counts)[errc::too_large] == 0);
}

TEST_CASE("the counters of frames are listed by name and by kind", "[names]") {
  constexpr auto pull = static_cast<std::size_t>(rollcall::frame_kind::pull);
  CHECK(std::string{rollcall::name_of_frame_kind(pull)} == "pull");
  CHECK(std::string{rollcall::name_of_frame_kind(0)} == "refused");
  rollcall::tracker_stats stats;
  stats.frames_in[pull] = 1;
  stats.frames_out[pull] = 2;
  stats.bytes_in[pull] = 3;
  stats.bytes_out[pull] = 4;
  std::string listed;
  for (const rollcall::frame_counter& counter : rollcall::frame_counters()) {
    const rollcall::by_frame_kind& counts = stats.*counter.member;
    listed += fmt::format("{}={} ", counter.name, counts[pull]);
  }
  CHECK(listed == "frames_in=1 frames_out=2 bytes_in=3 bytes_out=4 ");
}

TEST_CASE("a value in a meta reports its kind", "[names]") {
  using kind = rollcall::meta_view::kind;
  const rollcall::meta x{{"null", nullptr}, {"yes", true}, {"n", -7}, {"x", 1.0}, {"text", "a"}};
  CHECK(x.view()["null"].type() == kind::null);
  CHECK(x.view()["yes"].type() == kind::boolean);
  CHECK(x.view()["n"].type() == kind::integer);
  CHECK(x.view()["x"].type() == kind::real);
  CHECK(x.view()["text"].type() == kind::string);
}

TEST_CASE("the macros of the version agree", "[names]") {
  CHECK(fmt::format("{}.{}.{}", ROLLCALL_VERSION_MAJOR, ROLLCALL_VERSION_MINOR,
                    ROLLCALL_VERSION_PATCH)
        == ROLLCALL_VERSION_STRING);
  CHECK(fmt::format("{}.{}.{}", ROLLCALL_VERSION / 10'000, ROLLCALL_VERSION / 100 % 100,
                    ROLLCALL_VERSION % 100)
        == ROLLCALL_VERSION_STRING);
}
