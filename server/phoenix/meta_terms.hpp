// Converts metas, keys and topics between rollcall and Phoenix. Pure.
#pragma once

#include "phoenix/term.hpp"
#include "rollcall/meta.hpp"

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

namespace rollcall::phoenix {

/// The member of a meta that contains the origin of a presence of Phoenix:
/// `{"node", "pid", "ref"}`. Presences with this member are not sent to Phoenix.
inline constexpr std::string_view origin_member = "@phoenix";

/// Converts the meta of a Phoenix presence. Atoms become text. A value without a counterpart
/// becomes its printed text and increments `printed`. `phx_ref` and `phx_ref_prev` are omitted,
/// since the presence has refs of its own. If two keys of a map have the same text, the one that
/// is not a binary gets a leading colon. The term may be packed, but must be within `term_limits`.
meta_value::map read_meta(term, std::uint64_t& printed);
/// Converts a topic or key: the bytes of a binary, else its printed text. An empty binary is
/// printed too, because rollcall has no empty names.
std::string read_text(const term&, std::uint64_t& printed);

/// Converts a meta for Phoenix. Keys become binaries, except those in `atom_keys`: Erlang never
/// frees atoms, so data must not create any. `phx_ref` and `phx_ref_prev` are omitted, because
/// they would hide the real refs from a browser.
term write_meta(meta_view, const std::set<std::string>& atom_keys, std::uint64_t& printed);

} // namespace rollcall::phoenix
