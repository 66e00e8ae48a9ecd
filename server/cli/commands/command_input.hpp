// Standard input, from which a program reads its commands.
//
// A service has none: its input is /dev/null or closed, as in a container, or it is a terminal that
// it runs in the background of. It then serves until a signal. The end of a pipe, a socket or a
// file ends the program, so that a node does not outlive the program that started it.
#pragma once

#include "cli/process/interrupt.hpp"

#include <cstddef>
#include <functional>
#include <string_view>

namespace rollcall::tool {

class command_input {
public:
  /// `ignored`: there are no commands, whatever the input is.
  explicit command_input(bool ignored);

  /// Waits for bytes and passes them on. Returns false if there will be no more: the input or the
  /// program has ended.
  bool read(const interrupt&, const std::function<void(std::string_view)>& take);

private:
  bool in_background() const noexcept;

  bool none_, terminal_;
};

} // namespace rollcall::tool
