#include "gateway/peers/ban_store.hpp"

#include "gateway/basics/timing.hpp"

#include <utility>

namespace rollcall::gateway {

namespace {

constexpr const char* disk_hangs = "the disk has not responded within 5 s";

} // namespace

void ban_store::on_restored(const ban_file::contents& x) {
  saved_ = context_.bans.revision();
  file_memory_ = x.memory;
  is_edited_ = x.is_edited;
}

void ban_store::on_adopted() {
  may_have_obsolete_files_ = context_.bans.forgotten().until > millis{0};
  write();
}

void ban_store::await(receiver done) {
  if (saved_ == context_.bans.revision()) return done(true);
  waiters_.push_back(
      {context_.bans.revision(), context_.env.now() + timing::disk_timeout, std::move(done)});
  notify(context_.env.now());
  write(); // An earlier write may have failed.
}

void ban_store::retry() {
  if (error_ != disk_hangs) error_.clear();
  write();
}

void ban_store::abandon() {
  if (is_saving()) report("the gateway has stopped before the disk has responded");
  notify(instant::max());
}

bool ban_store::is_bloated() const noexcept {
  constexpr std::size_t slack = 16 * load_limits::kib; // A short list is not rewritten at each ban.
  const auto needed = context_.bans.memory_with_expired();
  return file_memory_ > (needed == 0 ? 0 : 2 * needed + slack);
}

void ban_store::write() {
  if (is_busy_) return;
  const bool has_changes = saved_ < context_.bans.revision();
  // After a rollback, release 1.0.0 must be able to read what is appended.
  if (is_bloated() || (has_changes ? is_edited_ : may_have_obsolete_files_))
    compact();
  else if (has_changes)
    append();
}

void ban_store::append() {
  // A disk that has failed is tried with one record, so that each ban costs little.
  const std::size_t max_bytes = error_.empty() ? 512 * load_limits::kib : 0;
  const auto changes =
      context_.bans.changes_after(saved_, max_bytes, ban_list::selection::with_expired);
  std::size_t memory = 0;
  for (const auto& x : changes.records) memory += x.memory();
  const auto conclude = [this, memory, revision = changes.revision](bool has_succeeded) {
    if (has_succeeded) {
      saved_ = revision;
      file_memory_ += memory;
      write();
    } else {
      disk_timer_.set(context_.env.now() + timing::disk_timeout, [this] { write(); });
    }
    notify(has_succeeded ? context_.env.now() : instant::max());
  };
  if (changes.records.empty()) return conclude(true); // They have been forgotten.
  context_.env.disk().append(ban_file::lines_of(changes.records), saved_ == 0,
                             begin_operation(conclude));
  is_busy_ = true;
}

void ban_store::compact() {
  may_have_obsolete_files_ = false;
  // After a failure, it is tried again when the file has grown as much again.
  const auto conclude = [this,
                         memory = context_.bans.memory_with_expired()](bool /*has_succeeded*/) {
    file_memory_ = memory;
    is_edited_ = false;
    write();
  };
  context_.env.disk().compact(context_.capacity.bans, context_.bans.forgotten(),
                              begin_operation(conclude));
  is_busy_ = true;
}

disk_port::result ban_store::begin_operation(std::function<void(bool)> conclude) {
  disk_timer_.set(context_.env.now() + timing::disk_timeout, [this] { report(disk_hangs); });
  return [this, conclude = std::move(conclude)](const std::string& error) {
    is_busy_ = false;
    disk_timer_.cancel();
    if (error == disk_port::file_is_gone) { // The new file needs the whole list.
      saved_ = file_memory_ = 0;
      return write();
    }
    report(error);
    conclude(error.empty());
  };
}

void ban_store::report(const std::string& error) {
  if (std::exchange(error_, error) == error || error.empty()) return;
  context_.warn(
      "the bans cannot be saved, so a restart of all gateways would lose the newest ones: " + error
      + ": correct that, or move the saved bans to another --state-directory");
}

void ban_store::notify(instant overdue) {
  while (!waiters_.empty()
         && (waiters_.front().revision <= saved_ || waiters_.front().deadline <= overdue)) {
    const auto first = std::move(waiters_.front());
    waiters_.pop_front();
    if (first.revision > saved_ && error_.empty()) report(disk_hangs);
    first.done(first.revision <= saved_);
  }
  if (waiters_.empty()) return deadline_.cancel();
  if (!deadline_.pending())
    deadline_.set(waiters_.front().deadline, [this] { notify(context_.env.now()); });
}

} // namespace rollcall::gateway
