#include "gateway/shell/ban_disk.hpp"

#include "base/descriptor.hpp"
#include "gateway/basics/ban_file.hpp"
#include "gateway/basics/scope_exit.hpp"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <fcntl.h>
#include <fstream>
#include <stdexcept>
#include <sys/file.h>
#include <sys/stat.h>
#include <system_error>
#include <unistd.h>
#include <utility>

namespace rollcall::gateway {

namespace fs = std::filesystem;

namespace {

void require_of_disk(bool has_succeeded, const fs::path& path) {
  if (!has_succeeded) throw std::system_error{errno, std::generic_category(), path.string()};
}

descriptor open_directory(const fs::path& path) {
  return descriptor{::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
}

/// A crash can undo a new directory, with all its files, until its parent has been flushed.
void create_private_directories(const fs::path& path) {
  if (!path.has_relative_path() || ::access(path.c_str(), F_OK) == 0 || errno != ENOENT) return;
  create_private_directories(path.parent_path());
  require_of_disk(::mkdir(path.c_str(), S_IRWXU) == 0 || errno == EEXIST, path);
  if (const auto parent = open_directory(path.parent_path()))
    static_cast<void>(::fsync(parent.get())); // Some file systems cannot do that.
}

/// Creates the directory if necessary. The lock lasts as long as the result.
descriptor lock_directory(const fs::path& path) {
  create_private_directories(path);
  auto directory = open_directory(path);
  require_of_disk(static_cast<bool>(directory), path);
  static_cast<void>(::flock(directory.get(), LOCK_EX)); // A volume without locks is no obstacle.
  return directory;
}

void write_durably(const descriptor& file, std::string_view bytes, const fs::path& path) {
  while (!bytes.empty()) {
    const auto written = ::write(file.get(), bytes.data(), bytes.size());
    require_of_disk(written >= 0, path);
    bytes.remove_prefix(static_cast<std::size_t>(written));
  }
  require_of_disk(::fsync(file.get()) == 0, path);
}

/// After a crash, the path has either the old file or the whole new one.
void replace_ban_file(const descriptor& directory, const fs::path& path, const std::string& lines) {
  const auto draft = path.string() + ".new";
  ::unlink(draft.c_str());
  // A part of a draft would keep the last free space of the disk from further bans.
  const scope_exit remove_draft{[&draft] { ::unlink(draft.c_str()); }};
  const descriptor file{
      ::open(draft.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR)};
  require_of_disk(static_cast<bool>(file), path);
  write_durably(file, std::string{ban_file::header} + lines, path);
  require_of_disk(::rename(draft.c_str(), path.c_str()) == 0, path);
  static_cast<void>(::fsync(directory.get())); // Some file systems cannot do that.
}

void append_to_ban_file(const fs::path& path, const std::string& lines, bool are_first) {
  const auto directory = lock_directory(path.parent_path());
  const descriptor file{::open(path.c_str(), O_RDWR | O_APPEND | O_CLOEXEC)};
  require_of_disk(file || errno == ENOENT, path);
  const auto size = file ? ::lseek(file.get(), 0, SEEK_END) : 0;
  if (size == 0 && !are_first) throw std::runtime_error{disk_port::file_is_gone};
  if (size == 0) return replace_ban_file(directory, path, lines);
  char last = 0;
  require_of_disk(::pread(file.get(), &last, 1, size - 1) == 1, path);
  write_durably(file, last == '\n' ? lines : "\n" + lines, path);
}

void compact_ban_file(const fs::path& path, const std::string& tracker, std::size_t max_bytes,
                      const forgotten_bans& forgotten) {
  const auto directory = lock_directory(path.parent_path());
  std::ifstream file{path};
  if (!file) return require_of_disk(errno == ENOENT, path);
  const auto rest = ban_file::compact(file, max_bytes, forgotten, tracker);
  if (!rest) throw std::runtime_error{path.string() + " cannot be read as a file of bans"};
  if (rest->empty()) return require_of_disk(::unlink(path.c_str()) == 0, path);
  replace_ban_file(directory, path,
                   ban_file::with_tracker(rest->lines, tracker) + rest->of_other_trackers
                       + rest->mistakes);
}

/// Otherwise each former address would leave a file, whose records each start would load again.
/// A gateway that still uses the file writes it anew.
void remove_if_obsolete(const fs::path& path, const forgotten_bans& forgotten) {
  const auto directory = lock_directory(path.parent_path());
  std::ifstream file{path};
  if (!file) return;
  bool is_needed = false;
  const auto found = ban_file::read(
      file, [&](const ban_record& x) { is_needed = is_needed || !forgotten.contains(x); });
  if (found && !is_needed && found->mistakes.empty()) ::unlink(path.c_str());
}

} // namespace

state_directory find_state_directory(const std::string& option) {
  const auto variable = [](const char* name) -> std::string {
    const char* value = std::getenv(name); // NOLINT(concurrency-mt-unsafe): nothing here sets one
    return value == nullptr ? "" : value;
  };
  const auto of_systemd = variable("STATE_DIRECTORY"); // It may be a list.
  fs::path path = option.empty() ? of_systemd.substr(0, of_systemd.find(':')) : option;
  const bool is_given = !path.empty();
  if (const fs::path xdg = variable("XDG_STATE_HOME"); path.empty() && xdg.is_absolute())
    path = xdg / "rollcall";
  if (const fs::path home = variable("HOME"); path.empty() && !home.empty())
    path = home / ".local/state/rollcall";
  std::error_code ignored;
  if (!path.empty()) path = fs::absolute(path, ignored); // The program may change its directory.
  return {std::move(path), is_given};
}

ban_disk::ban_disk(state_directory directory, ban_file::owner owner,
                   std::function<void(environment::task)> post)
    : owner_(std::move(owner)),
      path_(directory.path.empty() ? fs::path{} : directory.path / ban_file::name_of(owner_)),
      is_directory_given_(directory.is_given),
      post_(std::move(post)) {}

ban_disk::~ban_disk() {
  if (!thread_.joinable()) return;
  worker_->operations.stop();
  worker_->is_busy ? thread_.detach() : thread_.join();
}

void ban_disk::append(std::string lines, bool are_first, result done) {
  run([path = path_, lines = ban_file::with_tracker(lines, owner_.tracker),
       are_first] { append_to_ban_file(path, lines, are_first); },
      std::move(done));
}

void ban_disk::compact(std::size_t max_bytes, forgotten_bans forgotten, result done) {
  auto operation = [path = path_, tracker = owner_.tracker, adopted = adopted_, max_bytes,
                    forgotten = std::move(forgotten)] {
    // These go first, so that a crash leaves no ban without the lift that has replaced it.
    for (const auto& other : adopted) remove_if_obsolete(other, forgotten);
    compact_ban_file(path, tracker, max_bytes, forgotten);
  };
  run(std::move(operation), std::move(done));
}

void ban_disk::run(std::function<void()> operation, result done) {
  const auto report = [post = post_, done = std::move(done)](const std::string& error) {
    post([done, error] { done(error); });
  };
  if (path_.empty()) return report("none of STATE_DIRECTORY, XDG_STATE_HOME and HOME is set");
  if (!thread_.joinable()) try {
      worker_ = std::make_shared<worker>();
      thread_ = std::thread{[own = worker_] {
        // No call is then interrupted, and a limit on the file size does not end the process.
        sigset_t all;
        sigfillset(&all);
        pthread_sigmask(SIG_BLOCK, &all, nullptr);
        const auto until_stopped = boost::asio::make_work_guard(own->operations);
        own->operations.run();
      }};
    } catch (const std::runtime_error& x) {
      return report(std::string{"no thread can be started to write them ("} + x.what() + ")");
    }
  worker_->is_busy = true;
  boost::asio::post(worker_->operations, [&own = *worker_, work = std::move(operation), report] {
    std::string error;
    try {
      work();
    } catch (const std::exception& x) {
      error = x.what();
    }
    own.is_busy = false;
    report(error);
  });
}

} // namespace rollcall::gateway
