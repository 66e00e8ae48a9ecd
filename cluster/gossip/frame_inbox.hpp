// The frames that wait at a busy shard, by link, so that each link needs one step (`frames_in`).
//
// Pure. Thread-safety: none.
#pragma once

#include <cstddef>
#include <map>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::cluster {

class frame_inbox {
public:
  /// At these sizes the merges take much longer than a report, so larger batches gain nothing.
  static constexpr std::size_t max_frames = 16'384;
  static constexpr std::size_t max_bytes = std::size_t{4} << 20U;

  /// Requires an inbox that is not full.
  void add(const std::string& link, std::string bytes) {
    ++frames_;
    bytes_ += bytes.size();
    by_link_[link].push_back(std::move(bytes));
  }
  bool empty() const noexcept { return frames_ == 0; }
  bool full() const noexcept { return frames_ >= max_frames || bytes_ >= max_bytes; }

  /// Calls `take(link, frames)` until no frame is left. It must return how many frames it has
  /// taken. If it takes none, the remaining frames of that link are discarded.
  template <class Take>
  void drain(Take take) {
    frames_ = bytes_ = 0;
    for (const auto& [link, frames] : std::exchange(by_link_, {}))
      for (std::span<const std::string> rest{frames}; !rest.empty();) {
        const std::size_t taken = take(link, rest);
        if (taken == 0) break;
        rest = rest.subspan(taken);
      }
  }

private:
  std::map<std::string, std::vector<std::string>> by_link_;
  std::size_t frames_ = 0;
  std::size_t bytes_ = 0;
};

} // namespace rollcall::cluster
