#include "actors/subscriptions/follower_batch.hpp"

#include "cluster/gossip/gossip.hpp"

#include <algorithm>

namespace rollcall::actors {

namespace {

/// A shard that has a core to itself takes about this long to handle a call, or to send a diff.
constexpr std::chrono::microseconds time_per_message{4};
/// That many bytes hold the replies to a backlog of 65,536 calls.
constexpr std::size_t max_held_bytes = std::size_t{16} << 20;
/// An estimate for any output, with its function and its promise.
constexpr std::size_t bytes_per_output = 256;
/// A log that is divided at n places takes n log n copies of a change, and each batch a message for
/// every follower. These two keep both costs low.
constexpr std::size_t min_places = 1024;
constexpr std::size_t followers_per_place = 5;

} // namespace

follower_batch::follower_batch(const limits& limits, subscriber_feed& sender,
                               follower_feed& followers)
    : limits_(limits), sender_(sender), followers_(followers) {
  sender.set_order(*this);
}

void follower_batch::before_exit() {
  end();
  is_direct_ = true;
}

// -- output ---------------------------------------------------------------------------

void follower_batch::send_message(std::uint64_t actor, action deliver, std::size_t list_bytes) {
  if (!is_direct_) followers_.start_early(actor, now_);
  if (!is_open()) return deliver();
  hold(actor, std::move(deliver), list_bytes);
  end_if_full();
}

bool follower_batch::must_wait(std::uint64_t actor) const {
  return is_open() && (receivers_.contains(actor) || followers_.is_in_crowd(actor));
}

// Diffs that are held cannot be read, so they must not use up the receiver's credit.
void follower_batch::hold_diff(std::uint64_t actor, action deliver, std::size_t bytes) {
  auto& diffs = hold(actor, std::move(deliver), 0).diffs;
  is_full_ |= ++diffs.messages > limits_.subscriber_credit / batches_per_credit;
  is_full_ |= (diffs.bytes += bytes) > limits_.subscriber_credit_bytes / batches_per_credit;
}

follower_batch::receiver& follower_batch::hold(std::uint64_t actor, action deliver,
                                               std::size_t bytes) {
  const auto now = followers_.now();
  const auto index = held_.size();
  if (index != 0 && held_.back().made != now && followers_.is_in_crowd(actor))
    is_full_ |= ++places_ >= std::max(min_places, followers_.receivers() / followers_per_place);
  held_.push_back({actor, std::move(deliver), now});
  const auto [to, is_first] = receivers_.try_emplace(actor, receiver{now, index});
  if (!is_first) held_[std::exchange(to->second.last, index)].next = now;
  is_full_ |= (held_bytes_ += bytes_per_output + bytes) >= max_held_bytes;
  return to->second;
}

// -- the end of the batch ---------------------------------------------------------------

// Behind a slow handler or a long backlog, the first reply must not wait for the last change. A
// batch for many followers may last longer, so that its diffs take only a fifth of the time.
std::chrono::microseconds follower_batch::time_limit() const noexcept {
  const auto sending = time_per_message * static_cast<std::int64_t>(followers_.receivers());
  return std::max<std::chrono::microseconds>(cluster::max_lag, 5 * sending);
}

// By time alone, a process with a tenth of a core would send a crowd ten times the diffs. So a
// crowd's batch also gets the messages that normally fit into its time. A slow handler looks just
// like a lack of CPU time, so there is a limit, well below the wait that counts as an overload.
bool follower_batch::must_end(std::chrono::microseconds message_began,
                              std::chrono::microseconds now) {
  constexpr auto max_age = 10 * cluster::max_lag;
  ++messages_;
  if (!began_) began_ = message_began;
  if (now - *began_ <= time_limit()) return false;
  ends_within_backlog_ = !followers_.has_crowd() || messages_ * time_per_message >= time_limit()
                         || now - *began_ > max_age;
  return ends_within_backlog_;
}

void follower_batch::end() {
  if (!is_open()) return;
  sender_.begin_sending(now_);
  is_direct_ = true;
  followers_.advance_all([this](std::uint64_t actor) {
    const auto to = receivers_.find(actor);
    return to == receivers_.end() ? last_tick : to->second.first;
  });
  for (auto& one : std::exchange(held_, {})) {
    std::exchange(one.send, nullptr)();
    if (one.made != std::min(one.next, followers_.now())) followers_.advance(one.actor, one.next);
  }
  followers_.close();
  receivers_ = decltype(receivers_){};
  held_bytes_ = places_ = 0;
  is_direct_ = is_full_ = false;
  began_.reset();
  messages_ = 0;
}

void follower_batch::end_and_serve() {
  followers_.open_waiting();
  end();
  began_.reset();
  messages_ = 0;
  sender_.begin_sending(now_);
  // In a starved process, a single diff can outlast a batch. Its group must still become a crowd.
  if (!std::exchange(ends_within_backlog_, false)) followers_.end_burst();
  followers_.serve();
}

void follower_batch::end_for(std::uint64_t actor) {
  if (must_wait(actor)) end();
}

void follower_batch::end_if_full() {
  if (is_full_ || followers_.is_full()) end();
}

} // namespace rollcall::actors
