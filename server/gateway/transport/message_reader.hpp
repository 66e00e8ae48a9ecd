// Reads the messages of a client's WebSocket (RFC 6455) from the bytes that have come.
//
//     message_reader in(most_bytes);
//     for (auto next = in.next(bytes); !std::holds_alternative<message_reader::incomplete>(next);
//          next = in.next(bytes))
//       if (auto* x = std::get_if<message_reader::message>(&next)) take(x->what, x->bytes);
//
// Pure. A connection that waits for its next message costs a few words, and no buffer. Text may be
// invalid UTF-8: whoever parses it refuses that.
#pragma once

#include "gateway/basics/transport.hpp"

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <variant>

namespace rollcall::gateway {

class message_reader {
public:
  struct message {
    opcode what = opcode::text;
    std::string_view bytes; ///< valid until the next call
  };
  /// A small frame of a message whose last one has not come. It costs as much as a message, so it
  /// counts as one. Larger ones do not: who sends a large message may divide it.
  struct small_part {
    static constexpr std::size_t most = 1023; ///< bytes
  };
  /// The connection cannot go on. `code`: see RFC 6455.
  struct violation {
    std::uint16_t code = 1002;
    const char* why = "";
  };
  struct incomplete {};

  explicit message_reader(std::size_t most_bytes) : most_(most_bytes) {}

  using result = std::variant<incomplete, message, small_part, violation>;
  /// Takes a message from the begin of `from`, whose bytes it changes. If the end of a frame is
  /// missing, `from` begins with that frame: call again with more bytes behind it.
  result next(std::span<char>& from);

private:
  std::size_t most_;            ///< bytes of a message
  std::string parts_;           ///< of a message in several frames, so far
  opcode begun_ = opcode::more; ///< its kind; `more`: there is none
};

} // namespace rollcall::gateway
