#include "cli/output/line_output.hpp"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <poll.h>
#include <unistd.h>
#include <utility>

namespace rollcall::tool {

using namespace std::chrono_literals;

line_output::line_output(int fd, line_output_setup setup)
    : fd_(fd), setup_(std::move(setup)), writer_([this] { run(); }) {}

line_output::~line_output() { finish(); }

void line_output::finish() {
  if (!writer_.joinable()) return;
  {
    std::lock_guard guard(mutex_);
    stopping_ = true;
    waits_ = false;
    release_held_lines();
  }
  filled_.notify_one();
  drained_.notify_all();
  writer_.join();
}

void line_output::write(std::string line) {
  std::unique_lock lock(mutex_);
  drained_.wait(lock, [this] { return may_write(); });
  if (broken_) return;
  append(std::move(line));
  lock.unlock();
  filled_.notify_one();
}

void line_output::offer(std::string line) {
  {
    std::lock_guard guard(mutex_);
    if (broken_) return;
    if (queued() >= setup_.limit + setup_.limit / 4) {
      ++lost_;
      return;
    }
    append(std::move(line));
  }
  filled_.notify_one();
}

void line_output::append(std::string line) {
  line += '\n';
  if (place_taken_)
    behind_ += line;
  else
    enqueue(std::move(line));
}

void line_output::enqueue(std::string lines) {
  if (followed_ != 0) {
    held_[followed_ - 1].text += lines;
    held_bytes_ += lines.size();
  } else if (waiting_.empty()) {
    waiting_ = std::move(lines); // the common case copies nothing
  } else {
    waiting_ += lines;
  }
}

line_output::releaser line_output::hold(std::string line) {
  std::unique_lock lock(mutex_);
  drained_.wait(lock, [this] { return may_write(); });
  held_bytes_ += held_.emplace_back(held_line{std::move(line) + '\n'}).text.size();
  return {*this, first_held_ + held_.size() - 1};
}

void line_output::releaser::operator()(std::string_view replacement) const {
  const std::lock_guard guard(out.mutex_);
  if (number < out.first_held_) return;
  auto& x = out.held_[number - out.first_held_];
  x.is_released = true;
  if (!replacement.empty()) {
    const auto size = x.text.find('\n');
    x.text.replace(0, size, replacement);
    out.held_bytes_ = out.held_bytes_ - size + replacement.size();
  }
  out.release_held_lines();
  out.filled_.notify_one();
}

void line_output::follow_held_lines() {
  const std::lock_guard guard(mutex_);
  followed_ = held_.size();
}

void line_output::release_held_lines() {
  for (; !held_.empty() && (held_.front().is_released || stopping_); held_.pop_front()) {
    if (!broken_) waiting_ += held_.front().text;
    held_bytes_ -= held_.front().text.size();
    ++first_held_;
    if (followed_ != 0) --followed_;
  }
}

line_output::place::place(line_output& out) : out_(out) {
  std::unique_lock lock(out_.mutex_);
  out_.drained_.wait(lock, [this] { return out_.may_write(); });
  out_.place_taken_ = true;
}

void line_output::place::fill(std::string line) {
  std::lock_guard guard(out_.mutex_);
  if (!out_.broken_) out_.enqueue(std::move(line) + '\n');
}

line_output::place::~place() {
  {
    std::lock_guard guard(out_.mutex_);
    out_.enqueue(std::exchange(out_.behind_, {}));
    out_.place_taken_ = false;
  }
  out_.filled_.notify_one();
}

void line_output::stop_waiting() {
  {
    std::lock_guard guard(mutex_);
    waits_ = false;
  }
  drained_.notify_all();
}

std::size_t line_output::waiting() const {
  std::lock_guard guard(mutex_);
  return queued();
}

std::uint64_t line_output::written() const {
  std::lock_guard guard(mutex_);
  return written_;
}

void line_output::run() {
  std::unique_lock lock(mutex_);
  while (true) {
    filled_.wait(lock, [this] { return !waiting_.empty() || stopping_; });
    if (waiting_.empty()) return; // stopping, and everything is written
    std::string bytes;
    bytes.swap(waiting_);
    lock.unlock();
    drained_.notify_all(); // now, since the queue has space already
    const bool written = write_all(bytes);
    lock.lock();
    if (!written) {
      broken_ = true;
      waiting_.clear();
      const bool tell = !stopping_;
      lock.unlock();
      drained_.notify_all();
      if (tell && setup_.on_broken) setup_.on_broken();
      return;
    }
    // Reports lost lines at their position: after the lines that still fitted.
    if (lost_ > 0 && setup_.lost) append(setup_.lost(std::exchange(lost_, 0)));
  }
}

bool line_output::write_all(const std::string& bytes) {
  constexpr std::chrono::milliseconds step{100};
  std::size_t done = 0;
  auto patience = setup_.patience; // counted only while stopping
  const auto gives_up = [&] {
    std::lock_guard guard(mutex_);
    return stopping_ && (patience -= step).count() <= 0;
  };
  while (done < bytes.size()) {
    pollfd ready{fd_, POLLOUT, 0};
    const int n = ::poll(&ready, 1, static_cast<int>(step.count()));
    if (n < 0 && errno != EINTR) return false;
    if (n <= 0) {
      if (gives_up()) return false;
      continue;
    }
    // POLLOUT guarantees space for PIPE_BUF bytes only: a larger write to a blocking pipe could
    // block.
    const auto some = std::min<std::size_t>(bytes.size() - done, 4096);
    const auto written = ::write(fd_, bytes.data() + done, some);
    if (written >= 0) {
      done += static_cast<std::size_t>(written);
      patience = setup_.patience;
      std::lock_guard guard(mutex_);
      written_ += static_cast<std::uint64_t>(written);
    } else if (errno == ENOSPC || errno == EDQUOT) { // a full disk may have room again
      std::this_thread::sleep_for(step);
      if (gives_up()) return false;
    } else if (errno != EINTR && errno != EAGAIN) {
      return false;
    }
  }
  return true;
}

} // namespace rollcall::tool
