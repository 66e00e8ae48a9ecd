#include "gateway/channels/realtime.hpp"

#include "gateway/channels/frame.hpp"
#include "json/to_meta.hpp"
#include "json/writer.hpp"

#include <boost/json/serialize.hpp>

namespace rollcall::gateway {

namespace json = boost::json;

namespace {

constexpr std::string_view prefix = "realtime:";

/// Returns a member of an object; null if there is none.
const json::value* member(const json::value* from, json::string_view name) {
  const auto* object = from == nullptr ? nullptr : from->if_object();
  return object == nullptr ? nullptr : object->if_contains(name);
}

/// Returns whether the member is absent or text, which is stored.
bool read_text(const json::value* x, std::string& to) {
  if (x == nullptr || x->is_null()) return true;
  if (!x->is_string()) return false;
  to.assign(x->get_string().data(), x->get_string().size());
  return true;
}

bool is_set(const json::value* x) { return x != nullptr && !x->is_null() && *x != false; }

/// Begins the payload of the event `system`.
json_writer system_error(std::string_view topic, std::string_view extension) {
  json_writer out;
  out.open('{').member("status", "error").member("extension", extension);
  out.member("channel", topic.substr(prefix.size()));
  return out;
}

} // namespace

std::optional<realtime_join> read_realtime_join(std::string_view topic, const json::object& from) {
  const auto* config = from.if_contains("config");
  if (!topic.starts_with(prefix) || config == nullptr || !config->is_object()) return std::nullopt;
  realtime_join x;
  if (!read_text(member(member(config, "presence"), "key"), x.key))
    x.wrong = "config.presence.key must be a string";
  if (!read_text(from.if_contains("access_token"), x.access_token))
    x.wrong = "access_token must be a string";
  if (const auto* self = member(member(config, "broadcast"), "self"))
    x.to_sender = self->is_bool() && self->get_bool();
  if (const auto* enabled = member(member(config, "presence"), "enabled"))
    x.presences = *enabled != false;
  x.is_private = is_set(member(config, "private"));
  x.replay = is_set(member(member(config, "broadcast"), "replay"));
  x.replication = is_set(member(member(config, "broadcast"), "replication_ready"));
  // The client compares the list with its own, and joins no channel that lacks one of them.
  json::array tables;
  if (const auto* wanted = member(config, "postgres_changes"); wanted != nullptr)
    if (const auto* list = wanted->if_array())
      for (const auto& one : *list) {
        if (!one.is_object()) continue;
        auto with_id = one.get_object();
        with_id["id"] = tables.size() + 1;
        tables.emplace_back(std::move(with_id));
      }
  x.tables = !tables.empty();
  x.response = R"({"postgres_changes":)" + json::serialize(tables) + "}";
  return x;
}

realtime_presence read_realtime_presence(const json::value& payload) {
  const auto* what = member(&payload, "event");
  if (what != nullptr && *what == "untrack") return {realtime_presence::kind::untrack};
  if (what == nullptr || *what != "track") return {};
  const auto* data = member(&payload, "payload");
  auto read = data == nullptr ? meta{} : to_meta(*data);
  if (!read) return {realtime_presence::kind::track, std::move(read.error())};
  return {realtime_presence::kind::track, std::move(*read)};
}

bool asks_for(const json::value& x, std::string_view setting) {
  return is_set(member(&x, setting));
}

std::string not_persisted(std::string_view topic) {
  return system_error(topic, "persist").member("message", nothing_is_stored).close('}').take();
}

// The extension is not "broadcast", at which a page reloads its data.
std::string not_broadcast(std::string_view topic, std::string_view why) {
  return system_error(topic, "binary").member("message", why).close('}').take();
}

std::string no_tables(std::string_view topic) {
  return system_error(topic, "postgres_changes")
      .member("message", "this gateway has no database, so it will never send table changes")
      .close('}')
      .take();
}

std::string no_replication(std::string_view topic) {
  return system_error(topic, "system")
      .member("message", "this gateway has no database: remove the setting replication_ready")
      .close('}')
      .take();
}

std::string closing_notice(std::string_view topic, std::string_view refusal) {
  return system_error(topic, "system").take().append(",").append(refusal.substr(1));
}

std::string missed_events_tail(std::string_view topic, std::optional<std::uint64_t> count,
                               bool realtime) {
  auto out = realtime ? system_error(topic, "broadcast") : json_writer{};
  if (!realtime) out.open('{');
  out.raw_member("missed", count ? std::to_string(*count) : "null");
  out.member("message", count ? "events were dropped: reload the data that depends on them"
                              : "events may have been lost: reload the data that depends on them");
  return encode_tail(topic, realtime ? "system" : "phx_missed", out.close('}').text());
}

std::string too_many_to_list_tail(std::string_view topic) {
  auto out = system_error(topic, "presence");
  out.member("message", "the channel has more members than --max-listed, so its presence state is "
                        "not updated until the channel has fewer members");
  return encode_tail(topic, "system", out.close('}').text());
}

} // namespace rollcall::gateway
