// Metas from containers, JSON and a program's own types, and the members of the new small structs.
#pragma once

#include "../../0.1.0/library/check.hpp"

#include <caf/all.hpp>

#include <map>
#include <optional>
#include <rollcall/rollcall.hpp>
#include <string>
#include <vector>

struct player {
  std::string name;
  int rating = 0;
};

template <class Inspector>
auto inspect(Inspector& f, player& x) {
#if CAF_MAJOR_VERSION >= 1
  return f.object(x).fields(f.field("name", x.name), f.field("rating", x.rating));
#else
  return f(caf::meta::type_name("player"), x.name, x.rating);
#endif
}

inline void values() {
  using rollcall::meta;
  [[maybe_unused]] auto [reader] = rollcall::reader_reply{};
  [[maybe_unused]] auto [node, tracker] = rollcall::find_reader_msg{};
  static_assert(std::is_same_v<rollcall::reply_of<rollcall::track_msg>, rollcall::track_reply>);
  static_assert(std::is_void_v<rollcall::reply_of<rollcall::untrack_msg>>);
  static_assert(std::is_same_v<rollcall::tracker_actor, rollcall::shard_actor>);

  const auto stored = meta::from(player{"ada", 1500});
  const auto ada = must(stored.view().as<player>());
  CHECK(ada.name == "ada" && ada.rating == 1500);

  const auto parsed = meta::from_json(R"({"x":1,"y":2.5})");
  CHECK(parsed.view()["x"].as_number() == 1.0 && parsed.view()["y"].as_number() == 2.5);
  CHECK(refused(parsed.view().as<player>(), rollcall::errc::bad_meta));
  const auto broken = meta::from_json("{");
  CHECK(!broken.valid() && !broken.why_text().empty());

  const meta all{{"list", std::vector{1, 2}},  {"map", std::map<std::string, int>{{"a", 1}}},
                 {"some", std::optional{5}},   {"none", std::nullopt},
                 {"nested", {{"deep", true}}}, {"meta", parsed},
                 {"view", parsed.view()["y"]}};
  const auto view = all.view();
  CHECK(view["list"].at(1).as_int() == 2 && view["map"]["a"].as_int() == 1);
  CHECK(view["some"].as_int() == 5 && view["none"].is_null());
  CHECK(view["nested"]["deep"].as_bool() == true && view["view"].as_double() == 2.5);
  CHECK(meta(view["meta"]) == parsed);
}
