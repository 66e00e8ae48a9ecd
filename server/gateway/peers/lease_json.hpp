// Reads and writes the JSON of leases, for clients and for other gateways.
//
// Pure.
#pragma once

#include "gateway/basics/context.hpp"
#include "gateway/basics/http_reply.hpp"
#include "gateway/channels/frame.hpp"
#include "json/read.hpp"

#include <algorithm>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace rollcall::gateway {

constexpr millis max_http_lease_ttl{std::chrono::hours{24}};
/// The status of the response to `locate`, which no client gets.
constexpr unsigned lease_located = 300;

struct lease_fields {
  std::optional<std::string> key;
  std::optional<meta> data;
  std::optional<millis> ttl;
  std::string warning;
};

/// Returns the fields of a request's body, or the response that rejects it.
std::expected<lease_fields, http_reply> read_lease_fields(std::string_view body);
/// Returns the meta with the claims of `meta_claims`. The backend may set those fields itself.
meta lease_meta(const meta& given, const gateway_options&, const grant&);
/// Returns the fields that `lease_meta` takes from the token of a user. Returns nothing for other
/// callers, or if no claims are copied.
std::optional<meta> lease_claims(const gateway_options&, const grant&);
/// Returns the body of a request with another meta. Requires a JSON object.
std::string with_lease_meta(std::string_view body, const meta&);
/// Returns the body of a response about a lease. Empty values are left out.
std::string lease_body(const std::string& name, bool renewed, const std::string& ref,
                       const std::string& warning);
http_reply no_such_lease();
http_reply tracker_error(const tracker_answer&);

/// Writes a key or a topic for another gateway, which reads it with `peer_fields::name`.
void append_peer_name(json_writer&, const std::string& field, std::string_view name);

/// Reads the JSON object that another gateway has sent. Missing fields are empty.
class peer_fields {
public:
  explicit peer_fields(std::string_view text) {
    if (auto x = read_json(text, max_frame_depth + 1); x && x->is_object())
      all_ = std::move(x->get_object());
  }
  const boost::json::value& operator[](const char* name) const {
    const auto* x = all_.if_contains(name);
    return x == nullptr ? missing_ : *x;
  }
  static std::string text(const boost::json::value& x) {
    return x.is_string() ? std::string{x.get_string().data(), x.get_string().size()} : "";
  }
  std::string name(const std::string& field) const;
  std::uint64_t number(const char* name) const {
    const auto* x = (*this)[name].if_int64();
    return x == nullptr || *x < 0 ? 0 : static_cast<std::uint64_t>(*x);
  }
  millis duration(const char* name) const {
    const auto* x = (*this)[name].if_int64();
    return std::clamp<millis>(millis{x == nullptr ? 0 : *x}, min_lease_ttl, max_http_lease_ttl);
  }

private:
  boost::json::object all_;
  boost::json::value missing_;
};

} // namespace rollcall::gateway
