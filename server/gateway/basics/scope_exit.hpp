// Calls a function at the end of a scope, also when an exception ends it.
#pragma once

#include <utility>

namespace rollcall::gateway {

/// Requires that the function throws nothing.
template <class Function>
class scope_exit {
public:
  explicit scope_exit(Function f) : function_(std::move(f)) {}
  ~scope_exit() { function_(); }
  scope_exit(const scope_exit&) = delete;
  scope_exit& operator=(const scope_exit&) = delete;

private:
  Function function_;
};

} // namespace rollcall::gateway
