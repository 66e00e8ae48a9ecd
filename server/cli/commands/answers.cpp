#include "cli/commands/answers.hpp"

#include "cli/commands/departures.hpp"

#include <string>

namespace rollcall::tool {

namespace {

void append_kinds(json_writer& out, const char* name, const by_frame_kind& counts) {
  out.key(name).open('{');
  for (std::size_t i = 1; i < counts.size(); ++i) out.member(name_of_frame_kind(i), counts[i]);
  out.member(name_of_frame_kind(0), counts[0]).close('}');
}

void append_refusals(json_writer& out, const char* name, const refusal_counts& counts) {
  out.key(name).open('{');
  for (std::size_t i = 0; i < errc_count; ++i)
    if (const auto reason = static_cast<errc>(i); counts[reason] != 0)
      out.member(to_string(reason), counts[reason]);
  out.close('}');
}

} // namespace

void append(json_writer& out, const story_entry& x) {
  out.open('{').member("at", wall_text(x.wall_ms)).member("what", to_string(x.what));
  out.member("ref", to_string(x.ref)).member("replica", x.who.replica.name);
  out.member("pid", to_string(x.who));
  if (x.what == story_event::left || x.what == story_event::hidden)
    out.member("reason", to_string(x.reason));
  else
    out.key("reason").raw("null");
  out.member("through", through(x));
  if (x.heard_ms != 0) out.member("last_frame", wall_text(x.heard_ms));
  auto text = to_text(x);
  if (const auto detail = find_departure(x); !detail.empty()) {
    out.member("detail", detail);
    text += ": " + detail;
  }
  out.member("text", text).close('}');
}

void append(json_writer& out, const replica_state& r, std::size_t shards) {
  out.open('{').member("name", r.id.name).member("incarnation", to_string(r.id.inc));
  out.member("status", r.up ? "up" : "down").member("clock", r.clock);
  if (shards > 1) out.member("shard", r.shard);
  out.close('}');
}

void append_members(json_writer& out, const tracker_stats& s) {
  for (const auto& c : frame_counters()) append_kinds(out, c.name, s.*c.member);
  for (const auto& c : counters()) out.member(c.name, s.*c.member);
  // "busy_under_us": {"8": 120, ...}: 120 messages took 4 to 8 µs.
  out.key("busy_under_us").open('{');
  for (std::size_t i = 0; i < s.busy.size(); ++i)
    if (s.busy[i] != 0) out.member(std::to_string(std::uint64_t{1} << i), s.busy[i]);
  out.close('}');
  // "lag_under_ms": {"8": 120, ...}: 120 frames brought their changes after 4 to 8 ms.
  out.key("lag_under_ms").open('{');
  for (std::size_t i = 0; i < s.lag.size(); ++i)
    if (s.lag[i] != 0) out.member(std::to_string(std::uint64_t{1} << i), s.lag[i]);
  out.close('}');
  append_refusals(out, "tracks_refused", s.tracks_refused);
}

void append_members(json_writer& out, const cluster_stats& s) {
  out.key("links").open('{').member("up", s.links_up).member("dials", s.dials);
  out.member("dials_failed", s.dials_failed).member("handshakes_refused", s.handshakes_refused);
  append_refusals(out, "refused", s.refused);
  out.member("frames_in", s.frames_in).member("frames_out", s.frames_out);
  out.member("bytes_in", s.bytes_in)
      .member("bytes_out", s.bytes_out)
      .member("dropped", s.dropped())
      .member("messages_refused", s.messages_refused)
      .member("lost", s.links_lost)
      .member("behind", s.peers_behind)
      .member("via", s.links_via)
      .member("passages", s.passages)
      .member("passages_opened", s.passages_opened)
      .member("passages_refused", s.passages_refused)
      .member("passage_bytes", s.passage_bytes)
      .close('}');
}

json_writer begin_answer(const arguments& in) {
  json_writer out;
  out.open('{');
  if (!in.id().empty()) out.raw_member("id", in.id());
  out.member("ok", true);
  if (const auto text = in.ignored(); !text.empty()) out.member("warning", text);
  return out;
}

} // namespace rollcall::tool
