// The replies to a client's messages.
//
// Pure.
#pragma once

#include "gateway/basics/tracker_answer.hpp"
#include "gateway/channels/actions.hpp"
#include "gateway/channels/frame.hpp"
#include "rollcall/errc.hpp"

#include <utility>

namespace rollcall::gateway {

inline constexpr std::string_view not_an_object = "the payload must be a JSON object";

inline void reply(actions& out, const frame& to, bool ok, std::string_view response) {
  out.push_back(send_text{encode_reply(to.join_ref, to.ref, to.topic, ok, response)});
}

inline void refuse(actions& out, const frame& to, std::string_view why, refused::what counted,
                   std::string_view message) {
  out.push_back(
      refused{counted, std::string{counted == refused::what::unauthorized ? message : ""}});
  reply(out, to, false, reason(why, message));
}

inline void refuse_meta(actions& out, const frame& to, const meta& invalid) {
  refuse(out, to, to_string(invalid.why()), refused::what::payload, describe(invalid.why()));
}

/// `option` is the one that sets the rate.
inline void refuse_rate(actions& out, const frame& to, std::string_view option) {
  refuse(out, to, "limit_reached", refused::what::rate,
         "too many messages for " + std::string{option} + ": send fewer per second");
}

inline void reply_unmatched(actions& out, const frame& f) {
  out.push_back(send_text{encode_reply("null", f.ref, f.topic, false, reason("unmatched topic"))});
}

/// Returns the response to an update, or to a track of realtime-js.
inline std::string tracker_response(const tracker_answer& x) {
  return x.error.empty() ? R"({"ref":")" + x.ref + "\"}" : reason(x.error);
}

/// Returns a frame without a payload, to which a reply can be sent later.
inline frame reply_address(std::string join_ref, std::string ref, std::string topic,
                           std::string event) {
  frame to;
  to.join_ref = std::move(join_ref);
  to.ref = std::move(ref);
  to.topic = std::move(topic);
  to.event = std::move(event);
  return to;
}

inline send_text replaced_reply(std::string_view join_ref, std::string_view ref,
                                std::string_view topic) {
  return {encode_reply(join_ref, ref, topic, true, R"({"replaced":true})")};
}

} // namespace rollcall::gateway
