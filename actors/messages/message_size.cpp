#include "actors/messages/message_size.hpp"

#include <utility>

namespace rollcall::actors {

namespace {

class diff_pieces {
public:
  explicit diff_pieces(std::size_t max_bytes) : max_bytes_(max_bytes) {}

  /// Returns the part of the current piece that takes this presence.
  topic_diff& place_for(const presence& next) {
    const bool same_key = !pieces_.empty() && pieces_.back().back().topic == next.topic //
                          && last_key_ == next.key;
    const auto size = encoded_size(next) + next.topic.size();
    if (pieces_.empty() || bytes_ + size > (same_key ? 2 * max_bytes_ : max_bytes_)) {
      pieces_.emplace_back();
      bytes_ = 0;
    }
    bytes_ += size;
    last_key_ = next.key;
    auto& piece = pieces_.back();
    if (piece.empty() || piece.back().topic != next.topic) piece.push_back({next.topic, {}, {}});
    return piece.back();
  }

  std::vector<diff> take() { return std::move(pieces_); }

private:
  std::size_t max_bytes_;
  std::size_t bytes_ = 0; ///< in the current piece
  std::string last_key_;
  std::vector<diff> pieces_;
};

} // namespace

std::size_t memory_of(const diff& changes) {
  std::size_t bytes = 0;
  for (const auto& topic : changes) {
    bytes += sizeof topic + topic.topic.size();
    for (const auto& one : topic.joins) bytes += memory_of(one);
    for (const auto& one : topic.leaves) bytes += memory_of(one);
  }
  return bytes;
}

std::size_t encoded_size(const presence& one) noexcept {
  return one.topic.size() + one.key.size() + one.who.replica.name.size() + one.meta.bytes().size()
         + fixed_bytes_per_presence;
}

std::size_t encoded_size(const std::vector<presence>& all) noexcept {
  std::size_t sum = 0;
  for (const auto& one : all) sum += encoded_size(one);
  return sum;
}

std::size_t encoded_size(const diff& changes) noexcept {
  std::size_t sum = 0;
  for (const auto& topic : changes) {
    sum += topic.topic.size() + fixed_bytes_per_presence;
    for (const auto& one : topic.joins) sum += encoded_size(one);
    for (const auto& one : topic.leaves) sum += encoded_size(one);
  }
  return sum;
}

std::vector<diff> split_state(std::vector<presence>& state, std::size_t max_bytes,
                              bool mark_first) {
  auto first_join = state.begin();
  for (std::size_t bytes = 0; first_join != state.end(); ++first_join) {
    bytes += encoded_size(*first_join);
    if (bytes > max_bytes) break;
  }
  diff_pieces pieces{max_bytes};
  for (auto next = first_join; next != state.end(); ++next) {
    const bool repeats_key =
        next != state.begin() && next[-1].key == next->key && next[-1].topic == next->topic;
    pieces.place_for(*next).joins.push_back(join{*next, mark_first && !repeats_key});
  }
  state.erase(first_join, state.end());
  return pieces.take();
}

std::vector<diff> split_diff(const diff& changes, std::size_t max_bytes) {
  diff_pieces pieces{max_bytes};
  for (const auto& topic : changes) {
    auto joined = topic.joins.begin();
    auto left = topic.leaves.begin();
    while (joined != topic.joins.end() || left != topic.leaves.end()) {
      if (joined == topic.joins.end() || (left != topic.leaves.end() && left->key <= joined->key)) {
        pieces.place_for(*left).leaves.push_back(*left);
        ++left;
      } else {
        pieces.place_for(*joined).joins.push_back(*joined);
        ++joined;
      }
    }
  }
  return pieces.take();
}

} // namespace rollcall::actors
