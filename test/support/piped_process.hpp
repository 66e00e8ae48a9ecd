// A child process that reads lines from its stdin and prints lines to its stdout.
#pragma once

#include "base/descriptor.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <fcntl.h>
#include <optional>
#include <poll.h>
#include <string>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <system_error>
#include <utility>
#include <vector>

namespace rollcall::test {

/// The child is killed by the destructor, or when the thread that started it exits.
class piped_process {
public:
  /// The first word must be a path. Throws std::system_error.
  explicit piped_process(std::vector<std::string> command, bool discards_stderr = false) {
    std::vector<char*> argv(command.size() + 1);
    std::ranges::transform(command, argv.begin(), [](std::string& word) { return word.data(); });
    descriptor its_input;
    descriptor its_output;
    if (::access(argv[0], X_OK) != 0 || !open_pipe(its_input, input_)
        || !open_pipe(output_, its_output))
      throw std::system_error{errno, std::generic_category(), command[0]};
    pid_ = ::fork();
    if (pid_ < 0) throw std::system_error{errno, std::generic_category(), "fork"};
    if (pid_ > 0) return;
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    ::dup2(its_input.get(), STDIN_FILENO);
    ::dup2(its_output.get(), STDOUT_FILENO);
    if (discards_stderr) ::dup2(::open("/dev/null", O_WRONLY | O_CLOEXEC), STDERR_FILENO);
    ::execv(argv[0], argv.data());
    ::_exit(127);
  }
  ~piped_process() {
    ::kill(pid_, SIGKILL);
    ::waitpid(pid_, nullptr, 0);
  }
  piped_process(const piped_process&) = delete;
  piped_process& operator=(const piped_process&) = delete;

  pid_t pid() const { return pid_; }

  /// Returns false if the line was not written completely.
  bool write_line(std::string line) {
    line += '\n';
    return ::write(input_.get(), line.data(), line.size()) == std::ssize(line);
  }

  /// Returns nothing if the child has exited, or has printed nothing for that long.
  std::optional<std::string> read_line(std::chrono::milliseconds timeout) {
    auto end = buffer_.find('\n', start_);
    while (end == std::string::npos) {
      buffer_.erase(0, std::exchange(start_, 0));
      pollfd ready{.fd = output_.get(), .events = POLLIN, .revents = 0};
      if (::poll(&ready, 1, static_cast<int>(timeout.count())) != 1) return std::nullopt;
      const auto got = ::read(output_.get(), chunk_.data(), chunk_.size());
      if (got <= 0) return std::nullopt;
      const auto scanned = buffer_.size();
      end = buffer_.append(chunk_.data(), static_cast<std::size_t>(got)).find('\n', scanned);
    }
    const auto start = std::exchange(start_, end + 1);
    return buffer_.substr(start, end - start);
  }

private:
  static bool open_pipe(descriptor& read_end, descriptor& write_end) {
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) return false;
    read_end = descriptor{ends[0]};
    write_end = descriptor{ends[1]};
    return true;
  }

  pid_t pid_ = 0;
  descriptor input_, output_;
  std::vector<char> chunk_ = std::vector<char>(65'536); ///< It is as large as a pipe.
  std::string buffer_;
  std::size_t start_ = 0; ///< The bytes before it have been returned.
};

} // namespace rollcall::test
