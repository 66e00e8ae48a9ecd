// Keeps the topics that the application refuses out of a stream of a prefix.
//
// Events wait, in order, until their topics are decided. A verdict holds for as long as its topic
// has presences, so a reader gets a leave exactly if it has got the join.
//
// Pure.
#pragma once

#include "gateway/follow/events.hpp"

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::gateway {

class topic_filter {
public:
  /// Each topic costs a call of the application, and memory in each stream.
  static constexpr std::size_t max_topics = 16'384;

  using receiver = std::function<void(event_text)>;

  /// `release` later passes the admitted events to `to`. Returns false if there are too many
  /// topics.
  [[nodiscard]] bool add(std::vector<topic_events>, event_time, receiver to);
  /// Returns the topics that need a verdict, each once.
  std::vector<std::string> take_questions() { return std::exchange(questions_, {}); }
  void decide(const std::string& topic, bool admitted) { topics_.at(topic).admitted = admitted; }
  /// Passes on the events that no longer wait.
  void release();

private:
  struct topic_state {
    std::optional<bool> admitted;
    std::ptrdiff_t presences = 0;
    std::size_t waiting = 0; ///< its entries in `batches_`
  };
  struct batch {
    std::vector<topic_events> topics;
    event_text admitted;
    receiver to;
    std::size_t next = 0; ///< the first of `topics` that has not been filtered
  };

  /// Returns false if the batch has to wait.
  bool filter(batch&);

  std::map<std::string, topic_state> topics_;
  std::vector<std::string> questions_;
  std::deque<batch> batches_;
};

} // namespace rollcall::gateway
