// Decides when files that are in use, such as certificates and keys, must be loaded again.
//
//     file_watch watch{{"node.pem", "node.key"}};   // before the first load
//     ...
//     if (watch.poll()) {                           // every few seconds
//       if (load()) watch.accept();
//       else if (watch.reject()) log("the previous files stay in use");
//     }
//
// It follows symbolic links and compares contents, so it notices a file that is rewritten, renamed
// into place, or swapped through a linked directory, as the kubelet does it.
//
// Thread-safety: none.
#pragma once

#include "base/user_file.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

namespace rollcall {

class file_watch {
public:
  /// Empty paths are ignored. The present contents count as loaded.
  explicit file_watch(std::vector<std::string> paths)
      : paths_(std::move(paths)), seen_(read_versions()), loaded_(seen_) {}

  /// Returns true if the files differ from the loaded ones and are the same as at the previous
  /// poll, so that a writer has had time to finish. Call `accept` or `reject` after that.
  bool poll() {
    if (refresh() || seen_ == loaded_) return false;
    if (polls_to_skip_ == 0) return true;
    --polls_to_skip_;
    return false;
  }

  /// Looks at the files now. Returns true if they have changed since the previous look.
  bool refresh() {
    auto now = read_versions();
    if (now == seen_) return false;
    seen_ = std::move(now);
    failures_ = polls_to_skip_ = 0;
    return true;
  }

  /// The files of the last look are in use now.
  void accept() { loaded_ = seen_; }

  /// The files of the last look cannot be used. They are offered again with growing pauses, because
  /// a certificate may become valid without changing. Returns true at their first failure.
  bool reject() {
    polls_to_skip_ = std::min(failures_, max_polls_to_skip);
    return failures_++ == 0;
  }

  /// Returns true if the files of the last look were rejected, so that older ones are in use.
  bool is_rejected() const { return failures_ > 0 && seen_ != loaded_; }

private:
  /// Larger files, such as long revocation lists, are compared by size and time.
  static constexpr std::size_t max_compared_bytes = std::size_t{256} * 1024;
  static constexpr std::size_t max_polls_to_skip = 30;

  struct version {
    std::uintmax_t size = 0;
    std::size_t hash = 0;
    std::filesystem::file_time_type modified{};
    friend bool operator==(const version&, const version&) = default;
  };

  static version read_version(const std::string& path) {
    std::error_code error;
    // This fails for a pipe, which must not be read a second time.
    const auto size = std::filesystem::file_size(path, error);
    if (error) return {};
    if (size > max_compared_bytes) return {size, 0, std::filesystem::last_write_time(path, error)};
    const auto bytes = read_user_file(path, max_compared_bytes).value_or("");
    return {size, std::hash<std::string>{}(bytes), {}};
  }

  std::vector<version> read_versions() const {
    std::vector<version> all(paths_.size());
    std::transform(paths_.begin(), paths_.end(), all.begin(), read_version);
    return all;
  }

  std::vector<std::string> paths_;
  std::vector<version> seen_, loaded_;
  std::size_t failures_ = 0, polls_to_skip_ = 0;
};

} // namespace rollcall
