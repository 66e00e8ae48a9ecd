#include "gateway/channels/frame.hpp"

#include "base/text.hpp"
#include "gateway/basics/json_parts.hpp"
#include "gateway/channels/plain_frame.hpp"
#include "gateway/channels/realtime.hpp"
#include "json/read.hpp"
#include "json/to_meta.hpp"

#include <boost/json/serialize.hpp>

#include <array>
#include <utility>

namespace rollcall::gateway {

namespace json = boost::json;

namespace {

constexpr const char* bad_reference =
    "a reference must be null, a number or a string of at most 62 bytes";

std::optional<std::string> reference(const json::value& x) {
  std::string text;
  if (x.is_null())
    text = "null";
  else if (const auto* string = x.if_string())
    append_json_string(text, {string->data(), string->size()});
  else if (x.is_int64() || x.is_uint64())
    text = x.is_int64() ? std::to_string(x.get_int64()) : std::to_string(x.get_uint64());
  else
    return std::nullopt;
  if (text.size() > max_reference_bytes) return std::nullopt;
  return text;
}

std::string text_of(const json::value& x) { return {x.get_string().data(), x.get_string().size()}; }

/// Returns the payload as it was sent; nothing if its name is written with escapes.
std::string_view payload_of(std::string_view text, serializer form) {
  if (form == serializer::v1) return member_text(text, "\"payload\"");
  std::string_view result;
  std::size_t index = 0;
  each_part(text, [&](std::string_view part) {
    if (index++ == 4) result = part;
  });
  return result;
}

/// The five parts of a frame, of which an object may leave some out.
struct parts {
  json::value join_ref, ref, topic, event, payload;
};

std::variant<parts, std::string> parts_of(json::value&& x, serializer form) {
  if (form == serializer::v2) {
    auto* list = x.if_array();
    if (list == nullptr || list->size() < 5)
      return "a frame must be [join_ref, ref, topic, event, payload]";
    auto& all = *list;
    return parts{std::move(all[0]), std::move(all[1]), std::move(all[2]), std::move(all[3]),
                 std::move(all[4])};
  }
  auto* object = x.if_object();
  if (object == nullptr)
    return R"(a frame must be {"topic", "event", "payload", "ref"}; for arrays connect with vsn=2.0.0)";
  const auto take = [&](json::string_view name) {
    auto* member = object->if_contains(name);
    return member == nullptr ? json::value{} : std::move(*member);
  };
  return parts{take("join_ref"), take("ref"), take("topic"), take("event"), take("payload")};
}

} // namespace

std::optional<serializer> serializer_of(std::string_view vsn) noexcept {
  if (vsn.empty() || (vsn.starts_with("1.0.") && vsn.size() > 4)) return serializer::v1;
  if (vsn.starts_with("2.0.") && vsn.size() > 4) return serializer::v2;
  return std::nullopt;
}

json::value frame::parse_payload() const {
  return read_json(payload_text, max_frame_depth).value();
}

std::variant<frame, bad_frame> decode_frame(std::string_view text, serializer form) {
  const auto x = form == serializer::v2 ? split_plain_frame(text) : std::nullopt;
  if (!x || x->join_ref.size() > max_reference_bytes || x->ref.size() > max_reference_bytes
      || x->event.size() > max_event_bytes || !is_json(x->payload, max_frame_depth - 1))
    return parse_frame(text, form);
  using std::string;
  return frame{string{x->join_ref}, string{x->ref}, string{x->topic},
               string{x->event},    text.size(),    string{x->payload}};
}

std::variant<frame, bad_frame> parse_frame(std::string_view text, serializer form) {
  std::string space;
  text = without_half_pairs(text, space);
  auto read = read_json(text, max_frame_depth);
  if (!read) return bad_frame{"a frame must be JSON: " + read.error()};
  auto taken = parts_of(std::move(*read), form);
  if (auto* why = std::get_if<std::string>(&taken)) return bad_frame{std::move(*why)};
  auto& x = std::get<parts>(taken);
  frame result;
  result.bytes = text.size();
  auto join_ref = reference(x.join_ref), ref = reference(x.ref);
  if (join_ref) result.join_ref = *std::move(join_ref);
  if (ref) result.ref = *std::move(ref);
  if (x.topic.is_string()) result.topic = text_of(x.topic);
  const auto bad = [&](std::string why) {
    return bad_frame{std::move(why), result.join_ref, result.ref, result.topic};
  };
  if (!join_ref || !ref) return bad(bad_reference);
  if (!x.topic.is_string() || !x.event.is_string()) return bad("topic and event must be strings");
  if (x.event.get_string().size() > max_event_bytes)
    return bad("the event name must have at most 128 bytes");
  result.event = text_of(x.event);
  // Clients of version 1 know their join by its ref.
  if (form == serializer::v1 && result.event == "phx_join" && result.join_ref == "null")
    result.join_ref = result.ref;
  result.payload_text = payload_of(text, form);
  if (!result.payload_text.empty()) return result;
  if (!is_finite(x.payload))
    return bad("a number in the payload is too large: send it as a string");
  result.payload_text = json::serialize(x.payload);
  return result;
}

std::variant<frame, bad_frame> decode_binary(std::string_view bytes) {
  constexpr char push = 0, user_broadcast_push = 3, as_json = 1;
  const bool broadcast = !bytes.empty() && bytes[0] == user_broadcast_push;
  bad_frame bad{broadcast ? "the payload of a binary broadcast must be JSON"
                          : "binary payloads are not supported: send an object, with the bytes as text (base64)"};
  // The kind, the lengths of the parts, for a broadcast the encoding of its payload; the parts.
  const std::size_t count = broadcast ? 5 : 4, head = 1 + count + (broadcast ? 1 : 0);
  if (bytes.size() < head || (!broadcast && bytes[0] != push)) return bad;
  std::array<std::string_view, 5> part; // join_ref, ref, topic, event, metadata
  auto rest = bytes.substr(head);
  for (std::size_t i = 0; i < count; ++i) {
    const auto size = static_cast<unsigned char>(bytes[i + 1]);
    if (size > rest.size()) return bad_frame{bad.why};
    part[i] = rest.substr(0, size);
    rest.remove_prefix(size);
  }
  const auto name = [](std::string_view x) {
    return reference(x.empty() ? json::value() : json::value(json::string_view{x.data(), x.size()}));
  };
  const auto join_ref = name(part[0]), ref = name(part[1]);
  if (join_ref) bad.join_ref = *join_ref;
  if (ref) bad.ref = *ref;
  bad.topic = part[2];
  if (!join_ref || !ref) {
    bad.why = bad_reference;
    return bad;
  }
  if (!broadcast || bytes[6] != as_json) return bad;
  std::string payload = R"({"type":"broadcast","event":)";
  append_json_string(payload, part[3]);
  if (!part[4].empty())
    if (const auto metadata = read_json(part[4], max_frame_depth);
        metadata && asks_for(*metadata, "persist"))
      payload += R"(,"persist":true)";
  payload.append(R"(,"payload":)").append(rest).append("}");
  auto read = decode_frame(encode_push(bad.join_ref, bad.ref, bad.topic, "broadcast", payload));
  if (auto* wrong = std::get_if<bad_frame>(&read)) {
    bad.why = std::move(wrong->why);
    return bad;
  }
  return read;
}

std::string to_version_1(std::string_view text) {
  std::array<std::string_view, 4> part; // join_ref, ref, topic, event
  std::size_t at = 1;
  for (auto& x : part) {
    const auto begin = at;
    for (bool quoted = false; quoted || text[at] != ','; ++at) {
      if (text[at] == '\\')
        ++at;
      else if (text[at] == '"')
        quoted = !quoted;
    }
    x = text.substr(begin, at++ - begin);
  }
  std::string out = R"({"topic":)";
  out.reserve(text.size() + 40);
  out.append(part[2]).append(R"(,"event":)").append(part[3]).append(R"(,"ref":)").append(part[1]);
  out.append(R"(,"payload":)").append(text.substr(at, text.size() - at - 1)).append("}");
  return out;
}

std::string encode_tail(std::string_view topic, std::string_view event, std::string_view payload) {
  std::string out;
  out.reserve(topic.size() + event.size() + payload.size() + 8);
  append_json_string(out, topic);
  out += ',';
  append_json_string(out, event);
  out += ',';
  out += payload;
  out += ']';
  return out;
}

std::string encode_push(std::string_view join_ref, std::string_view ref, std::string_view topic,
                        std::string_view event, std::string_view payload) {
  std::string out = "[";
  out.append(join_ref).append(",").append(ref).append(",");
  return out + encode_tail(topic, event, payload);
}

std::string encode_reply(std::string_view join_ref, std::string_view ref, std::string_view topic,
                         bool ok, std::string_view response) {
  const std::string_view middle = ok ? R"(,"phx_reply",{"status":"ok","response":)"
                                     : R"(,"phx_reply",{"status":"error","response":)";
  std::string out;
  out.reserve(join_ref.size() + ref.size() + topic.size() + middle.size() + response.size() + 8);
  out += '[';
  (out += join_ref) += ',';
  (out += ref) += ',';
  append_json_string(out, topic);
  out.append(middle).append(response).append("}]");
  return out;
}

std::string reason(std::string_view code) {
  std::string out = R"({"reason":)";
  append_json_string(out, code);
  return out + "}";
}

std::string reason(std::string_view code, std::string_view message) {
  auto out = reason(code);
  if (message.empty()) return out;
  out.back() = ',';
  out += R"("message":)";
  append_json_string(out, message);
  return out + "}";
}

std::variant<meta, std::string> payload_as_meta(std::string_view text) {
  if (auto data = meta::from_json(text); data.valid()) return data;
  auto data = read_json(text, max_frame_depth).and_then(to_meta); // to word the errors as those of a join
  if (!data) return std::move(data.error());
  return std::move(*data);
}

} // namespace rollcall::gateway
