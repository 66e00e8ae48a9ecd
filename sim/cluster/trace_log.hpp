// The readable record of a run:
//
//     seed 7
//          1.000 - isolate c
//          8.004 a lobby room: -carol@c (node_down)
#pragma once

#include "base/safe_text.hpp"
#include "rollcall/presence.hpp"

#include <fmt/format.h>

#include <chrono>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <string>
#include <string_view>

namespace rollcall::cluster::simulated {

class trace_log {
public:
  /// Each kind has a limit of its own, so that frequent lines do not push out rare ones.
  enum class kind : std::uint8_t { fault, exception, exit, event, diff, message };

  explicit trace_log(std::uint64_t seed) : seed_(seed) {}

  std::uint64_t seed() const noexcept { return seed_; }

  static std::string describe(std::string_view tracker, const topic_diff& changes) {
    constexpr std::size_t long_line = 1000; // A whole node's presences may come in one diff.
    auto line = fmt::format("{} {}:", tracker, changes.topic);
    auto left = changes.leaves.size() + changes.joins.size();
    for (const auto& one : changes.leaves) {
      if (line.size() > long_line) break;
      line += fmt::format(" -{}@{} ({})", one.key, one.who.replica.name, to_string(one.reason));
      --left;
    }
    for (const auto& one : changes.joins) {
      if (line.size() > long_line) break;
      line += fmt::format(" +{}@{} {}", one.key, one.who.replica.name, to_string(one.meta));
      --left;
    }
    return left == 0 ? line : fmt::format("{} and {} more", line, left);
  }

  void add(kind what, std::chrono::nanoseconds time, std::string_view node, std::string_view text) {
    const auto ms = time / std::chrono::milliseconds{1};
    lines_.push_back(fmt::format("{:6}.{:03} {} {}\n", ms / 1000, ms % 1000, escape_controls(node),
                                 escape_controls(text)));
    auto& of_kind = by_kind_[what];
    of_kind.push_back(std::prev(lines_.end()));
    if (of_kind.size() <= max_lines) return;
    lines_.erase(of_kind.front());
    of_kind.pop_front();
    ++dropped_;
  }

  std::string text() const {
    auto result = fmt::format("seed {}\n", seed_);
    if (dropped_ != 0) result += fmt::format("({} earlier lines are left out)\n", dropped_);
    for (const auto& line : lines_) result += line;
    return result;
  }

private:
  static constexpr std::size_t max_lines = 10'000; ///< That is about a megabyte.

  std::uint64_t seed_;
  std::uint64_t dropped_ = 0;
  std::list<std::string> lines_;
  std::map<kind, std::deque<std::list<std::string>::iterator>> by_kind_;
};

} // namespace rollcall::cluster::simulated
