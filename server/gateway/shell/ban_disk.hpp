// The file of the bans on a real disk. A thread writes it, which starts at the first operation.
//
// Gateways may share a file, as two with port 0 do. So each operation locks the directory, and
// opens the file anew.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/ban_file.hpp"
#include "gateway/basics/environment.hpp"

#include <boost/asio/io_context.hpp>

#include <atomic>
#include <filesystem>
#include <memory>
#include <string>
#include <thread>
#include <vector>

namespace rollcall::gateway {

struct state_directory {
  std::filesystem::path path; ///< empty if there is none
  bool is_given = false;      ///< False for the user's default, which unrelated gateways share.
};
/// Returns the directory for `gateway_options::state_directory`.
state_directory find_state_directory(const std::string& option);

class ban_disk final : public disk_port {
public:
  /// `post` brings the results into the gateway's thread. Without a directory, each write fails.
  ban_disk(state_directory, ban_file::owner, std::function<void(environment::task)> post);
  /// It does not wait for a disk that hangs.
  ~ban_disk() override;

  /// Returns the path of the file; empty without a directory.
  const std::filesystem::path& path() const noexcept { return path_; }
  bool is_directory_given() const noexcept { return is_directory_given_; }
  const ban_file::owner& owner() const noexcept { return owner_; }
  /// The gateway's file has taken the records of that one. A later `compact` removes it if all of
  /// them have been forgotten.
  void on_adopted(std::filesystem::path other) { adopted_.push_back(std::move(other)); }
  void append(std::string lines, bool are_first, result) override;
  void compact(std::size_t max_bytes, forgotten_bans, result) override;

private:
  /// The thread may outlive this object.
  struct worker {
    boost::asio::io_context operations{1};
    std::atomic<bool> is_busy{false};
  };

  /// The operation reports a failure by an exception.
  void run(std::function<void()> operation, result);

  const ban_file::owner owner_;
  const std::filesystem::path path_;
  const bool is_directory_given_;
  std::vector<std::filesystem::path> adopted_;
  const std::function<void(environment::task)> post_;
  std::shared_ptr<worker> worker_;
  std::thread thread_;
};

} // namespace rollcall::gateway
