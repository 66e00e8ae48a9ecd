#include "faults/member.hpp"

#include <csignal>
#include <filesystem>
#include <fstream>
#include <stdexcept>
#include <sys/resource.h>

namespace rollcall::faults {

using namespace std::chrono_literals;

void member::start(const std::vector<std::string>& command, const std::string& log) {
  pending_.clear();
  process_ = tool::driven_program(command, {log});
  state_ = process_.failure().empty() ? state::starting : state::off;
}

void member::kill() {
  process_.end();
  pending_.clear();
  state_ = state::off;
}

bool member::quit(std::chrono::milliseconds limit) {
  process_.close_input();
  const bool in_order = process_.wait(limit) == 0;
  kill();
  return in_order;
}

void member::ask(std::string_view command, on_answer done) {
  pending_.emplace(process_.ask(command), std::move(done));
}

member::object member::await_field(const char* name, const boost::json::value& wanted,
                                   std::chrono::milliseconds limit) {
  if (!process_.failure().empty()) throw std::runtime_error{process_.failure()};
  for (object x; process_.read(x, limit) == tool::child_process::read_result::line;)
    if (const auto* found = x.if_contains(name); found != nullptr && *found == wanted) return x;
  throw std::runtime_error{"a node has exited or does not respond: use --keep to read its log"};
}

member::object member::call(std::string_view command, std::chrono::milliseconds limit) {
  return await_field("id", process_.ask(command), limit);
}

member::object member::await_event(const char* name, std::chrono::milliseconds limit) {
  return await_field("event", name, limit);
}

bool member::take(const on_event& event) {
  object x;
  while (true) {
    const auto got = process_.read(x, 0ms);
    if (got == tool::child_process::read_result::closed) return false;
    if (got == tool::child_process::read_result::timeout) return true;
    if (auto* id = x.if_contains("id"); id && id->is_int64()) {
      const auto found = pending_.find(static_cast<std::uint64_t>(id->get_int64()));
      if (found == pending_.end()) continue;
      auto done = std::move(found->second);
      pending_.erase(found);
      done(x, x.contains("ok"));
    } else if (x.contains("event")) {
      if (x.at("event") == "ready") state_ = state::up;
      event(x);
    }
  }
}

int member::exit_code() {
  const auto code = process_.wait(5s).value_or(-1);
  kill();
  return code;
}

std::size_t open_files(pid_t process) {
  std::error_code error;
  std::size_t n = 0;
  for (std::filesystem::directory_iterator at("/proc/" + std::to_string(process) + "/fd", error),
       end;
       !error && at != end; at.increment(error))
    ++n;
  return n;
}

std::size_t open_streams(pid_t process) {
  std::error_code error;
  std::error_code was_closed;
  std::size_t n = 0;
  for (std::filesystem::directory_iterator at("/proc/" + std::to_string(process) + "/fd", error),
       end;
       !error && at != end; at.increment(error))
    if (std::filesystem::read_symlink(at->path(), was_closed) != "anon_inode:[eventfd]") ++n;
  return n;
}

void limit_files(pid_t process, std::size_t most) {
  rlimit limit{};
  if (process <= 0 || ::prlimit(process, RLIMIT_NOFILE, nullptr, &limit) != 0) return;
  limit.rlim_cur = most == 0 ? limit.rlim_max : most;
  ::prlimit(process, RLIMIT_NOFILE, &limit, nullptr);
}

} // namespace rollcall::faults
