// One life of one replica: its store, and the sum of all changes that it reported.
//
// After every operation `settle` publishes, adds the reported changes to the sum, and compares the
// sum with what the table shows to a reader.
#pragma once

#include "crdt/store.hpp"
#include "test/compat/replay/ledger.hpp"
#include "test/compat/replay/message.hpp"
#include "test/compat/replay/value.hpp"

#include <set>
#include <string>

namespace rollcall::replay {

/// The changes that an operation reported.
struct reported {
  std::string problem; ///< a rule that this node broke
  value_set joins;
  value_set leaves;
};

class node {
public:
  node(const replica_id& id, const limits&, pid_numbers&);

  const replica_id& id() const noexcept { return store_.self(); }
  crdt::store& store() noexcept { return store_; }
  const crdt::store& store() const noexcept { return store_; }
  const ledger& history() const noexcept { return ledger_; }
  const std::set<replica_id>& up() const noexcept { return up_; }
  /// Returns the clock at which the open delta begins.
  crdt::clock_value flushed = 0;

  // -- operations of recordings; call `settle` after each
  void replica_up(const replica_id&, crdt::changes&);
  void replica_down(const replica_id&, crdt::changes&);
  void permdown(const replica_id&, crdt::changes&);

  /// `topics`: all topics of the run so far.
  reported settle(const crdt::changes&, const std::set<std::string>& topics);

  /// Returns what a reader sees by `list`, for all topics with presences.
  value_set online() const;
  /// Returns all presences held, shown or hidden, by life.
  std::map<replica_id, value_set> held(const std::set<std::string>& topics) const;
  /// Checks what a reader finds by (topic, key), and the count of the topic.
  std::string check_query(const std::string& topic, const std::string& key) const;

private:
  value read(const presence_view&) const;
  std::string fold(const crdt::change&, reported&);

  limits bounds_;
  pid_numbers* pids_;
  crdt::store store_;
  ledger ledger_;
  value_set folded_;
  std::set<replica_id> up_; ///< other lives that are up
};

} // namespace rollcall::replay
