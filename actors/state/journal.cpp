#include "actors/state/journal.hpp"

#include "base/hash.hpp"
#include "base/text.hpp"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <csignal>
#include <cstdio>
#include <fcntl.h>
#include <limits>
#include <mutex>
#include <sys/stat.h>
#include <unistd.h>
#include <utility>

namespace rollcall::actors {

// -- in memory ----------------------------------------------------------------------

journal::journal(std::size_t max_entries, std::size_t max_bytes)
    : capacity_(std::min({max_entries, max_bytes / (sizeof(entry) + sizeof(kept_step)),
                          std::size_t{std::numeric_limits<std::uint32_t>::max()}})) {}

// The seed of the process is in the hash of the topic.
std::uint64_t journal::hash(std::uint64_t topic, std::string_view key) noexcept {
  return stable_hash(key, topic);
}

void journal::begin(const step& x) {
  if (!enabled()) return;
  // Equal steps within one millisecond share one entry.
  if (current_.whose && current_.wall_ms == x.wall_ms && current_.steady_ms == x.steady_ms
      && current_.heard_ms == x.heard_ms && current_.link_lost == x.link_lost
      && *current_.whose == *x.whose && *current_.from == x.from)
    return;
  current_.wall_ms = x.wall_ms;
  current_.steady_ms = x.steady_ms;
  current_.heard_ms = x.heard_ms;
  current_.link_lost = x.link_lost;
  intern(x);
  current_.ref_inc = x.whose->inc;
  kept_ = false;
}

void journal::intern(const step& x) {
  if (replicas_.size() + names_.size() >= tidy_at_) {
    const auto unused = [](const auto& y) { return y.second.use_count() == 1; };
    std::erase_if(replicas_, unused);
    std::erase_if(names_, unused);
    tidy_at_ = std::max<std::size_t>(1024, 2 * (replicas_.size() + names_.size()));
  }
  if (!current_.whose || *current_.whose != *x.whose) {
    auto& slot = replicas_[*x.whose];
    if (!slot) slot = std::make_shared<const replica_id>(*x.whose);
    current_.whose = slot;
  }
  if (!current_.from || *current_.from != x.from) {
    auto& slot = names_[std::string{x.from}];
    if (!slot) slot = std::make_shared<const std::string>(x.from);
    current_.from = slot;
  }
}

namespace {

/// Reserves memory by doubling, up to the limit.
template <class T>
void append(std::vector<T>& to, const T& x, std::size_t most) {
  if (to.size() == to.capacity())
    to.reserve(std::min(most, std::max<std::size_t>(16, 2 * to.capacity())));
  to.push_back(x);
}

} // namespace

void journal::keep() {
  if (steps_.size() < capacity_)
    append(steps_, current_, capacity_);
  else
    steps_[next_step_] = current_;
  current_slot_ = static_cast<std::uint32_t>(next_step_);
  next_step_ = next_step_ + 1 == capacity_ ? 0 : next_step_ + 1;
  kept_ = true;
}

void journal::topic(std::string_view x) noexcept {
  if (enabled()) topic_ = hash_bytes(x);
}

void journal::add(std::string_view key, std::uint64_t actor, const ref& r, story_event what,
                  leave_reason reason, story_cause cause) {
  if (!enabled() || !current_.whose) return;
  if (r.inc != current_.ref_inc) {
    current_.ref_inc = r.inc;
    kept_ = false;
  }
  if (!kept_) keep();
  const entry x{hash(topic_, key), actor, r.clock, current_slot_, what, reason, cause};
  if (entries_.size() < capacity_)
    append(entries_, x, capacity_);
  else
    entries_[next_entry_] = x;
  next_entry_ = next_entry_ + 1 == capacity_ ? 0 : next_entry_ + 1;
}

std::vector<story_entry> journal::story(std::string_view topic, std::string_view key) const {
  std::vector<story_entry> result;
  const auto name = hash(hash_bytes(topic), key);
  // Once the ring buffer is full, the next position has the oldest entry.
  const auto first = entries_.size() < capacity_ ? 0 : next_entry_;
  for (std::size_t i = 0; i < entries_.size(); ++i) {
    const auto& x = entries_[(first + i) % entries_.size()];
    if (x.name != name) continue;
    const auto& s = steps_[x.step];
    story_entry out;
    out.wall_ms = s.wall_ms;
    out.steady_ms = s.steady_ms;
    out.what = x.what;
    out.reason = x.reason;
    out.cause = x.cause;
    out.who = {*s.whose, x.actor};
    out.ref = {s.ref_inc, x.clock};
    out.from = *s.from;
    out.heard_ms = s.heard_ms;
    out.link_lost = s.link_lost;
    result.push_back(std::move(out));
  }
  return result;
}

// -- in a file ----------------------------------------------------------------------

namespace {

void member(std::string& out, const char* name, std::string_view text) {
  out.append(",\"").append(name).append("\":");
  append_json_string(out, text);
}

void member(std::string& out, const char* name, std::int64_t x) {
  out.append(",\"").append(name).append("\":").append(std::to_string(x));
}

void member(std::string& out, const char* name, const incarnation& x) {
  out.append(",\"").append(name).append("\":[").append(std::to_string(x.start_us));
  out.append(",").append(std::to_string(x.salt)).append("]");
}

/// A file that another process writes is looked at again after this time.
constexpr auto look_again = std::chrono::seconds{1};

/// Returns false if another process has locked the file. The lock is one of the process, so that
/// trackers of one program may share a file. It ends when this process closes that file anywhere:
/// call this before each write. A volume without locks is no obstacle.
bool take_lock(std::FILE* file) {
  struct flock whole {};
  whole.l_type = F_WRLCK;
  whole.l_whence = SEEK_SET;
  return ::fcntl(::fileno(file), F_SETLK, &whole) == 0 || (errno != EACCES && errno != EAGAIN);
}

/// Returns true for a file that does not end with a whole line: the disk was full, or an editor
/// removed the last newline.
bool ends_in_a_line(const std::string& path, const struct stat& file) {
  if (!S_ISREG(file.st_mode) || file.st_size == 0) return false;
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return false;
  char last = '\n';
  const auto n = ::pread(fd, &last, 1, file.st_size - 1);
  ::close(fd);
  return n == 1 && last != '\n';
}

} // namespace

std::string journal_line(std::string_view topic, std::string_view key, const story_entry& x) {
  std::string out = "{\"at\":\"" + wall_text(x.wall_ms) + "\"";
  member(out, "wall", x.wall_ms);
  member(out, "steady", x.steady_ms);
  member(out, "topic", topic);
  member(out, "key", key);
  member(out, "what", to_string(x.what));
  member(out, "reason", to_string(x.reason));
  member(out, "cause", to_string(x.cause));
  member(out, "from", x.from);
  member(out, "replica", x.who.replica.name);
  member(out, "incarnation", x.who.replica.inc);
  out.append(",\"actor\":").append(std::to_string(x.who.actor));
  member(out, "ref_incarnation", x.ref.inc);
  out.append(",\"ref_clock\":").append(std::to_string(x.ref.clock));
  if (x.heard_ms != 0) member(out, "heard", x.heard_ms);
  if (x.link_lost) out += ",\"link_lost\":true";
  return out += "}\n";
}

struct journal_file::writer {
  writer(std::string path, bounds b, std::function<void()> in_use)
      : path_(std::move(path)), bounds_(b), in_use_(std::move(in_use)) {}

  void write(std::string_view line);
  enum class state { ready, failed, in_use };
  void run();
  void put(const std::string& lines, std::uint64_t lost_before);
  state open();

  const std::string path_;
  const bounds bounds_;
  mutable std::mutex mutex_;
  std::condition_variable wake_, idle_;
  std::string waiting_;
  std::uint64_t waiting_lines_ = 0;
  std::uint64_t lost_ = 0, lost_told_ = 0;
  bool writing_ = false;
  bool ended_ = false;
  bool closed_ = false; ///< the thread has released the file
  // Used by the thread only.
  std::FILE* file_ = nullptr;
  bool cut_ = false;             ///< the last line in the file has no end
  std::function<void()> in_use_; ///< empty once it was called
};

journal_file::journal_file(std::string path, bounds b, std::function<void()> in_use,
                           std::function<void()> hangs)
    : writer_(std::make_shared<writer>(std::move(path), b, std::move(in_use))),
      hangs_(std::move(hangs)),
      thread_([x = writer_] { x->run(); }) {}

void journal_file::close() {
  // As long as a node waits for a peer that does not confirm its shutdown.
  constexpr std::chrono::seconds close_timeout{5};
  std::unique_lock lock{writer_->mutex_};
  if (std::exchange(writer_->ended_, true)) return;
  writer_->wake_.notify_one();
  const bool closed =
      writer_->idle_.wait_for(lock, close_timeout, [this] { return writer_->closed_; });
  lock.unlock();
  if (closed) return thread_.join();
  thread_.detach();
  if (hangs_) hangs_();
}

void journal_file::write(std::string_view line) { writer_->write(line); }

void journal_file::writer::write(std::string_view line) {
  {
    const std::lock_guard guard{mutex_};
    if (waiting_.size() + line.size() > bounds_.backlog_bytes) {
      ++lost_;
      return;
    }
    waiting_ += line;
    ++waiting_lines_;
    if (waiting_lines_ > 1) return; // it was written before
  }
  wake_.notify_one();
}

std::uint64_t journal_file::lost() const {
  const std::lock_guard guard{writer_->mutex_};
  return writer_->lost_;
}

void journal_file::flush() {
  std::unique_lock lock{writer_->mutex_};
  writer_->idle_.wait(lock, [this] { return writer_->waiting_.empty() && !writer_->writing_; });
}

void journal_file::writer::run() {
  // A write beyond `ulimit -f` then fails as on a full disk, and does not kill the process.
  sigset_t too_large;
  sigemptyset(&too_large);
  sigaddset(&too_large, SIGXFSZ);
  ::pthread_sigmask(SIG_BLOCK, &too_large, nullptr);
  const auto has_work = [this] { return ended_ || !waiting_.empty(); };
  std::unique_lock lock{mutex_};
  for (;; wake_.wait(lock, has_work)) {
    writing_ = true;
    lock.unlock();
    const auto now = open(); // also without lines, so that the file is ours from the start
    if (now == state::in_use && in_use_) std::exchange(in_use_, nullptr)();
    lock.lock();
    writing_ = false;
    if (now == state::in_use && !ended_) {
      wake_.wait_for(lock, look_again, [this] { return ended_; });
      continue;
    }
    const auto lines = std::exchange(waiting_, {});
    const auto count = std::exchange(waiting_lines_, 0);
    if (now != state::ready) {
      lost_ += count;
    } else if (!lines.empty()) {
      const auto news = lost_ - std::exchange(lost_told_, lost_);
      writing_ = true;
      lock.unlock();
      put(lines, news);
      lock.lock();
      writing_ = false;
    }
    idle_.notify_all();
    if (ended_ && waiting_.empty()) break;
  }
  lock.unlock();
  if (file_ != nullptr) std::fclose(file_);
  lock.lock();
  closed_ = true;
  idle_.notify_all();
}

// An editor or logrotate may have put another file in the place of the open one, or none: lines go
// to the file that has the name.
journal_file::writer::state journal_file::writer::open() {
  struct stat mine {
  }, named{};
  const auto has_the_name = [&] {
    return ::stat(path_.c_str(), &named) == 0 && ::fstat(::fileno(file_), &mine) == 0
           && mine.st_ino == named.st_ino && mine.st_dev == named.st_dev;
  };
  if (file_ != nullptr && !has_the_name()) std::fclose(std::exchange(file_, nullptr));
  for (;;) {
    if (file_ == nullptr) {
      // A journal names users and topics, so only its owner may read a new one.
      const int fd = ::open(path_.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
      file_ = fd < 0 ? nullptr : ::fdopen(fd, "a");
      if (file_ == nullptr && fd >= 0) ::close(fd);
      if (file_ == nullptr) return state::failed;
      std::setvbuf(file_, nullptr, _IONBF, 0); // `put` must know what was written
      cut_ = ::fstat(::fileno(file_), &mine) == 0 && ends_in_a_line(path_, mine);
    }
    if (!S_ISREG(mine.st_mode)) return state::ready;
    if (!take_lock(file_)) return state::in_use;
    if (static_cast<std::size_t>(mine.st_size) < bounds_.file_bytes) return state::ready;
    // Also if it was not open, as after an error: on a full disk, only this makes room.
    if (std::rename(path_.c_str(), (path_ + ".1").c_str()) != 0) return state::ready;
    std::fclose(std::exchange(file_, nullptr));
  }
}

void journal_file::writer::put(const std::string& lines, std::uint64_t lost_before) {
  std::string note{std::exchange(cut_, false) ? "\n" : ""};
  if (lost_before != 0) note += "{\"lost\":" + std::to_string(lost_before) + "}\n";
  const auto noted = std::fwrite(note.data(), 1, note.size(), file_);
  const auto written = noted == note.size() ? std::fwrite(lines.data(), 1, lines.size(), file_) : 0;
  if (written == lines.size()) return;
  // The disk is full. The next lines open the file again, which ends a line that was cut.
  std::fclose(std::exchange(file_, nullptr));
  const auto rest = lines.begin() + static_cast<std::ptrdiff_t>(written);
  const std::lock_guard guard{mutex_};
  lost_ += static_cast<std::uint64_t>(std::count(rest, lines.end(), '\n'));
  if (noted != note.size()) lost_told_ -= lost_before;
}

} // namespace rollcall::actors
