// What the tracker replies to an operation of the gateway.
#pragma once

#include "rollcall/errc.hpp"

#include <string>

namespace rollcall::gateway {

/// The result of an operation: the ref as text, or the name of an error.
struct tracker_answer {
  std::string ref;
  std::string error;      ///< empty: success
  errc code = errc::none; ///< of that error; `none` also for errors of CAF
};

} // namespace rollcall::gateway
