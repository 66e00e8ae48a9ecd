#include "gateway/peers/relay.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

namespace {

constexpr std::size_t message_overhead = 256; // an upper bound
constexpr std::size_t max_batch_bytes = std::size_t{128} * 1024;
/// Far below `max_dispatch_backlog`, and below what a receiver queues for a dozen senders.
constexpr std::size_t max_bytes_in_flight = std::size_t{1024} * 1024;
/// A message between gateways costs as much as a thousand events in it. So after a burst of this
/// many messages, they are sent at these intervals, unless they are large.
constexpr int batch_burst = 10;
constexpr millis batch_interval{10}, batch_interval_without_listeners{100};

} // namespace

relay::relay(context& e, relay_targets local)
    : context_(e), local_(std::move(local)), batch_timer_(e.timers) {}

bool relay::fits(std::string_view topic, std::string_view tail, std::size_t max_bytes) noexcept {
  return topic.size() + tail.size() + message_overhead <= max_bytes;
}

// -- publishing ------------------------------------------------------------------------

bool relay::takes_backend_events() const {
  return std::none_of(peers_.begin(), peers_.end(), [this](const auto& one) {
    const peer& x = one.second;
    if (!x.is_reachable() || x.oldest_needed() > last_) return false;
    const auto& oldest = log_[x.oldest_needed() - log_begin()];
    return end_backend_offset_ - oldest.backend_offset >= context_.capacity.backend_unacknowledged
           && context_.env.now() - std::max(x.acknowledged_at, oldest.published)
                  < timing::backend_patience;
  });
}

void relay::send_event(relay_entry what, const std::string& topic, const std::string& tail) {
  if (!fits(topic, tail, context_.env.peers().max_bytes())) {
    ++context_.count.broadcasts_dropped;
    return send_loss(topic);
  }
  publish(what, topic, tail);
}

void relay::send_disconnect(const std::string& key, confirmation_handlers to) {
  publish(relay_entry::disconnect, key, {});
  confirm_last(std::move(to));
}

void relay::send_removal(const std::string& topic, const std::string& key,
                         confirmation_handlers to) {
  publish(relay_entry::removal, topic, key);
  confirm_last(std::move(to));
}

void relay::send_ban(const ban_record& x, confirmation reply) {
  publish(relay_entry::ban, {}, msg::encode_bans({x}));
  confirm_last({std::move(reply), [](const std::vector<std::string>&) {}});
}

std::uint64_t relay::send_lease(const std::string& gateway, const std::string& description) {
  publish(relay_entry::lease, gateway, description);
  return last_;
}

bool relay::is_overdue(const std::string& gateway) const {
  const auto found = peers_.find(gateway);
  if (found == peers_.end() || !found->second.is_active()) return false;
  const auto oldest = found->second.oldest_needed();
  return oldest <= last_
         && context_.env.now() - log_[oldest - log_begin()].published >= timing::backend_patience;
}

relay::delivery relay::delivery_of(number entry_number, const std::string& gateway) const {
  const auto found = peers_.find(gateway);
  if (found == peers_.end()) return delivery::gateway_gone;
  const auto& x = found->second;
  if (x.first <= entry_number && entry_number <= x.acknowledged) return delivery::done;
  if (!x.is_active() || !x.is_listed() || x.crashed) return delivery::gateway_gone;
  return entry_number < x.first ? delivery::dropped : delivery::pending;
}

void relay::confirm_last(confirmation_handlers to) {
  const auto deadline = context_.env.now() + timing::confirmation_timeout;
  if (!first_deadline_) first_deadline_ = deadline;
  waiters_.open(last_, waiter{last_, deadline, std::move(to)});
  notify_waiters();
}

void relay::publish(relay_entry what, std::string_view subject, std::string_view text) {
  const auto now = context_.env.now();
  last_published_ = now + context_.env.frozen_time();
  if (peers_.empty() && log_.empty() && !is_starting()) {
    ++last_;
    return;
  }
  auto bytes = msg::encode_entry({static_cast<char>(what), subject, text});
  const auto size = bytes.size();
  log_.push_back({std::move(bytes), end_offset_, end_backend_offset_, now, last_published_});
  ++last_;
  end_offset_ += size;
  if (what == relay_entry::backend_event)
    end_backend_offset_ += size;
  else if (what != relay_entry::client_event && what != relay_entry::lost_event)
    last_urgent_ = last_;
  while (end_offset_ - log_.front().offset > context_.capacity.relay_log && log_.size() > 1) {
    for (auto& [name, x] : peers_)
      if (x.is_active()) skip_to(x, log_begin() + 1);
    drop_oldest();
  }
  schedule_flush();
}

// All that is published in one turn of the event loop travels in one message.
void relay::schedule_flush() {
  if (flush_due_) return;
  context_.env.post([this] {
    flush_due_ = false;
    flush();
  });
  flush_due_ = true;
}

void relay::flush() {
  for (auto& [name, x] : peers_) send_pending(name, x);
  trim_log();
}

instant relay::next_batch(const peer& x) noexcept {
  return x.batches_until
         - batch_burst * (x.listens ? batch_interval : batch_interval_without_listeners);
}

std::uint64_t relay::offset_of(number n) const noexcept {
  return n > last_ ? end_offset_ : log_[n - log_begin()].offset;
}

void relay::send_pending(const std::string& name, peer& x) {
  if (!x.is_reachable()) return;
  while (x.sent < last_) {
    const auto next = std::max(x.sent + 1, x.oldest_needed());
    if (offset_of(next) - offset_of(x.oldest_needed()) >= max_bytes_in_flight) break;
    const bool can_wait = next > last_urgent_ && !context_.stopping
                          && end_offset_ - offset_of(next) < max_batch_bytes / 2;
    if (const auto due = next_batch(x); can_wait && context_.env.now() < due) {
      if (!batch_timer_.pending() || due < batch_timer_.due())
        batch_timer_.set(due, [this] { flush(); });
      break;
    }
    send_batch(name, x);
  }
}

void relay::send_batch(const std::string& name, peer& x) {
  const auto now = context_.env.now();
  const auto limit = std::min(max_batch_bytes, context_.env.peers().max_bytes() / 2);
  msg::events out{std::max(x.sent + 1, x.oldest_needed()), x.oldest_needed(),
                  std::chrono::duration_cast<millis>(context_.real_now() - x.skipped_at)};
  auto next = out.first;
  for (; next <= last_; ++next) {
    const auto& bytes = log_[next - log_begin()].bytes;
    if (!out.entries.empty() && out.entries.size() + bytes.size() > limit) break;
    out.entries += bytes;
  }
  if (x.sent <= x.acknowledged) x.resend_at = now + x.resend_delay;
  x.sent = next - 1;
  const auto interval = x.listens ? batch_interval : batch_interval_without_listeners;
  x.batches_until =
      std::min(std::max(x.batches_until, now) + interval, now + (batch_burst + 1) * interval);
  msg::send(context_, name, std::move(out));
  waiters_.schedule_round();
}

void relay::on_ack(const std::string& from, peer& x, const msg::ack& ack) {
  x.silent_since.reset();
  if (ack.delivered == x.acknowledged || ack.delivered > x.owes_ack_after) x.owes_ack_after.reset();
  if (ack.delivered <= x.acknowledged || ack.delivered > last_) return;
  x.acknowledged = ack.delivered;
  x.acknowledged_at = context_.env.now();
  if (std::exchange(x.listens, ack.listens) != ack.listens) x.batches_until = {};
  x.sent = std::max(x.sent, x.acknowledged);
  x.resend_delay = timing::first_resend_delay;
  x.resend_at = context_.env.now() + x.resend_delay;
  send_pending(from, x);
  // An acknowledgment of entries may have left before `confirm_links` asked for one.
  if (x.owes_ack_after && x.acknowledged == last_) send_batch(from, x);
  trim_log();
  notify_waiters();
}

void relay::on_link_lost(const std::string& node) {
  for (auto& [name, x] : peers_) {
    if (x.node != node) continue;
    x.linked = false;
    if (x.is_up()) local_.gateway_gone(name, false);
  }
}

void relay::resend_to(const std::string& node) {
  for (auto& [name, x] : peers_) {
    if (x.node != node) continue;
    x.linked = true;
    x.sent = x.acknowledged;
    send_pending(name, x);
  }
}

void relay::skip_to(peer& x, number first) {
  if (first <= x.oldest_needed()) return;
  context_.count.broadcasts_dropped += first - x.oldest_needed();
  x.skipped_at = log_[first - 1 - log_begin()].real_time;
  x.first = first;
}

void relay::trim_log() {
  auto needed = last_ + 1;
  for (const auto& [name, x] : peers_)
    if (x.is_active()) needed = std::min(needed, x.oldest_needed());
  const auto kept_since =
      is_starting() ? context_.env.now() - timing::peer_timeout : instant::max();
  while (log_begin() < needed && log_.front().published < kept_since) drop_oldest();
}

void relay::drop_oldest() {
  last_dropped_ = log_.front().real_time;
  log_.pop_front();
}

bool relay::delays_reply(const waiter& w) const {
  const auto now = context_.env.now();
  if (now >= w.deadline) return false;
  // Without a node to name, an early reply would pass for a confirmation.
  if (expects_gateways() && (now < first_deadline_ || unmet_nodes().empty())) return true;
  return std::ranges::any_of(peers_, [&](const auto& one) {
    const peer& x = one.second;
    return x.may_yet_confirm(w.entry)
           && now - x.silent_since.value_or(now) < timing::confirmation_timeout;
  });
}

bool relay::delays_conclusion(const waiter& w) const {
  const auto may_confirm = [&](const auto& one) { return one.second.may_yet_confirm(w.entry); };
  return context_.env.now() < w.deadline
         && (expects_gateways() || std::ranges::any_of(peers_, may_confirm));
}

std::vector<std::string> relay::unconfirmed_nodes(const waiter& w) const {
  auto nodes = unmet_nodes();
  for (const auto& [name, x] : peers_)
    if (x.lacks(w.entry)) nodes.push_back(x.node);
  return nodes;
}

void relay::notify_waiters() {
  if (waiters_.empty()) return;
  for (auto& [name, x] : peers_)
    if (!x.silent_since && x.may_yet_confirm(waiters_.all().rbegin()->first))
      x.silent_since = context_.env.now();
  while (!waiters_.empty() && !delays_conclusion(waiters_.begin()->second)) {
    const auto& oldest = waiters_.begin()->second;
    const auto nodes = unconfirmed_nodes(oldest);
    const auto to = std::move(waiters_.take(oldest.entry).mapped().handlers);
    to.conclude(nodes);
    if (to.reply) to.reply(nodes);
  }
  while (auto* next = waiters_.find_after(replied_)) {
    if (delays_reply(*next)) break;
    const auto nodes = unconfirmed_nodes(*next);
    replied_ = next->entry;
    std::exchange(next->handlers.reply, nullptr)(nodes);
  }
}

std::vector<std::string> relay::reachable() const {
  std::vector<std::string> linked, unlinked;
  for (const auto& [name, x] : peers_)
    if (x.is_reachable()) (x.linked ? linked : unlinked).push_back(name);
  return linked.empty() ? unlinked : linked;
}

std::vector<std::string> relay::introduced() const {
  std::vector<std::string> names;
  for (const auto& [name, x] : peers_)
    if (x.is_introduced()) names.push_back(name);
  return names;
}

bool relay::is_linked(const std::string& gateway) const {
  const auto found = peers_.find(gateway);
  return found != peers_.end() && found->second.is_reachable() && found->second.linked;
}

bool relay::has_exited(const std::string& gateway) const {
  const auto found = peers_.find(gateway);
  return found != peers_.end() && found->second.has_exited();
}

bool relay::has_unconfirmed() const {
  if (!log_.empty() && expects_gateways()) return true;
  return std::any_of(peers_.begin(), peers_.end(), [&](const auto& one) {
    const peer& x = one.second;
    if (x.is_introduced()) return x.linked;
    return x.is_reachable() && (x.oldest_needed() <= last_ || (x.owes_ack_after && x.linked));
  });
}

void relay::confirm_links() {
  for (auto& [name, x] : peers_) {
    if (!x.is_reachable()) continue;
    x.owes_ack_after = x.sent;
    send_batch(name, x);
  }
}

void relay::say_bye() {
  for (auto& [n, x] : waiters_) x.deadline = context_.env.now();
  notify_waiters();
  for (const auto& [name, x] : peers_)
    if (x.is_up()) msg::send(context_, name, msg::bye{last_});
}

// -- receiving -------------------------------------------------------------------------

bool relay::on_message(const std::string& from, const msg::any& m) {
  if (const auto* other = std::get_if<msg::introduction>(&m)) {
    on_introduction(*other);
    return true;
  }
  const auto* events = std::get_if<msg::events>(&m);
  const auto* ack = std::get_if<msg::ack>(&m);
  const auto* bye = std::get_if<msg::bye>(&m);
  if (events == nullptr && ack == nullptr && bye == nullptr) return false;
  auto& x = peers_[from];
  x.last_seen = context_.env.now();
  if (events != nullptr) {
    on_events(from, x, *events);
  } else if (ack != nullptr) {
    on_ack(from, x, *ack);
  } else {
    if ((x.inbox ? x.inbox->received() : 0) < bye->last) local_.topics.report_gap(x.last_seen);
    local_.gateway_gone(from, true);
    x.phase = peer_phase::stopped;
    x.expected = false;
    trim_log();
    notify_waiters();
  }
  if (!x.is_up()) waiters_.schedule_round();
  local_.resume_backend();
  return true;
}

void relay::on_events(const std::string& from, peer& x, const msg::events& m) {
  x.expected = !x.has_stopped();
  if (!x.inbox) x.inbox = std::make_shared<relay_inbox>(context_, local_, from);
  auto& inbox = *x.inbox;
  if (m.oldest > inbox.received() + 1) {
    local_.topics.report_gap(context_.time_of(m.age));
    inbox.skip_to(m.oldest);
  }
  // After a lost message, later ones are ignored until the sender repeats it.
  std::string_view rest = m.entries;
  for (auto n = m.first; n <= inbox.received() + 1; ++n) {
    const auto next = msg::take_entry(rest);
    if (!next) break;
    const auto what = static_cast<relay_entry>(next->kind);
    if (n > inbox.received() && !inbox.take(what, std::string{next->subject}, next->text)) break;
  }
  inbox.acknowledge();
}

// -- peers -----------------------------------------------------------------------------

void relay::on_start_progress(start_stage stage, std::vector<std::string> nodes) {
  if (!is_starting()) return;
  stage_ = stage;
  start_nodes_ = is_starting() ? std::move(nodes) : std::vector<std::string>{};
  trim_log();
  notify_waiters();
}

std::vector<std::string> relay::unmet_nodes() const {
  auto nodes = start_nodes_;
  for (const auto& [name, x] : peers_)
    if (x.is_active()) std::erase(nodes, x.node);
  return nodes;
}

void relay::activate(peer& x, peer_phase next) {
  const bool was_active = x.is_active(), was_new = x.is_new();
  x.phase = next;
  if (was_active) return;
  x.silent_since.reset();
  x.first = last_ + 1;
  if (was_new && !waiters_.empty()) x.first = std::max(waiters_.begin()->first, log_begin());
  if (is_starting()) x.first = log_begin();
  x.skipped_at = x.first > last_         ? last_published_
                 : x.first > log_begin() ? log_[x.first - 1 - log_begin()].real_time
                                         : last_dropped_;
}

void relay::give_up(peer& x) {
  x.phase = x.is_new() ? peer_phase::unmet : peer_phase::given_up;
  skip_to(x, last_ + 1);
}

void relay::introduce(const peer_gateway& newcomer,
                      const std::map<std::string, peer_gateway>& listed) {
  const auto tell = [this](const peer_gateway& to, const peer_gateway& of) {
    if (!of.open) msg::send(context_, to.name, msg::introduction{of.name, of.node, of.incarnation});
  };
  for (const auto& [name, other] : listed) {
    if (name == newcomer.name || !is_linked(name)) continue;
    tell(other, newcomer);
    tell(newcomer, other);
  }
}

void relay::on_introduction(const msg::introduction& m) {
  auto& x = peers_[m.gateway];
  if (x.phase != peer_phase::unmet) return;
  x.node = m.node;
  x.incarnation = std::max(x.incarnation, m.of_node);
  x.last_seen = context_.env.now();
  activate(x, peer_phase::introduced);
  on_peers_changed(); // Its successor may be listed already.
}

void relay::on_peers_changed() {
  const auto now = context_.env.now();
  std::map<std::string, peer_gateway> listed;
  std::map<std::string, incarnation> newest; // by node
  for (auto& x : context_.env.peers().all()) {
    newest[x.node] = std::max(newest[x.node], x.incarnation);
    auto& known = peers_[x.name];
    known.node = x.node;
    if (x.incarnation > known.incarnation) {
      known.incarnation = x.incarnation;
      known.crashed = false; // Only its tracker has restarted.
    }
    listed[x.name] = x;
  }
  for (auto& [name, x] : peers_) {
    const auto found = listed.find(name);
    const bool was_up = x.is_up(), was_listed = x.is_listed(), was_new = x.is_new();
    x.crashed = x.crashed || x.incarnation < newest[x.node];
    if (found == listed.end())
      x.status = peer_status::unlisted;
    else
      x.status = found->second.up && !x.crashed ? peer_status::up : peer_status::down;
    // Its presence may arrive together with that of its successor. Its events are then lost.
    const bool seen_too_late =
        x.crashed && was_new && !was_listed && x.is_listed() && found->second.up;
    if (seen_too_late) x.expected = true;
    if (was_up || x.is_up() || seen_too_late) x.last_seen = now;
    if (was_up && !x.is_up() && x.linked) local_.gateway_gone(name, false);
    if (!x.is_up() || was_up || x.has_stopped()) continue;
    x.expected = true;
    activate(x, peer_phase::served);
    x.sent = x.acknowledged;
    x.resend_delay = timing::first_resend_delay;
    send_pending(name, x);
    if (!was_new) continue;
    // After the log, so that no removal overtakes the events before it.
    local_.new_gateway(name);
    introduce(found->second, listed);
  }
  notify_waiters();
  local_.resume_backend();
  waiters_.schedule_round();
  local_.peers_changed();
}

void relay::tick() {
  const auto now = context_.env.now();
  bool waits = false, remembers = false;
  for (auto& [name, x] : peers_) {
    if (!x.is_up() && now - x.last_seen >= timing::peer_timeout) {
      if (x.is_active()) give_up(x);
      if (std::exchange(x.expected, false)) local_.topics.report_gap(now);
    }
    if (x.is_reachable() && x.acknowledged < last_ && now >= x.resend_at) {
      x.resend_delay = std::min(2 * x.resend_delay, timing::max_resend_delay);
      x.sent = x.acknowledged;
      send_pending(name, x);
    }
    waits = waits
            || (x.is_up() ? x.is_active() && x.acknowledged < last_ : x.is_active() || x.expected);
    remembers = remembers || !x.is_listed();
  }
  std::erase_if(peers_, [&](const auto& x) {
    return !x.second.is_listed() && now - x.second.last_seen >= timing::peer_memory;
  });
  trim_log();
  notify_waiters();
  local_.resume_backend();
  if (waits)
    waiters_.schedule_round();
  else if (remembers)
    waiters_.schedule_round(timing::peer_memory);
}

} // namespace rollcall::gateway
