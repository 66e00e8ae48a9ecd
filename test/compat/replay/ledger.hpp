// The history of an owner's slice, clock by clock, with which every copy is compared.
//
// Made from the changes that the owner's store reports of its own slice, which take one clock
// each. Checks the two invariants of crdt/store.hpp:
//   sound     what a copy knows and does not hold alive is dead at its owner;
//   complete  what lives at or below a copy's prefix c was alive at the
//             owner's clock c.
#pragma once

#include "test/compat/replay/value.hpp"

#include <map>
#include <string>

namespace rollcall::replay {

class ledger {
public:
  /// Return an error text, or nothing.
  std::string born(const value&);
  std::string died(const value&);

  /// `copy`: all presences of this slice in another store, shown or hidden; `prefix`: the prefix
  /// that the store reports.
  std::string judge(const value_set& copy, crdt::clock_value prefix) const;

  crdt::clock_value clock() const noexcept { return clock_; }
  value_set living() const;

private:
  struct life {
    value what;
    crdt::clock_value died = 0; ///< 0: it lives
  };
  std::map<crdt::dot, life> lives_;
  crdt::clock_value clock_ = 0;
};

} // namespace rollcall::replay
