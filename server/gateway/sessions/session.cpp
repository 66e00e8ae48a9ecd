#include "gateway/sessions/session.hpp"

#include "gateway/rooms/fetch.hpp"
#include "gateway/rooms/presence_json.hpp"
#include "gateway/rooms/rooms.hpp"

#include <algorithm>
#include <chrono>
#include <ratio>
#include <set>
#include <utility>
#include <variant>

namespace rollcall::gateway {

namespace {

// A page that leaves a topic and joins it again, as a component does that is mounted twice, sends
// both at once.
constexpr std::chrono::milliseconds leave_delay{20};
/// Leaves that come together end their delay together, which wakes the gateway once.
using delay_end = std::chrono::duration<std::chrono::steady_clock::rep, std::ratio<5, 1000>>;
/// How long after leaving a topic a client may still have diffs of it to read: twice the default
/// `send_timeout`.
constexpr std::chrono::seconds unread_diff_time{60};
/// A client may ask for a page in each of its channels as it joins them. The default of
/// `max_channels` is 100.
constexpr std::size_t max_waiting_pages = 128;

constexpr const char* tracker_behind_text =
    "the tracker is too far behind, so joins are rejected: check that no handler blocks, or add "
    "gateways";

constexpr const char* updates_replaced_text =
    "clients send more updates than it can deliver, so newer ones replace older ones: add "
    "gateways, or lower --update-rate";

} // namespace

client_setup session::with_checks(client_setup how, session_table& table) {
  how.gate = &table.topics_;
  how.is_removed = [this](const std::string& topic, const std::string& key) {
    return std::ranges::find(removed_from_, topic) == removed_from_.end()
           && table_.turns_away(topic, key, connected_at_);
  };
  how.ban_end = [this](const std::string& topic, const std::string& key) {
    table_.index_key(key, id_);
    return context_.ban_end(topic, key);
  };
  return how;
}

session::session(session_table& table, transport& to, visitor who)
    : recipient(table.context_, table.slow_, table.version_1_, ++table.last_id_, to, who.how.form),
      table_(table),
      client_(context_.options.client, std::move(who.rights),
              [&env = context_.env] { return env.random_hex(16); },
              with_checks(std::move(who.how), table)),
      expiry_(table.expiries_,
              [this] {
                ++context_.count.closed_expired;
                shared_from_this()->close(1008, "the token has expired");
              }),
      wake_(context_.timers),
      leave_(context_.timers) {
  table_.all_.emplace(id_, this);
}

// NOLINTNEXTLINE(bugprone-exception-escape): std::bad_alloc only
session::~session() { ended(); }

void session::begin() {
  if (to_ == nullptr) return;
  expiry_.set(client_.rights().expires);
  table_.index_keys(*this, id_);
}

instant session::time_of_message() {
  const auto now = context_.env.now();
  if (const auto frozen = context_.env.frozen_time(); frozen != known_frozen_time_)
    client_.on_resumed(frozen - std::exchange(known_frozen_time_, frozen));
  return now;
}

void session::receive(std::string_view text) {
  if (to_ == nullptr || expiry_.expire_if_due()) return;
  ++context_.count.messages_in;
  carry_out(text.size() > context_.options.max_message_bytes
                ? client::reject(text, "too_large", too_large(), client_.form())
                : client_.receive(text, time_of_message()));
}

void session::receive_binary(std::string_view bytes) {
  if (to_ == nullptr || expiry_.expire_if_due()) return;
  ++context_.count.messages_in;
  carry_out(bytes.size() > context_.options.max_message_bytes
                ? client::reject_binary(bytes, "too_large", too_large())
                : client_.receive_binary(bytes, time_of_message()));
}

std::string session::too_large() const {
  return "a message must have at most " + std::to_string(context_.options.max_message_bytes)
         + " bytes (--max-message-bytes)";
}

void session::carry_out(actions all) {
  for (auto& x : all) {
    // An event outlasts its connection.
    if (to_ != nullptr || std::holds_alternative<broadcast>(x)
        || std::holds_alternative<ask_application>(x))
      std::visit([this](auto& one) { on(one); }, x);
  }
  if (to_ == nullptr) return;
  context_.count.channels += client_.channels() - channels_;
  channels_ = client_.channels();
  arm();
}

void session::arm() {
  const auto when = client_.wake_time();
  if (!when || (wake_.pending() && wake_.due() <= *when)) return;
  wake_.set(*when, [this] { shared_from_this()->carry_out(client_.wake(context_.env.now())); });
}

void session::set_absent(bool x) {
  is_absent_ = x;
  while (!is_absent_ && to_ != nullptr && holds_tracks())
    on(held_tracks_.extract(held_tracks_.begin()).mapped());
}

void session::reject_held_tracks() {
  while (to_ != nullptr && holds_tracks())
    reject(held_tracks_.extract(held_tracks_.begin()).mapped(), "unavailable");
}

std::vector<lingering_members::place> session::presences() const {
  auto all = client_.presences();
  std::erase_if(all, [this](const auto& x) { return held_tracks_.contains(x.first); });
  for (auto& x : rejoining_.places()) all.push_back(std::move(x));
  return all;
}

bool session::uses(std::string_view key) const {
  return client_.uses(key) || client_.retries_with(key, context_.env.now())
         || std::ranges::count(rejoining_.places(), key, &lingering_members::place::second) != 0;
}

void session::collect_keys(std::vector<std::string>& keys) const {
  client_.collect_keys(keys, context_.env.now());
  for (auto& [topic, key] : rejoining_.places()) keys.push_back(std::move(key));
}

member_id session::member() {
  if (member_ == 0) member_ = context_.env.presences().add_member();
  return member_;
}

void session::on(send_text& x) {
  send({std::move(x.text), nullptr});
  if (x.urgent && to_ != nullptr) to_->expedite();
}

bool session::rejects_joins() {
  if (context_.env.presences().waiting_operations() < context_.capacity.tracker_operations) return false;
  ++context_.count.refused_tracker_behind;
  context_.report_overload(tracker_behind_text);
  return true;
}

void session::on(start_listening& x) {
  if (!client_.has_channel(x.channel)) return;
  if (table_.topics_.listeners(x.topic) == 0 && rejects_joins())
    return fail_channel(x.topic, "overloaded", tracker_behind_text);
  const auto oldest = context_.env.now() - unread_diff_time;
  std::erase_if(recently_left_, [&](const auto& left) { return left.first < oldest; });
  const bool rejoins =
      std::erase_if(recently_left_, [&](const auto& left) { return left.second == x.topic; }) != 0;
  table_.topics_.listen(*this, x, rejoins);
}

void session::on(stop_listening& x) {
  left_behind_.erase(x.topic);
  if (!table_.topics_.unlisten(*this, x.topic)) return;
  if (recently_left_.size() >= context_.options.client.max_channels)
    recently_left_.erase(recently_left_.begin());
  recently_left_.emplace_back(context_.env.now(), std::move(x.topic));
}

void session::fail_channel(const std::string& topic, std::string_view code,
                           std::string_view message) {
  carry_out(client_.fail_channel(topic, code, message, context_.env.now()));
}

void session::reject(const start_tracking& x, const char* code) {
  table_.topics_.drop_held_events(*this, x.topic);
  carry_out(client_.tracked(x.channel, {{}, code}, context_.env.now()));
}

void session::on(start_tracking& x) {
  const lingering_members::place place{x.topic, x.key};
  if (rejoining_.take(place)) leaving_[place] = departure::failed; // It is updated below.
  const bool is_new = !leaving_.contains(place);
  if (is_new && rejects_joins()) return reject(x, "overloaded");
  if (std::exchange(x.then_listens, false)) table_.topics_.hold_events(*this, x.topic);
  if (is_new && is_absent_) {
    held_tracks_.insert_or_assign(x.topic, x);
    return;
  }
  ++open_tracks_;
  auto answer = [weak = weak_from_this(), id = x.channel, topic = x.topic](const tracker_answer& a) {
    auto self = weak.lock();
    if (!self || self->to_ == nullptr) return;
    --self->open_tracks_;
    self->tracked_at_ = self->context_.env.now();
    if (!a.error.empty() && self->client_.has_channel(id))
      self->table_.topics_.drop_held_events(*self, topic);
    self->to_->together([&] {
      self->carry_out(self->client_.tracked(id, a, self->context_.env.now()));
    });
  };
  table_.topics_.show_presences(*this, x.topic);
  auto& tracker = context_.env.presences();
  if (leaving_.erase(place) != 0) {
    tracker.update(member(), x.topic, x.key, x.meta,
                   [&tracker, weak = weak_from_this(), x, answer](const tracker_answer& a) {
                     if (a.error.empty()) return answer(a);
                     const auto self = weak.lock(); // It may have left again meanwhile.
                     if (!self || !self->client_.has_channel(x.channel)) return answer(a);
                     if (a.code == errc::nopresence) // Its first join had failed.
                       return tracker.track(self->member_, x.topic, x.key, x.meta, answer);
                     tracker.untrack(self->member_, x.topic, x.key); // of the channel that it left
                     answer(a);
                   });
    return;
  }
  const auto former = table_.lingering_.replace(place);
  if (former == 0)
    return tracker.track(member(), x.topic, x.key, std::move(x.meta), std::move(answer));
  tracker.track(member(), x.topic, x.key, std::move(x.meta),
                [&e = table_, place, former, answer](const tracker_answer& a) {
                  if (a.error.empty())
                    e.context_.env.presences().untrack(former, place.first, place.second);
                  else
                    e.lingering_.keep(place, former);
                  answer(a);
                });
}

void session::on(stop_tracking& x) {
  table_.topics_.drop_held_events(*this, x.topic);
  if (held_tracks_.erase(x.topic) != 0) return;
  if (const auto waiting = table_.updates_.cancel(waiting_updates_, x.topic))
    carry_out(client_.replaced(*waiting));
  lingering_members::place place{std::move(x.topic), std::move(x.key)};
  if (x.has_grace && rejoining_.keep(place, [this, place, why = x.why] { end_grace(place, why); }))
    return;
  leaving_[std::move(place)] = x.why;
  if (leave_.pending()) return;
  leave_.set(std::chrono::ceil<delay_end>(context_.env.now() + leave_delay),
             [this] { untrack_leaving(); });
}

void session::end_grace(const lingering_members::place& where, const char* why) {
  if (!rejoining_.take(where)) return;
  context_.report_departure(member_, why);
  context_.env.presences().untrack(member_, where.first, where.second);
}

void session::untrack_leaving() {
  leave_.cancel();
  std::set<std::string_view> reported;
  for (const auto& [where, why] : std::exchange(leaving_, {})) {
    if (reported.insert(why).second) context_.report_departure(member_, why);
    context_.env.presences().untrack(member_, where.first, where.second);
  }
}

void session::on(update_meta& x) {
  // In an overload, several updates are read at once, and only the last of them is of use.
  const bool overloaded = table_.load_.is_shedding();
  if (!overloaded && table_.updates_.try_start()) return start_update(std::move(x));
  if (table_.updates_.size() == 0) context_.env.post([&e = table_] { e.start_waiting_updates(); });
  if (const auto older = table_.updates_.push(waiting_updates_, std::move(x))) {
    ++context_.count.updates_replaced;
    if (overloaded) context_.report_overload(updates_replaced_text);
    carry_out(client_.replaced(*older));
  }
}

void session::start_update(update_meta&& x) try {
  auto answered = [&e = table_, id = id_, channel = x.channel, topic = x.topic,
                   ref = std::move(x.ref)](const tracker_answer& answer) {
    e.updates_.finish();
    e.start_waiting_updates();
    if (const auto found = e.all_.find(id); found != e.all_.end())
      found->second->carry_out(found->second->client_.updated(channel, topic, ref, answer));
  };
  context_.env.presences().update(member(), std::move(x.topic), std::move(x.key), std::move(x.meta),
                                 std::move(answered));
} catch (...) { // out of memory: no answer will come
  table_.updates_.finish();
  throw;
}

void session::on(broadcast& x) { table_.send_event(x, x.to_sender ? nullptr : this); }

void session::answered(channel_id channel, std::uint64_t number, const answer::outcome& how,
                       decider by) {
  carry_out(client_.answered(channel, number, how, context_.env.now(), by));
}

void session::on(list_page& x) {
  if (!context_.caught_up || !context_.env.presences().is_running())
    return reject(x, reason("unavailable", "the gateway is not ready: try again"));
  if (waiting_pages_ >= max_waiting_pages)
    return reject(x, reason("limit_reached", "too many pages are waiting: await their replies"));
  if (!context_.options.fetch) return answer_page(x, nullptr);
  with_list(x, [this, x](const member_list& all) { fetch_for_page(x, all); });
}

void session::fetch_for_page(const list_page& x, const member_list& all) {
  const auto keys = page_keys(all, x.after, x.limit);
  if (keys.empty()) return answer_page(x, nullptr);
  const auto own_keys = client_.keys_in(x.topic);
  fetch(context_, keys, [weak = weak_from_this(), x, own_keys](const profiles* found) {
    const auto self = weak.lock();
    if (!self) return;
    const auto ban_end = self->context_.last_ban_end(x.topic, own_keys);
    if (!ban_end) return self->answer_page(x, found);
    const auto why = ban_list::notice(*ban_end);
    self->send({encode_reply(x.join_ref, x.ref, x.topic, false, why), nullptr});
  });
}

void session::answer_page(const list_page& x, const profiles* known) {
  with_list(x, [this, x, copy = known != nullptr ? *known : profiles{}](const member_list& all) {
    const auto page = page_json(all, x.after, x.limit, &copy);
    send({encode_reply(x.join_ref, x.ref, x.topic, true, page), nullptr});
  });
}

void session::with_list(const list_page& x, std::function<void(const member_list&)> f) {
  ++waiting_pages_;
  auto read = [weak = weak_from_this(), x, f = std::move(f)](const member_list* all) {
    const auto self = weak.lock();
    if (!self) return;
    --self->waiting_pages_;
    if (all != nullptr) return f(*all);
    self->reject(x, reason("unmatched topic"));
  };
  table_.topics_.read_list(*this, x.topic, std::move(read));
}

void session::reject(const list_page& x, const std::string& why) {
  send({encode_reply(x.join_ref, x.ref, x.topic, false, why), nullptr});
}

void session::on(close_connection& x) { close(x.code, x.why); }

void session::on(const refused& x) {
  auto& c = context_.count;
  if (!x.text.empty())
    context_.report_refusal(x.why == refused::what::frame ? "bad_frame" : "missing_right", x.text);
  switch (x.why) {
  case refused::what::unauthorized:
    ++c.refused_unauthorized;
    break;
  case refused::what::rate:
    ++c.refused_rate;
    break;
  case refused::what::channels:
    ++c.refused_channels;
    break;
  case refused::what::payload:
    ++c.refused_payload;
    break;
  case refused::what::frame:
    ++c.refused_frames;
    break;
  }
}

void session::close(std::uint16_t code, const std::string& why) {
  auto* to = to_;
  if (to == nullptr) return;
  to->flush_events(); // before its channels end, which would drop them
  carry_out(client_.close_removed_rejoins(context_.env.now()));
  ended(why.empty() ? "the client closed the connection" : std::string_view{why});
  to->close(code, why);
}

void session::disconnect(const char* why) {
  if (to_ != nullptr) to_->flush_events(); // one of them may say why
  for (const auto& x : rejoining_.places()) end_grace(x, why);
  carry_out(client_.close_channels(why));
  close(1000, why);
}

void session::remove(const std::string& topic, const std::string& key, instant before) {
  if (connected_at_ <= before) end_grace({topic, key}, departure::removed);
  auto all = client_.close_channel(topic, key, before);
  if (all.empty() && !client_.close_rejoin(topic, key, before, context_.env.now())) return;
  ++context_.count.removed;
  if (all.empty()) return;
  if (removed_from_.size() >= context_.options.client.max_channels)
    removed_from_.erase(removed_from_.begin());
  removed_from_.push_back(topic);
  close_after_events(topic, std::move(all));
}

void session::ban(const std::string& topic, const std::string& key) {
  if (topic.empty()) return disconnect(departure::banned);
  end_grace({topic, key}, departure::banned);
  auto all = client_.close_channel(topic, key, instant::max(), departure::banned);
  if (!all.empty()) close_after_events(topic, std::move(all));
}

void session::close_after_events(const std::string& topic, actions all) {
  // `phx_close` waits among the events, so that it follows them and delays no other channel.
  outgoing notice{std::move(std::get<send_text>(all.back()).text), nullptr};
  notice.event_of = this;
  all.pop_back();
  table_.topics_.keep_events(*to_, topic);
  carry_out(std::move(all));
  send(notice);
  untrack_leaving();
}

void session::ended(std::string_view reason, millis min_grace) {
  if (to_ == nullptr) return;
  std::vector<std::string> keys;
  collect_keys(keys);
  for (const auto& key : keys) table_.removals_.on_departure(key);
  // A presence with a random key would be shown beside its successor, which gets another key.
  std::vector<lingering_members::place> kept;
  const auto grace = std::max(context_.options.leave_grace, min_grace);
  const bool lingers = grace.count() != 0 && !context_.stopping;
  untrack_leaving();
  for (const auto& [topic, x] : held_tracks_) table_.topics_.drop_held_events(*this, topic);
  auto places = presences();
  rejoining_.clear();
  if (!places.empty()) context_.report_departure(member_, reason);
  for (auto& x : places) {
    table_.topics_.drop_held_events(*this, x.first);
    if ((lingers || context_.stopping) && client_.is_anonymous(x.first))
      context_.env.presences().untrack(member_, x.first, x.second);
    else if (lingers)
      kept.push_back(std::move(x));
  }
  for (const auto& [topic, key] : kept) table_.topics_.retain(topic);
  carry_out(client_.ended());
  to_ = nullptr;
  left_behind_.clear();
  wake_.cancel();
  expiry_.cancel();
  table_.all_.erase(id_);
  table_.updates_.cancel_all(waiting_updates_);
  if (auto waiting = client_.take_pending_events(); !waiting.empty())
    table_.last_events_.emplace(id_, std::move(waiting));
  if (member_ == 0) return;
  if (kept.empty())
    context_.env.presences().end_member(member_);
  else
    table_.linger(member_, kept, grace);
  member_ = 0;
}

void session::drained() {
  if (left_behind_.empty() || !takes_state()) return;
  // The topics take turns, so that a large and busy one cannot keep the others waiting.
  const auto favored = ++drains_ % left_behind_.size();
  std::size_t position = 0;
  for (const auto& topic : std::exchange(left_behind_, {}))
    table_.topics_.on_drained(*this, topic, position++ == favored);
}

} // namespace rollcall::gateway
