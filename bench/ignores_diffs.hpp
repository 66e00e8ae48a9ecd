// A tracker without a handler builds no diffs. Phoenix always does, so a comparison needs one.
#pragma once

#include "rollcall/tracker_handler.hpp"

namespace rollcall::bench {

class ignores_diffs : public tracker_handler {
  void handle_diff(const diff& /*changes*/) override {}
};

} // namespace rollcall::bench
