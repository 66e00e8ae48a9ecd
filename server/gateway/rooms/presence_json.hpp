// Presences in the JSON form of the `Presence` class of phoenix.js:
//
//     {"ada":{"metas":[{"status":"here","phx_ref":"…","phx_ref_prev":"…"}]}}
//
// Pure.
#pragma once

#include "gateway/rooms/member_list.hpp"
#include "rollcall/gateway_options.hpp"
#include "rollcall/presence.hpp"

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::gateway {

/// Writes a meta with its refs. Members of the meta with the names `phx_ref` and
/// `phx_ref_prev` are omitted. `more`: members that come from the application, and replace those of
/// the same names.
void append_meta(std::string& out, meta_view data, const ref& now, const std::optional<ref>& before,
                 meta_view more = {});

/// The state of a topic: all presences, grouped by key, except those of the key `omitted`.
std::string state_json(const member_list&, const profiles* = nullptr, std::string_view omitted = {});
/// `{"joins":{…},"leaves":{…}}`. Both in order of key.
std::string diff_json(const std::vector<presence>& joins, const std::vector<presence>& leaves,
                      const profiles* = nullptr);

/// A page ends after this many bytes, and a whole key: a meta may have 64 KiB.
inline constexpr std::size_t most_page_bytes = 1024 * 1024;

/// Returns the reply to `presence_list`, with at most `limit` keys after the key `after` (empty:
/// from the first one).
std::string page_json(const member_list&, const std::string& after, std::size_t limit,
                      const profiles*);
/// Returns the keys that such a page may have.
std::vector<std::string> page_keys(const member_list&, const std::string& after, std::size_t limit);

} // namespace rollcall::gateway
