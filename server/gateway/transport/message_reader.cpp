#include "gateway/transport/message_reader.hpp"

#include <cstring>
#include <optional>
#include <utility>

namespace rollcall::gateway {

namespace {

constexpr std::size_t most_of_a_control_frame = 125;

unsigned byte(std::span<char> from, std::size_t i) { return static_cast<unsigned char>(from[i]); }

/// The first bytes of a frame.
struct frame_header {
  opcode what = opcode::more;
  bool last = true;
  std::size_t bytes = 0;     ///< of the header
  std::uint64_t payload = 0; ///< bytes
};

/// Returns the header; nothing if its end is missing.
std::optional<frame_header> read_header(std::span<char> from) {
  if (from.size() < 2) return std::nullopt;
  const unsigned length = byte(from, 1) & 0x7F;
  const std::size_t more = length < 126 ? 0 : length == 126 ? 2 : 8;
  frame_header x{static_cast<opcode>(byte(from, 0) & 0x0F), (byte(from, 0) & 0x80) != 0,
                 2 + more + 4, more == 0 ? length : 0};
  if (from.size() < x.bytes) return std::nullopt;
  for (std::size_t i = 0; i < more; ++i) x.payload = x.payload << 8 | byte(from, 2 + i);
  return x;
}

bool is_control(opcode x) { return x >= opcode::close; }

/// Returns what is wrong with the first two bytes of a frame; null if nothing.
const char* wrong_begin(std::span<char> from, bool has_parts) {
  const auto what = static_cast<opcode>(byte(from, 0) & 0x0F);
  if ((byte(from, 0) & 0x70) != 0) return "a frame has reserved bits";
  if ((byte(from, 1) & 0x80) == 0) return "a frame of a client has to be masked";
  if ((what > opcode::binary && what < opcode::close) || what > opcode::pong)
    return "a frame has an unknown opcode";
  if (is_control(what))
    return (byte(from, 0) & 0x80) == 0 || (byte(from, 1) & 0x7F) > most_of_a_control_frame
               ? "a control frame must not be fragmented or exceed 125 bytes"
               : nullptr;
  return has_parts == (what == opcode::more) ? nullptr
                                             : "a continuation frame is missing or unexpected";
}

void unmask(std::span<char> bytes, const char* key) {
  std::uint64_t wide = 0;
  std::memcpy(&wide, key, 4);
  std::memcpy(reinterpret_cast<char*>(&wide) + 4, key, 4);
  std::size_t i = 0;
  for (; i + 8 <= bytes.size(); i += 8) {
    std::uint64_t some = 0;
    std::memcpy(&some, &bytes[i], 8);
    some ^= wide;
    std::memcpy(&bytes[i], &some, 8);
  }
  for (; i < bytes.size(); ++i) bytes[i] = static_cast<char>(bytes[i] ^ key[i % 4]);
}

} // namespace

message_reader::result message_reader::next(std::span<char>& from) {
  if (begun_ == opcode::more) std::string{}.swap(parts_); // the last message
  while (from.size() >= 2) {
    if (const auto* why = wrong_begin(from, begun_ != opcode::more)) return violation{1002, why};
    const auto head = read_header(from);
    if (!head) break;
    if (!is_control(head->what) && head->payload > most_ - parts_.size())
      return violation{1009, "the message is too large"};
    const auto size = static_cast<std::size_t>(head->payload);
    if (from.size() - head->bytes < size) break;
    const auto payload = from.subspan(head->bytes, size);
    unmask(payload, &from[head->bytes - 4]);
    from = from.subspan(head->bytes + size);
    const std::string_view bytes{payload.data(), payload.size()};
    if (is_control(head->what) || (head->last && begun_ == opcode::more))
      return message{head->what, bytes};
    parts_ += bytes;
    if (begun_ == opcode::more) begun_ = head->what;
    if (head->last) return message{std::exchange(begun_, opcode::more), parts_};
    if (size <= small_part::most) return small_part{};
  }
  return incomplete{};
}

} // namespace rollcall::gateway
