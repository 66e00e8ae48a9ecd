// The encoding of messages that concern one key.
//
//     key message = kind number detail topic_length topic key_length key content
//
// A key message is the content of a dispatch (dispatch.hpp) to the empty topic. No presence has
// that topic, so no other dispatch has it.
//
// Pure: no IO. Throws nothing for malformed bytes.
#pragma once

#include "cluster/wire/bytes.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace rollcall::cluster {

/// The numbers are sent between nodes.
enum class ask_status : std::uint8_t {
  answered,
  // The request was not delivered, and never will be.
  no_actor,
  moved,
  no_link,
  too_many = 5, // 4 is reserved.
  unsent,
  unknown_type,
  // The request may have been delivered.
  timed_out,
  link_lost,
  shard_exited,
  bad_reply,
  reply_dropped,
};

struct key_message {
  enum class kind : std::uint8_t { dispatch, request, response };

  kind what = kind::dispatch;
  std::uint64_t number = 0; ///< A response repeats the number of its request.
  std::uint64_t detail = 0; ///< A request's timeout in milliseconds, or a response's `ask_status`.
  std::string_view topic{};
  std::string_view key{}; ///< In a response: the milliseconds left of the timeout, as a varint.
  std::string_view content{};
};

inline std::string encode(const key_message& x) {
  std::string bytes;
  bytes.reserve(4 * crdt::max_varint_bytes + x.topic.size() + x.key.size() + x.content.size());
  writer out{bytes};
  out.byte(static_cast<std::uint8_t>(x.what));
  out.varint(x.number);
  out.varint(x.detail);
  out.blob(x.topic);
  out.blob(x.key);
  bytes += x.content;
  return bytes;
}

/// Returns nothing if the bytes are malformed, or have a kind of a later release.
inline std::optional<key_message> decode_key_message(std::string_view bytes) noexcept {
  reader in{bytes};
  const auto what = in.varint(static_cast<std::uint64_t>(key_message::kind::response));
  const key_message x{static_cast<key_message::kind>(what),
                      in.varint(),
                      in.varint(),
                      in.blob(),
                      in.blob(),
                      in.bytes(in.left())};
  return in.ok() ? std::optional{x} : std::nullopt;
}

// -- the actor of a request -----------------------------------------------------------
// A request may name its actor. The previous release rejects further bytes and kinds, but repeats
// any number without reading it. So this optional field is a part of the number:
//
//     number = 1 (1 bit)  end of the actor's ID (20 bits)  end of the request's number (43 bits)
//
// IDs count up, so two actors of one key on one node rarely agree in those bits. If they do, the
// request may go to either, like one that names no actor.

inline constexpr std::uint64_t names_actor_bit = std::uint64_t{1} << 63;
inline constexpr int short_number_bits = 43;
inline constexpr std::uint64_t short_number_mask = (std::uint64_t{1} << short_number_bits) - 1;

constexpr std::uint64_t number_with_actor(std::uint64_t number, std::uint64_t actor) noexcept {
  return names_actor_bit | (actor << short_number_bits) | (number & short_number_mask);
}

/// Returns false if the request with that number names another actor.
constexpr bool may_be_for(std::uint64_t sent, std::uint64_t actor) noexcept {
  return sent < names_actor_bit || sent == number_with_actor(sent, actor);
}

/// Undoes `number_with_actor`, given a number that the caller has used since.
constexpr std::uint64_t number_without_actor(std::uint64_t sent, std::uint64_t latest) noexcept {
  return sent < names_actor_bit ? sent : latest - ((latest - sent) & short_number_mask);
}

// -- the stop of a tracker ------------------------------------------------------------

/// A shard has stopped for good, and has served no later request of the receiver. This travels in
/// the topic of a response to no request, which the previous release ignores.
struct last_served {
  incarnation by;
  std::uint64_t number = 0;
};

inline std::string encode(const last_served& x) {
  std::string bytes;
  writer out{bytes};
  out.incarnation(x.by);
  out.varint(x.number);
  return encode(key_message{key_message::kind::response, 0,
                            static_cast<std::uint64_t>(ask_status::shard_exited), bytes});
}

/// Returns nothing for an ordinary response.
inline std::optional<last_served> last_served_in(const key_message& response) noexcept {
  reader in{response.topic};
  const last_served x{in.incarnation(), in.varint()};
  return response.number == 0 && in.ok() ? std::optional{x} : std::nullopt;
}

// -- a response that is too large -----------------------------------------------------

/// Returns what the caller gets in place of a response that cannot be sent.
inline std::string without_reply(std::string_view response) {
  auto x = decode_key_message(response).value_or(key_message{});
  if (!x.content.empty()) x.detail = static_cast<std::uint64_t>(ask_status::reply_dropped);
  x.content = {};
  return encode(x);
}

} // namespace rollcall::cluster
