// Why an actor has ended or a request has failed, in words for operators. CAF's own texts are the
// names of its enumerators.
#pragma once

#include "cluster/runtime/caf_actors.hpp"
#include "cluster/runtime/inspect_guard.hpp"

#include <cstddef>
#include <string>

namespace rollcall::cluster {

inline std::string end_reason(const caf::error& x) {
  if (!x) return "it has ended";
  const auto is = [&x](auto code) { return compat::is_caf_error(x, code); };
  if (is(caf::exit_reason::remote_link_unreachable)) return "the connection has ended";
  if (is(caf::exit_reason::user_shutdown)) return "it was told to shut down";
  if (is(caf::exit_reason::kill)) return "it was killed";
  if (is(caf::sec::request_timeout)) return "it did not answer in time";
  // An exception: its text may follow its type.
  const auto& texts = x.context();
  for (std::size_t i = texts.size(); i-- > 0;)
    if (texts.match_element<std::string>(i)) return texts.get_as<std::string>(i);
  return is(caf::sec::runtime_error) ? "an uncaught exception" : print_error(x);
}

} // namespace rollcall::cluster
