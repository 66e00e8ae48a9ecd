// Frames of Phoenix Channels, as JSON text. Version 2 of the serializer, which is also the form
// inside the gateway, and version 1:
//
//     [join_ref, ref, topic, event, payload]
//     {"topic", "event", "payload", "ref"}
//
// Pure. A reference is stored as the JSON text that the client sent, and returned unchanged.
#pragma once

#include "rollcall/meta.hpp"

#include <boost/json/value.hpp>

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

namespace rollcall::gateway {

inline constexpr std::size_t max_reference_bytes = 64;
inline constexpr std::size_t max_event_bytes = 128;
inline constexpr std::size_t max_frame_depth = 64;

enum class serializer : unsigned char { v1, v2 };
/// Reads `vsn` of a URL, which clients of version 1 may leave out. Returns nothing for others.
std::optional<serializer> serializer_of(std::string_view vsn) noexcept;

struct frame {
  std::string join_ref = "null"; ///< JSON text
  std::string ref = "null";      ///< JSON text
  std::string topic;
  std::string event;
  std::size_t bytes = 0; ///< size of the text
  std::string payload_text; ///< valid JSON as it was sent, with every digit

  /// Parses the payload. Events and updates do without this, since it costs more than they do.
  boost::json::value parse_payload() const;
};

/// Returns a payload as a meta, or what is wrong with it.
std::variant<meta, std::string> payload_as_meta(std::string_view text);

/// What is wrong, and whom to tell: as much of the frame as could be read.
struct bad_frame {
  std::string why;
  std::string join_ref = "null"; ///< JSON text
  std::string ref = "null";      ///< JSON text
  std::string topic = "phoenix";
};

/// Elements after the fifth are ignored, as in Phoenix. The topic may have any length: a join
/// of a topic that is too long returns `too_large`.
std::variant<frame, bad_frame> decode_frame(std::string_view text,
                                            serializer = serializer::v2);
/// The same result, but always by the JSON parser. `decode_frame` avoids it for usual frames.
std::variant<frame, bad_frame> parse_frame(std::string_view text, serializer);
/// Reads a broadcast of realtime-js, which sends JSON in a binary message (kind 3). Others are
/// refused, with the references and the topic of a binary push of phoenix.js.
std::variant<frame, bad_frame> decode_binary(std::string_view bytes);
/// Returns the version 1 of a frame that was encoded here.
std::string to_version_1(std::string_view frame);

/// `{"status":"ok","response":…}`; `response` is JSON text.
std::string encode_reply(std::string_view join_ref, std::string_view ref, std::string_view topic,
                         bool ok, std::string_view response);
std::string encode_push(std::string_view join_ref, std::string_view ref, std::string_view topic,
                        std::string_view event, std::string_view payload);
/// Returns the part of a push after the two references, which is the same for all listeners of
/// a topic. A whole frame is `"[" + join_ref + "," + ref + "," + tail`.
std::string encode_tail(std::string_view topic, std::string_view event, std::string_view payload);

/// `{"reason":"…"}`, and `{"reason":"…","message":"…"}`
std::string reason(std::string_view code);
std::string reason(std::string_view code, std::string_view message);

} // namespace rollcall::gateway
