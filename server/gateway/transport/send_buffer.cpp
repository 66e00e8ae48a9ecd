#include "gateway/transport/send_buffer.hpp"

#include "base/free_memory.hpp"

#include <algorithm>

namespace rollcall::gateway {

namespace {

/// From this size on, a piece of its own costs less than a copy.
constexpr std::size_t min_shared_bytes = 1024;
constexpr std::size_t max_frame_header_bytes = 10;
constexpr std::size_t max_kept_bytes = std::size_t{16} << 10;
constexpr std::size_t max_usual_size = std::size_t{64} << 10;

char* write_frame_header(char* to, opcode what, std::size_t size) noexcept {
  const int length_bytes = size < 126 ? 0 : size < 65536 ? 2 : 8;
  *to++ = static_cast<char>(0x80 | static_cast<unsigned>(what));
  *to++ = static_cast<char>(length_bytes == 0 ? size : length_bytes == 2 ? 126 : 127);
  for (int i = length_bytes - 1; i >= 0; --i) *to++ = static_cast<char>(size >> (8 * i) & 0xFF);
  return to;
}

} // namespace

void send_buffer::push(const outgoing& x) {
  const bool shares =
      x.body && !x.body->empty() && (x.is_state || x.body->size() >= min_shared_bytes);
  const auto size = x.size();
  const auto copied = max_frame_header_bytes + (shares ? x.head.size() : size);
  if (capacity_ - end_ < copied) make_room(copied);
  auto* const first = copied_.get() + end_;
  auto* to = write_frame_header(first, x.what, size);
  const auto header = static_cast<std::size_t>(to - first);
  to = std::copy(x.head.begin(), x.head.end(), to);
  if (x.body && !shares) to = std::copy(x.body->begin(), x.body->end(), to);
  const auto end = static_cast<std::size_t>(to - copied_.get());
  if (shares) shared_.push_back({end, x.body, x.is_state});
  if (shares && x.is_state) waiting_.states += x.body->size();
  end_ = end;
  waiting_.all += header + size;
  // A room writes to hundreds of buffers in turn, which the processor cannot foresee.
  constexpr std::size_t cache_line = 64;
  for (const auto ahead : {cache_line, 2 * cache_line})
    __builtin_prefetch(copied_.get() + std::min(end + ahead, capacity_), 1);
}

// This also drops what was consumed, since a client may never catch up entirely.
void send_buffer::make_room(std::size_t bytes) {
  const auto kept = end_ - begin_;
  const auto capacity =
      std::max<std::size_t>(2 * kept + bytes, usual_size_ + usual_size_ / 4 + 128);
  std::unique_ptr<char[]> larger(new char[capacity]); // `make_unique` would write zeros
  std::copy_n(copied_.get() + begin_, kept, larger.get());
  shared_.erase(shared_.begin(), shared_.begin() + first_shared_);
  for (auto& x : shared_) x.position -= begin_;
  copied_ = std::move(larger);
  capacity_ = capacity;
  first_shared_ = 0;
  begin_ = 0;
  end_ = kept;
}

std::span<std::string_view> send_buffer::peek(std::span<std::string_view> pieces) const noexcept {
  std::size_t used = 0;
  const auto add = [&](std::string_view x) {
    if (!x.empty() && used < pieces.size()) pieces[used++] = x;
  };
  auto position = begin_;
  for (std::size_t i = first_shared_; i < shared_.size() && used < pieces.size(); ++i) {
    const auto& x = shared_[i];
    add({copied_.get() + position, x.position - position});
    add(std::string_view{*x.bytes}.substr(i == first_shared_ ? shared_consumed_ : 0));
    position = x.position;
  }
  add({copied_.get() + position, end_ - position});
  return pieces.first(used);
}

void send_buffer::consume(std::size_t bytes) noexcept {
  if (bytes == waiting_.all) return capacity_ <= max_kept_bytes ? rewind() : clear();
  waiting_.all -= bytes;
  while (first_shared_ < shared_.size() && bytes > shared_[first_shared_].position - begin_) {
    auto& x = shared_[first_shared_];
    bytes -= x.position - begin_;
    begin_ = x.position;
    const auto taken = std::min(bytes, x.bytes->size() - shared_consumed_);
    bytes -= taken;
    shared_consumed_ += taken;
    if (x.is_state) waiting_.states -= taken;
    if (shared_consumed_ < x.bytes->size()) return;
    x.bytes.reset();
    shared_consumed_ = 0;
    ++first_shared_;
  }
  begin_ += bytes;
}

void send_buffer::rewind() noexcept {
  if (end_ != 0) usual_size_ = static_cast<std::uint32_t>(std::min(end_, max_usual_size));
  shared_.clear();
  begin_ = end_ = shared_consumed_ = 0;
  first_shared_ = 0;
  waiting_ = {};
}

void send_buffer::clear() noexcept {
  rewind();
  copied_.reset();
  capacity_ = 0;
  free_elements(shared_);
}

} // namespace rollcall::gateway
