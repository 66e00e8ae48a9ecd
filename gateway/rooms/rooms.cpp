#include "gateway/rooms/rooms.hpp"

#include "gateway/rooms/fetch.hpp"
#include "gateway/channels/frame.hpp"
#include "gateway/rooms/hub.hpp"
#include "gateway/channels/presence_json.hpp"
#include "gateway/channels/session.hpp"

#include <boost/asio/post.hpp>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <optional>
#include <utility>
#include <vector>

namespace rollcall::gateway {

namespace {

// Far above the numbers that trackers choose, which count from 1.
std::uint64_t next_subscription() {
  static std::atomic<std::uint64_t> next{std::uint64_t{1} << 62};
  return next++;
}

constexpr std::size_t most_changes_shown = 100; // for topics that are too large

/// Of all seeds none may answer, or they refuse this node.
constexpr std::chrono::seconds longest_wait{5};
constexpr std::chrono::milliseconds look_again{20};

/// Time until an application that could not tell the profiles of all members is asked again.
constexpr std::chrono::seconds ask_all_again{10};
/// Windows between two states that show profiles which came late.
constexpr int windows_between_late = 20;

/// Returns true if a presence may take the place of another one, of which the rest of the news comes
/// in a moment: the key would be seen twice, or be gone, for that time.
bool may_be_half(const topic_diff& x) {
  std::size_t updates = 0;
  for (const auto& p : x.joins) {
    if (!p.first && !p.prev_ref) return true;
    updates += p.prev_ref ? 1 : 0;
  }
  return x.leaves.size() != updates;
}

std::shared_ptr<const std::string> share(std::string text) {
  return std::make_shared<const std::string>(std::move(text));
}

std::string diff_push(const std::string& topic, const gatherer::changes& x, const profiles& known) {
  return encode_push("null", "null", topic, "presence_diff", diff_json(x.joins, x.leaves, &known));
}

} // namespace

rooms::rooms(core& c)
    : core_(c), sends_at_(std::chrono::steady_clock::now() + longest_wait), waiting_(c.io) {
  wait_for_others();
}
rooms::~rooms() = default;

void rooms::wait_for_others() {
  boost::asio::post(core_.blocking, [this, &io = core_.io, check = core_.caught_up] {
    boost::asio::post(io, [this, all = check->missing().empty()] {
      if (all || std::chrono::steady_clock::now() >= sends_at_) return begin_to_send();
      waiting_.expires_after(look_again);
      waiting_.async_wait([this](boost::system::error_code error) {
        if (!error) wait_for_others();
      });
    });
  });
}

void rooms::begin_to_send() {
  sends_ = true;
  for (const auto& [topic, x] : rooms_) schedule(*x);
}

rooms::room* rooms::find(const std::string& topic) {
  const auto found = rooms_.find(topic);
  return found == rooms_.end() ? nullptr : found->second.get();
}

void rooms::listen(session& who, const std::string& topic, std::string join_ref) {
  auto& slot = rooms_[topic];
  if (!slot) {
    slot = std::make_shared<room>(core_.io);
    slot->topic = topic;
    slot->subscription = next_subscription();
    core_.count.rooms = rooms_.size();
    core_.actors->subscribe(topic, slot->subscription);
  }
  const auto [it, fresh] = slot->listeners.try_emplace(&who);
  it->second = {std::move(join_ref)};
  if (fresh) ++core_.count.listeners;
  schedule(*slot);
}

void rooms::unlisten(session& who, const std::string& topic) {
  auto* x = find(topic);
  if (x == nullptr || x->listeners.erase(&who) == 0) return;
  --core_.count.listeners;
  if (!x->listeners.empty()) return;
  core_.actors->unsubscribe(topic, x->subscription);
  rooms_.erase(topic);
  core_.count.rooms = rooms_.size();
}

void rooms::say(const std::string& topic, std::shared_ptr<const std::string> body,
                const session* except) {
  auto* x = find(topic);
  if (x == nullptr) return;
  for (auto& [who, how] : x->listeners) {
    if (who == except) continue;
    if (who->behind())
      ++core_.count.broadcasts_dropped;
    else
      who->send({{}, body});
  }
}

void rooms::caught_up(session& who, const std::string& topic) {
  auto* x = find(topic);
  if (x == nullptr) return;
  const auto found = x->listeners.find(&who);
  if (found == x->listeners.end()) return;
  found->second.behind = false;
  if (x->counted) found->second.wants_state = true;
  schedule(*x);
}

void rooms::state(const std::string& topic) {
  auto* x = find(topic);
  if (x == nullptr) return;
  // Later diffs follow a state of this moment or a later one.
  if (std::exchange(x->ready, true))
    for (auto& [who, how] : x->listeners) how.wants_state = true;
  x->pending.clear();
  x->complete = false;
  schedule(*x);
}

void rooms::changed(const diff& changes) {
  for (const auto& one : changes) {
    auto* x = find(one.topic);
    if (x == nullptr) continue;
    x->joined += one.joins.size();
    x->left += one.leaves.size();
    if (!x->counted
        || x->pending.size() + one.joins.size() + one.leaves.size() <= most_changes_shown)
      x->pending.add(one, x->told_in_states);
    else
      x->truncated = true;
    if (!x->due) schedule(*x, may_be_half(one) ? core_.options.window.settle : millis{0});
  }
}

// The first change after a quiet time is sent after `settle`; later ones a window after it.
void rooms::schedule(room& x, std::chrono::milliseconds settle) {
  if (x.due || !x.ready || !sends_) return;
  x.due = true;
  const auto window =
      window_of(core_.tracker.count(x.topic), x.listeners.size(), core_.options.window);
  const auto now = std::chrono::steady_clock::now();
  const auto when = flush_time(now, x.last, window, settle);
  auto run = [this, weak = x.weak_from_this()](boost::system::error_code error = {}) {
    const auto self = weak.lock();
    if (error || !self) return;
    self->due = false;
    flush(*self);
  };
  if (when <= now) return boost::asio::post(core_.io, std::move(run)); // with what came with it
  x.timer.expires_at(when);
  x.timer.async_wait(std::move(run));
}

// The listener gets what it missed when it has caught up: see caught_up.
bool rooms::leave_behind(room& x, session& who, listener& how, bool state) {
  if (!who.behind(state)) return false;
  ++core_.count.resyncs;
  how.behind = true;
  who.left_behind(x.topic);
  return true;
}

void rooms::flush(room& x) {
  if (x.listeners.empty()) return;
  if (!core_.options.fetch || !fetch_profiles(x)) send_changes(x);
}

bool rooms::fetch_profiles(room& x) {
  if (x.fetching) return true; // its answer sends
  if (is_large(x, core_.tracker.count(x.topic))) return false;
  std::vector<std::string> keys;
  x.pending.each_new_key([&](const std::string& key) { keys.push_back(key); });
  if (!x.complete && std::chrono::steady_clock::now() >= x.ask_all_at) {
    x.complete = true;
    for (const auto p : core_.tracker.list(x.topic))
      if (x.known.find(p.key()) == x.known.end()) keys.emplace_back(p.key());
  }
  if (keys.empty()) return false;
  std::sort(keys.begin(), keys.end());
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  x.fetching = true;
  x.held = std::exchange(x.pending, {});
  const auto learn = [this, weak = x.weak_from_this()](std::optional<profiles> found) {
    if (const auto self = weak.lock()) learn_late(*self, std::move(found));
  };
  const auto then = [this, weak = x.weak_from_this()](profiles found) {
    const auto self = weak.lock();
    if (!self || self->listeners.empty()) return;
    self->fetching = false;
    for (auto& [key, data] : found)
      if (data.valid()) self->known[key] = std::move(data);
    // What came meanwhile is sent next, with profiles of its own.
    auto later = std::exchange(self->pending, std::exchange(self->held, {}));
    send_changes(*self);
    self->pending = std::move(later);
    if (!self->pending.empty()) schedule(*self, core_.options.window.settle);
  };
  fetch(core_, std::move(keys), then, learn);
  return true;
}

void rooms::learn_late(room& x, std::optional<profiles> found) {
  const auto now = std::chrono::steady_clock::now();
  if (!found) { // a later flush asks again
    x.complete = false;
    x.ask_all_at = now + ask_all_again;
  }
  if (!found || found->empty() || x.counted) return;
  for (auto& [key, data] : *found)
    if (data.valid() && !core_.tracker.get_by_key(x.topic, key).empty())
      x.known[key] = std::move(data);
  // A state is much larger than a diff, and the application may be late each time.
  if (std::exchange(x.late, true)) return;
  const auto window =
      window_of(core_.tracker.count(x.topic), x.listeners.size(), core_.options.window);
  x.late_timer.expires_at(std::max(now, x.late_shown + windows_between_late * window));
  x.late_timer.async_wait([this, weak = x.weak_from_this()](boost::system::error_code error) {
    const auto self = weak.lock();
    if (error || !self) return;
    self->late = false;
    self->late_shown = std::chrono::steady_clock::now();
    for (auto& [who, how] : self->listeners) how.wants_state = true;
    schedule(*self, core_.options.window.settle);
  });
}

// A topic around the limit does not change between the two forms all the time, since that would send
// its state each time.
bool rooms::is_large(const room& x, std::size_t members) const noexcept {
  const auto most = core_.options.max_listed;
  return members > (x.counted ? most - most / 10 : most);
}

void rooms::forget_profiles(room& x, const std::vector<presence>& left) {
  for (const auto& p : left)
    if (core_.tracker.get_by_key(x.topic, p.key).empty()) x.known.erase(p.key);
}

void rooms::send_changes(room& x) {
  x.last = std::chrono::steady_clock::now();
  const auto members = core_.tracker.count(x.topic);
  if (is_large(x, members)) return flush_counted(x, members);
  if (std::exchange(x.counted, false)) {
    x.pending.clear();
    for (auto& [who, how] : x.listeners) how.wants_state = true;
  }
  x.joined = x.left = 0;
  // If there are more changes than this, the state is smaller.
  const auto most_changes = 2 * members + 64;
  const bool state_for_all = x.pending.size() > most_changes;
  const auto changes = x.pending.take();
  const auto changed = changes.joins.size() + changes.leaves.size();
  const auto former = x.recent.newest();
  // First those who get these changes only: a state is long, and all others would wait for it.
  std::vector<std::pair<session*, listener*>> others;
  std::shared_ptr<const std::string> diff_body;
  bool some_are_behind = false;
  for (auto& [who, how] : x.listeners) {
    if (how.behind) {
      some_are_behind = true;
    } else if (how.wants_state || state_for_all || how.told != former) {
      const bool missed_some = !how.wants_state && how.told != former; // and gets these with them
      some_are_behind = some_are_behind || missed_some || who->behind();
      others.emplace_back(who, &how);
    } else if (changed == 0) {
      continue;
    } else if (leave_behind(x, *who, how, false)) {
      some_are_behind = true;
    } else {
      if (!diff_body) {
        ++core_.count.diffs_encoded;
        diff_body = share(diff_push(x.topic, changes, x.known));
      }
      how.told = former + 1;
      core_.count.changes_delivered += changed;
      who->send({{}, diff_body});
    }
  }
  if (changed != 0) x.recent.add(changes, some_are_behind, most_changes);
  std::shared_ptr<const std::string> state_tail;
  for (auto& [who, to] : others) {
    auto& how = *to;
    bool state = how.wants_state || state_for_all;
    std::optional<gatherer::changes> missed;
    if (!state) {
      missed = x.recent.since(how.told, x.told_in_states);
      state = !missed;
    }
    if (leave_behind(x, *who, how, true)) continue;
    how.told = x.recent.newest();
    if (state) {
      if (!state_tail) {
        ++core_.count.states_encoded;
        const auto all = core_.tracker.list(x.topic);
        for (const auto p : all) x.told_in_states.add(p.ref());
        state_tail = share(encode_tail(x.topic, "presence_state", state_json(all, &x.known)));
      }
      how.wants_state = false;
      who->send({"[" + how.join_ref + ",null,", state_tail, true});
    } else {
      core_.count.changes_delivered += missed->joins.size() + missed->leaves.size();
      who->send({diff_push(x.topic, *missed, x.known), nullptr, true});
    }
  }
  if (!x.known.empty()) forget_profiles(x, changes.leaves);
}

void rooms::flush_counted(room& x, std::size_t members) {
  const bool first = !std::exchange(x.counted, true);
  const bool changed = first || x.joined + x.left != 0 || members != x.told;
  if (first && x.pending.size() > most_changes_shown) {
    x.pending.clear();
    x.truncated = true;
  }
  if (first) { // who comes now is not asked for
    x.known.clear();
    x.complete = false;
  }
  const auto changes = x.pending.take();
  const auto body =
      share(encode_push("null", "null", x.topic, "presence_count",
                        R"({"listed":false,"count":)" + std::to_string(members) + R"(,"joined":)"
                            + std::to_string(x.joined) + R"(,"left":)" + std::to_string(x.left)
                            + R"(,"more":)" + (std::exchange(x.truncated, false) ? "true" : "false")
                            + R"(,"changes":)" + diff_json(changes.joins, changes.leaves) + "}"));
  x.joined = x.left = 0;
  x.told = members;
  x.recent.clear();
  for (auto& [who, how] : x.listeners) {
    if (how.behind || (!changed && !how.wants_state)) continue;
    if (leave_behind(x, *who, how, false)) continue;
    how.wants_state = false;
    who->send({{}, body});
  }
}

} // namespace rollcall::gateway
