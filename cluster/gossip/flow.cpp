#include "cluster/gossip/flow.hpp"

#include "base/encoding.hpp"
#include "cluster/wire/bytes.hpp"

#include <utility>

namespace rollcall::cluster {

void outbox::send(std::string_view to, frame_kind kind, bytes what) {
  const auto i = static_cast<std::size_t>(kind);
  ++stats_.frames_out[i];
  stats_.bytes_out[i] += what->size();
  mixed_ = mixed_ * 0x9E3779B97F4A7C15ull + crdt::load_le32(what->data() + checksum_at);
  if (frames_.empty() || frames_.back().bytes != what) frames_.push_back({{}, std::move(what)});
  frames_.back().to.emplace_back(to);
}

std::uint64_t outbox::unforeseen() noexcept {
  mixed_ = (mixed_ ^ mixed_ >> 29) * 0x9E3779B97F4A7C15ull + 1;
  return mixed_ == 0 ? 1 : mixed_;
}

std::vector<outgoing> outbox::take() noexcept { return std::exchange(frames_, {}); }

void send_window::sent(crdt::clock_value upto, std::size_t bytes, bool wants_ack) {
  since_request_ = wants_ack ? 0 : since_request_ + 1;
  sent_.push_back({upto, bytes});
  outstanding_ += bytes;
}

void send_window::acknowledged(crdt::clock_value clock) noexcept {
  for (; first_ < sent_.size() && sent_[first_].upto <= clock; ++first_)
    outstanding_ -= sent_[first_].bytes;
  if (first_ <= sent_.size() / 2) return;
  sent_.erase(sent_.begin(), sent_.begin() + static_cast<std::ptrdiff_t>(first_));
  first_ = 0;
}

void send_window::clear() noexcept {
  sent_.clear();
  first_ = 0;
  outstanding_ = 0;
}

bool send_window::received(std::size_t bytes, std::size_t limit) noexcept {
  owed_ += bytes;
  return owed_ > limit / 4;
}

bool answer_window::may_answer(std::uint64_t read_proof, std::size_t limit, instant now,
                               instant period) {
  if (frames_ == 0 || (read_proof != 0 && read_proof == proof_)) {
    bytes_ = frames_ = 0;
    return true;
  }
  return (frames_ < max_unread && bytes_ < limit) || now - last_ >= period / 2;
}

void answer_window::sent(std::size_t bytes, std::uint64_t proof, bool is_slow, instant now) {
  bytes_ += bytes;
  ++frames_;
  proof_ = proof;
  last_ = now;
  repeats_ = 0;
  // Sending a small frame again is cheap. For the largest ones this is 16 s, which is enough for the
  // peer to notice that bytes are arriving, even on a congested line.
  constexpr std::size_t small = 16 * 1024, bytes_per_ms = 16;
  const auto counted = is_slow ? std::max(bytes, limits{}.max_frame_bytes) : bytes;
  in_transit_until_ = counted <= small ? now : now + instant{counted / bytes_per_ms};
}

bool pull_state::may_ask(instant now, instant period) const noexcept {
  return !open_ || now - open_->at >= period;
}

bool pull_state::may_be_in_transit(instant now, std::size_t shards) const noexcept {
  // A lost pull must still be repeated eventually, however large the pool is.
  constexpr std::size_t max_frames = 8;
  const auto queued = std::min(shards, max_frames) * limits{}.max_frame_bytes;
  return open_ && !open_->discarded && now - open_->at < max_transit_time(queued);
}

void pull_state::asked(instant now, std::optional<answer_position> at) {
  const bool moved = at && open_ && open_->moved; // within one answer
  open_ = pull{now, std::move(at), moved};
}

bool pull_state::waits_for(const answer_position& at) const noexcept {
  if (!open_) return false;
  if (!open_->next) return at.k == 0;
  const auto& awaited = open_->next->answer;
  if (at.answer == awaited) return at.k == open_->next->k;
  return at.k == 0 && begun_after(at.answer, awaited);
}

bool pull_state::finish() noexcept {
  const bool moved = open_ && open_->moved;
  open_.reset();
  return moved;
}

answer::answer(crdt::answer_id id, const crdt::store& st, crdt::clock_value clock)
    : id_(std::move(id)), rest_(st.begin_answer(clock)) {}

bool answer::cut(std::uint32_t k, const crdt::store& st, crdt::piece_size size, frame& out,
                 instant now) {
  const bool again = started_ && k == k_;
  const bool next = started_ ? k == k_ + 1 && !st.done(rest_) : k == 0;
  if (!again && !next) return false;
  out.deltas.clear();
  auto e = again ? given_ : rest_;
  if (again) size = given_size_;
  if (!st.done(e)) { // else nothing is missing: the frame is empty
    auto piece = st.next_piece(e, id_, size.presences, size.bytes);
    if (!piece || (again && !st.done(e))) return false;
    out.deltas.push_back(std::move(*piece));
  }
  if (next) {
    given_ = std::exchange(rest_, e);
    // Presences may die before this frame is cut again. Without this bound it might then reach
    // further, and the next one would no longer follow it.
    given_.b = e.cursor;
    given_size_ = size;
    k_ = k;
    started_ = true;
  }
  used_ = now;
  out.at = answer_position{id_, k, st.done(rest_)};
  return true;
}

} // namespace rollcall::cluster
