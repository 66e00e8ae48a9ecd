#include "gateway/peers/lease_json.hpp"

#include "common/duration.hpp"
#include "gateway/auth/claims.hpp"
#include "json/ignored_member.hpp"
#include "json/names.hpp"
#include "json/to_meta.hpp"
#include "json/writer.hpp"

namespace rollcall::gateway {

namespace json = boost::json;

namespace {

std::optional<millis> ttl_of(const json::value& x) {
  if (!x.is_string()) return std::nullopt;
  const auto ttl = parse_duration({x.get_string().data(), x.get_string().size()});
  return ttl && *ttl >= min_lease_ttl && *ttl <= max_http_lease_ttl ? ttl : std::nullopt;
}

} // namespace

std::expected<lease_fields, http_reply> read_lease_fields(std::string_view body) {
  const auto read = read_json(body.empty() ? "{}" : body, max_frame_depth);
  if (!read)
    return std::unexpected{
        error_reply(400, "bad_json", "the request body must be a JSON object: " + read.error())};
  const auto* all = read->if_object();
  if (all == nullptr)
    return std::unexpected{error_reply(400, "bad_json", "the request body must be a JSON object")};
  lease_fields result;
  if (const auto* x = all->if_contains("key")) {
    if (!x->is_string())
      return std::unexpected{
          error_reply(400, "bad_key", "key must be a string of 1 to 1024 bytes")};
    result.key = std::string(x->get_string().data(), x->get_string().size());
  }
  if (const auto* x = all->if_contains("meta")) {
    auto data = to_meta(*x);
    if (!data) return std::unexpected{error_reply(400, "bad_meta", data.error())};
    result.data = std::move(*data);
  }
  if (const auto* x = all->if_contains("ttl")) {
    result.ttl = ttl_of(*x);
    if (!result.ttl)
      return std::unexpected{error_reply(
          400, "bad_ttl", R"(ttl must be a duration from 100ms to 24h, such as "10s")")};
  }
  static constexpr std::string_view known[] = {"key", "meta", "ttl"};
  result.warning = ignored_member(*all, known);
  return result;
}

meta lease_meta(const meta& given, const gateway_options& options, const grant& rights) {
  return is_backend(rights) ? given : with_claims(given, options.meta_claims, rights);
}

std::optional<meta> lease_claims(const gateway_options& options, const grant& rights) {
  if (options.meta_claims.empty() || !rights.subject || is_backend(rights)) return std::nullopt;
  return with_claims({}, options.meta_claims, rights);
}

std::string with_lease_meta(std::string_view body, const meta& data) {
  // Of two fields with one name, the last one counts.
  return std::string{body.substr(0, body.rfind('}'))} + R"(,"meta":)" + data.to_json() + "}";
}

// The spelling in the first field is ambiguous, so bytes that are not UTF-8 get a second one.
void append_peer_name(json_writer& out, const std::string& field, std::string_view name) {
  out.member(field, spell_name(name));
  if (!is_valid_utf8(name)) out.member(field + "_bytes", spell_exactly(name));
}

std::string peer_fields::name(const std::string& field) const {
  const auto& bytes = (*this)[(field + "_bytes").c_str()];
  return bytes.is_string() ? read_spelling(text(bytes)) : text((*this)[field.c_str()]);
}

http_reply no_such_lease() {
  return error_reply(404, "no_such_lease",
                     "the lease has expired, was deleted, or was lost when its gateway stopped: to "
                     "stay present, create a new one with POST /api/topics/{topic}/presences");
}

http_reply tracker_error(const tracker_answer& x) {
  switch (x.code) {
  case errc::no_such_lease:
    return no_such_lease();
  case errc::limit_reached:
    return error_reply(429, x.error, "the tracker is full: raise its limits, or try again later");
  case errc::too_large:
    return error_reply(413, x.error, "the meta is larger than max_meta_bytes: send less");
  case errc::bad_topic:
    return error_reply(400, x.error, "the topic must have 1 to max_topic_bytes bytes");
  case errc::bad_key:
    return error_reply(400, x.error, "the key must have 1 to max_key_bytes bytes");
  case errc::bad_meta:
  case errc::bad_lease:
    return error_reply(400, x.error, "the tracker cannot store this meta or ttl: check both");
  default:
    return error_reply(503, x.error, "the tracker cannot take the request now: try again");
  }
}

std::string lease_body(const std::string& name, bool renewed, const std::string& ref,
                       const std::string& warning) {
  json_writer out;
  out.open('{').member("lease", name);
  if (renewed) out.member("renewed", 1);
  if (!ref.empty()) out.member("ref", ref);
  if (!warning.empty()) out.member("warning", warning);
  return out.close('}').take();
}

} // namespace rollcall::gateway
