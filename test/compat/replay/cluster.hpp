// The replicas of one run and the messages between them.
#pragma once

#include "test/compat/replay/message.hpp"
#include "test/compat/replay/node.hpp"

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

namespace rollcall::replay {

class cluster {
public:
  cluster(const limits& bounds, piece_size piece) : bounds_(bounds), piece_(piece) {}

  /// Starts a new, empty life. The previous life of that name ends: it can still be read, but no
  /// longer takes part.
  node& start(const replica_id&);
  /// Returns the current life of that name; nullptr if none has started.
  node* living(const std::string& name) const;
  bool is_living(const replica_id&) const;
  /// Returns any life, current or former.
  node* any(const replica_id&) const;

  /// Returns true if the pid belongs to another life: to the one that tracked it first.
  bool foreign(const std::string& pid, const replica_id& life) const;
  /// Records that this life tracks the pid, which then belongs to it.
  void own(const std::string& pid, const replica_id& life) { owners_.try_emplace(pid, life); }
  std::uint64_t number(const std::string& pid) { return pids_.number(pid); }

  message cut_delta(node&);
  message cut_answer(node& from, const node& asker);
  /// Merges a message, reports the changes, and compares every copy with the ledger of its owner.
  reported merge(node& into, const message&, bool& moved);

  /// Returns true if every living replica has all data of the living replicas that it holds up.
  bool clocks_agree() const;
  /// Lets every living replica pull from all others until nothing changes. Returns an error text,
  /// or nothing.
  std::string pull_until_rest();

  reported settle(node& x, const crdt::changes& changes) { return x.settle(changes, topics_); }
  void name_topic(const std::string& topic) { topics_.insert(topic); }
  const limits& bounds() const noexcept { return bounds_; }

private:
  std::string judge(const node&) const;

  limits bounds_;
  piece_size piece_;
  pid_numbers pids_;
  std::map<std::string, replica_id> owners_;
  std::map<replica_id, std::unique_ptr<node>> lives_;
  std::map<std::string, node*> living_;
  std::set<std::string> topics_;
  std::uint64_t answers_ = 0;
};

} // namespace rollcall::replay
