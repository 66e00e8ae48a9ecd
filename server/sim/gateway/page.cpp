#include "sim/gateway/page.hpp"

#include "gateway/rooms/room_profiles.hpp"

#include <boost/json/parse.hpp>

#include <algorithm>
#include <iterator>
#include <utility>

namespace rollcall::sim::gateways {

using namespace std::chrono_literals;

namespace {

using keys_by_ref = std::map<std::string, std::string>;

/// Returns the refs in `{key: {"metas": [...]}}`.
keys_by_ref refs_in(const boost::json::value& presences) {
  keys_by_ref refs;
  for (const auto& key : presences.as_object())
    for (const auto& x : key.value().at("metas").as_array())
      refs.emplace(x.at("phx_ref").as_string().c_str(), key.key_c_str());
  return refs;
}

keys_by_ref refs_in(const presence_list& presences) {
  keys_by_ref refs;
  for (const auto x : presences) refs.emplace(to_string(x.ref()), x.key());
  return refs;
}

/// Returns the refs as the tracker has them, in place of the temporary ones for profiles.
keys_by_ref plain(const keys_by_ref& shown) {
  keys_by_ref refs;
  for (const auto& [ref, key] : shown) {
    const auto clock_at = ref.rfind('-') + 1;
    const auto clock = std::stoull(ref.substr(clock_at)) % gateway::room_profiles::temporary_bit;
    refs.emplace(ref.substr(0, clock_at) + std::to_string(clock), key);
  }
  return refs;
}

void apply_diff(keys_by_ref& refs, const boost::json::value& diff) {
  refs.merge(refs_in(diff.at("joins")));
  for (const auto& x : refs_in(diff.at("leaves"))) refs.erase(x.first);
}

/// The defaults of phoenix.js and supabase-js.
instant rejoin_delay(std::size_t failures) {
  const std::vector delays{1s, 2s, 5s, 10s};
  return delays[std::min(failures, delays.size() - 1)];
}

instant reconnect_delay(dialect client, std::size_t failures) {
  if (client == dialect::realtime) return rejoin_delay(failures);
  const std::vector delays{10, 50, 100, 150, 200, 250, 500, 1000, 2000, 5000};
  return instant{delays[std::min(failures, delays.size() - 1)]};
}

} // namespace

page::page(stage& s, std::string key, const gateway::gateway_options& options)
    : stage_(s),
      key_(std::move(key)),
      dialect_(s.chance.pick(
          {dialect::phoenix, dialect::realtime, dialect::version_1, dialect::unfiltered})),
      polls_(s.chance.chance(.4)),
      signed_in_(s.chance.chance(.5)),
      // One response to a long poll may have all of `max_waiting_bytes`.
      slow_(s.chance.chance(.5) && (!polls_ || options.max_waiting_bytes <= slow_line_rate / 2)),
      asks_joins_(options.joins != nullptr),
      asks_events_(options.events != nullptr),
      has_profiles_(options.fetch != nullptr),
      grace_(options.leave_grace) {
  stage_.users.push_back(key_);
  connect();
}

// -- the socket ------------------------------------------------------------------------

void page::connect() {
  if (stage_.now() < closed_until_) return stage_.nodes.at(closed_until_, [this] { connect(); });
  gateway::visitor who{gateway::grant::all()};
  who.how.asks_joins = asks_joins_;
  who.how.asks_events = asks_events_;
  if (signed_in_) who.rights.subject = key_;
  if (dialect_ == dialect::version_1) who.how.form = gateway::serializer::v1;
  const connection::callbacks to{
      [this] {
        stage_.say(key_, std::string{polls_ ? "polls " : "connects to "}
                             + world::name_of(connection_->home()->node()));
        open_ = true;
        opened_at_ = stage_.now();
        reconnects_ = 0;
        // The manual promises that a removal holds until 15 s after the stop.
        if (stage_.now() > closed_at_ + 15s)
          for (auto& [topic, x] : channels_) x.removed.reset();
        publisher_ = ++stage_.last_number;
        for (auto& [topic, x] : channels_) join(topic, x);
      },
      [this](const std::string& text) { on_frame(text); },
      [this] {
        for (const auto& [topic, x] : channels_)
          if (stage_.calm && x.state == phase::joined)
            stage_.fail("G6: " + key_ + " will rejoin after a disconnect");
        on_closed(reconnect_delay(dialect_, reconnects_++));
      }};
  connection_ = (polls_ ? open_long_poll : open_web_socket)(stage_, who, to);
  if (slow_) connection_->slow_down();
}

void page::on_closed(instant back_after) {
  stage_.say(key_, "is disconnected");
  // A long-poll session waits for its client for two seconds.
  const auto back_by = stage_.now() + grace_ + (polls_ ? 2s : 0s) - max_node_lag;
  const bool moves = !open_ || connection_->home()->stopping();
  if (open_) closed_at_ = stage_.now();
  if (open_) moving_ = connection_->home()->has_sent_away(key_);
  open_ = awaits_heartbeat_ = false;
  connection_.reset();
  for (auto& [topic, x] : channels_) {
    if (!moves) stage_.online.away(topic, key_, back_by);
    x.state = phase::errored;
    x.rejoins = 0;
    // No server can correct diffs of an earlier channel that a client keeps across connections.
    if (dialect_ == dialect::version_1 || dialect_ == dialect::unfiltered) x.pending_diffs.clear();
  }
  stage_.after(back_after, [this] { connect(); });
}

void page::reconnect() {
  if (!connection_) return;
  connection_->close();
  on_closed(10ms + stage_.up_to(1000));
}

void page::close_tab(instant length) {
  stage_.say(key_, "closes its tab");
  closed_until_ = stage_.now() + length;
  reconnect();
  moving_ = false;
  for (const auto& topic : room_names) leave(topic);
  mount(room_names[0]);
}

std::shared_ptr<bool> page::watch_removal(const std::string& topic) {
  auto confirmed = std::make_shared<bool>(false);
  for (const auto& [name, x] : channels_)
    if (topic.empty() || name == topic) removed_refs_.insert({x.join_ref, x.track_ref});
  // Nobody remembers the removals of the only gateway.
  if (!stage_.orderly || stage_.hosts.size() == 1) return confirmed;
  if (open_ ? connection_->home()->has_sent_away(key_) : moving_)
    for (auto& [name, x] : channels_)
      if (topic.empty() || name == topic) x.removed = confirmed;
  return confirmed;
}

void page::stall(instant length) {
  if (!connection_) return;
  stage_.say(key_, "stalls for " + std::to_string(length.count()) + " ms");
  connection_->stall(length);
}

void page::push(const std::string& topic, const channel& x, const std::string& event,
                const std::string& payload, const std::string& ref) {
  if (!open_) return;
  auto text =
      gateway::encode_push(x.join_ref, ref.empty() ? next_ref() : ref, topic, event, payload);
  stage_.say(key_, "> " + text);
  connection_->send(dialect_ == dialect::version_1 ? gateway::to_version_1(text) : text);
}

// -- channels --------------------------------------------------------------------------

void page::mount(const std::string& topic) {
  leave(topic);
  auto& x = channels_[topic];
  x.tracks = stage_.full_room || stage_.chance.chance(.8);
  record(topic, R"("mount":true)");
  if (open_) join(topic, x);
}

void page::leave(const std::string& topic) {
  stage_.online.away(topic, key_, stage_.now());
  if (const auto x = channels_.extract(topic); x && !x.mapped().join_ref.empty())
    push(topic, x.mapped(), "phx_leave", "{}");
}

void page::join(const std::string& topic, channel& x) {
  ++joins_;
  stage_.online.joins(topic, key_, connection_->home()->name());
  x.state = phase::joining;
  x.join_ref = next_ref();
  x.track_ref.clear();
  x.wrong_since.clear();
  x.judge = connection_->home()->make_judge();
  record(topic, R"("join_ref":)" + x.join_ref);
  const auto key = R"("key":")" + key_ + "\"";
  auto fields = x.tracks ? key : R"("track":false)";
  if (dialect_ == dialect::realtime) fields = R"("config":{"presence":{)" + key + "}}";
  if (asks_joins_) fields += R"(,"ticket":")" + ticket(x) + "\"";
  push(topic, x, "phx_join", "{" + fields + "}", x.join_ref);
  stage_.after(10s, [this, topic, ref = x.join_ref] {
    const auto found = channels_.find(topic);
    if (found == channels_.end() || found->second.join_ref != ref
        || found->second.state != phase::joining)
      return;
    push(topic, found->second, "phx_leave", "{}");
    rejoin_later(topic, found->second);
  });
}

void page::rejoin_later(const std::string& topic, channel& x) {
  x.state = phase::errored;
  stage_.after(rejoin_delay(x.rejoins++), [this, topic, ref = x.join_ref] {
    const auto found = channels_.find(topic);
    if (open_ && found != channels_.end() && found->second.join_ref == ref)
      join(topic, found->second);
  });
}

void page::push_meta(const std::string& topic, const channel& x, const std::string& ref) {
  const auto data = R"({"n":)" + std::to_string(++stage_.last_number) + "}";
  if (dialect_ == dialect::realtime)
    push(topic, x, "presence", R"({"event":"track","payload":)" + data + "}", ref);
  else
    push(topic, x, "update", data);
}

void page::track(const std::string& topic, channel& x) {
  x.track_ref = next_ref();
  push_meta(topic, x, x.track_ref);
}

// realtime-js never repeats a `track`. A page tracks once after each join.
void page::on_track_reply(channel& x, const gateway::frame& f) {
  if (f.payload_text.contains("--join-rate"))
    stage_.fail("G17: the join of " + key_ + " is within the rate, but its track is not");
  if (f.parse_payload().at("status") != "ok") return;
  x.track_ref.clear();
  if (removed_refs_.contains(f.ref)) return;
  stage_.online.tracked(f.topic, key_, connection_->home()->name(), connection_->home()->node(),
                        stage_.stall, connection_->home()->heard_from());
}

void page::update(const std::string& topic) {
  if (!is_present(topic) || channels_.at(topic).state != phase::joined) return;
  auto& x = channels_.at(topic);
  push_meta(topic, x);
  if (x.paged) read_page(topic, x); // It meets a change that no count has told yet.
}

void page::send_event(const std::string& topic) {
  const auto found = channels_.find(topic);
  if (found == channels_.end() || found->second.state != phase::joined) return;
  const auto ref = next_ref();
  const auto id = stage_.events.size();
  sent_events_[ref] = id;
  push(topic, found->second, "news", R"({"id":)" + std::to_string(id) + "}", ref);
  stage_.events.push_back({topic, nullptr, publisher_, stage_.now(), key_, connection_->home()});
}

std::optional<std::uint64_t> page::settled_joins() const {
  for (const auto& [topic, x] : channels_)
    if (x.state != phase::joined) return std::nullopt;
  return joins_;
}

bool page::is_present(const std::string& topic) const {
  const auto found = channels_.find(topic);
  return found != channels_.end() && found->second.tracks;
}

// -- frames ----------------------------------------------------------------------------

void page::on_frame(const std::string& text) {
  stage_.say(key_, "< " + text);
  const bool v1 = dialect_ == dialect::version_1;
  auto f = std::get<gateway::frame>(
      gateway::decode_frame(text, v1 ? gateway::serializer::v1 : gateway::serializer::v2));
  if (f.event == "phx_reply" && !answered_refs_.insert(f.ref).second)
    stage_.fail("G4: message " + f.ref + " of " + key_ + " was carried out twice");
  if (const auto sent = sent_events_.extract(f.ref)) {
    auto& event = stage_.events[sent.mapped()];
    event.rejected = f.parse_payload().at("status") != "ok";
    if (!event.rejected) event.accepted_by = connection_->home();
  }
  if (f.event == "news")
    event_lag_ =
        stage_.now() - stage_.events.at(f.parse_payload().at("id").to_number<std::size_t>()).at;
  if (f.topic == "phoenix") awaits_heartbeat_ = false;
  const auto found = channels_.find(f.topic);
  if (found == channels_.end()) return;
  auto& x = found->second;
  if (stage_.options.bug == canary::stale_diffs && f.event == "presence_diff") f.join_ref = "null";
  const bool filters = dialect_ == dialect::phoenix || dialect_ == dialect::realtime;
  const bool outdated = filters && f.join_ref != "null" && f.join_ref != x.join_ref;
  const bool notice = f.event == "phx_missed"
                      || (f.event == "system" && f.parse_payload().at("extension") == "broadcast");
  if (f.event.starts_with("presence_")) {
    const bool is_state = f.event == "presence_state";
    const bool repeated = std::exchange(x.after_state, is_state) && is_state;
    if (stage_.options.bug == canary::stale_diffs && repeated && x.synced_ref == x.join_ref) return;
    // Diffs of an earlier channel spoil the first state of a client that cannot filter them.
    const bool reliable = filters || x.pending_diffs.empty();
    if (!outdated) on_presence(x, f);
    if (!outdated && filters) judge(x, f);
    if (reliable && !x.count && x.synced_ref == x.join_ref)
      stage_.check_online(key_, f.topic, max_node_lag + max_list_lag + forwarding_lag(),
                          [&x](const std::string& key) {
                            return std::ranges::any_of(
                                x.refs, [&](const auto& one) { return one.second == key; });
                          });
    if (stage_.options.recording == nullptr) return;
    std::string refs;
    for (const auto& [ref, key] : x.refs) refs += (refs.empty() ? "\"" : ",\"") + ref + "\"";
    record(f.topic, R"("frame":)"
                        + gateway::encode_push(f.join_ref, f.ref, f.topic, f.event, f.payload_text)
                        + R"(,"refs":[)" + refs + "]");
    return;
  }
  if (outdated) return;
  if (f.event == "news") {
    on_event(x, f);
  } else if (notice) {
    if (stage_.options.bug != canary::silent_loss) x.told_at = stage_.now();
  } else if (f.ref == x.track_ref) {
    on_track_reply(x, f);
  } else if (f.ref == x.page_ref) {
    if (const auto reply = f.parse_payload(); reply.at("status") == "ok")
      x.paged = refs_in(reply.at("response").at("presences"));
  } else if (f.ref != x.join_ref || (x.state == phase::errored && f.event != "phx_close")) {
    return;
  } else if (f.event == "phx_close") {
    stage_.online.away(f.topic, key_, stage_.now());
    channels_.erase(found);
  } else if (f.event == "phx_error") {
    rejoin_later(f.topic, x);
  } else if (f.event == "phx_reply") {
    on_reply(f.topic, x, f);
  }
}

void page::on_reply(const std::string& topic, channel& x, const gateway::frame& f) {
  if (f.parse_payload().at("status") != "ok") return rejoin_later(topic, x);
  x.state = phase::joined;
  x.rejoins = 0;
  x.joined_at = stage_.now();
  x.admitted_at = asks_joins_ ? stage_.admitted_at.at(ticket(x)) : x.joined_at;
  if (!x.tracks) return;
  if (dialect_ == dialect::realtime) return track(topic, x);
  if (removed_refs_.contains(f.ref)) return;
  stage_.online.tracked(topic, key_, connection_->home()->name(), connection_->home()->node(),
                        stage_.stall, connection_->home()->heard_from());
}

// The libraries keep the first meta that they get for a ref. A gateway cannot know what an earlier
// channel has got, so only the metas of this one count.
void page::note_profiles(channel& x, const gateway::frame& f) const {
  const auto payload = f.parse_payload();
  const bool is_diff = f.event == "presence_diff";
  const auto& joins = is_diff ? payload.at("joins") : payload;
  const bool is_synced = x.synced_ref == x.join_ref;
  for (const auto& key : joins.as_object())
    for (const auto& one : key.value().at("metas").as_array()) {
      const std::string ref = one.at("phx_ref").as_string().c_str();
      if (x.state == phase::joining) // The frame was meant for an earlier channel.
        x.has_profile.erase(ref);
      else if (!is_synced || !x.refs.contains(ref))
        x.has_profile[ref] = one.as_object().contains("name");
      if (!plain({{ref, {}}}).contains(ref) && !(is_diff && one.as_object().contains("name")))
        stage_.fail("G19: " + key_ + " gets a temporary ref that brings no new profile");
    }
}

void page::on_presence(channel& x, gateway::frame& f) {
  if (has_profiles_ && f.event != "presence_count") note_profiles(x, f);
  if (f.event == "presence_count") {
    x.count = f.parse_payload().at("count").to_number<std::size_t>();
    if (dialect_ == dialect::phoenix) follow_count(x, f);
  } else if (f.event == "presence_diff") {
    if (x.synced_ref != x.join_ref)
      x.pending_diffs.push_back(f.parse_payload());
    else
      apply_diff(x.refs, f.parse_payload());
  } else {
    x.synced_ref = x.join_ref;
    x.count.reset();
    x.paged.reset();
    x.page_ref.clear();
    x.refs = refs_in(f.parse_payload());
    if (const auto& home = *connection_->home();
        stage_.options.bug == canary::state_from_table && home.running())
      x.refs = refs_in(stage_.nodes.presences(home.node(), f.topic));
    for (const auto& diff : std::exchange(x.pending_diffs, {})) apply_diff(x.refs, diff);
  }
}

void page::read_page(const std::string& topic, channel& x) {
  x.page_ref = next_ref();
  push(topic, x, "presence_list", R"({"limit":1000})", x.page_ref);
}

void page::follow_count(channel& x, const gateway::frame& f) {
  const auto count = f.parse_payload();
  if (count.at("more") == true) {
    x.paged.reset();
    return read_page(f.topic, x);
  }
  if (!x.paged) return;
  for (const auto& [ref, key] : refs_in(count.at("changes").at("leaves")))
    if (x.paged->erase(ref) == 0) stage_.fail("G1: the page of " + key_ + " lacks " + ref);
  for (const auto& one : refs_in(count.at("changes").at("joins")))
    if (!x.paged->insert(one).second) stage_.fail("G1: the page of " + key_ + " is ahead");
  std::set<std::string> keys;
  for (const auto& [ref, key] : *x.paged) keys.insert(key);
  if (x.paged->size() != x.count || keys.size() != count.at("keys").to_number<std::size_t>())
    stage_.fail("G1: the page of " + key_ + " and its changes do not add up to the count");
}

void page::record(const std::string& topic, const std::string& fields) const {
  if (stage_.options.recording == nullptr
      || (dialect_ != dialect::phoenix && dialect_ != dialect::realtime))
    return;
  *stage_.options.recording << R"({"page":")" << key_ << R"(","realtime":)"
                            << (dialect_ == dialect::realtime ? "true" : "false") << R"(,"topic":")"
                            << topic << "\"," << fields << "}\n";
}

// -- checks ----------------------------------------------------------------------------

void page::judge(channel& x, const gateway::frame& f) const {
  if (!x.judge || x.count || x.synced_ref != x.join_ref) return;
  if (f.event == "presence_diff") {
    std::vector<told<std::string>> changes;
    const auto diff = f.parse_payload();
    const auto joins = plain(refs_in(diff.at("joins"))), leaves = plain(refs_in(diff.at("leaves")));
    for (const bool is_join : {false, true})
      for (const auto& [ref, key] : is_join ? joins : leaves)
        if (!has_profiles_ || !(is_join ? leaves : joins).contains(ref))
          changes.push_back({ref, is_join});
    x.judge->see(changes);
  }
  // The libraries apply joins first, so their list may differ from what the diff means.
  std::vector<std::string> list;
  list.reserve(x.refs.size());
  for (const auto& [ref, key] : plain(x.refs)) list.push_back(ref);
  x.judge->see_state(list);
}

void page::on_event(const channel& x, const gateway::frame& f) {
  const auto id = f.parse_payload().at("id").to_number<std::size_t>();
  const auto& event = stage_.events.at(id);
  // A new connection may go to a gateway that gets an event later than the former one did.
  // The channels of a client are independent: an event waits while its channel tracks.
  const std::pair stream{event.publisher << 32 | publisher_, event.origin ? "" : event.topic};
  const auto [last, first] = last_events_.try_emplace(stream, id);
  if (!first && id <= last->second)
    stage_.fail("G4: " + key_ + " got event " + std::to_string(id) + " after event "
                + std::to_string(last->second));
  received_.insert(id);
  if (event.origin && x.state == phase::joined)
    for (auto earlier = first ? 0 : last->second; earlier < id; ++earlier)
      if (const auto& y = stage_.events[earlier]; y.origin == event.origin && y.topic == f.topic)
        check_event(earlier, x);
  last->second = id;
}

void page::check_event(std::size_t id, const channel& x) const {
  const auto& event = stage_.events[id];
  const bool is_owed = event.at > x.joined_at || event.sent_at > x.admitted_at;
  if (is_owed && !received_.contains(id) && x.told_at < event.at)
    stage_.fail((event.at > x.joined_at ? "G5: " : "G18: ") + key_ + " has lost event "
                + std::to_string(id) + ", and was not told");
}

void page::check_progress() {
  if (!open_) return;
  // A WebSocket needs only its own gateway, but a long poll may be forwarded over a broken link.
  const bool must_progress = stage_.orderly || (!polls_ && !stage_.stalled);
  const auto waited = stage_.now() - heartbeat_at_;
  if (!awaits_heartbeat_ && waited > max_list_lag / 2) {
    awaits_heartbeat_ = true;
    heartbeat_at_ = stage_.now();
    channel none;
    none.join_ref = "null";
    push("phoenix", none, "heartbeat", "{}");
  } else if (must_progress && lag_since(heartbeat_at_) > allowed_lag("phoenix")) {
    stage_.fail("G13: the heartbeat of " + key_ + " has got no reply");
  }
  if (!must_progress) return;
  for (auto& [topic, x] : channels_) {
    if (x.state == phase::joined) check_served(topic, x);
    if (x.state != phase::errored && connection_->home()->ready()) check_lag(topic, x);
  }
}

void page::check_served(const std::string& topic, const channel& x) const {
  // The close of a connection follows its waiting events.
  const auto told_of = stage_.now() - max_list_lag - event_lag_;
  auto list_due = x.joined_at + max_time_alone;
  if (connection_->home()->dialed_at() < list_due + sweep_period) list_due += max_wait_for_peer;
  if (!x.count && x.synced_ref != x.join_ref && told_of > list_due)
    stage_.fail("G18: " + key_ + " stays in " + topic + " without a list");
  if (told_of - sweep_period > connection_->home()->tracker_exited_at())
    stage_.fail("G18: " + key_ + " stays in " + topic + " without a tracker");
}

instant page::lag_since(instant x) const {
  return stage_.now() - std::max(x, connection_->held_until());
}

instant page::forwarding_lag() const {
  return polls_ && stage_.has_stalls ? link_stall::max_length : 0ms;
}

instant page::allowed_lag(const std::string& topic) const {
  const auto& home = *connection_->home();
  const bool sent_away =
      stage_.now() >= home.tracker_exited_at()
      || (home.time_alone() + sweep_period > max_time_alone && opened_at_ < home.alone_until());
  const bool closes = sent_away || closing_.contains(topic) || closing_.contains("phoenix");
  return max_list_lag + (closes ? event_lag_ : 0ms) + forwarding_lag();
}

void page::check_lag(const std::string& topic, channel& x) {
  const auto truth = refs_in(stage_.nodes.presences(connection_->home()->node(), topic));
  keys_by_ref wrong;
  if (!x.count)
    std::ranges::set_symmetric_difference(truth, has_profiles_ ? plain(x.refs) : x.refs,
                                          std::inserter(wrong, wrong.end()));
  else if (*x.count != truth.size())
    wrong[std::to_string(*x.count) + " for " + std::to_string(truth.size())] = "the count";
  std::erase_if(x.wrong_since, [&](const auto& one) { return !wrong.contains(one.first); });
  const auto limit = allowed_lag(topic);
  for (const auto& [ref, key] : wrong)
    if (lag_since(x.wrong_since.try_emplace(ref, stage_.now()).first->second) > limit)
      stage_.fail(("G13: the list of " + key_).append(" stays wrong about ").append(key));
}

void page::check_at_rest() const {
  for (const auto& [topic, x] : channels_) {
    const auto who = key_ + " in " + topic;
    if (x.removed && *x.removed) stage_.fail("G9: " + who + " has rejoined after its removal");
    if (!open_ || x.state != phase::joined) stage_.fail("G1: " + who + " has not joined");
    const auto& home = *connection_->home();
    const auto truth = refs_in(stage_.nodes.presences(home.node(), topic));
    if (x.tracks && !stage_.nodes.sees(home.node(), topic, key_))
      stage_.fail("G17: " + who + " has not got its presence back");
    if (!x.count && x.synced_ref != x.join_ref) stage_.fail("G3: " + who + " has got no state");
    if (x.count ? *x.count != truth.size() : x.refs != truth)
      stage_.fail("G1: " + who + " shows " + std::to_string(x.count.value_or(x.refs.size()))
                  + " presences that differ from the " + std::to_string(truth.size())
                  + " real ones");
    if (x.paged && *x.paged != truth) stage_.fail("G1: " + who + " has a wrong page");
    for (const auto& [ref, has_profile] : x.has_profile)
      if (!has_profile && !x.count && x.refs.contains(ref))
        stage_.fail("G19: " + who + " lacks the profile of " + x.refs.at(ref));
    // A gateway cannot know of events that a gateway has published while it was not to be seen, if
    // that gateway never comes back.
    for (std::size_t id = 0; id < stage_.events.size(); ++id) {
      const auto& e = stage_.events[id];
      if (e.rejected && received_.contains(id))
        stage_.fail("G8: " + key_ + " got event " + std::to_string(id) + ", which was rejected");
      const auto& from = e.origin ? e.origin : e.accepted_by;
      if (from && e.topic == topic && e.sender != key_
          && (from->running() || home.has_seen(*from, e.at)))
        check_event(id, x);
    }
  }
}

} // namespace rollcall::sim::gateways
