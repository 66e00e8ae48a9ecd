// The messages of a WebSocket, from bytes that come in any pieces.
#include "gateway/transport/message_reader.hpp"

#include "test/support/catch.hpp"

#include <cstdint>
#include <random>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

using namespace rollcall::gateway;

namespace {

constexpr std::size_t most = 70'000;

std::string frame_of(unsigned first, std::string_view payload,
                     std::string_view key = "\x01\xF2z\x9C") {
  std::string out{static_cast<char>(first)};
  const auto n = payload.size();
  const int bytes = n < 126 ? 0 : n < 65536 ? 2 : 8;
  out += static_cast<char>(0x80 | (bytes == 0 ? n : bytes == 2 ? 126 : 127));
  for (int i = bytes - 1; i >= 0; --i) out += static_cast<char>(n >> (8 * i) & 0xFF);
  out += key;
  for (std::size_t i = 0; i < n; ++i) out += static_cast<char>(payload[i] ^ key[i % 4]);
  return out;
}

struct heard {
  std::vector<std::pair<int, std::string>> messages;
  int small_parts = 0;
  int code = 0;         ///< of the violation; 0: none
  std::size_t rest = 0; ///< bytes of a frame whose end is missing
  bool operator==(const heard&) const = default;
};

/// Reads bytes that come in pieces, as a connection does.
heard read(std::string_view bytes, const std::vector<std::size_t>& pieces) {
  message_reader in(most);
  heard result;
  std::string waiting;
  for (const auto size : pieces) {
    waiting += bytes.substr(0, size);
    bytes.remove_prefix(std::min(size, bytes.size()));
    std::span<char> from{waiting};
    for (;;) {
      const auto next = in.next(from);
      if (const auto* wrong = std::get_if<message_reader::violation>(&next)) {
        result.code = wrong->code;
        return result;
      }
      if (std::holds_alternative<message_reader::incomplete>(next)) break;
      if (const auto* x = std::get_if<message_reader::message>(&next))
        result.messages.emplace_back(static_cast<int>(x->what), x->bytes);
      else
        ++result.small_parts;
    }
    waiting.erase(0, waiting.size() - from.size());
  }
  result.rest = waiting.size();
  return result;
}

heard read(const std::string& bytes) { return read(bytes, {bytes.size()}); }

} // namespace

TEST_CASE("message reader: messages of every size, alone, in parts, and with pings between",
          "[gateway]") {
  const std::string medium(300, 'm'), large(66'000, 'l');
  const auto all = frame_of(0x81, "") + frame_of(0x81, "text") + frame_of(0x82, medium)
                   + frame_of(0x81, large) + frame_of(0x01, "in ") + frame_of(0x89, "alive?")
                   + frame_of(0x00, "three ") + frame_of(0x80, "parts") + frame_of(0x8A, "")
                   + frame_of(0x88, "\x03\xE8");
  const auto whole = read(all);
  CHECK(whole.messages
        == std::vector<std::pair<int, std::string>>{{1, ""},
                                                    {1, "text"},
                                                    {2, medium},
                                                    {1, large},
                                                    {9, "alive?"},
                                                    {1, "in three parts"},
                                                    {10, ""},
                                                    {8, "\x03\xE8"}});
  CHECK(whole.code == 0);
  CHECK(whole.rest == 0);
  CHECK(read(all, std::vector<std::size_t>(all.size() / 1000 + 1, 1000)) == whole);
  const auto small = all.substr(0, 500);
  CHECK(read(small, std::vector<std::size_t>(small.size(), 1)) == read(small));
}

TEST_CASE("message reader: what breaks the protocol ends the connection, with its code",
          "[gateway]") {
  auto unmasked = frame_of(0x81, "x");
  unmasked[1] = 1;
  for (const auto& bytes : {unmasked, frame_of(0xC1, "x"), frame_of(0x83, "x"), frame_of(0x8B, "x"),
                            frame_of(0x80, "x"), frame_of(0x01, "x") + frame_of(0x81, "y"),
                            frame_of(0x09, "x"), frame_of(0x89, std::string(126, 'x'))})
    CHECK(read(bytes).code == 1002);
  // Before the payload has come.
  CHECK(read(frame_of(0x81, std::string(most + 1, 'x')).substr(0, 14)).code == 1009);
  CHECK(read(std::string("\x81\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF", 10) + "key!").code == 1009);
  CHECK(read(frame_of(0x01, std::string(most, 'x')) + frame_of(0x80, "y")).code == 1009);
  CHECK(read(frame_of(0x01, std::string(most, 'x')) + frame_of(0x89, "y")).code == 0);
}

TEST_CASE("message reader: small parts of a message are reported one by one", "[gateway]") {
  std::string endless = frame_of(0x01, "");
  for (int i = 0; i < 1000; ++i) endless += frame_of(0x00, "");
  CHECK(read(endless).small_parts == 1001);
  const std::string small(1023, 's'), large(1024, 'l');
  const auto divided = read(frame_of(0x01, large) + frame_of(0x00, small) + frame_of(0x00, large)
                            + frame_of(0x80, ""));
  CHECK(divided.small_parts == 1);
  CHECK(divided.messages.size() == 1);
}

TEST_CASE("message reader: the pieces in which bytes come make no difference", "[gateway]") {
  std::mt19937 random{7};
  const auto below = [&](std::size_t n) { return random() % n; };
  for (int round = 0; round < 3000; ++round) {
    std::string bytes;
    for (auto n = below(6); n > 0; --n) {
      constexpr unsigned firsts[] = {0x81, 0x82, 0x01, 0x00, 0x80, 0x89};
      bytes += frame_of(firsts[below(6)], std::string(below(140), static_cast<char>(random())));
    }
    if (!bytes.empty() && below(3) == 0) bytes[below(bytes.size())] = static_cast<char>(random());
    std::vector<std::size_t> pieces;
    for (std::size_t sum = 0; sum < bytes.size(); sum += pieces.back())
      pieces.push_back(1 + below(50));
    REQUIRE(read(bytes, pieces) == read(bytes));
  }
}
