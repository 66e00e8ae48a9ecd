// The real data layer as a table of transitions.
//
// A global state is too large to copy a million times. But it consists of a few independent parts:
// the owner's side of a slice, a copy, an answer in progress, a frame in flight. Every part has a
// canonical form and a number. The effect of an event on a part is computed once, on the real store
// (rebuilt by replaying the history of the part) and with frames through the real codec, and then
// looked up. The canonical form contains everything that the future of the part depends on, so
// equal forms are equal states, however they were reached.
//
// Every invariant of a part, or of an owner and a copy, is checked when that part or pair first
// occurs. Throws std::runtime_error with the violated invariant.
#pragma once

#include "cluster/wire/frame.hpp"
#include "crdt/slice.hpp"
#include "crdt/store.hpp"
#include "test/crdt/world.hpp"

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

namespace rollcall::exhaustive {

using number = std::uint32_t; ///< of a part, from 1; 0: none

enum class operation : std::uint8_t { track, update, untrack };

/// The progress of an answer to one peer.
struct cut_result {
  number frame = 0;  ///< 0: it cannot continue
  number answer = 0; ///< 0: it is done
};

/// All parts of one slice.
class cells {
public:
  cells(replica_id owner, std::size_t max_log, bool has_tabs = false);

  // -- the states of the owner's side
  number new_owner();
  /// Returns 0 if the operation changes nothing (already tracked, or nothing to untrack).
  number operate(number owner, operation, std::size_t key);
  struct flushed {
    number owner = 0; ///< 0: nothing to flush
    number frame = 0;
    number answer = 0; ///< to all peers, if the log does not reach back far enough
  };
  /// Returns the next frame of the open delta, with one presence.
  flushed flush(number owner);

  // -- copies
  number new_copy();
  number deliver(number copy, number frame);
  crdt::clock_value prefix(number copy) const { return copies_[copy].prefix; }

  // -- answers of the owner to the copy
  number begin_answer(number owner, crdt::clock_value a, std::uint64_t no);
  cut_result cut(number owner, number answer);

  // -- invariants of two parts
  void check(number owner, number copy); ///< sound, complete, equal; an answer makes it equal
  /// A user goes offline at the copy only if she has been offline since the tabs that it showed.
  void check_offline(number owner, number before, number after) const;

  std::size_t parts() const noexcept {
    return owners_.size() + copies_.size() + frames_.size() + answers_.size();
  }
  std::size_t computed() const noexcept { return computed_; }

private:
  struct owner_cell {
    number before = 0;
    bool flush = false;
    operation op{};
    std::size_t key = 0;
    crdt::clock_value flushed = 0;
    test::chronicle truth;
  };
  struct copy_cell {
    number before = 0;
    number frame = 0;
    crdt::clock_value prefix = 0;
    crdt::dot newest = 0; ///< Is 0 if it shows nothing.
  };
  struct flight {
    std::string bytes;
    cluster::decoded frame;
  };

  static std::uint64_t pair(std::uint64_t a, std::uint64_t b) noexcept { return a << 32 | b; }
  crdt::store build_owner(number) const;
  crdt::store build_copy(number) const;
  number intern_owner(owner_cell);
  number intern_copy(const crdt::store&, number before, number frame);
  number intern_frame(const crdt::delta&);
  number intern_answer(const crdt::extraction&, std::uint64_t no);
  void apply(crdt::store&, const owner_cell&, test::chronicle*) const;
  crdt::store::merged merge(crdt::store&, const crdt::delta&, crdt::changes&) const;
  test::chronicle::identity identity_of(std::size_t key) const;

  replica_id id_, reader_{"reader", {1, 1}};
  limits limits_;
  bool has_tabs_;
  std::size_t computed_ = 0;
  std::vector<owner_cell> owners_{1};
  std::vector<copy_cell> copies_{1};
  std::vector<std::unique_ptr<flight>> frames_{1};
  std::vector<std::pair<crdt::extraction, std::uint64_t>> answers_{1};
  std::unordered_map<std::string, number> owner_no_, copy_no_, frame_no_, answer_no_;
  std::unordered_map<std::uint64_t, number> operated_, delivered_;
  std::unordered_map<number, flushed> flushed_;
  std::unordered_map<std::uint64_t, cut_result> cut_;
  std::map<std::tuple<number, crdt::clock_value, std::uint64_t>, number> begun_;
  std::unordered_set<std::uint64_t> checked_;
};

} // namespace rollcall::exhaustive
