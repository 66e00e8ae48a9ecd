// Decides what to write to the file of the bans, and when.
//
// The file gets the changes of the list as a peer does: those since the last revision that it has.
// So no queue grows while the disk hangs, and all changes of that time share the next write.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/ban_file.hpp"
#include "gateway/basics/context.hpp"

#include <cstdint>
#include <deque>
#include <functional>
#include <string>

namespace rollcall::gateway {

class ban_store {
public:
  using receiver = std::function<void(bool is_saved)>;

  explicit ban_store(context& c) : context_(c) {}

  /// The list has been read from a file with these contents, and has nothing else.
  void on_restored(const ban_file::contents&);
  /// The list has also taken the files of other addresses. Removes those that it needs no more.
  void on_adopted();
  /// Brings the file up to date. Call it when the list has changed, or has forgotten records.
  void write();
  /// Calls the receiver when the file has the present list, when a write has failed, or after
  /// `timing::disk_timeout`. That may be before this function returns.
  void await(receiver);
  /// Returns true while some change is on its way to a disk that works.
  bool is_saving() const noexcept { return error_.empty() && saved_ < context_.bans.revision(); }
  /// Returns true while the file lacks some change, because the disk fails or hangs.
  bool has_failed() const noexcept { return !error_.empty() && saved_ < context_.bans.revision(); }
  /// Repeats a failed write now, and counts the disk as working until that write fails too.
  void retry();
  /// Stops waiting for the disk, because the gateway exits now.
  void abandon();

private:
  struct waiter {
    std::uint64_t revision = 0;
    instant deadline{};
    receiver done;
  };

  void append();
  void compact();
  bool is_bloated() const noexcept;
  /// Returns a receiver for the disk, which passes the result to `conclude`.
  disk_port::result begin_operation(std::function<void(bool has_succeeded)> conclude);
  /// Logs the cause unless it is the same as before.
  void report(const std::string& error);
  /// Tells the waiters whose changes are saved, and those whose deadline is not after `overdue`.
  void notify(instant overdue);

  context& context_;
  std::uint64_t saved_ = 0;     ///< The file has the list up to this revision.
  std::size_t file_memory_ = 0; ///< see `ban_file::contents`
  bool is_edited_ = false;      ///< see `ban_file::contents`
  bool may_have_obsolete_files_ = false;
  bool is_busy_ = false;
  std::string error_; ///< It is empty if the last operation has succeeded.
  std::deque<waiter> waiters_;
  timer deadline_{context_.timers};   ///< for the first waiter
  timer disk_timer_{context_.timers}; ///< It notices an operation that hangs, or repeats one.
};

} // namespace rollcall::gateway
