// An event that the application sends to browsers. HTTP, JSON Lines and C++ all come here.
//
// Pure.
#pragma once

#include "gateway/auth/sender.hpp"
#include "gateway/peers/relay.hpp"
#include "rollcall/options.hpp"

#include <expected>
#include <string>
#include <string_view>

namespace rollcall::gateway {

struct backend_event {
  std::string topic;
  std::string tail; ///< `encode_tail`
};

/// Checks the parts of an event, and adds its sender if the options want that. `payload` and
/// `sender`: JSON text. `most`: bytes that one message between gateways may have.
/// Errors: bad_topic, bad_option (the name), bad_frame (the payload), too_large.
std::expected<backend_event, problem> read_event(const gateway_options&, const std::string& topic,
                                                 const std::string& event, std::string_view payload,
                                                 std::size_t most,
                                                 std::string_view sender = backend_sender);

} // namespace rollcall::gateway
