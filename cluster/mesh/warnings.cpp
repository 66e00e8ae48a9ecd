// Warnings about configurations that work, but probably not as intended. Each is reported
// once, on the nodes that it concerns, and shown with the peer.
#include "cluster/mesh/membership.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::cluster::mesh {

namespace {

constexpr millis verify_after{1000};
constexpr unsigned verify_times = 3; ///< in vain, before it is reported
constexpr unsigned most_doublings = 8; ///< of the time between two checks
/// Part of the complaint that takes back the one before. Earlier releases log it.
constexpr std::string_view found_again = " finds this node again at ";
/// The end of the complaint by which a node takes the blame for a lost link. Releases before 0.10
/// log it. It is part of the protocol.
constexpr std::string_view paused_marker = " lost its previous link because its process was paused";

std::string text_of(const hello::tracker& t) {
  return "broadcast " + std::to_string(t.broadcast_period.count()) + " ms, down "
         + std::to_string(t.down_period.count()) + " ms, permdown "
         + std::to_string(t.permdown_period.count()) + " ms";
}

} // namespace

/// Shows the fault with the peer until it is corrected.
void membership::warn(peer& about, fault what, std::string message) {
  about.faults[what] = message;
  if (out_.is_news("fault " + message, {}, now_)) emit(warning{std::move(message)});
}

std::string membership::describe_failing_path(const peer& x) const {
  return "the direct link to " + printable(x.name, 64) + " keeps failing soon after it connects"
         + (x.path.saw_silence()
                ? ", most likely because the network drops large packets: check the MTU of tunnels "
                  "and overlay networks between the two nodes, or raise link-timeout if the path is "
                  "congested"
                : ", because its connections are closed: read the log of that node, and check "
                  "firewalls and proxies between the two nodes")
         + (options_.passages ? "; a third node relays the link if it can" : "");
}

/// A crash or a pause of the peer ends a link just as a bad path does. So the warning waits until
/// the same process has reconnected, and has had the time to report a pause.
void membership::blame_paths() {
  for (auto& [channel, x] : links_) {
    if (x.blame_path_at > now_) continue;
    x.blame_path_at = instant::max();
    blame_path(book_.all().at(x.peer));
  }
}

void membership::blame_path(peer& x) {
  x.path.blame();
  if (x.path.is_blamed() && out_.is_news("path " + x.name, {}, now_))
    emit(warning{describe_failing_path(x)});
}

void membership::report_pause(channel_id channel) {
  emit(send{channel, pack(packet_kind::complaint,
                          printable(options_.node, 64) + std::string{paused_marker})});
}

/// False while one of the nodes has not started a tracker yet.
bool membership::shares_no_tracker(const std::vector<hello::tracker>& theirs) const {
  return !theirs.empty() && theirs.size() < max_hello_trackers && !trackers_.empty()
         && std::find_first_of(theirs.begin(), theirs.end(), trackers_.begin(), trackers_.end(),
                               [](const auto& a, const auto& b) { return a.name == b.name; })
                == theirs.end();
}

/// Two nodes without a tracker of the same name do not see each other's presences.
void membership::compare_trackers(peer& p, const std::vector<hello::tracker>& theirs) {
  p.faults.erase(fault::periods);
  for (const auto& x : theirs)
    for (const auto& ours : trackers_) {
      if (x.name != ours.name) continue;
      if (text_of(x) != text_of(ours))
        warn(p, fault::periods,
             "tracker " + printable(ours.name, 64) + " has other periods on "
                 + printable(p.name, 64) + " (" + text_of(x) + ") than on " + options_.node + " ("
                 + text_of(ours) + "): set the same periods on all nodes");
    }
  if (!shares_no_tracker(theirs))
    p.faults.erase(fault::tracker_names);
  else
    warn(p, fault::tracker_names,
         printable(p.name, 64) + " runs tracker " + printable(theirs.front().name, 64) + ", "
             + options_.node + " runs " + printable(trackers_.front().name, 64)
             + ", and none has the same name, so neither sees the other's presences; use the same "
               "tracker name on all nodes");
}

/// If two nodes advertise one address, other nodes reach one or the other by chance.
void membership::compare_address(peer& p, const std::string& theirs) {
  if (theirs.empty() || theirs != options_.address)
    p.faults.erase(fault::same_address);
  else
    warn(p, fault::same_address,
         printable(p.name, 64) + " and " + options_.node + " both advertise " + printable(theirs)
             + ": give each node its own address to advertise");
}

/// The same for nodes that we know from others only: we cannot connect to them, since they
/// advertise our own address.
void membership::compare_members(const hello& x) {
  if (options_.address.empty()) return;
  for (const auto& m : x.members) {
    if (m.name == options_.node || m.name.empty()) continue;
    auto* p = book_.find(m.name);
    if (m.address == options_.address) {
      if (p == nullptr && !book_.full()) p = book_.add(m.name, now_);
      if (p == nullptr || p->link != 0) continue;
      p->heard_of = now_;
      p->told_address = m.address;
      p->contact = contact_state::unreachable;
      p->reason = "it advertises our own address";
    }
    if (p != nullptr && p->link == 0) compare_address(*p, m.address);
  }
}

// -- checks of advertised addresses --------------------------------------------

/// While a link is up its node is not dialed. Without this check, a wrong advertised
/// address would be noticed only after the link is lost.
void membership::start_verifying() {
  for (auto& [channel, x] : links_) {
    if (x.verify_at > now_ || x.verify != 0) continue;
    const auto told = parse_address(book_.find(x.peer)->told_address);
    x.verify_at = instant::max();
    if (told.problem) continue;
    auto where = told.value;
    if (!is_numeric(where.host)) {
      const auto& entry = book_.names[where];
      if (entry.addresses.empty()) {
        if (entry.asked == 0 && entry.ask_at <= now_) ask(where, true);
        if (entry.reason.empty())
          x.verify_at = now_ + verify_after; // the look-up is in progress
        else
          not_there(channel, x, entry.reason);
        continue;
      }
      where = entry.addresses.front();
    }
    if (free_slots()[static_cast<std::size_t>(dial_class::hearsay)] == 0) {
      x.verify_at = now_ + verify_after;
      continue;
    }
    x.verify = ++dials_.last_id;
    x.verified = where;
    emit(verify{x.verify, where});
  }
}

void membership::on_verified(const verified& e) {
  for (auto& [channel, x] : links_) {
    if (x.verify != e.verify || e.verify == 0) continue;
    x.verify = 0;
    auto& found = *book_.find(x.peer);
    if (e.node == found.name) {
      x.reached = x.verified;
      x.verify_failed = 0;
      if (found.faults.erase(fault::not_there) != 0)
        emit(send{channel, pack(packet_kind::complaint, printable(options_.node, 64)
                                                            + std::string{found_again}
                                                            + found.told_address)});
      relays_.on_address_verified(context(), channel);
      return;
    }
    not_there(channel, x,
              e.node.empty() ? printable(e.reason) : "that address belongs to " + printable(e.node, 64));
    return;
  }
}

/// Once the fault is reported, it is seen whether the address works later.
void membership::not_there(channel_id channel, link& x, const std::string& why) {
  ++x.verify_failed;
  x.verify_at = now_ + (1u << std::min(x.verify_failed, most_doublings)) * verify_after;
  if (x.verify_failed != verify_times) return;
  auto& p = *book_.find(x.peer);
  warn(p, fault::not_there,
       printable(p.name, 64) + " advertises " + p.told_address + ", where " + options_.node
           + " does not find it (" + why + "): advertise an address that other nodes can dial");
  emit(send{channel, pack(packet_kind::complaint,
                          printable(options_.node, 64) + " does not find this node at "
                              + p.told_address + ", which it advertises (" + why
                              + "): advertise an address that other nodes can dial")});
}

/// A peer reports a problem with our configuration.
void membership::on_complaint(channel_id channel, std::string_view text) {
  const auto name = std::string{node_of(channel)};
  auto message = printable(text);
  auto& sender = *book_.find(name);
  if (message.ends_with(paused_marker)) {
    sender.path.excuse_failure();
    if (!sender.path.is_failing()) sender.no_dial_before = now_;
    return;
  }
  auto& faults = sender.faults;
  if (message.find(found_again) != std::string::npos) {
    faults.erase(fault::ours);
    return;
  }
  faults[fault::ours] = message;
  // Limited by peer, not by text: a peer may send many different texts.
  if (out_.is_news("complaint of " + name, {}, now_)) emit(warning{std::move(message)});
}

} // namespace rollcall::cluster::mesh
