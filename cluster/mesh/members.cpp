#include "cluster/mesh/members.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace rollcall::cluster::mesh {

hello step_context::own_hello() const {
  hello x;
  x.cluster = config.cluster;
  x.node = config.node;
  x.inc = config.inc;
  x.address = config.address;
  x.caf = config.caf;
  x.release = config.release;
  x.trackers = trackers;
  x.trackers.resize(std::min(trackers.size(), max_hello_trackers));
  x.links = static_cast<std::uint32_t>(links.size());
  x.passages = config.passages;
  return x;
}

void peer_exchange::link_up(channel_id channel, const hello& x, bool welcome) {
  auto& l = linked_[channel];
  if (auto greeted = greeted_.extract(channel)) l = std::move(greeted.mapped());
  // Digests by bucket would reveal the newcomers, but a plain welcome only answers the old hello.
  if (!welcome || !x.known || !x.known->buckets.empty()) l.tell_members.clear();
  l.listed_at = ctx_.now;
}

void peer_exchange::on_own_trackers() {
  for (auto& [channel, x] : greeted_) x.tell_trackers = true;
  for (auto& [channel, x] : linked_) {
    x.tell_trackers = true;
    x.their_trackers = {};
    compare_trackers(channel);
  }
}

instant peer_exchange::next_due() const {
  auto first = instant::max();
  for (const auto& [channel, x] : linked_)
    first = std::min(first, x.has_news() ? instant::min() : x.their_trackers.next_due());
  return first;
}

/// Returns the address under which a peer is compared with what others know of it: what it
/// advertises, else the first address that we got. Empty if there is none.
std::string peer_exchange::known_address(const peer& x) {
  if (!x.told_address.empty() || x.places.empty()) return x.told_address;
  return to_string(x.places.front().where);
}

/// Returns what we know of other nodes, without `whom`.
hello::knowledge peer_exchange::digest_without(std::string_view whom, std::size_t buckets) const {
  hello::knowledge result;
  result.buckets.resize(buckets);
  for (const auto& [key, p] : ctx_.peers.all()) {
    if (p.name.empty() || p.name == whom) continue;
    if (const auto where = known_address(p); !where.empty()) result.add(member_hash(p.name, where));
  }
  return result;
}

/// A hello with the digest of what we know; 0 buckets: the root only.
hello peer_exchange::hello_to(std::string_view whom, std::size_t buckets) const {
  auto x = ctx_.own_hello();
  x.known = digest_without(whom, buckets);
  return x;
}

/// Adds the members that we have links with, without `whom`: all, or those in the given
/// buckets of `of`. Only those with a link: else nodes would tell each other of a dead peer
/// for ever.
void peer_exchange::list_members(hello& x, std::string_view whom,
                                 const std::vector<std::uint16_t>* buckets, std::size_t of) const {
  std::vector<bool> wanted(of, buckets == nullptr);
  if (buckets != nullptr)
    for (const auto i : *buckets) wanted[i] = true;
  for (const auto& [key, p] : ctx_.peers.all()) {
    if (p.link == 0 || p.told_address.empty() || p.name == whom) continue;
    if (!wanted[bucket_of(member_hash(p.name, p.told_address), of)]) continue;
    if (x.members.size() >= max_hello_members) break;
    x.members.push_back({p.name, p.told_address});
  }
}

/// The answer to a hello. The members that the peer lacks are found in two steps: its digest
/// differs from ours, so the answer has our digests by bucket; then it sends its members of
/// the buckets that differ, and asks for ours (answer_knowledge). A peer that knows nobody,
/// or that asks, gets the list at once.
hello peer_exchange::welcome_for(const hello& x) const {
  auto result = hello_to(x.node, 0);
  if (!x.known || x.known->root == result.known->root) return result;
  if (const auto ours = result.known->count; ours > 0 && x.known->count > 0)
    result = hello_to(x.node, buckets_for(std::max(ours, x.known->count)));
  if (x.known->count == 0 || x.asks) list_members(result, x.node, nullptr, 1);
  return result;
}

/// Handles what a welcome or an update says of the sender's knowledge.
void peer_exchange::answer_knowledge(channel_id channel, const hello& x) {
  if (!x.known && !x.asks) return;
  auto& l = linked_.at(channel);
  // If it asks too often, `tell_all` makes up for it.
  if (!l.answers.allows(ctx_.now)) return;
  auto answer = ctx_.own_hello();
  if (x.asks) list_members(answer, x.node, &x.asks->buckets, x.asks->of);
  if (x.known && x.known->count == 0) {
    list_members(answer, x.node, nullptr, 1);
  } else if (x.known && !x.known->buckets.empty()) {
    const auto& theirs = x.known->buckets;
    const auto ours = digest_without(x.node, theirs.size());
    auto differ = differing(ours.buckets, theirs);
    if (!differ.empty()) {
      list_members(answer, x.node, &differ, theirs.size());
      answer.asks = {static_cast<std::uint32_t>(theirs.size()), std::move(differ)};
    }
  }
  if (answer.members.empty() && !answer.asks) return;
  l.answers.consume(ctx_.now);
  l.listed_at = ctx_.now;
  ctx_.out.emit(send{channel, pack(packet_kind::update, encode(answer))});
}

/// Sends one update to each link with news since the last tick. Every `tell_all` one link gets
/// the digests of all that we know, so that a node with any link is not
/// forgotten.
void peer_exchange::tell_links() {
  channel_id all_to = 0;
  if (tell_all_at_ <= ctx_.now) {
    if (!linked_.empty())
      all_to = std::next(linked_.begin(),
                         static_cast<std::ptrdiff_t>(ctx_.random.up_to(linked_.size() - 1)))
                   ->first;
    tell_all_at_ = ctx_.now + std::min(tell_all, ctx_.forget_after() / 3);
  }
  for (auto& [channel, x] : linked_) {
    if (channel == all_to)
      send_update(channel,
                  hello_to(ctx_.peer_on(channel).name, buckets_for(ctx_.peers.all().size())));
    else if (x.has_news())
      send_update(channel, ctx_.own_hello());
    if (x.their_trackers.next_due() > ctx_.now) continue;
    const auto nonce = x.their_trackers.start_ping(++ctx_.dials.last_id, ctx_.now);
    ctx_.out.emit(send{channel, pack_number(packet_kind::ping, nonce)});
  }
}

/// Sends `update` together with all that the peer has not been told yet.
void peer_exchange::send_update(channel_id channel, hello update) {
  auto& x = linked_.at(channel);
  update.members = std::exchange(x.tell_members, {});
  if (!update.members.empty()) x.listed_at = ctx_.now;
  update.departed = std::exchange(x.tell_departed, {});
  std::erase_if(update.departed, [this](const auto& gone) {
    const auto* known = ctx_.peers.find(gone.name);
    return known != nullptr && known->link != 0;
  });
  x.tell_trackers = false;
  ctx_.out.emit(send{channel, pack(packet_kind::update, encode(update))});
}

/// The peer has shut down. Nobody waits for it, or for the members that only it has named.
void peer_exchange::note_departure(const hello::member& gone) {
  for (auto& [key, x] : ctx_.peers.all())
    if (x.named_by == gone.name) x.may_have_left = true;
  for (auto& [channel, x] : linked_)
    if (ctx_.now - x.listed_at < failure_times::alone_after
        && x.tell_departed.size() < max_hello_members)
      x.tell_departed.push_back(gone);
}

void peer_exchange::forget_departed(const std::vector<hello::member>& all) {
  for (const auto& gone : all) {
    auto* x = ctx_.peers.find(gone.name);
    if (x == nullptr || x->link != 0) continue;
    x->contact = contact_state::left;
    x->told_address = gone.address;
    ctx_.peers.vacate(*x);
  }
}

/// Tells all peers of a newcomer: a node that had no link yet, or that we did not know. The peers
/// have no reason to tell others.
void peer_exchange::tell_others(const peer& newcomer) {
  if (newcomer.told_address.empty()) return;
  for (auto& [channel, l] : linked_)
    if (channel != newcomer.link && l.tell_members.size() < max_hello_members)
      l.tell_members.push_back({newcomer.name, newcomer.told_address});
  for (auto& [channel, x] : greeted_)
    if (x.tell_members.size() < max_hello_members)
      x.tell_members.push_back({newcomer.name, newcomer.told_address});
}

void peer_exchange::learn_members(const std::vector<hello::member>& all,
                                  const std::string& sender) {
  bool evicted = false; // at most one for each hello, since it visits all peers
  for (const auto& m : all) {
    if (m.name.empty() || m.name == ctx_.config.node || m.address == ctx_.config.address) continue;
    const auto where = parse_address(m.address);
    if (!where) continue;
    auto* p = ctx_.peers.find(m.name);
    if (p != nullptr && p->link != 0) {
      // Possibly another life of that name: remember where, in case the link ends.
      if (m.address != p->told_address)
        ctx_.peers.place_belongs(*where, *p, peer_book::proof::hearsay);
      continue;
    }
    if (p != nullptr) {
      p->heard_of = ctx_.now; // the sender has a link with it
      if (p->contact == contact_state::left) p->contact = contact_state::untried;
      // An attempt where it no longer is may take seconds: its slot stays taken, but it does not
      // count any more.
      if (!ctx_.peers.knows(m.name, m.address))
        if (const auto i = ctx_.dials.running.find(std::exchange(p->dial, 0));
            i != ctx_.dials.running.end())
          i->second.dialed = 0;
      // The cause of our failures may be over: try soon, but not with every update.
      if (const auto before = p->dial_at;
          p->idle() && before > ctx_.now + ctx_.config.backoff.first) {
        p->wait.reset();
        planner_.retry_later(*p, ctx_.config.second_dialer);
        p->dial_at = std::min(p->dial_at, before);
      }
    }
    if (p == nullptr) {
      if (ctx_.peers.full() && std::exchange(evicted, true)) continue;
      p = ctx_.peers.add(m.name, ctx_.now);
      if (p == nullptr) return; // full
      p->reason = "not tried yet";
      if (ctx_.config.node > p->name)
        p->dial_at = ctx_.now + ctx_.config.second_dialer + p->wait.next(ctx_.random);
    }
    p->named_by = sender;
    p->may_have_left = false;
    ctx_.peers.place_belongs(*where, *p, peer_book::proof::hearsay);
  }
}

} // namespace rollcall::cluster::mesh
