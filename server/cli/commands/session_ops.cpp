// The operations on presences, and the table of all.
#include "base/presence_rules.hpp"
#include "cli/commands/answers.hpp"
#include "cli/commands/session.hpp"
#include "host/host.hpp"
#include "json/names.hpp"

#include <algorithm>
#include <chrono>
#include <vector>

namespace rollcall::tool {

namespace {

/// A read of an invalid topic would return nothing; return the error instead.
std::optional<refusal> bad_topic(const std::string& topic) {
  if (topic.empty() || topic.size() > format_limits.max_topic_bytes)
    return to_refusal(errc::bad_topic);
  return std::nullopt;
}

} // namespace

const std::map<std::string_view, session::operation>& session::operations() {
  static const std::map<std::string_view, operation> all = {
      {"track", &session::track},
      {"track_many", &session::track_many},
      {"update", &session::update},
      {"untrack", &session::untrack},
      {"renew", &session::renew},
      {"kill", &session::kill},
      {"list", &session::list},
      {"dirty_list", &session::dirty_list},
      {"get_by_key", &session::get_by_key},
      {"count", &session::count},
      {"topics", &session::topics},
      {"dispatch", &session::dispatch},
      {"why", &session::why},
      {"replicas", &session::replicas},
      {"peers", &session::peers},
      {"stats", &session::stats},
      {"block", &session::block},
      {"unblock", &session::unblock},
      {"flip_a_bit", &session::flip_a_bit},
      {"subscribe", &session::subscribe},
      {"unsubscribe", &session::unsubscribe},
      {"drain", &session::drain},
      {"permdown", &session::permdown},
      {"quit", &session::quit},
  };
  return all;
}

template <class Message>
session::outcome session::send_change(const arguments& in, Message change) {
  changes_.send(std::move(change), in.id(), begin_answer(in), !feeds_.empty());
  return std::nullopt;
}

session::outcome session::track(arguments& in) {
  if (in.has("lease")) return track_lease(in);
  const auto topic = in.text("topic"), key = in.text("key");
  const auto data = in.meta("meta");
  if (!in.ok()) return in.problem();
  auto who = actor_for(in);
  if (auto* why = std::get_if<refusal>(&who)) return *why;
  return send_change(in, track_msg{std::get<caf::actor>(who).address(), topic, key, data});
}

session::outcome session::track_many(arguments& in) {
  const auto topic = in.text("topic");
  const auto [first, count] = in.range("keys");
  const auto data = in.meta("meta");
  if (!in.ok()) return in.problem();
  auto who = actor_for(in);
  if (auto* why = std::get_if<refusal>(&who)) return *why;
  const auto start = std::chrono::steady_clock::now();
  // In pieces, so that the shard handles other messages in between.
  const auto keys_per_message = static_cast<std::int64_t>(tracker_.options().limits.batch);
  for (std::int64_t done = 0; done < count;) {
    const auto n = std::min(keys_per_message, count - done);
    std::vector<std::string> keys;
    keys.reserve(static_cast<std::size_t>(n));
    for (std::int64_t i = 0; i < n; ++i) keys.push_back("k" + std::to_string(first + done + i));
    const auto tracked = hosting::track_more(
        tracker_, {std::get<caf::actor>(who).address(), topic, std::move(keys), data},
        static_cast<std::uint64_t>(done));
    if (!tracked) return to_refusal(tracked.error());
    done += static_cast<std::int64_t>(tracked->count);
    if (interrupted_() && done < count)
      return refusal{"shutting_down",
                     "the node is stopping; " + std::to_string(done) + " were tracked"};
  }
  const std::chrono::duration<double, std::milli> took = std::chrono::steady_clock::now() - start;
  out_.write(begin_answer(in).member("count", count).member("ms", took.count()).close('}').take());
  return std::nullopt;
}

session::outcome session::update(arguments& in) {
  if (in.has("lease")) return update_lease(in);
  const auto topic = in.text("topic"), key = in.text("key");
  const auto data = in.meta("meta");
  if (!in.ok()) return in.problem();
  auto who = actor_known(in);
  if (auto* why = std::get_if<refusal>(&who)) return *why;
  const auto& actor = std::get<caf::actor>(who);
  if (!actor) return to_refusal(errc::nopresence);
  return send_change(in, update_msg{actor.address(), topic, key, data});
}

session::outcome session::updated(const arguments& in, const update_reply& x) {
  auto out = begin_answer(in);
  out.member("ref", to_string(x.ref)).member("prev_ref", to_string(x.prev_ref)).close('}');
  out_.write(out.take());
  return std::nullopt;
}

session::outcome session::untrack(arguments& in) {
  if (in.has("topic") != in.has("key"))
    return refusal{"bad_command",
                   R"("untrack" needs both "topic" and "key", or neither to untrack everything)"};
  for (const auto* name : {"meta", "ttl"}) in.has(name); // The fields of a track may be passed on.
  if (in.has("lease")) return untrack_lease(in);
  const bool all = !in.has("topic");
  const auto topic = all ? std::string{} : in.text("topic"),
             key = all ? std::string{} : in.text("key");
  if (!in.ok()) return in.problem();
  auto who = actor_known(in);
  if (auto* why = std::get_if<refusal>(&who)) return *why;
  in.reject_others(); // Misspelt names must not untrack everything.
  if (!in.ok()) return in.problem();
  const auto& actor = std::get<caf::actor>(who);
  if (!actor) return ok(in); // idempotent
  if (!all) return send_change(in, untrack_msg{actor.address(), topic, key});
  const auto done = tracker_.untrack(actor);
  return done ? ok(in) : outcome{to_refusal(done.error())};
}

session::outcome session::kill(arguments& in) {
  const auto name = in.text("as");
  in.reject_others();
  if (!in.ok()) return in.problem();
  if (!actors_.kill_named(name))
    return refusal{"no_such_actor",
                   "nothing was tracked as \"" + name + "\", or it was already killed"};
  // The actor has ended, and its monitors were notified. After one more round trip to the
  // shards its presences are gone for the next command.
  static_cast<void>(tracker_.stats());
  return ok(in);
}

session::outcome session::await_peers() const {
  const auto missing = await_readiness_();
  if (missing.empty()) return std::nullopt;
  return refusal{to_string(errc::not_delivered), "the tracker is not ready: " + missing};
}

live_read session::begin_read(std::optional<std::string> topic) {
  std::vector<feed*> all;
  all.reserve(feeds_.size());
  for (const auto& [name, x] : feeds_) all.push_back(x.to.get());
  return {tracker_, all, std::move(topic)};
}

template <class Read>
session::outcome session::answer_list(const arguments& in, Read presences) {
  line_output::place answer(out_);
  auto out = begin_answer(in);
  out.key("presences");
  append_all(out, presences());
  out.close('}');
  answer.fill(out.take());
  return std::nullopt;
}

session::outcome session::list(arguments& in) {
  const auto topic = in.text("topic");
  if (!in.ok()) return in.problem();
  if (auto why = bad_topic(topic)) return why;
  if (auto why = await_peers()) return why;
  auto read = begin_read(topic);
  return answer_list(in, [&] { return read.list(); });
}

session::outcome session::dirty_list(arguments& in) {
  const auto topic = in.text("topic");
  if (!in.ok()) return in.problem();
  if (auto why = bad_topic(topic)) return why;
  if (auto why = await_peers()) return why;
  return answer_list(in, [&] { return tracker_.dirty_list(topic); });
}

session::outcome session::get_by_key(arguments& in) {
  const auto topic = in.text("topic"), key = in.text("key");
  if (!in.ok()) return in.problem();
  if (auto why = bad_topic(topic)) return why;
  if (key.empty() || key.size() > format_limits.max_key_bytes)
    return to_refusal(errc::bad_key);
  if (auto why = await_peers()) return why;
  auto read = begin_read(topic);
  return answer_list(in, [&] { return read.list(key); });
}

session::outcome session::count(arguments& in) {
  const auto topic = in.text("topic");
  if (!in.ok()) return in.problem();
  if (auto why = bad_topic(topic)) return why;
  if (auto why = await_peers()) return why;
  auto read = begin_read(topic);
  line_output::place answer(out_);
  auto out = begin_answer(in);
  out.member("count", read.count()).member("keys", tracker_.count_keys(topic)).close('}');
  answer.fill(out.take());
  return std::nullopt;
}

session::outcome session::topics(arguments& in) {
  if (auto why = await_peers()) return why;
  auto read = begin_read();
  line_output::place answer(out_);
  auto out = begin_answer(in);
  out.key("topics").open('{');
  for (const auto& [topic, n] : read.topics()) out.member(spell_name(topic), n);
  out.close('}').close('}');
  answer.fill(out.take());
  return std::nullopt;
}

} // namespace rollcall::tool
