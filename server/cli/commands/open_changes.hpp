// The changes that a session has sent to a shard, and has not answered yet.
//
// Waking a shard costs more than a change. So the changes among the lines of one read go to the
// shard together, and their answers are written before any other command runs.
//
// Thread-safety: none.
#pragma once

#include "cli/commands/json_lines.hpp"
#include "json/writer.hpp"
#include "rollcall/tracker.hpp"

#include <chrono>
#include <functional>
#include <future>
#include <string>
#include <variant>
#include <vector>

namespace rollcall::tool {

class open_changes {
public:
  struct change {
    std::string topic, key;
    std::string id;    ///< That of its command.
    json_writer start; ///< The beginning of its answer, if it succeeds.
    std::variant<std::future<expected<track_reply>>, std::future<expected<update_reply>>,
                 std::future<expected<void>>>
        result{};
  };
  using refuse_function =
      std::function<void(const char* operation, const std::string& id, const caf::error&)>;

  open_changes(tracker to, std::function<void(std::string)> write, refuse_function refuse)
      : tracker_(std::move(to)), write_(std::move(write)), refuse_(std::move(refuse)) {}

  /// `is_watched`: events report the changes, and must not overtake an answer that they outdate.
  template <class Message>
  void send(Message message, std::string id, json_writer start, bool is_watched) {
    if (must_wait(message.topic, message.key, is_watched)) answer_all();
    open_.reserve(max_open);
    change next{message.topic, message.key, std::move(id), std::move(start)};
    next.result = tracker_.async(std::move(message));
    open_.push_back(std::move(next));
  }
  /// Waits for the shard, for at most the tracker's timeout.
  void answer_all();

private:
  /// More would gain little, and would delay the first answer.
  static constexpr std::size_t max_open = 64;

  bool must_wait(const std::string& topic, const std::string& key, bool is_watched) const;

  const tracker tracker_;
  const std::function<void(std::string)> write_;
  const refuse_function refuse_;
  std::vector<change> open_;
};

} // namespace rollcall::tool
