#include "phoenix/mirror.hpp"

#include "base/meta_access.hpp"
#include "base/presence_rules.hpp"
#include "phoenix/limits.hpp"
#include "phoenix/meta_terms.hpp"
#include "phoenix/options.hpp"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

namespace rollcall::phoenix {

namespace {

constexpr std::chrono::seconds try_again{1};
/// Number of leases that are refused in one renewal, during which the queue waits.
constexpr std::size_t max_failures = 100;

/// Returns true if another attempt would fail, too.
bool stays_refused(const caf::error& why) {
  switch (code_of(why)) {
  case errc::bad_topic:
  case errc::bad_key:
  case errc::bad_meta:
  case errc::too_large:
    return true;
  default:
    return false;
  }
}

} // namespace

mirror::mirror(tracker t, mirror_options o)
    : tracker_(std::move(t)), options_(std::move(o)), thread_([this] { run(); }) {}

mirror::~mirror() {
  {
    std::lock_guard guard(mutex_);
    ends_ = true;
  }
  changed_.notify_one();
  thread_.join();
}

void mirror::add(std::vector<mirror_change> more) {
  {
    std::lock_guard guard(mutex_);
    for (auto& x : more) enqueue(std::move(x));
  }
  changed_.notify_one();
}

void mirror::enqueue(mirror_change&& x) {
  const auto before = place_.find(x.id);
  if (before == place_.end()) {
    const auto id = x.id;
    queue_.push_back(std::move(x));
    place_[id] = std::prev(queue_.end());
    return;
  }
  auto& waits = *before->second;
  if (x.what == mirror_change::kind::leave && waits.what == mirror_change::kind::join) {
    queue_.erase(before->second); // it is not shown yet
    place_.erase(before);
    return;
  }
  const bool join = waits.what == mirror_change::kind::join;
  waits = std::move(x);
  if (join) waits.what = mirror_change::kind::join;
}

bool mirror::has_room() const {
  std::lock_guard guard(mutex_);
  return queue_.size() < limit::mirror_queue;
}

bool mirror::is_idle() const {
  std::lock_guard guard(mutex_);
  return queue_.empty() && !applying_;
}

/// Takes changes from the queue, as many as a shard handles in one piece.
std::list<mirror_change> mirror::take_some() {
  const auto n = std::min(queue_.size(), tracker_.options().limits.batch);
  std::list<mirror_change> some;
  some.splice(some.end(), queue_, queue_.begin(), std::next(queue_.begin(), static_cast<long>(n)));
  for (const auto& x : some) place_.erase(x.id);
  return some;
}

void mirror::set_own_meta(meta x) {
  {
    std::lock_guard guard(mutex_);
    new_own_meta_ = std::move(x);
  }
  changed_.notify_one();
}

mirror_counters mirror::counters() const {
  mirror_counters x;
  x.printed = printed_;
  x.refused = refused_;
  x.tracked_again = tracked_again_;
  x.same_key = same_key_;
  x.not_shown = not_shown_;
  std::lock_guard guard(mutex_);
  x.waiting = queue_.size();
  return x;
}

void mirror::run() {
  next_renewal_ = clock::now();
  std::unique_lock guard(mutex_);
  while (!ends_) {
    if (clock::now() >= next_renewal_) {
      next_renewal_ = clock::now() + options_.renew_period;
      guard.unlock();
      renew();
      guard.lock();
    }
    // During a handover, the other bridge's copies can fill a topic. They leave within seconds.
    if (!missing_.empty() && clock::now() >= next_retry_) {
      guard.unlock();
      track_missing();
      guard.lock();
    }
    if (new_own_meta_) {
      options_.own_meta = std::move(*std::exchange(new_own_meta_, std::nullopt));
      guard.unlock();
      update_own_meta();
      guard.lock();
      continue;
    }
    if (queue_.empty()) {
      // The end may have come while the lock was free.
      const auto until = missing_.empty() ? next_renewal_ : std::min(next_renewal_, next_retry_);
      if (!ends_) changed_.wait_until(guard, until);
      continue;
    }
    const bool was_full = queue_.size() >= limit::mirror_queue;
    const auto some = take_some();
    const bool has_room_again = was_full && queue_.size() < limit::mirror_queue;
    applying_ = true;
    guard.unlock();
    if (has_room_again && options_.on_room) options_.on_room();
    apply(some);
    guard.lock();
    applying_ = false;
  }
  guard.unlock();
  end_all();
  if (own_lease_) static_cast<void>(tracker_.untrack(*own_lease_));
}

void mirror::end_all() {
  work todo;
  std::size_t n = 0;
  for (auto& [id, p] : shown_) {
    end(p, todo);
    if (++n % tracker_.options().limits.batch != 0) continue;
    // If the tracker has ended before us, its leases have ended, too.
    if (!carry_out(std::exchange(todo, {}))) return;
  }
  carry_out(std::move(todo));
}

void mirror::announce() {
  own_lease_.reset();
  if (options_.own_meta == meta{}) return;
  auto done =
      tracker_.track_lease(bridges_topic, options_.own_key, options_.own_meta, options_.ttl);
  if (done)
    own_lease_ = done->lease;
  else
    next_renewal_ = std::min(next_renewal_, clock::now() + try_again);
}

/// A failure keeps the lease: a full shard would reject a new one, and the bridge would stop.
void mirror::update_own_meta() {
  if (!own_lease_) return announce();
  own_meta_is_stale_ = !tracker_.update(*own_lease_, options_.own_meta);
}

void mirror::renew() {
  if (!own_lease_ || !tracker_.renew(*own_lease_)) announce();
  if (own_meta_is_stale_) update_own_meta();
  constexpr std::size_t batch = 10'000;
  std::vector<std::uint64_t> some;
  for (const auto& [id, p] : shown_) {
    if (p.held) some.push_back(id);
    if (some.size() == batch) renew(std::exchange(some, {}));
  }
  if (!some.empty()) renew(some);
  track_missing();
}

void mirror::renew(const std::vector<std::uint64_t>& ids) {
  std::vector<lease> some;
  some.reserve(ids.size());
  for (const auto id : ids) some.push_back(*shown_.at(id).held);
  const auto done = tracker_.renew(some);
  if (!done) { // for example, a shard is restarting
    next_renewal_ = std::min(next_renewal_, clock::now() + try_again);
    return;
  }
  if (done->missing.empty()) return;
  const std::set<lease> missing(done->missing.begin(), done->missing.end());
  for (const auto id : ids) {
    auto& p = shown_.at(id);
    if (!missing.contains(*p.held)) continue;
    p.held.reset();
    miss(id);
  }
}

void mirror::miss(std::uint64_t id) {
  missing_.push_back(id);
  not_shown_ = missing_.size();
}

void mirror::track_missing() {
  const auto batch = tracker_.options().limits.batch;
  const auto failures = refusals_;
  for (auto n = missing_.size(); n > 0 && refusals_ - failures < max_failures;) {
    work todo;
    for (auto left = std::min(n, batch); left > 0; --left, --n) {
      const auto id = missing_.front();
      missing_.pop_front();
      const auto found = shown_.find(id);
      if (found != shown_.end() && !found->second.held) track(id, found->second, todo);
    }
    carry_out(std::move(todo), true);
  }
  next_retry_ = clock::now() + try_again;
  not_shown_ = missing_.size();
}

std::string mirror::text_of(const term& x) {
  std::uint64_t printed = 0;
  auto text = read_text(x, printed);
  printed_ += printed;
  return text;
}

meta mirror::meta_of(const mirror_change& x) {
  std::uint64_t printed = 0;
  auto given = unpacked(x.value.meta);
  if (!given.is(term::kind::map))
    return detail::meta_access::invalid(errc::bad_meta, "the meta " + meta_too_deep());
  meta_value::map origin{{"node", x.node}, {"pid", to_text(x.value.pid)}};
  if (const auto* r = given.find("phx_ref"))
    origin.emplace_back("ref", read_text(*r, printed));
  auto all = read_meta(std::move(given), printed);
  all.emplace_back(std::string{origin_member}, std::move(origin));
  printed_ += printed;
  return meta{meta_value{std::move(all)}};
}

void mirror::apply(const std::list<mirror_change>& some) {
  only_in_phoenix_.clear();
  work todo;
  for (const auto& x : some) { // at most one for each id
    const auto found = shown_.find(x.id);
    if (x.what == mirror_change::kind::leave) {
      if (found == shown_.end()) continue;
      end(found->second, todo);
      shown_.erase(found);
    } else if (found != shown_.end()) {
      auto& p = found->second;
      p.data = meta_of(x);
      if (!p.held) continue; // it is missing, and tracked with the new meta
      auto& there = todo[p.held->shard];
      there.changes.update.push_back({*p.held, p.data});
      there.updated.push_back(x.id);
    } else {
      const auto& p =
          shown_.emplace(x.id, shown{text_of(x.value.topic), text_of(x.value.key), meta_of(x), {}})
              .first->second;
      look_for_same_key(p, x.node);
      track(x.id, p, todo);
    }
  }
  carry_out(std::move(todo));
}

void mirror::end(shown& p, work& todo) const {
  if (!p.held) return;
  todo[p.held->shard].changes.end.push_back(*p.held);
  p.held.reset();
}

void mirror::track(std::uint64_t id, const shown& p, work& todo) const {
  auto& there = todo[static_cast<std::uint32_t>(tracker_.shard_of(p.topic))];
  there.changes.track.push_back(
      {p.topic, p.key, p.data, static_cast<std::uint64_t>(options_.ttl.count())});
  there.tracked.push_back(id);
}

/// `again`: these presences were shown before, or should have been. Returns false if a shard did
/// not answer. Then leases that should end are no longer renewed, and end.
bool mirror::carry_out(work todo, bool again) {
  bool answered = true;
  work rest;
  for (auto& [shard, x] : todo) {
    const auto done = hosting::change_leases(tracker_, shard, std::move(x.changes));
    answered = answered && done;
    for (std::size_t i = 0; i < x.updated.size(); ++i) {
      if (done && done->updated[i]) continue;
      auto& p = shown_.at(x.updated[i]);
      end(p, rest); // the previous value is obsolete
      track(x.updated[i], p, rest);
    }
    for (std::size_t i = 0; i < x.tracked.size(); ++i)
      take_reply(x.tracked[i], done ? done->tracked[i] : expected<lease_reply>{done.error()},
                 again);
  }
  if (!rest.empty()) carry_out(std::move(rest), true); // it has no updates
  return answered;
}

/// If there is no lease afterwards, it is tried again, unless it is refused finally.
void mirror::take_reply(std::uint64_t id, const expected<lease_reply>& done, bool again) {
  if (done) {
    shown_.at(id).held = done->lease;
    if (again) ++tracked_again_;
    return;
  }
  if (stays_refused(done.error())) {
    report(shown_.at(id), done.error());
    ++refused_;
    shown_.erase(id);
    return;
  }
  ++refusals_;
  miss(id);
  if (code_of(done.error()) != errc::limit_reached)
    next_renewal_ = std::min(next_renewal_, clock::now() + try_again);
  else
    report(shown_.at(id), done.error());
}

void mirror::report(const shown& p, const caf::error& why) const {
  if (options_.on_rejected) options_.on_rejected({p.topic, p.key, render(why)});
}

void mirror::look_for_same_key(const shown& p, const std::string& node) {
  if (!only_in_phoenix_.empty() && only_in_phoenix_.contains({p.topic, p.key})) return;
  const auto others = tracker_.get_by_key(p.topic, p.key);
  for (const auto& other : others) {
    if (other.meta()[origin_member]) continue;
    ++same_key_;
    if (options_.on_same_key) options_.on_same_key(p.topic, p.key, node);
    return;
  }
  if (!others.empty()) only_in_phoenix_.emplace(p.topic, p.key);
}

} // namespace rollcall::phoenix
