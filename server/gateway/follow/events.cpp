#include "gateway/follow/events.hpp"

#include "json/names.hpp"
#include "json/presence.hpp"
#include "json/writer.hpp"

#include <map>
#include <tuple>
#include <utility>

namespace rollcall::gateway {

namespace {

json_writer begin_event_data(std::string_view name, event_time time) {
  json_writer data;
  data.open('{').member("event", name).member("time", time.count());
  return data;
}

std::string event_lines(std::string_view name, std::string_view data) {
  std::string text = "event: ";
  text.append(name).append("\ndata: ").append(data).append("\n\n");
  return text;
}

/// `Presence`: a presence, a join or a leave. It has the same fields as in all other responses.
template <class Presence>
void add_presence_event(event_text& to, std::string_view name, const Presence& x) {
  json_writer fields;
  append(fields, x);
  auto data = begin_event_data(name, to.time).member("topic", spell_name(x.topic)).take();
  data.append(",").append(fields.text(), 1); // without its opening brace
  const auto text = event_lines(name, data);
  if (to.parts.empty() || to.parts.back().size() >= event_part_bytes) to.parts.emplace_back();
  to.parts.back() += text;
  to.bytes += text.size();
  ++to.events;
}

void add_topic_events(event_text& to, const topic_diff& changes) {
  // The tracker reports an update as a leave and a join of the same key and actor.
  std::map<std::tuple<const std::string&, const pid&>, ref> replaced;
  std::set<ref> gone;
  for (const auto& x : changes.leaves) {
    gone.insert(x.ref);
    if (x.reason == leave_reason::updated) replaced.try_emplace({x.key, x.who}, x.ref);
  }
  for (const auto& x : changes.joins) {
    // After the restart of its shard, a presence leaves and joins with one ref. It has not changed.
    if (gone.erase(x.ref) != 0) continue;
    const auto former = replaced.extract({x.key, x.who});
    if (!former) {
      add_presence_event(to, "join", x);
      continue;
    }
    // A node that was cut off skips updates, so `prev_ref` may name one that it has never seen.
    presence updated = x;
    updated.prev_ref = former.mapped();
    gone.erase(former.mapped());
    add_presence_event(to, "update", updated);
  }
  for (const auto& x : changes.leaves)
    if (gone.contains(x.ref)) add_presence_event(to, "leave", x);
}

} // namespace

event_text state_events(const std::vector<presence>& all, event_time time,
                        const std::set<std::string>& excluded) {
  event_text result;
  result.time = time;
  for (const auto& x : all)
    if (!excluded.contains(x.topic)) add_presence_event(result, "present", x);
  return result;
}

event_text change_events(const diff& changes, event_time time,
                         const std::set<std::string>& excluded) {
  event_text result;
  result.time = time;
  for (const auto& x : changes)
    if (!excluded.contains(x.topic)) add_topic_events(result, x);
  return result;
}

std::vector<topic_events> state_events_by_topic(const std::vector<presence>& all, event_time time,
                                                const std::set<std::string>& excluded) {
  std::vector<topic_events> result;
  for (const auto& x : all) {
    if (excluded.contains(x.topic)) continue;
    if (result.empty() || result.back().topic != x.topic)
      result.push_back({x.topic, {{}, 0, 0, time}});
    add_presence_event(result.back().text, "present", x);
    ++result.back().growth;
  }
  return result;
}

std::vector<topic_events> change_events_by_topic(const diff& changes, event_time time,
                                                 const std::set<std::string>& excluded) {
  std::vector<topic_events> result;
  for (const auto& x : changes) {
    if (excluded.contains(x.topic)) continue;
    result.push_back({x.topic, {{}, 0, 0, time}, std::ssize(x.joins) - std::ssize(x.leaves)});
    add_topic_events(result.back().text, x);
  }
  return result;
}

std::string reset_event(std::string_view reason, event_time time) {
  return event_lines("reset",
                     begin_event_data("reset", time).member("reason", reason).close('}').text());
}

std::string synced_event(std::size_t presences, event_time time) {
  auto data = begin_event_data("synced", time);
  return event_lines("synced", data.member("count", presences).close('}').text());
}

std::string end_event(std::string_view error, std::string_view message, event_time time,
                      std::optional<millis> ban_end) {
  auto data = begin_event_data("end", time);
  data.member("error", error).member("message", message);
  if (ban_end) data.member("expires", ban_end->count());
  return event_lines("end", data.close('}').text());
}

std::string keepalive_event(event_time time) {
  return ": keepalive\n\n"
         + event_lines("keepalive", begin_event_data("keepalive", time).close('}').text());
}

http_reply for_event_source(http_reply x, event_time time) {
  if ((x.status != 429 && x.status != 503) || !x.body.starts_with(R"({"error":)")) return x;
  const auto data = begin_event_data("end", time).take() + "," + x.body.substr(1);
  return {200, std::string{retry_field} + event_lines("end", data),
          "text/event-stream; charset=utf-8"};
}

} // namespace rollcall::gateway
