// One subscription of a driver: the state is the answer, then each change is a diff event.
//
// A feed stores what it has reported (the presences; their metas are shared). Diffs that come
// before the states of all shards are included in the answer, and a later state is reported
// as a diff, so a driver only has to handle diffs.
//
// A command such as `list` reads the tracker, which is ahead of the feed. If it has shown a change
// that a later state has undone, the feed reports both (`hosting::reported_view`).
//
// Backpressure: the callbacks of the subscription block here while our output is not read. The
// shard then treats the feed as a slow subscriber, and sends the state in place of the diffs
// that it missed.
//
// Threads: callbacks in a thread for callbacks, all other functions in the session.
#pragma once

#include "cli/commands/arguments.hpp"
#include "cli/output/line_output.hpp"
#include "host/host.hpp"

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace rollcall::tool {

class feed {
public:
  feed(line_output& out, const tracker& from, selector what);

  /// The callbacks to subscribe with. They keep `self` alive.
  static subscription_callbacks callbacks(const std::shared_ptr<feed>& self);

  /// Waits for the states of all shards, then writes the answer and enables the events. Returns
  /// false when the time is up.
  bool answer(const arguments& to, const subscription&, std::chrono::milliseconds timeout);
  /// The feed writes no line after this.
  void close();

private:
  friend class live_read;

  /// Reports the changes that a command has shown, and that are not among these changes up to a new
  /// state. Returns false if there are none.
  bool tell_undone(std::uint32_t shard, const diff&);
  void state(std::uint32_t shard, const std::vector<presence>&);
  void changed(std::uint32_t shard, const diff&);
  /// Stores the change, and reports it if the answer was written.
  void tell(std::uint32_t shard, const topic_diff&);

  struct part {
    bool complete = false; ///< its first state was received
    std::map<std::string, std::size_t> sizes; ///< of its topics in `told_`
    /// The topics for which a command has shown another size, and that have had no diff since.
    std::set<std::string> counted;
  };

  line_output& out_;
  const tracker tracker_;
  const selector what_;
  hosting::reported_view told_{tracker_};
  std::mutex mutex_;
  std::condition_variable complete_;
  bool answered_ = false, closed_ = false;
  std::vector<part> parts_; // by shard
};

/// Reads the tracker for a command, and tells the feeds what it has shown. They write nothing while
/// it exists, so create it before the reply's `line_output::place`.
class live_read {
public:
  /// Without a topic, it concerns all feeds.
  live_read(const tracker&, const std::vector<feed*>&, std::optional<std::string> topic);

  // These require a topic.
  presence_list list(const std::optional<std::string>& key = {});
  std::size_t count();

  std::map<std::string, std::size_t> topics();

private:
  void note_size(const std::string& topic, std::size_t);

  const tracker& tracker_;
  const std::optional<std::string> topic_;
  std::vector<feed*> feeds_;
  std::vector<std::unique_lock<std::mutex>> locks_;
};

} // namespace rollcall::tool
