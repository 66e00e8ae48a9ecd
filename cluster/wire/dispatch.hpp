// The encoding of dispatched messages.
//
//     payload = topic_length topic content      the payload of a `packet_kind::dispatch`
//     batch   = (payload_length payload)*       the payload of a `packet_kind::dispatch_batch`
//
// The lengths are varints. A receiver acknowledges the sum of the lengths of the payloads.
//
// Pure: no IO. Throws nothing for malformed bytes.
#pragma once

#include "cluster/wire/packet.hpp"

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::cluster {

/// One message, as views of its encoding.
struct dispatch_view {
  std::string_view payload;
  std::string_view topic;
  std::string_view content;
};

void append_dispatch(std::string& batch, std::string_view topic, std::string_view content);
/// Returns no messages if the batch is malformed.
std::vector<dispatch_view> split_dispatches(std::string_view batch);

/// Returns the packet that carries these payloads in the envelope `to`. Requires at least one.
std::string pack_dispatches(envelope to, std::span<const std::string_view> payloads);

struct unpacked_dispatches {
  std::string batch;
  std::size_t count = 0;
  std::size_t payload_bytes = 0;
};
/// Reads the payload of either kind of packet. Returns nothing if it is malformed.
std::optional<unpacked_dispatches> unpack_dispatches(packet_kind, std::string_view payload);

} // namespace rollcall::cluster
