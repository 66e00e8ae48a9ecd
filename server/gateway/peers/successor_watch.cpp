#include "gateway/peers/successor_watch.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

namespace {

constexpr std::size_t bytes_around_successor = 100; // an upper bound

} // namespace

std::uint64_t successor_watch::await(msg::successor what, std::function<void()> done,
                                     std::function<void()> cancelled) {
  const auto now = context_.env.now();
  if (!waits_.has_round()) {
    gateways_ = gateways_to_ask();
    unanswered_.clear();
    waits_.schedule_round(millis{0});
  }
  const auto number = ++last_number_;
  auto& x = waits_.open(number, context_.timers);
  x.was_shown = !what.node.empty();
  x.what = std::move(what);
  x.done = std::move(done);
  x.cancelled = std::move(cancelled);
  x.since = now;
  x.alarm.set(now + timing::min_successor_wait, [this, number] { review(number); });
  return number;
}

bool successor_watch::shows(const msg::successor& x, const std::string& asking_node) const {
  const auto all = context_.env.presences().list(x.topic);
  for (auto i = all.lower_bound(x.key); i != all.end() && (*i).key() == x.key; ++i) {
    const auto one = *i;
    // The presences of a gateway that stops need successors themselves.
    if (x.node.empty() && context_.stopping
        && one.replica().name == context_.env.presences().node_name())
      continue;
    if (x.node.empty() ? one.replica().name != asking_node
                       : one.replica().name == x.node && one.ref() >= x.since)
      return true;
  }
  return false;
}

// The join of the old tab must have arrived, too. If it came during a drain of the successor's
// node, the tracker would take it for a move, and hide the successor.
bool successor_watch::confirms(const msg::successor& x, const std::string& asking_node) const {
  return shows(x, asking_node)
         && (x.node.empty() || shows({x.topic, x.key, asking_node}, asking_node));
}

bool successor_watch::is_only_here(const std::string& topic, const std::string& key) const {
  const auto& here = context_.env.presences().node_name();
  return shows({topic, key, here}, here) && !shows({topic, key}, here);
}

std::set<std::string> successor_watch::gateways_to_ask() const {
  std::set<std::string> names;
  for (const auto& x : context_.env.peers().all())
    if (x.node != context_.env.presences().node_name() && others_.is_linked(x.name))
      names.insert(x.name);
  return names;
}

void successor_watch::run_round() {
  if (waits_.empty()) return;
  const auto now = context_.env.now();
  waits_.schedule_round();
  gateways_ = gateways_to_ask();
  std::erase_if(unanswered_,
                [now](const auto& x) { return now - x.second >= timing::successor_repeat; });
  for (const auto& gateway : gateways_)
    if (!unanswered_.contains(gateway)) ask(gateway);
}

void successor_watch::ask(const std::string& gateway) {
  const msg::shows_query empty{context_.env.presences().node_name()};
  auto query = empty;
  std::size_t bytes = 0;
  const auto send = [&] {
    unanswered_[gateway] = context_.env.now();
    msg::send(context_, gateway, std::exchange(query, empty));
    bytes = 0;
  };
  for (const auto& [number, x] : waits_) {
    if (x.confirmed.contains(gateway)) continue;
    query.numbered.emplace_back(number, x.what);
    bytes += x.what.topic.size() + x.what.key.size() + x.what.node.size() + bytes_around_successor;
    if (bytes > context_.env.peers().max_bytes() / 4) send();
  }
  if (bytes != 0) send();
}

// After a stall, each of two closed tabs looks like the successor of the other.
void successor_watch::cancel_mutual_waits(const std::string& gateway,
                                          const msg::shows_query& query) {
  std::set<std::pair<std::string_view, std::string_view>> ours;
  for (const auto& [number, x] : query.numbered)
    if (x.node == context_.env.presences().node_name()) ours.emplace(x.topic, x.key);
  if (ours.empty()) return;
  std::vector<std::uint64_t> mutual;
  for (auto& [number, x] : waits_)
    if (x.cancelled && x.what.node == query.node && ours.contains({x.what.topic, x.what.key})) {
      x.confirmed.erase(gateway);
      mutual.push_back(number);
    }
  if (!mutual.empty()) ask(gateway); // It then cancels its own waits before it gets our reply.
  for (const auto number : mutual) waits_.take(number).mapped().cancelled();
}

void successor_watch::review(std::uint64_t number) {
  auto& x = waits_.at(number);
  const auto now = context_.env.now();
  const bool is_shown = shows(x.what, context_.env.presences().node_name());
  const bool has_left = std::exchange(x.was_shown, is_shown) && !is_shown;
  // A stalled link may have delivered the join of an earlier tab, and its leave right after it.
  if (has_left && x.cancelled && is_only_here(x.what.topic, x.what.key))
    return waits_.take(number).mapped().cancelled();
  // The heir of a lease may show it before this gateway does.
  const bool is_confirmed =
      gateways_.empty() || (is_shown && std::ranges::includes(x.confirmed, gateways_));
  if (has_left || is_confirmed || now >= x.since + timing::max_successor_wait)
    return finish(number);
  x.alarm.set(now + timing::successor_round, [this, number] { review(number); });
}

bool successor_watch::on_message(const std::string& from, const msg::any& m) {
  if (const auto* query = std::get_if<msg::shows_query>(&m)) {
    cancel_mutual_waits(from, *query);
    msg::shows_reply reply;
    for (const auto& [number, x] : query->numbered)
      if (confirms(x, query->node)) reply.shown.push_back(number);
    msg::send(context_, from, std::move(reply));
    return true;
  }
  const auto* reply = std::get_if<msg::shows_reply>(&m);
  if (reply == nullptr) return false;
  unanswered_.erase(from);
  for (const auto number : reply->shown)
    if (auto* x = waits_.find(number)) x->confirmed.insert(from);
  return true;
}

} // namespace rollcall::gateway
