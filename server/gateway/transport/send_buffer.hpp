// The WebSocket frames that wait for one client, in the form in which they are written.
//
// Small frames are copied, so that many of them make one piece. Large ones stay shared with the
// other listeners. After `clear`, a buffer holds no memory, as is the case for nearly all
// connections.
//
// Pure. Complexity: amortized O(1) for each byte that is copied, and for each shared frame.
#pragma once

#include "gateway/basics/transport.hpp"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::gateway {

class send_buffer {
public:
  bool empty() const noexcept { return waiting_.all == 0; }
  /// Includes the headers of the frames.
  const waiting_bytes& waiting() const noexcept { return waiting_; }
  std::size_t capacity() const noexcept { return capacity_; }

  /// Appends an unmasked frame (RFC 6455).
  void push(const outgoing&);
  /// Fills `pieces` with the next bytes, and returns the part of it that was used. They are valid
  /// until the buffer changes.
  std::span<std::string_view> peek(std::span<std::string_view> pieces) const noexcept;
  /// Removes bytes from the front. Requires that there are so many. A small allocation is kept.
  void consume(std::size_t bytes) noexcept;
  void clear() noexcept;

private:
  struct shared_part {
    std::size_t position; ///< it follows the copied bytes before this index
    std::shared_ptr<const std::string> bytes;
    bool is_state;
  };

  void make_room(std::size_t bytes);
  void rewind() noexcept;

  std::unique_ptr<char[]> copied_;
  std::size_t begin_ = 0, end_ = 0, capacity_ = 0; ///< indexes of `copied_`
  waiting_bytes waiting_;
  std::vector<shared_part> shared_;
  std::size_t shared_consumed_ = 0; ///< the bytes of the first part that are gone
  std::uint32_t first_shared_ = 0;  ///< the parts before this index are gone
  std::uint32_t usual_size_ = 0;    ///< what `copied_` held last time, to allocate once
};

} // namespace rollcall::gateway
