// The changes that readers saw, with their causes: the last ones in memory, for `why`, and all in a
// file if there is one.
#pragma once

#include "rollcall/story.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <unordered_map>
#include <vector>

namespace rollcall::actors {

// -- in memory ----------------------------------------------------------------------
//
// The last changes that readers of one shard saw, with their causes, for `why`.
//
//     journal.begin({.wall_ms = wall, .steady_ms = steady, .whose = &replica, .from = "a"});
//     journal.topic(topic);
//     for (change) journal.add(key, actor, ref, story_event::joined, reason, cause);
//     journal.story("room:1", "ada");
//
// Complexity: some nanoseconds for each change, while a merge costs some hundred. An entry
// is 32 bytes, written once. In place of topic and key it contains their hash (64 bits,
// with a seed of this process); the caller of `story` knows them.
//
// Two ring buffers of one fixed size: entries, and steps, which contain what the entries of
// a step share. A step has at least one entry, so it is not overwritten before its entries.
//
// Pure: no CAF, no clock. Thread-safety: none.

class journal {
public:
  journal(std::size_t max_entries, std::size_t max_bytes);

  /// Returns false if the options disable the journal.
  bool enabled() const noexcept { return capacity_ != 0; }

  /// Shared by all entries that are added until the next `begin`.
  struct step {
    std::int64_t wall_ms = 0;
    std::int64_t steady_ms = 0;
    const replica_id* whose = nullptr;
    std::string_view from{};
    std::int64_t heard_ms = 0;
    bool link_lost = false;
  };
  void begin(const step&);
  /// The topic of all entries that are added until the next `topic`.
  void topic(std::string_view) noexcept;
  void add(std::string_view key, std::uint64_t actor, const ref&, story_event, leave_reason,
           story_cause);

  /// Returns the entries of a key, oldest first.
  std::vector<story_entry> story(std::string_view topic, std::string_view key) const;
  std::size_t size() const noexcept { return entries_.size(); }
  std::size_t capacity() const noexcept { return capacity_; }
  /// Returns the memory of the ring buffers.
  std::size_t memory_bytes() const noexcept {
    return entries_.capacity() * sizeof(entry) + steps_.capacity() * sizeof(kept_step);
  }

private:
  struct entry {
    std::uint64_t name; ///< of topic and key
    std::uint64_t actor;
    std::uint64_t clock; ///< of the ref; the step has its incarnation
    std::uint32_t step;  ///< slot
    story_event what;
    leave_reason reason;
    story_cause cause;
  };
  static_assert(sizeof(void*) != 8 || sizeof(story_event) != 1 || sizeof(entry) == 32);
  using replica_ptr = std::shared_ptr<const replica_id>;
  using name_ptr = std::shared_ptr<const std::string>;
  struct kept_step {
    std::int64_t wall_ms = 0, steady_ms = 0, heard_ms = 0;
    replica_ptr whose;
    name_ptr from;
    incarnation ref_inc; ///< of the refs: that of the replica, but for restored presences
    bool link_lost = false;
  };

  static std::uint64_t hash(std::uint64_t topic, std::string_view key) noexcept;
  void intern(const step&);
  void keep();

  std::size_t capacity_;
  std::vector<entry> entries_;   ///< a ring buffer once it is full
  std::vector<kept_step> steps_; ///< the same
  std::size_t next_entry_ = 0, next_step_ = 0;
  kept_step current_;
  bool kept_ = false; ///< `current_` is in the ring buffer, at `current_slot_`
  std::uint32_t current_slot_ = 0;
  // Steps share their replica and name. Unused ones are removed when the number has doubled
  // since the last removal.
  std::unordered_map<replica_id, replica_ptr> replicas_;
  std::unordered_map<std::string, name_ptr> names_;
  std::size_t tidy_at_ = 1024;
  std::uint64_t topic_ = 0; ///< its hash
};

// -- in a file ----------------------------------------------------------------------
//
// Writes the journal to a file, one line for each change that readers saw, in a thread of
// its own.
//
// Shards never wait for the disk: lines go to a buffer of limited size. Lines that do not
// fit are dropped and counted, and a line in the file reports the number. A full file is
// renamed to FILE.1, which replaces the one before.
//
// One process writes a file at a time. Others keep their lines in the buffer until it has ended: a
// node that starts while its former process still ends loses nothing.
//
//     {"at":"2026-11-28T12:03:01.120Z","wall":…,"steady":…,"topic":"room","key":"ada",
//      "what":"joined","reason":"untracked","cause":"heartbeat","from":"a",
//      "replica":"a","incarnation":[…,…],"actor":17,"ref":[…,…,…],"heard":…,"link_lost":…}
//
// Thread-safety: any thread.

/// Returns a line of the file, with newline.
std::string journal_line(std::string_view topic, std::string_view key, const story_entry&);

class journal_file {
public:
  struct bounds {
    std::size_t file_bytes = 0;    ///< size of each of the two files
    std::size_t backlog_bytes = 0; ///< size of the buffer
  };
  /// `in_use`: called once, by the thread of the file, if another process writes the file.
  /// `hangs`: called by `close` if it stops waiting.
  journal_file(std::string path, bounds, std::function<void()> in_use = nullptr,
               std::function<void()> hangs = nullptr);
  ~journal_file() { close(); }
  /// Writes the lines in the buffer, and releases the file. Waits at most 5 s for that. Idempotent.
  void close();
  journal_file(const journal_file&) = delete;
  journal_file& operator=(const journal_file&) = delete;

  /// Does not block.
  void write(std::string_view line);
  /// Returns the number of lines that were dropped, or that could not be written.
  std::uint64_t lost() const;
  /// For tests: waits until all lines so far are written or lost.
  void flush();

private:
  struct writer;

  std::shared_ptr<writer> writer_; ///< The thread shares it, because it may outlive this object.
  std::function<void()> hangs_;
  std::thread thread_; ///< the last member, so that all others exist when it starts
};

} // namespace rollcall::actors
