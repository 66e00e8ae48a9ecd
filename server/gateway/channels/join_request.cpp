#include "gateway/channels/join_request.hpp"

#include "gateway/channels/replies.hpp"
#include "json/to_meta.hpp"

namespace rollcall::gateway {

namespace {

using join_part = join_request::part;

/// Records a mistake, and returns false.
bool reject_join(join_request& x, join_part where, std::string_view error,
                 std::string_view message) {
  x.wrong = where;
  x.error = error;
  x.message = message;
  return false;
}

bool read_join_settings(const std::string& topic, const boost::json::object& from,
                        join_request& x) {
  if (const auto* track = from.if_contains("track")) {
    if (!track->is_bool())
      return reject_join(x, join_part::settings, "bad_payload", "track must be true or false");
    x.tracks = track->get_bool();
  }
  x.realtime = read_realtime_join(topic, from);
  if (!x.realtime) return true;
  x.tracks = false;
  x.key = x.realtime->key;
  return x.realtime->wrong.empty()
         || reject_join(x, join_part::settings, "bad_payload", x.realtime->wrong);
}

bool read_join_presence(const boost::json::object& from, join_request& x) {
  if (const auto* key = from.if_contains("key"); key != nullptr && !key->is_null()) {
    if (!key->is_string() || key->get_string().empty())
      return reject_join(x, join_part::presence, "bad_key", key_form);
    x.key = key->get_string().subview();
  }
  if (const auto* data = from.if_contains("meta"); data != nullptr && !data->is_null()) {
    auto read = to_meta(*data);
    if (!read) return reject_join(x, join_part::presence, "bad_meta", read.error());
    x.data = std::move(*read);
  }
  return true;
}

bool read_join_payload(const boost::json::value& from, join_request& x) {
  auto read = to_meta(from);
  if (!read) return reject_join(x, join_part::payload, "bad_payload", read.error());
  x.payload = std::move(*read);
  return x.payload.valid()
         || reject_join(x, join_part::payload, to_string(x.payload.why()),
                        describe(x.payload.why()));
}

bool read_join_parts(const frame& f, bool with_payload, join_request& x) {
  if (f.topic.empty())
    return reject_join(x, join_part::frame, "bad_topic", "the topic must not be empty");
  if (f.topic.size() > limits{}.max_topic_bytes)
    return reject_join(x, join_part::frame, "too_large", "a topic must have at most 1024 bytes");
  const auto parsed = f.parse_payload();
  if (!parsed.is_object()) return reject_join(x, join_part::frame, "bad_payload", not_an_object);
  return read_join_settings(f.topic, parsed.get_object(), x)
         && (!x.tracks || read_join_presence(parsed.get_object(), x))
         && (!with_payload || read_join_payload(parsed, x));
}

} // namespace

join_request read_join(const frame& f, bool with_payload) {
  join_request x;
  read_join_parts(f, with_payload, x);
  return x;
}

} // namespace rollcall::gateway
