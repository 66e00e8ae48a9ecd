#include "gateway/sessions/session_table.hpp"

#include "gateway/basics/new_joins.hpp"
#include "gateway/sessions/session.hpp"

#include <utility>

namespace rollcall::gateway {

std::vector<std::shared_ptr<session>> session_table::users_of(const std::string& key) const {
  std::vector<std::shared_ptr<session>> users;
  for (const auto& [id, x] : all_)
    if (x->uses(key)) users.push_back(x->shared_from_this());
  return users;
}

void session_table::collect_users(std::vector<std::string>& keys) const {
  for (const auto& [id, x] : all_) x->collect_keys(keys);
}

bool session_table::disconnect(const std::string& key, instant before) {
  auto users = users_of(key);
  std::erase_if(users, [before](const auto& x) { return x->connected_at() > before; });
  for (const auto& x : users) {
    ++context_.count.disconnected;
    x->disconnect();
  }
  if (before == instant::max()) end_grace({}, key); // A grace may be newer than a past removal.
  return !users.empty();
}

bool session_table::remove(const std::string& topic, const std::string& key, instant before) {
  const auto users = users_of(key);
  for (const auto& x : users) x->remove(topic, key, before);
  if (before == instant::max()) end_grace(topic, key);
  return !users.empty();
}

void session_table::ban(const std::string& topic, const std::string& key) {
  constexpr std::chrono::seconds index_lifetime{5}; // Building it takes a few milliseconds.
  if (!index_expiry_.pending()) {
    for (const auto& [id, x] : all_) {
      std::vector<std::string> keys;
      x->collect_keys(keys);
      for (auto& one : keys) by_key_.emplace(std::move(one), id);
    }
    index_expiry_.set(context_.env.now() + index_lifetime, [this] { by_key_.clear(); });
  }
  std::vector<std::shared_ptr<session>> users;
  for (auto i = by_key_.lower_bound({key, 0}); i != by_key_.end() && i->first == key; ++i)
    if (const auto x = all_.find(i->second); x != all_.end() && x->second->uses(key))
      users.push_back(x->second->shared_from_this());
  for (const auto& x : users) x->ban(topic, key);
  end_grace(topic, key);
}

void session_table::index_key(const std::string& key, std::uint64_t id) {
  if (index_expiry_.pending()) by_key_.emplace(key, id);
}

void session_table::index_keys(const session& who, std::uint64_t id) {
  if (!index_expiry_.pending()) return;
  std::vector<std::string> keys;
  who.collect_keys(keys);
  for (const auto& key : keys) index_key(key, id);
}

void session_table::ask(std::uint64_t id, const ask_application& x) {
  const auto which = x.number == 0 ? application::handler::joins : application::handler::events;
  handlers_.ask(
      which, x.what, x.who, way_in::socket, x.timeout,
      [this, id, channel = x.channel, number = x.number](const answer::outcome& how, decider by) {
        if (const auto found = all_.find(id); found != all_.end())
          found->second->shared_from_this()->answered(channel, number, how, by);
        else
          conclude_last_event(id, number, how);
      });
}

void session_table::conclude_last_event(std::uint64_t id, std::uint64_t number,
                                        const answer::outcome& how) {
  const auto found = last_events_.find(id);
  if (found == last_events_.end()) return;
  const auto concluded = found->second.answered(number, how);
  if (found->second.empty()) last_events_.erase(found);
  for (const auto& one : concluded)
    if (const auto* x = std::get_if<broadcast>(&one)) send_event(*x, nullptr);
}

void session_table::send_event(const broadcast& x, const recipient* except) {
  if (context_.is_any_banned(x.topic, x.sender_keys))
    events_.report_loss(x.topic); // The application may have stored it.
  else
    events_.send_client_event(x.topic, x.tail, except);
}

bool session_table::turns_away(const std::string& topic, const std::string& key,
                               instant connected) {
  if (!removals_.keeps_out(topic, key, connected)) return false;
  ++context_.count.removed;
  auto& tracker = context_.env.presences();
  const auto all = tracker.list(topic);
  const auto listed = all.lower_bound(key);
  if (listed == all.end() || (*listed).key() != key) return true;
  // Only its successor can end a drained presence early.
  const auto successor = tracker.add_member();
  tracker.track(successor, topic, key, (*listed).to_presence().meta,
                [this, &tracker, successor, topic, key](const tracker_answer&) {
                  context_.report_departure(successor, departure::removed);
                  tracker.untrack(successor, topic, key);
                  tracker.end_member(successor);
                });
  return true;
}

void session_table::end_grace(const std::string& topic, const std::string& key) {
  auto& tracker = context_.env.presences();
  for (const auto& one : topic.empty() ? lingering_.topics_of(key) : std::set{topic})
    while (const auto former = lingering_.replace({one, key})) tracker.untrack(former, one, key);
  for (auto i = replaced_.lower_bound({key, topic, 0}); i != replaced_.end();
       i = replaced_.erase(i)) {
    const auto& [its_key, its_topic, who] = *i;
    if (its_key != key || (!topic.empty() && its_topic != topic)) break;
    tracker.untrack(who, its_topic, key);
  }
}

void session_table::yield_to_local_joins(member_id who) {
  if (const auto found = graces_.find(who); found != graces_.end())
    found->second.yields_to_local_joins = true;
}

void session_table::on_diff(const diff& changes) {
  if (lingering_.empty()) return;
  auto& tracker = context_.env.presences();
  const auto yields = [this](member_id who) { return graces_.at(who).yields_to_local_joins; };
  for (const auto& one : changes)
    for (const auto* x : new_joins(one)) {
      if (x->who.replica.name == tracker.node_name()) {
        // Any other predecessor was replaced by the track itself.
        if (const auto former = lingering_.replace_if({one.topic, x->key}, yields))
          tracker.untrack(former, one.topic, x->key);
      } else if (context_.caught_up) {
        // A reloaded page has landed on another gateway. The first state of a peer does not count:
        // it may hold the predecessor of our presence, and the two would replace each other.
        if (const auto former = lingering_.replace({one.topic, x->key}))
          untrack_after_successor(former, {one.topic, x->key, x->who.replica.name, x->ref});
      }
    }
}

void session_table::untrack_after_successor(member_id who, const msg::successor& x) {
  replaced_.emplace(x.key, x.topic, who);
  const auto conclude = [this, who, topic = x.topic, key = x.key](bool is_replaced) {
    const bool is_tracked = replaced_.erase({key, topic, who}) != 0;
    const auto grace = graces_.find(who);
    if (grace == graces_.end()) return;
    if (is_tracked && !is_replaced && grace->second.end.pending())
      lingering_.keep({topic, key}, who);
    else if (is_tracked)
      context_.env.presences().untrack(who, topic, key);
    if (--grace->second.replaced == 0 && !grace->second.end.pending()) end_lingering(who);
  };
  successors_.await(x, std::bind_front(conclude, true), std::bind_front(conclude, false));
  ++graces_.at(who).replaced;
}

void session_table::on_grace_over(member_id who) {
  if (graces_.at(who).replaced == 0) return end_lingering(who);
  for (const auto& [topic, key] : lingering_.take_unreplaced(who))
    context_.env.presences().untrack(who, topic, key);
}

void session_table::close_all(const std::string& why) {
  std::vector<std::shared_ptr<session>> all;
  all.reserve(all_.size());
  for (const auto& [id, x] : all_) all.push_back(x->shared_from_this());
  for (const auto& x : all) x->close(1012, why);
  while (!graces_.empty()) end_lingering(graces_.begin()->first);
}

void session_table::end_lingering(member_id who) {
  graces_.erase(who);
  for (const auto& [topic, key] : lingering_.remove(who)) topics_.release(topic);
  context_.env.presences().end_member(who);
}

void session_table::linger(member_id who, const std::vector<lingering_members::place>& places,
                           millis grace) {
  lingering_.add(who, places);
  graces_.try_emplace(who, context_.timers)
      .first->second.end.set(context_.env.now() + grace, [this, who] { on_grace_over(who); });
}

void session_table::start_waiting_updates() {
  if (later_updates_.is_pending() || updates_.size() == 0) return;
  if (!load_.is_shedding() || load_.has_room()) return start_next_updates();
  // Their diffs would only be merged with later ones. Replacing a waiting update costs far less.
  later_updates_.request();
}

void session_table::start_next_updates() {
  while (auto next = updates_.start_next())
    next->from->owner()->start_update(std::move(next->update));
}

} // namespace rollcall::gateway
