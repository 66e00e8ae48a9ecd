#include "gateway/peers/recent_removals.hpp"

#include "base/hash.hpp"
#include "gateway/basics/timing.hpp"

#include <algorithm>
#include <cstdint>

namespace rollcall::gateway {

namespace {

constexpr std::size_t bytes_around_movers = 1024; // an upper bound

/// A collision only takes one more user for a mover.
std::uint32_t mover_hash(const std::string& key) {
  return static_cast<std::uint32_t>(stable_hash(key, 0));
}

} // namespace

bool recent_removals::movers::includes(const std::string& key) const {
  return !hashes || std::ranges::binary_search(*hashes, mover_hash(key));
}

instant recent_removals::moving_until(const std::string& key) const {
  instant until{};
  for (const auto& [gateway, x] : moving_)
    if (x.includes(key)) until = std::max(until, x.until);
  return until;
}

bool recent_removals::add_to_history(const msg::past_removal& x) {
  if (history_ids_.contains(x.id)) return false;
  if (history_.size() == max_entries) forget_oldest();
  history_.emplace_back(context_.real_now(), x); // Other gateways get its real age.
  if (!x.id.empty()) history_ids_.emplace(x.id, context_.env.now());
  schedule_sweep();
  return true;
}

void recent_removals::forget_oldest() {
  history_ids_.erase(history_.front().second.id);
  history_.pop_front();
}

recent_removals::entry* recent_removals::carry_out(const std::string& topic, const std::string& key,
                                                   const std::string& id) {
  // The join of a user who is moving may be automatic, so it is not spared.
  const auto first_copy = history_ids_.find(id);
  const bool spares = first_copy != history_ids_.end() && moving_until(key) <= context_.env.now();
  const bool had_session = remove_(topic, key, spares ? first_copy->second : instant::max());
  add_to_history({{topic, key}, {}, id});
  auto* found = remember(topic, key);
  if (found == nullptr) return nullptr;
  auto& x = found->second;
  x.removed_at = context_.env.now();
  x.holds_until = std::max(x.holds_until, moving_until(key));
  x.had_session = x.had_session || had_session;
  ++x.unfinished;
  return &x;
}

void recent_removals::add(const std::string& topic, const std::string& key, const std::string& id) {
  carry_out(topic, key, id);
  for (const auto& x : context_.env.peers().all())
    if (x.up && !x.open) msg::send(context_, x.name, msg::past_removal{{topic, key}, {}, id});
}

void recent_removals::begin(const std::string& topic, const std::string& key,
                            const std::string& id) {
  if (auto* x = carry_out(topic, key, id)) ++x->awaited;
}

void recent_removals::finish(const std::string& topic, const std::string& key) {
  const auto found = entries_.find({key, topic});
  if (found != entries_.end() && found->second.unfinished > 0) --found->second.unfinished;
}

void recent_removals::announce_hold(const entry_map::value_type& x) {
  if (const auto left = time_until(x.second.holds_until); left.count() > 0)
    send_to_all(msg::removed{{x.first.second, x.first.first}, left});
}

void recent_removals::conclude(const std::string& topic, const std::string& key,
                               bool is_confirmed) {
  if (const auto x = entries_.find({key, topic}); x != entries_.end() && x->second.awaited > 0) {
    --x->second.awaited;
    // A gateway that stops has named its users before it has confirmed this removal.
    announce_hold(*x);
  }
  if (!is_confirmed) return;
  finish(topic, key);
  send_to_all(msg::finished{{topic, key}});
}

bool recent_removals::keeps_out(const std::string& topic, const std::string& key,
                                instant connected) const {
  const auto holds = [&](const std::string& from) {
    const auto found = entries_.find({key, from});
    return found != entries_.end() && context_.env.now() < found->second.holds_until
           && connected + rejoin_time > found->second.removed_at;
  };
  return !entries_.empty() && (holds(topic) || holds({}));
}

std::vector<std::string> recent_removals::topics_of(const std::string& key) const {
  std::vector<std::string> topics;
  for (auto i = entries_.lower_bound({key, {}}); i != entries_.end() && i->first.first == key; ++i)
    if (context_.env.now() < i->second.holds_until) topics.push_back(i->first.second);
  return topics;
}

recent_removals::entry_map::value_type* recent_removals::remember(const std::string& topic,
                                                                  const std::string& key) {
  schedule_sweep();
  if (entries_.size() < max_entries || entries_.contains({key, topic}))
    return &*entries_.try_emplace({key, topic}).first;
  if (context_.env.now() < moving_until(key))
    context_.report_overload("it cannot remember more removals, so users who are moving from "
                             "another gateway may rejoin: repeat the removals after the deploy");
  return nullptr;
}

void recent_removals::schedule_sweep() {
  if (sweep_timer_.pending()) return;
  sweep_timer_.set(context_.env.now() + notice_time, [this] {
    std::erase_if(entries_, [now = context_.env.now()](const auto& x) {
      return x.second.awaited == 0
             && now >= std::max(x.second.removed_at + notice_time, x.second.holds_until);
    });
    while (!history_.empty()
           && history_.front().first + timing::meeting_time <= context_.real_now())
      forget_oldest();
    if (!entries_.empty() || !history_.empty()) schedule_sweep();
  });
}

void recent_removals::expect(const std::string& gateway, movers news, bool is_graceful) {
  const auto now = context_.env.now();
  std::erase_if(moving_, [now](const auto& x) { return x.second.until <= now; });
  auto& known = moving_[gateway];
  if (known.hashes) return; // The gateway has said all there is to know.
  known = {std::max(known.until, news.until), std::move(news.hashes)};
  hold_for(known, is_graceful);
}

void recent_removals::hold_for(const movers& users, bool is_graceful) {
  const auto now = context_.env.now();
  for (auto& x : entries_) {
    const bool is_recent =
        now < x.second.removed_at + notice_time && (is_graceful || x.second.unfinished > 0);
    if (!(is_recent || x.second.awaited > 0) || !users.includes(x.first.first)) continue;
    hold(x, users.until);
    if (users.hashes) announce_hold(x);
  }
}

void recent_removals::hold(entry_map::value_type& x, instant until) {
  const auto before = std::exchange(x.second.holds_until, std::max(x.second.holds_until, until));
  // The client may have been faster than the news.
  if (before <= context_.env.now()) remove_(x.first.second, x.first.first, instant::max());
}

// -- other gateways ----------------------------------------------------------------------

void recent_removals::on_gateway_gone(const std::string& name, bool said_bye) {
  expect(name, {context_.env.now() + moving_time}, said_bye);
}

void recent_removals::on_new_gateway(const std::string& name) {
  for (const auto& [gateway, x] : moving_)
    if (time_until(x.until).count() > 0) msg::send(context_, name, describe(gateway, x));
  for (const auto& [who, x] : entries_)
    if (const auto left = time_until(x.holds_until); left.count() > 0)
      msg::send(context_, name, msg::removed{{who.second, who.first}, left});
  for (const auto& [at, x] : history_)
    if (const auto age = x.age + std::chrono::ceil<millis>(context_.real_now() - at);
        age < timing::meeting_time)
      msg::send(context_, name, msg::past_removal{x.what, age, x.id});
}

void recent_removals::on_departure(const std::string& key) {
  forget_old_departures();
  if (departures_.size() > max_departures) departures_.pop_front();
  departures_.emplace_back(context_.env.now(), mover_hash(key));
}

void recent_removals::forget_old_departures() {
  while (!departures_.empty() && departures_.front().first + moving_time <= context_.env.now())
    departures_.pop_front();
}

void recent_removals::announce_stop(const std::vector<std::string>& keys) {
  std::vector<std::uint32_t> hashes(keys.size());
  std::ranges::transform(keys, hashes.begin(), mover_hash);
  forget_old_departures();
  for (const auto& [at, hash] : departures_) hashes.push_back(hash);
  // A client that has just been removed may lose its `phx_close` with the connection.
  for (const auto& [who, x] : entries_)
    if (x.had_session) hashes.push_back(mover_hash(who.first));
  std::ranges::sort(hashes);
  hashes.erase(std::unique(hashes.begin(), hashes.end()), hashes.end());
  auto& own = moving_[context_.name];
  own = {context_.env.now() + moving_time, std::move(hashes)};
  if (departures_.size() > max_departures) own.hashes.reset();
  send_to_all(describe(context_.name, own));
  hold_for(own, true);
}

msg::moving recent_removals::describe(const std::string& gateway, const movers& x) const {
  msg::moving out{gateway, time_until(x.until)};
  if (x.hashes
      && x.hashes->size() * msg::moving::bytes_per_user + bytes_around_movers
             <= context_.env.peers().max_bytes())
    out.users = x.hashes;
  return out;
}

millis recent_removals::time_until(instant x) const {
  return std::chrono::floor<millis>(x - context_.env.now());
}

void recent_removals::send_to_all(const msg::any& m) {
  for (const auto& x : context_.env.peers().all())
    if (x.up) msg::send(context_, x.name, m);
}

bool recent_removals::on_message(const msg::any& m) {
  const auto after = [this](millis x) { return context_.env.now() + std::min(x, moving_time); };
  if (const auto* news = std::get_if<msg::moving>(&m)) {
    expect(news->gateway, {after(news->time_left), news->users}, true);
  } else if (const auto* done = std::get_if<msg::finished>(&m)) {
    finish(done->what.topic, done->what.key);
  } else if (const auto* held = std::get_if<msg::removed>(&m)) {
    if (auto* x = remember(held->what.topic, held->what.key)) hold(*x, after(held->time_left));
  } else if (const auto* past = std::get_if<msg::past_removal>(&m)) {
    const auto at = context_.time_of(past->age);
    if (add_to_history(*past) && at >= context_.started)
      remove_(past->what.topic, past->what.key, at);
  } else {
    return false;
  }
  return true;
}

} // namespace rollcall::gateway
