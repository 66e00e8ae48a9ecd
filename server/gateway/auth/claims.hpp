// Finds claims in a verified token, and copies chosen ones into metas.
//
// Pure.
#pragma once

#include "rollcall/gateway_options.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace rollcall::gateway {

/// Returns the claim at a path such as `app_metadata.org`; absent if there is none. A name may
/// contain dots itself, like Auth0's `https://example.org/roles`.
meta_view find_claim(meta_view claims, std::string_view path);

/// Returns the values of a claim as text: a non-empty string, an integer, a boolean, or each of
/// these in an array. A path may lead through arrays of objects. The claims `scope` and `scp` are
/// lists of words (RFC 8693).
std::vector<std::string> claim_values(meta_view claims, std::string_view path);

/// Returns what is wrong with `gateway_options::meta_claims`, and what to do; empty if nothing.
std::string check_meta_claims(const std::vector<std::string>& meta_claims);

/// Returns a client's meta with the fields that `meta_claims` names taken from its token. A field
/// whose claim is missing is removed, so the client can never set it. The result is invalid if
/// `data` is, or if it gets too large. Requires that `check_meta_claims` found nothing.
meta with_claims(meta data, const std::vector<std::string>& meta_claims, const grant&);
/// The same without the token. `copied` is what `with_claims` has made of an empty meta.
meta with_copied_claims(meta data, const std::vector<std::string>& meta_claims, const meta& copied);

} // namespace rollcall::gateway
