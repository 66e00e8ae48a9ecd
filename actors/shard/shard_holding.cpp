// Holds the calls of a shard until its tracker is ready. `held_calls` decides which.
#include "actors/messages/clock.hpp"
#include "actors/shard/shard.hpp"
#include "base/presence_rules.hpp"

#include <utility>

namespace rollcall::actors {

/// The program may have learned of readiness before this shard, or with a shorter `alone_after`.
void shard::note_readiness() {
  const auto before = held_.current_stage();
  held_.advance_to(parts_->readiness.stage());
  if (held_.current_stage() == before) return;
  batch_.end();
  if (held_.current_stage() == held_calls::stage::ready) subscribers_.set_ready();
  release_held(steady_now());
  schedule_work();
}

std::string shard::topic_of(const lease& which) const {
  return std::string{locate(which).value_or(crdt::identity{}).topic};
}

bool shard::can_have_presences(std::string_view topic, std::string_view key) {
  return check_names(format_limits, topic, key) == errc::none;
}

/// Returns nothing if the content cannot be sent to another node.
std::optional<std::size_t> shard::encoded_size_of(const caf::message& content) {
  const auto bytes = parts_->dispatches.encode(content);
  if (bytes) return bytes->size();
  return std::nullopt;
}

void shard::hold(held_calls::call call) {
  const bool needs_peers = held_.needs_peers(call);
  held_.add(std::move(call), steady_now());
  if (held_.is_full(options().limits)) return release_held(millis::max());
  timers_.set_no_later_than(timer::held_calls, *held_.wake_at(steady_now()));
  if (needs_peers && parts_->readiness.check()) note_readiness();
}

/// Returns false if the exit need not wait.
bool shard::hold_exit(std::uint64_t actor) {
  held_calls::call leave{held_calls::kind::change, actor};
  if (!held_.must_wait(leave)) return false;
  leave.resume = [this, actor](held_calls::verdict result) {
    if (result == held_calls::verdict::abandon) return; // The next incarnation notices the exit.
    before_resuming(work_kind::exit, follower_batch::unknown_caller, false);
    remove_actor(actor);
  };
  hold(std::move(leave));
  return true;
}

/// A follower starts after its actor's held calls, and before the later ones. The others start as
/// soon as the tracker is ready, before any call is released.
void shard::hold_first_diff(subscriber& follower) {
  if (held_.empty()) return;
  held_calls::call start{held_calls::kind::ordered, follower.who.id()};
  if (follower.what == selection::topic) start.topic = follower.text;
  if (!held_.must_wait(start)) return;
  start.blocks_sender = true; // No call waits for it.
  start.resume = [this, key = follower.id](held_calls::verdict result) {
    auto* const who = memory_->subscriptions.find(key);
    if (who == nullptr || result == held_calls::verdict::abandon) return;
    batch_.end();
    who->held.reset();
    static_cast<void>(handle(activate_subscription{key}));
  };
  follower.held.emplace();
  hold(std::move(start));
}

/// With `millis::max()`, it ends all waits.
void shard::release_held(cluster::instant now) {
  if (held_.empty()) return;
  const bool is_full = held_.is_full(options().limits);
  if (const auto ended = home_->ended(); ended != errc::none)
    why_unready_ = make_error(ended);
  else
    why_unready_ = make_error(errc::not_delivered,
                              std::string{is_full ? "too many calls are waiting, and " : ""}
                                  + "the tracker is not ready: " + parts_->readiness.missing());
  const auto kind = batch_.kind();
  const auto caller = followers_batch().caller();
  batch_.end(); // The tracks in it must be listed.
  const auto is_listed = [this](const std::string& topic, const std::string& key) {
    return !table().get_by_key(topic, key).empty();
  };
  for (const auto& [resume, result] : held_.release(now, is_listed)) resume(result);
  resumed_has_caller_.reset();
  batch_.end();
  batch_.before_message(kind);
  followers_batch().set_caller(caller);
  timers_.set(timer::held_calls, held_.wake_at(steady_now()));
}

void shard::abandon_held() {
  const auto ended = home_->ended();
  why_unready_ = ended != errc::none ? make_error(ended)
                                     : make_error(errc::not_delivered, "the shard has restarted");
  for (const auto& [resume, result] : held_.abandon()) resume(result);
}

void shard::before_resuming(work_kind kind, std::uint64_t caller, bool is_heard) {
  batch_.before_message(kind);
  followers_batch().set_caller(caller);
  resumed_has_caller_ = is_heard;
}

/// Returns false if a held call is refused. Logs what its sender does not learn from the reply.
bool shard::takes_place(held_calls::kind what, held_calls::verdict result, bool is_heard) {
  using kind = held_calls::kind;
  if (result == held_calls::verdict::proceed) return true;
  if (result == held_calls::verdict::proceed_incomplete) {
    const bool subscribes = what == kind::subscription;
    if (subscribes && home_->ended() != errc::none) return false; // No diff would complete it.
    notify({notice_level::warning, subscribes ? "not_ready" : "message_lost", code_of(why_unready_),
            home_->node_name(), home_->name(),
            (subscribes ? "a subscription begins with an incomplete state, because "
                        : "a message goes only to the receivers that are known, because ")
                + text_of(why_unready_)});
    return true;
  }
  if (!is_heard && (what == kind::dispatch || what == kind::local_dispatch))
    parts_->dispatches.report_rejected(why_unready_);
  if (!is_heard && (what == kind::ask || what == kind::topic_ask))
    parts_->dispatches.log_rejected("an ask", why_unready_);
  return false;
}

/// The router answers a `ready_msg` with this, so that the reply follows the first states.
void shard::handle(const await_states_msg& /*call*/, const reply_to<void>& reply) {
  if (copies_.empty()) return reply({});
  copies_.add([] { return std::vector<presence_list>{}; }, 0,
              [reply](const auto& /*empty*/) { reply({}); });
}

} // namespace rollcall::actors
