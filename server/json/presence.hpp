// The JSON form of presences, the same from `rollcall node` and from the gateway:
//
//     {"key":"ada","meta":{…},"ref":"…","prev_ref":"…","replica":"a","pid":"a#17"}
//
// "replica" is the name of its node; "prev_ref" exists after an update.
//
// Pure.
#pragma once

#include "json/writer.hpp"
#include "rollcall/presence.hpp"
#include "rollcall/presence_list.hpp"

namespace rollcall {

void append(json_writer&, const presence&);
void append(json_writer&, const presence_view&);
void append(json_writer&, const join&);  ///< with `first`
void append(json_writer&, const leave&); ///< with its reason, and `last`

/// Appends an array of presences, in their order.
template <class List>
void append_all(json_writer& out, const List& presences) {
  out.open('[');
  for (const auto& p : presences) append(out, p);
  out.close(']');
}

} // namespace rollcall
