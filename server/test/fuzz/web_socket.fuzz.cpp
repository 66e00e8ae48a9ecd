// Fuzzes the reader of WebSocket frames: the sizes of the pieces in which bytes come, then the
// bytes.
//
// A message is within the limit and of a known kind, and a control frame is short. The pieces make
// no difference, and bytes that are kept are the begin of a frame whose end is missing.
#include "gateway/transport/message_reader.hpp"
#include "test/support/fuzz/target.hpp"

#include <algorithm>
#include <span>
#include <utility>
#include <variant>

namespace rollcall::fuzz::of_web_socket {

namespace {

using namespace gateway;

constexpr std::size_t most = 300; // so that short inputs reach it

struct heard {
  std::vector<std::pair<opcode, std::string>> messages;
  int code = 0; ///< of the violation
  std::string rest;
  bool operator==(const heard&) const = default;
};

/// Reads bytes as a connection does that gets at most `size` of them at a time.
heard read(std::string_view bytes, std::size_t size) {
  message_reader in(most);
  heard result;
  while (!bytes.empty()) {
    result.rest += bytes.substr(0, size);
    bytes.remove_prefix(std::min(size, bytes.size()));
    std::span<char> from{result.rest};
    for (;;) {
      const auto before = from.size();
      const auto next = in.next(from);
      must(from.size() <= before
               && from.data() + from.size() == result.rest.data() + result.rest.size(),
           "what is left is the end of what came");
      if (const auto* wrong = std::get_if<message_reader::violation>(&next)) {
        must(wrong->code == 1002 || wrong->code == 1009, "a violation has a code of its own");
        result.code = wrong->code;
        result.rest.clear();
        return result;
      }
      if (std::holds_alternative<message_reader::incomplete>(next)) break;
      must(from.size() < before, "a message, or a part of one, takes bytes");
      const auto* x = std::get_if<message_reader::message>(&next);
      if (x == nullptr) continue;
      const bool data = x->what == opcode::text || x->what == opcode::binary;
      must(data || (x->what >= opcode::close && x->what <= opcode::pong), "its kind is known");
      must(x->bytes.size() <= (data ? most : 125), "it is within the limit");
      result.messages.emplace_back(x->what, x->bytes);
    }
    result.rest.erase(0, result.rest.size() - from.size());
  }
  must(result.rest.size() < most + 14, "no more is kept than a frame");
  return result;
}

std::string frame_of(unsigned first, std::string_view payload) {
  constexpr std::string_view key = "\x01\xF2z\x9C";
  std::string out{static_cast<char>(first)};
  const auto n = payload.size();
  if (n < 126) {
    out += static_cast<char>(0x80 | n);
  } else {
    out += static_cast<char>(0x80 | 126);
    out += static_cast<char>(n >> 8);
    out += static_cast<char>(n & 0xFF);
  }
  out += key;
  for (std::size_t i = 0; i < n; ++i) out += static_cast<char>(payload[i] ^ key[i % 4]);
  return out;
}

} // namespace

static void run(std::string_view input) {
  source in(input);
  const std::size_t size = 1 + in.byte();
  const auto bytes = in.rest();
  must(read(bytes, size) == read(bytes, bytes.size()), "the pieces make no difference");
}

static std::vector<std::string> seeds() {
  return {
      "\x01" + frame_of(0x81, "text") + frame_of(0x82, std::string(200, 'b')) + frame_of(0x81, ""),
      "\x05" + frame_of(0x01, "in ") + frame_of(0x89, "alive?") + frame_of(0x00, "three ")
          + frame_of(0x80, "parts") + frame_of(0x8A, "") + frame_of(0x88, "\x03\xE8"),
      "\x40" + frame_of(0x01, std::string(290, 'x')) + frame_of(0x80, std::string(10, 'y')),
      "\x07" + std::string("\x81\xFF\0\0\0\0\0\0\0\x03key!abc", 17),
  };
}

static const target me{"web_socket", run, seeds};

} // namespace rollcall::fuzz::of_web_socket
