#include "gateway/channels/channel_presence.hpp"

#include "gateway/channels/replies.hpp"

#include <utility>

namespace rollcall::gateway {

void channel_presence::track(std::string key, meta data, bool then_listens, actions& out) {
  tracked_key_ = std::move(key);
  if (shared_.who.copies_claims()) last_meta_ = data;
  unconfirmed_refreshes_ = 0;
  out.push_back(
      start_tracking{address_.id, address_.topic, tracked_key_, std::move(data), then_listens});
}

void channel_presence::stop(const char* why, bool has_grace, actions& out) {
  if (is_tracked()) out.push_back(stop_tracking{address_.topic, tracked_key_, why, has_grace});
  shared_.tracks.forget(address_.topic);
}

bool channel_presence::on_message(frame& f, const topic_access& access, instant now, actions& out) {
  auto [what, read] = read_realtime_presence(f.parse_payload());
  if (what == realtime_presence::kind::untrack)
    untrack(f, out);
  else if (what == realtime_presence::kind::malformed)
    refuse(out, f, "bad_payload", refused::what::payload,
           R"(the payload must be {"event":"track","payload":META} or {"event":"untrack"})");
  else if (is_tracked())
    update(f, std::move(read), now, out);
  else
    return begin_track(f, std::move(read), access, now, out);
  return false;
}

void channel_presence::untrack(const frame& f, actions& out) {
  shared_.tracks.forget(f.topic);
  was_denied_ = false;
  drop_delayed_update(out);
  if (is_tracked()) out.push_back(stop_tracking{f.topic, std::exchange(tracked_key_, {})});
  reply(out, f, true, "{}");
}

bool channel_presence::begin_track(const frame& f, std::variant<meta, std::string> read,
                                   const topic_access& access, instant now, actions& out) {
  shared_.tracks.forget(f.topic);
  was_denied_ = !access.require(access_to::track, f, out, reserved_key_);
  if (was_denied_) return false;
  if (const auto* why = std::get_if<std::string>(&read)) {
    refuse(out, f, "bad_meta", refused::what::payload, *why);
    return false;
  }
  auto data = shared_.who.vouched(std::get<meta>(read));
  if (!data.valid()) {
    refuse_meta(out, f, data);
    return false;
  }
  shared_.tracks.add(f.topic, std::get<meta>(std::move(read)));
  if (!std::exchange(has_free_track_, false) && !shared_.joins.take(now)) {
    refuse_rate(out, f, "--join-rate");
    shared_.tracks.retry_later(f.topic, now);
    return false;
  }
  track(reserved_key_, std::move(data), false, out);
  return true;
}

bool channel_presence::retry(const topic_access& access, actions& out) {
  // The token may have changed.
  auto data = shared_.who.vouched(shared_.tracks.meta_of(address_.topic));
  if (!data.valid() || !access.allows(access_to::track, reserved_key_)) {
    shared_.tracks.forget(address_.topic);
    return false;
  }
  track(reserved_key_, std::move(data), false, out);
  return true;
}

void channel_presence::on_answer(const tracker_answer& result, instant now) {
  const bool ok = result.error.empty();
  if (!ok) tracked_key_.clear();
  const bool is_permanent = result.code == errc::too_large || result.code == errc::bad_key
                            || result.code == errc::bad_topic;
  if (ok || is_permanent)
    shared_.tracks.forget(address_.topic);
  else
    shared_.tracks.retry_later(address_.topic, now);
}

void channel_presence::update(frame& f, std::variant<meta, std::string> read, instant now,
                              actions& out) {
  if (!is_tracked()) return reply(out, f, false, reason("nopresence"));
  auto* sent = std::get_if<meta>(&read);
  if (sent == nullptr)
    return refuse(out, f, "bad_meta", refused::what::payload, std::get<std::string>(read));
  auto data = shared_.who.vouched(*sent);
  if (!data.valid()) return refuse_meta(out, f, data);
  if (!delayed_ && shared_.updates.try_pass(now))
    return send_update(std::move(data), std::move(f.ref), out);
  if (delayed_)
    drop_delayed_update(out);
  else
    shared_.updates.wait(f.topic);
  delayed_ = delayed_update{std::move(f.ref), std::move(*sent)};
}

void channel_presence::send_delayed_update(actions& out) {
  send_update(shared_.who.vouched(delayed_->data), std::move(delayed_->ref), out);
  delayed_.reset();
}

void channel_presence::send_update(meta data, std::string ref, actions& out) {
  if (shared_.who.copies_claims() && data.valid()) last_meta_ = data;
  out.push_back(
      update_meta{address_.id, address_.topic, tracked_key_, std::move(data), std::move(ref)});
}

void channel_presence::drop_delayed_update(actions& out) {
  if (delayed_ && !delayed_->ref.empty())
    out.push_back(replaced_reply(address_.join_ref, delayed_->ref, address_.topic));
  delayed_.reset();
}

// The update takes its turn like the client's own, so alternating tokens cannot exceed the rate.
void channel_presence::refresh_claims() {
  if (!is_tracked() || !shared_.who.copies_claims()) return;
  if (shared_.who.vouched(last_meta_) == last_meta_ || (delayed_ && delayed_->ref.empty())) return;
  ++unconfirmed_refreshes_;
  if (delayed_) return; // It gets the claims when it is sent.
  shared_.updates.wait(address_.topic);
  delayed_ = delayed_update{{}, last_meta_};
}

bool channel_presence::on_updated(const std::string& ref, bool ok) noexcept {
  if (unconfirmed_refreshes_ == 0 || !is_tracked()) return true;
  if (ok && ref.empty()) --unconfirmed_refreshes_;
  return ok;
}

bool channel_presence::can_keep_key(const topic_access& access) const {
  const bool is_fixed =
      is_tracked() || origin_ == key_origin::chosen || shared_.tracks.contains(address_.topic);
  return !is_fixed || access.allows(access_to::use_key, key());
}

bool channel_presence::may_repeat_track(const topic_access& access) const {
  return was_denied_ && access.allows(access_to::track, reserved_key_);
}

void channel_presence::adapt_key(const topic_access& access) {
  const auto as = access.check(access_to::use_key, reserved_key_);
  if (as) return;
  reserved_key_ = as.key;
  origin_ = as.role == caller_role::guest ? key_origin::random : key_origin::subject;
}

} // namespace rollcall::gateway
