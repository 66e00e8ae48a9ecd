// Reads the message `phx_join` of any dialect into a value.
//
// Pure.
#pragma once

#include "gateway/channels/frame.hpp"
#include "gateway/channels/realtime.hpp"
#include "rollcall/meta.hpp"

#include <optional>
#include <string>

namespace rollcall::gateway {

inline constexpr const char* key_form = "the key must be a string of 1 to 1024 bytes";

struct join_request {
  /// What a mistake concerns. A client learns of its limits and permissions in between.
  enum class part : std::uint8_t { none, frame, settings, presence, payload };

  bool tracks = true; ///< its presence begins with the join
  std::string key;    ///< empty: the client has not chosen one
  meta data;
  meta payload; ///< the whole of it, for the application
  std::optional<realtime_join> realtime;

  part wrong = part::none; ///< of the first mistake; later parts are not read
  std::string error, message;
};

join_request read_join(const frame&, bool with_payload);

} // namespace rollcall::gateway
