#include "rollcall/live_topic.hpp"

#include "actors/callbacks/notices.hpp"

namespace rollcall::detail {

namespace {

meta_value merged(meta_view given, meta_view defaults) {
  if (!given) return defaults.to_value();
  if (given.type() != meta_view::kind::map || defaults.type() != meta_view::kind::map)
    return given.to_value();
  meta_value::map fields; // Of equal names, the last one wins.
  for (const auto [name, value] : given) fields.emplace_back(name, value.to_value());
  for (const auto [name, value] : defaults) fields.emplace_back(name, merged(given[name], value));
  return fields;
}

} // namespace

meta with_defaults(const meta& given, const meta& defaults) {
  return meta{merged(given.view(), defaults.view())};
}

void warn_of_undecoded(const presence& joined, const caf::error& why) {
  actors::notify_misuse({}, {},
                        "a live_topic uses default values, because it cannot decode a meta in "
                            + joined.topic + " (" + text_of(why)
                            + "): check the error of each entry, or make that field optional");
}

} // namespace rollcall::detail
