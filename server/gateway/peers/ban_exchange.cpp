#include "gateway/peers/ban_exchange.hpp"

#include "json/names.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

std::optional<ban_file::contents> ban_exchange::read_file(std::istream& file, std::string_view path,
                                                          std::string_view only_tracker) {
  const auto now = context_.env.wall_time();
  const auto merge = [&](ban_record x) { context_.bans.merge(std::move(x), now); };
  auto contents = ban_file::read(file, merge, only_tracker);
  context_.bans.sweep(now, millis{0}); // What it forgets is not copied into the gateway's file.
  if (contents && contents->damaged_lines != 0)
    context_.warn(ban_file::describe_damage(*contents, path));
  has_announced_ = !context_.bans.empty();
  return contents;
}

bool ban_exchange::restore(std::istream& file, std::string_view path, std::string_view tracker) {
  const auto contents = read_file(file, path, tracker);
  if (!contents) return false;
  const auto now = context_.env.wall_time();
  if (std::ranges::any_of(contents->skipped, [now](const auto& x) { return x.first > now; }))
    context_.warn("the gateway starts without the bans of another tracker in " + std::string{path}
                  + ": if you have renamed the tracker, repeat them");
  store_.on_restored(*contents);
  on_list_changed();
  return true;
}

bool ban_exchange::adopt(std::istream& file, std::string_view path, std::string_view tracker) {
  const bool is_read = read_file(file, path, tracker).has_value();
  on_list_changed();
  return is_read;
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
  const auto id = msg::encode_bans({record});
  expired_at_.try_emplace(id);
  others_.send_ban(record, [this, id, is_stored, result](const auto& silent) {
    std::set<std::string> nodes{silent.begin(), silent.end()};
    if (!is_stored) nodes.insert(context_.env.presences().node_name());
    for (const auto& node : nodes)
      context_.warn("the gateway of node " + node
                    + " has not confirmed a change of the bans: check its link");
    if (auto expired = expired_at_.extract(id)) nodes.merge(expired.mapped());
    if (!nodes.empty()) ++context_.count.disconnects_unconfirmed;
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
  if (context_.is_banned(x.topic, x.key)) enforce_on_all_spellings(x.topic, x.key);
  return true;
}

void ban_exchange::take_new(const std::string& gateway, const ban_record& x) {
  take(x);
  if (x.is_lift() || x.until > context_.env.wall_time()) return;
  context_.warn_once("a ban from another gateway had expired when it arrived, so this gateway "
                     "does not enforce it: synchronize the clocks of the hosts (NTP), or ban for "
                     "a longer time");
  msg::send(context_, gateway, msg::ban_expired{context_.env.presences().node_name(), x});
}

void ban_exchange::on_expired(const msg::ban_expired& m) {
  const auto found = expired_at_.find(msg::encode_bans({m.what}));
  if (found == expired_at_.end() || m.what.until <= context_.env.wall_time()) return;
  found->second.insert(m.node);
  context_.warn("the gateway of node " + m.node
                + " does not enforce a new ban, which has expired by its clock: synchronize the "
                  "clocks of the hosts (NTP), and repeat the ban");
}

void ban_exchange::enforce_on_all_spellings(const std::string& topic, const std::string& key) {
  for (const auto& one_topic : names_spelled_as(topic))
    for (const auto& one_key : names_spelled_as(key)) enforce_(one_topic, one_key);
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
  if (has_some && !clock_check_.pending())
    clock_check_.set(context_.env.now() + timing::ban_clock_check, [this] { check_clock(); });
}

void ban_exchange::check_clock() {
  const auto now = context_.env.now();
  clock_check_.set(now + timing::ban_clock_check, [this] { check_clock(); });
  if (now < next_sweep_ && !context_.bans.has_clock_gone_back(context_.env.wall_time())) return;
  next_sweep_ = now + timing::ban_sweep;
  sweep();
  if (context_.bans.empty()) clock_check_.cancel();
}

void ban_exchange::sweep() {
  const auto revision = context_.bans.revision();
  const auto uptime = std::chrono::floor<millis>(context_.env.now() - context_.started);
  std::unique_lock lock{list_mutex_};
  const auto in_force_again = context_.bans.sweep(context_.env.wall_time(), uptime);
  lock.unlock();
  on_list_changed();
  if (context_.bans.revision() != revision) schedule_round();
  if (in_force_again.empty()) return;
  context_.warn(fmt::format("the clock has gone back, so bans that looked expired apply again "
                            "({} of them): synchronize the clock of this host (NTP)",
                            in_force_again.size()));
  for (const auto& [key, topic] : in_force_again) enforce_on_all_spellings(topic, key);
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
  if (const auto* expired = std::get_if<msg::ban_expired>(&m)) {
    on_expired(*expired);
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
