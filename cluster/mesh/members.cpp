// Peer exchange: members in hellos.
#include "cluster/mesh/membership.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace rollcall::cluster::mesh {

hello make_hello(const options& config, const std::vector<hello::tracker>& trackers,
                 std::size_t links) {
  hello x;
  x.cluster = config.cluster;
  x.node = config.node;
  x.inc = config.inc;
  x.address = config.address;
  x.caf = config.caf;
  x.release = config.release;
  x.trackers = trackers;
  x.trackers.resize(std::min(trackers.size(), max_hello_trackers));
  x.links = static_cast<std::uint32_t>(links);
  x.passages = config.passages;
  x.dispatch_batches = true;
  x.knows_keys = true;
  return x;
}

/// Returns the address under which a peer is compared with what others know of it: what it
/// advertises, else the first address that we got. Empty if there is none.
std::string membership::known_address(const peer& x) {
  if (!x.told_address.empty() || x.places.empty()) return x.told_address;
  return to_string(x.places.front().where);
}

/// Returns what we know of other nodes, without `whom`.
hello::knowledge membership::digest_without(std::string_view whom, std::size_t buckets) const {
  hello::knowledge result;
  result.buckets.resize(buckets);
  for (const auto& [key, p] : book_.all()) {
    if (p.name.empty() || p.name == whom) continue;
    if (const auto where = known_address(p); !where.empty()) result.add(member_hash(p.name, where));
  }
  return result;
}

/// A hello with the digest of what we know; 0 buckets: the root only.
hello membership::hello_to(std::string_view whom, std::size_t buckets) const {
  auto x = own_hello();
  x.known = digest_without(whom, buckets);
  return x;
}

/// Adds the members that we have links with, without `whom`: all, or those in the given
/// buckets of `of`. Only those with a link: else nodes would tell each other of a dead peer
/// for ever.
void membership::list_members(hello& x, std::string_view whom,
                              const std::vector<std::uint16_t>* buckets, std::size_t of) const {
  std::vector<bool> wanted(of, buckets == nullptr);
  if (buckets != nullptr)
    for (const auto i : *buckets) wanted[i] = true;
  for (const auto& [key, p] : book_.all()) {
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
hello membership::welcome_for(const hello& x) const {
  auto result = hello_to(x.node, 0);
  if (!x.known || x.known->root == result.known->root) return result;
  if (const auto ours = result.known->count; ours > 0 && x.known->count > 0)
    result = hello_to(x.node, buckets_for(std::max(ours, x.known->count)));
  if (x.known->count == 0 || x.asks) list_members(result, x.node, nullptr, 1);
  return result;
}

/// Handles what a welcome or an update says of the sender's knowledge.
void membership::answer_knowledge(channel_id channel, const hello& x) {
  if (!x.known && !x.asks) return;
  auto& l = links_.at(channel);
  // If it asks too often, `tell_all` makes up for it.
  if (!l.answers.allows(now_)) return;
  auto answer = own_hello();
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
  l.answers.consume(now_);
  l.listed_at = now_;
  emit(send{channel, pack(packet_kind::update, encode(answer))});
}

/// Sends one update to each link with news since the last tick. Every `tell_all` one link gets
/// the digests of all that we know, so that a node with any link is not
/// forgotten.
void membership::tell_links() {
  channel_id all_to = 0;
  if (tell_all_at_ <= now_) {
    if (!links_.empty())
      all_to =
          std::next(links_.begin(), static_cast<std::ptrdiff_t>(random_.up_to(links_.size() - 1)))
              ->first;
    tell_all_at_ = now_ + std::min(tell_all, forget_after() / 3);
  }
  for (auto& [channel, x] : links_) {
    if (channel == all_to)
      send_update(channel, hello_to(book_.find(x.peer)->name, buckets_for(book_.all().size())));
    else if (x.tell_trackers || !x.tell_members.empty() || !x.tell_departed.empty())
      send_update(channel, own_hello());
    if (x.their_trackers.next_due() > now_) continue;
    const auto nonce = x.their_trackers.start_ping(++dials_.last_id, now_);
    emit(send{channel, pack_number(packet_kind::ping, nonce)});
  }
}

/// Sends `update` together with all that the peer has not been told yet.
void membership::send_update(channel_id channel, hello update) {
  auto& x = links_.at(channel);
  update.members = std::exchange(x.tell_members, {});
  if (!update.members.empty()) x.listed_at = now_;
  update.departed = std::exchange(x.tell_departed, {});
  std::erase_if(update.departed, [this](const auto& gone) { return link_to(gone.name) != 0; });
  x.tell_trackers = false;
  emit(send{channel, pack(packet_kind::update, encode(update))});
}

/// Tells all peers of a newcomer: a node that had no link yet, or that we did not know. The peers
/// have no reason to tell others.
void membership::tell_others(const peer& newcomer) {
  if (newcomer.told_address.empty()) return;
  for (auto& [channel, l] : links_)
    if (l.peer != newcomer.key && l.tell_members.size() < max_hello_members)
      l.tell_members.push_back({newcomer.name, newcomer.told_address});
  for (auto& [channel, x] : greetings_)
    if (x.tell_members.size() < max_hello_members)
      x.tell_members.push_back({newcomer.name, newcomer.told_address});
}

void membership::on_update(channel_id channel, const hello& x) {
  if (node_of(channel) != x.node) {
    ++stats_.dropped_unknown;
    return;
  }
  if (const auto why = check(x); why.code != errc::none || why.self) {
    refuse(channel, x, why);
    return;
  }
  learn_members(x.members, x.node);
  forget_departed(x.departed);
  if (links_.at(channel).lists_all_members) know_members_by(now_);
  relays_.on_update(context(), channel, x);
  compare(channel, x);
  answer_knowledge(channel, x);
}

void membership::learn_members(const std::vector<hello::member>& all, const std::string& sender) {
  bool evicted = false; // at most one for each hello, since it visits all peers
  for (const auto& m : all) {
    if (m.name.empty() || m.name == options_.node || m.address == options_.address) continue;
    const auto where = parse_address(m.address);
    if (where.problem) continue;
    auto* p = book_.find(m.name);
    if (p != nullptr && p->link != 0) {
      // Possibly another life of that name: remember where, in case the link ends.
      if (m.address != p->told_address)
        book_.place_belongs(where.value, *p, peer_book::proof::hearsay);
      continue;
    }
    if (p != nullptr) {
      p->heard_of = now_; // the sender has a link with it
      if (p->contact == contact_state::left) p->contact = contact_state::untried;
      // An attempt where it no longer is may take seconds: its slot stays taken, but it does not
      // count any more.
      if (!book_.knows(m.name, m.address))
        if (const auto i = dials_.running.find(std::exchange(p->dial, 0)); i != dials_.running.end())
          i->second.dialed = 0;
      // The cause of our failures may be over: try soon, but not with every update.
      if (const auto before = p->dial_at; p->idle() && before > now_ + options_.backoff.first) {
        p->wait.reset();
        retry_later(*p, options_.second_dialer);
        p->dial_at = std::min(p->dial_at, before);
      }
    }
    if (p == nullptr) {
      if (book_.full() && std::exchange(evicted, true)) continue;
      p = book_.add(m.name, now_);
      if (p == nullptr) return; // full
      p->reason = "not tried yet";
      if (options_.node > p->name)
        p->dial_at = now_ + options_.second_dialer + p->wait.next(random_);
    }
    p->named_by = sender;
    p->may_have_left = false;
    book_.place_belongs(where.value, *p, peer_book::proof::hearsay);
  }
}

} // namespace rollcall::cluster::mesh
