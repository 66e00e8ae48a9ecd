#include "gateway/peers/ban_exchange.hpp"

#include "json/names.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

bool ban_exchange::restore(std::istream& file) {
  const auto contents = ban_file::read(file, context_.bans, context_.env.wall_time());
  if (!contents) return false;
  store_.on_restored(*contents);
  has_announced_ = !context_.bans.empty();
  on_list_changed();
  return true;
}

void ban_exchange::submit(const std::string& topic, const std::string& key, millis ttl,
                          confirmation done) {
  const auto record = context_.bans.successor(topic, key, ttl, context_.env.wall_time());
  const bool is_stored = take(record), is_kept = context_.bans.has_record(topic, key);
  if (is_stored && !is_kept)
    context_.report_overload("it has no room to save the lift of a ban that it does not know, so "
                             "that ban may still arrive: lift only bans that exist");
  struct outcome {
    confirmation done;
    std::optional<std::vector<std::string>> unconfirmed{};
    std::optional<bool> is_saved{};

    void report_if_complete() const {
      if (done && unconfirmed && is_saved) done(*unconfirmed, !*is_saved);
    }
  };
  const auto result = std::make_shared<outcome>(outcome{std::move(done)});
  store_.await([result, is_kept](bool is_saved) {
    result->is_saved = is_saved && is_kept;
    result->report_if_complete();
  });
  others_.send_ban(record, [this, is_stored, result](const auto& silent) {
    std::set<std::string> nodes{silent.begin(), silent.end()};
    if (!is_stored) nodes.insert(context_.env.presences().node_name());
    if (!nodes.empty()) ++context_.count.disconnects_unconfirmed;
    for (const auto& node : nodes)
      context_.warn("the gateway of node " + node
                    + " has not confirmed a change of the bans: check its link");
    result->unconfirmed.emplace(nodes.begin(), nodes.end());
    result->report_if_complete();
  });
}

bool ban_exchange::take(const ban_record& x) {
  std::unique_lock lock{list_mutex_};
  const auto result = context_.bans.merge(x, context_.env.wall_time());
  lock.unlock();
  if (result == ban_list::merge_result::no_room)
    context_.report_overload("it has no room for more bans, so it does not enforce the newest ones "
                             "until others expire: ban fewer users, or for a shorter time");
  if (result != ban_list::merge_result::changed) return result == ban_list::merge_result::ignored;
  on_list_changed();
  schedule_round();
  if (!context_.is_banned(x.topic, x.key)) return true;
  for (const auto& topic : names_spelled_as(x.topic))
    for (const auto& key : names_spelled_as(x.key)) enforce_(topic, key);
  return true;
}

std::string ban_exchange::lack_of_room(const std::string& topic, const std::string& key) const {
  const std::lock_guard lock{list_mutex_};
  const auto& all = context_.bans;
  if (!all.is_full() || all.has_record(topic, key)) return {};
  return fmt::format(
      "the gateway has no room for more bans, and {} % of the room is taken by "
      "lifted bans, which count until they would have ended: wait until some have expired",
      100 * all.memory_of_lifts() / all.memory());
}

void ban_exchange::on_list_changed() {
  store_.write();
  const bool has_some = !context_.bans.empty();
  if (std::exchange(has_announced_, has_some) != has_some)
    context_.env.peers().announce_bans(has_some);
  if (!has_some || sweep_.pending()) return;
  sweep_.set(context_.env.now() + timing::ban_sweep, [this] {
    {
      const std::lock_guard lock{list_mutex_};
      context_.bans.sweep(context_.env.wall_time());
    }
    on_list_changed();
  });
}

void ban_exchange::schedule_round() {
  if (!round_.pending()) round_.set(context_.env.now() + timing::ban_round, [this] { review(); });
}

void ban_exchange::review() {
  if (context_.bans.revision() == 0) return;
  std::map<std::string, peer> listed;
  for (const auto& x : context_.env.peers().all()) {
    if (others_.has_exited(x.name)) continue;
    auto& known = listed[x.name] = peers_[x.name];
    if (!x.up || known.acknowledged == context_.bans.revision()) continue;
    schedule_round();
    if (known.resend_at <= context_.env.now()) send_changes(x.name, known);
  }
  peers_ = std::move(listed);
}

void ban_exchange::send_changes(const std::string& gateway, peer& x) {
  constexpr std::size_t max_batch = 512 * load_limits::kib; // Merging it takes a few milliseconds.
  const auto max_bytes = std::min(max_batch, context_.env.peers().max_bytes());
  x.resend_at = context_.env.now() + timing::ban_round;
  msg::send(context_, gateway, context_.bans.changes_after(x.acknowledged, max_bytes));
}

bool ban_exchange::on_message(const std::string& from, const msg::any& m) {
  if (const auto* changes = std::get_if<msg::ban_changes>(&m)) {
    on_changes(from, *changes);
    return true;
  }
  const auto* ack = std::get_if<msg::ban_ack>(&m);
  if (ack == nullptr) return false;
  const auto found = peers_.find(from);
  const auto latest = context_.bans.revision();
  if (found == peers_.end() || ack->revision <= found->second.acknowledged
      || ack->revision > latest)
    return true;
  found->second = {ack->revision, {}};
  if (ack->revision < latest) send_changes(from, found->second);
  return true;
}

void ban_exchange::on_changes(const std::string& from, const msg::ban_changes& m) {
  bool has_all = true;
  for (const auto& x : m.records) has_all = take(x) && has_all;
  if (!has_all) return; // The sender repeats them until there is room.
  if (!context_.caught_up && !complete_.contains(from)) {
    auto& received = received_[from];
    if (m.revision > received) last_progress_ = context_.env.now();
    received = std::max(received, m.revision);
    if (m.is_last) complete_.insert(from);
  }
  msg::send(context_, from, msg::ban_ack{m.revision});
}

bool ban_exchange::owes_bans(const peer_gateway& x) const {
  return x.up && x.has_bans && !complete_.contains(x.name) && !others_.has_exited(x.name);
}

bool ban_exchange::has_bans_of_ready_peer() const {
  const auto all = context_.env.peers().all();
  const auto is_ready = [this](const peer_gateway& x) {
    return x.up && x.open && !others_.has_exited(x.name);
  };
  return std::ranges::any_of(all, is_ready)
         && std::ranges::none_of(all, [this](const auto& x) { return owes_bans(x); });
}

bool ban_exchange::awaits_peers() {
  if (has_given_up_) return false;
  const auto all = context_.env.peers().all();
  const auto missing = std::ranges::find_if(all, [this](const auto& x) { return owes_bans(x); });
  if (missing == all.end()) return false;
  const auto now = context_.env.now();
  if (!waits_since_) waits_since_ = last_progress_ = now;
  has_given_up_ =
      now >= last_progress_ + timing::max_ban_wait || now >= *waits_since_ + timing::meeting_time;
  if (has_given_up_)
    context_.warn("the gateway of node " + missing->node
                  + " has not sent its bans, so this gateway may admit banned users until they "
                    "arrive: check whether that node hangs");
  return !has_given_up_;
}

bool ban_exchange::has_unacknowledged() const {
  return std::ranges::any_of(peers_, [this](const auto& x) {
    return x.second.acknowledged < context_.bans.revision() && others_.is_linked(x.first);
  });
}

} // namespace rollcall::gateway
