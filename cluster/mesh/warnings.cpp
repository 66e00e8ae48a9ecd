#include "cluster/mesh/warnings.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::cluster::mesh {

namespace {

constexpr millis verify_after{1000};
constexpr unsigned verify_times = 3; ///< in vain, before it is reported
constexpr unsigned most_doublings = 8; ///< of the time between two checks

std::string text_of(const hello::tracker& t) {
  return "broadcast " + std::to_string(t.broadcast_period.count()) + " ms, down "
         + std::to_string(t.down_period.count()) + " ms, permdown "
         + std::to_string(t.permdown_period.count()) + " ms";
}

/// Both nodes log the message, so it names both.
refusal release_too_old(const hello& theirs, const options& ours) {
  const std::string oldest{oldest_peer_release};
  return {errc::version_mismatch,
          printable(theirs.node, 64) + " runs rollcall "
              + (theirs.release.empty() ? "before " + oldest : printable(theirs.release, 32))
              + ", which is too old for " + printable(ours.node, 64) + " with rollcall "
              + ours.release + ": upgrade all older nodes to " + oldest + " first"};
}

} // namespace

/// Makes a refusal with `name_in_use`. `has_links`: whether the life that holds the name,
/// `incumbent`, has links, as far as the refusing node knows.
refusal name_in_use(std::string_view name, incarnation incumbent, bool has_links) {
  return {errc::name_in_use,
          "another living node has the name " + printable(name, 64) + ": choose another", incumbent,
          false, has_links};
}

refusal config_checker::check(const hello& x) const {
  const auto who = printable(x.node, 64);
  if (common_version(x) == 0)
    return {errc::version_mismatch,
            "the protocol of " + who + " is version " + std::to_string(x.version_min) + " to "
                + std::to_string(x.version) + ", that of " + ctx_.config.node + " is "
                + std::to_string(wire_version_min) + " to " + std::to_string(wire_version)
                + ": upgrade the older one"};
  if (x.cluster != ctx_.config.cluster)
    return {errc::cluster_mismatch,
            who + " belongs to cluster \"" + printable(x.cluster, 64) + "\", " + ctx_.config.node
                + " to \"" + printable(ctx_.config.cluster, 64)
                + "\": give both the same cluster name, or remove the address from the seeds"};
  if (!has_supported_release(x)) return release_too_old(x, ctx_.config);
  if (x.node == ctx_.config.node) {
    if (x.inc == ctx_.config.inc)
      return {errc::none, "it is this node itself", ctx_.config.inc, true};
    return name_in_use(x.node, ctx_.config.inc, !ctx_.links.empty());
  }
  for (const auto& theirs : x.trackers)
    for (const auto& ours : ctx_.trackers)
      if (theirs.name == ours.name && theirs.pool_size != ours.pool_size)
        return {errc::pool_mismatch, "tracker " + printable(ours.name, 64) + " has pool size "
                                         + std::to_string(theirs.pool_size) + " on " + who + " and "
                                         + std::to_string(ours.pool_size) + " on "
                                         + ctx_.config.node
                                         + ": use the same pool size on all nodes"};
  return {};
}

void config_checker::link_up(channel_id channel, const peer& x, bool verifies) {
  auto& timers = timers_[channel];
  if (x.path.is_failing()) timers.blame_path_at = ctx_.now + ctx_.config.times.pause_report;
  if (verifies) timers.verify_at = ctx_.now + verify_after;
}

void config_checker::link_down(channel_id channel, peer& x, bool has_path_failed) {
  if (has_path_failed && timers_.at(channel).blame_path_at != instant::max()) blame_path(x);
  timers_.erase(channel);
}

instant config_checker::next_due() const {
  auto first = instant::max();
  for (const auto& [channel, x] : timers_) first = std::min({first, x.verify_at, x.blame_path_at});
  return first;
}

/// Shows the fault with the peer until it is corrected.
void config_checker::warn(peer& about, fault what, const std::string& message) {
  about.faults[what] = message;
  ctx_.out.report("fault " + message, warning{message}, ctx_.now);
}

std::string describe_failing_path(const options& config, const peer& x) {
  // A peer names its keepalive interval only if that is longer than the standard one.
  const std::string keepalive =
      config.times.silence < 2 * failure_times::standard_keepalive
          ? "that node's link-keepalive is too long for this node's link-timeout of "
                + std::to_string(config.times.silence.count())
                + " ms: first lower link-keepalive to half of that on all nodes. Otherwise "
          : "";
  return "the direct link to " + printable(x.name, 64) + " keeps failing soon after it connects"
         + (x.path.saw_silence()
                ? ", most likely because " + keepalive
                      + "the network drops large packets: check the MTU of tunnels and overlay "
                        "networks between the two nodes, or raise link-timeout if the path is "
                        "congested"
                : ", because its connections are closed: read the log of that node, and check "
                  "firewalls and proxies between the two nodes. If that node has a short "
                  "link-timeout, first lower link-keepalive to half of it on all nodes")
         + (config.passages ? "; a third node relays the link if it can" : "");
}

/// A crash or a pause of the peer ends a link just as a bad path does. So the warning waits until
/// the same process has reconnected, and has had the time to report a pause.
void config_checker::blame_paths() {
  for (auto& [channel, x] : timers_) {
    if (x.blame_path_at > ctx_.now) continue;
    x.blame_path_at = instant::max();
    blame_path(ctx_.peer_on(channel));
  }
}

void config_checker::blame_path(peer& x) {
  x.path.blame();
  if (x.path.is_blamed())
    ctx_.out.report("path " + x.name, warning{describe_failing_path(ctx_.config, x)}, ctx_.now);
}

/// False while one of the nodes has not started a tracker yet.
bool shares_no_tracker(const std::vector<hello::tracker>& ours,
                       const std::vector<hello::tracker>& theirs) {
  return !theirs.empty() && theirs.size() < max_hello_trackers && !ours.empty()
         && std::find_first_of(theirs.begin(), theirs.end(), ours.begin(), ours.end(),
                               [](const auto& a, const auto& b) { return a.name == b.name; })
                == theirs.end();
}

bool has_new_tracker(const std::vector<hello::tracker>& before,
                     const std::vector<hello::tracker>& after) {
  return std::ranges::any_of(after, [&](const hello::tracker& one) {
    return std::ranges::find(before, one.name, &hello::tracker::name) == before.end();
  });
}

/// Two nodes without a tracker of the same name do not see each other's presences. That is no
/// mistake if their common trackers have stopped, as in a shutdown.
void config_checker::compare_trackers(peer& p, const std::vector<hello::tracker>& theirs,
                                      bool has_new) {
  p.faults.erase(fault::periods);
  for (const auto& x : theirs)
    for (const auto& ours : ctx_.trackers) {
      if (x.name != ours.name) continue;
      if (text_of(x) != text_of(ours))
        warn(p, fault::periods,
             "tracker " + printable(ours.name, 64) + " has other periods on "
                 + printable(p.name, 64) + " (" + text_of(x) + ") than on " + ctx_.config.node
                 + " (" + text_of(ours) + "): set the same periods on all nodes");
    }
  if (!shares_no_tracker(ctx_.trackers, theirs))
    p.faults.erase(fault::tracker_names);
  else if (has_new || p.faults.contains(fault::tracker_names))
    warn(p, fault::tracker_names,
         printable(p.name, 64) + " runs tracker " + printable(theirs.front().name, 64) + ", "
             + ctx_.config.node + " runs " + printable(ctx_.trackers.front().name, 64)
             + ", and none has the same name, so neither sees the other's presences; use the same "
               "tracker name on all nodes");
}

/// If two nodes advertise one address, other nodes reach one or the other by chance.
void config_checker::compare_address(peer& p, const std::string& theirs) {
  if (theirs.empty() || theirs != ctx_.config.address)
    p.faults.erase(fault::same_address);
  else
    warn(p, fault::same_address,
         printable(p.name, 64) + " and " + ctx_.config.node + " both advertise " + printable(theirs)
             + ": give each node its own address to advertise");
}

/// The same for nodes that we know from others only: we cannot connect to them, since they
/// advertise our own address.
void config_checker::compare_members(const hello& x) {
  if (ctx_.config.address.empty()) return;
  for (const auto& m : x.members) {
    if (m.name == ctx_.config.node || m.name.empty()) continue;
    auto* p = ctx_.peers.find(m.name);
    if (m.address == ctx_.config.address) {
      if (p == nullptr && !ctx_.peers.full()) p = ctx_.peers.add(m.name, ctx_.now);
      if (p == nullptr || p->link != 0) continue;
      p->heard_of = ctx_.now;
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
void config_checker::start_verifying() {
  for (auto& [channel, x] : timers_) {
    if (x.verify_at > ctx_.now || links_.at(channel).verify != 0) continue;
    const auto told = parse_address(ctx_.peer_on(channel).told_address);
    x.verify_at = instant::max();
    if (!told) continue;
    auto where = *told;
    if (!is_numeric(where.host)) {
      const auto& entry = ctx_.peers.names[where];
      if (entry.addresses.empty()) {
        if (entry.asked == 0 && entry.ask_at <= ctx_.now) planner_.ask(where, true);
        if (entry.reason.empty() || entry.is_own_fault)
          verify_again(channel); // The look-up is in progress, or says nothing about the name.
        else
          not_there(channel, entry.reason);
        continue;
      }
      where = entry.addresses.front();
    }
    if (planner_.free_slots()[static_cast<std::size_t>(dial_class::hearsay)] == 0) {
      verify_again(channel);
      continue;
    }
    links_.at(channel).verify = ++ctx_.dials.last_id;
    x.verified = where;
    ctx_.out.emit(verify{ctx_.dials.last_id, where});
  }
}

void config_checker::on_verified(const verified& e) {
  for (auto& [channel, x] : links_) {
    if (x.verify != e.verify || e.verify == 0) continue;
    x.verify = 0;
    if (e.is_own_fault) return verify_again(channel);
    auto& found = ctx_.peer_on(channel);
    if (e.node == found.name) {
      x.reached = timers_.at(channel).verified;
      x.verify_failed = 0;
      if (found.faults.erase(fault::not_there) != 0)
        ctx_.out.emit(send{channel, pack_retraction(ctx_.config.node, found.told_address)});
      relays_.on_address_verified(ctx_, channel);
      return;
    }
    not_there(channel, e.node.empty() ? printable(e.reason)
                                      : "that address belongs to " + printable(e.node, 64));
    return;
  }
}

void config_checker::verify_again(channel_id channel) {
  timers_.at(channel).verify_at = ctx_.now + verify_after;
}

/// Once the fault is reported, it is seen whether the address works later.
void config_checker::not_there(channel_id channel, const std::string& why) {
  auto& x = links_.at(channel);
  ++x.verify_failed;
  timers_.at(channel).verify_at =
      ctx_.now + (1u << std::min(x.verify_failed, most_doublings)) * verify_after;
  if (x.verify_failed != verify_times) return;
  auto& p = ctx_.peer_on(channel);
  warn(p, fault::not_there,
       printable(p.name, 64) + " advertises " + p.told_address + ", where " + ctx_.config.node
           + " does not find it (" + why + "): advertise an address that other nodes can dial");
  ctx_.out.emit(send{channel, pack(packet_kind::complaint,
                                   printable(ctx_.config.node, 64) + " does not find this node at "
                                       + p.told_address + ", which it advertises (" + why
                                       + "): advertise an address that other nodes can dial")});
}

/// A peer reports a problem with our configuration.
void config_checker::on_complaint(channel_id channel, std::string_view text) {
  auto [kind, message] = read_complaint(text);
  auto& sender = ctx_.peer_on(channel);
  if (kind == complaint_kind::pause) {
    sender.path.excuse_failure();
    if (!sender.path.is_failing()) sender.no_dial_before = ctx_.now;
  } else if (kind == complaint_kind::retraction) {
    sender.faults.erase(fault::ours);
  } else {
    sender.faults[fault::ours] = message;
    // Limited by peer, not by text: a peer may send many different texts.
    ctx_.out.report("complaint of " + sender.name, warning{message}, ctx_.now);
  }
}

} // namespace rollcall::cluster::mesh
