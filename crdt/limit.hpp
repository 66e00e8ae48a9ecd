// The limits that can keep presences out of a store.
#pragma once

#include <cstdint>
#include <string_view>

namespace rollcall::crdt {

/// Each enumerator stands for the member of `rollcall::limits` with the same name.
enum class limit : std::uint8_t {
  none,
  max_presences,
  max_presences_per_replica,
  max_presences_per_actor,
  max_presences_per_topic,
  max_bytes_per_replica,
};

/// Returns the name of the option, for messages to people. It is empty for `none`.
constexpr std::string_view option_name(limit which) noexcept {
  switch (which) {
  case limit::none:
    break;
  case limit::max_presences:
    return "max_presences";
  case limit::max_presences_per_replica:
    return "max_presences_per_replica";
  case limit::max_presences_per_actor:
    return "max_presences_per_actor";
  case limit::max_presences_per_topic:
    return "max_presences_per_topic";
  case limit::max_bytes_per_replica:
    return "max_bytes_per_replica";
  }
  return {};
}

} // namespace rollcall::crdt
