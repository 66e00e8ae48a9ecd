#include "cluster/caf/open_connections.hpp"

#include "cluster/runtime/process_clock.hpp"
#include "cluster/wire/packet.hpp"

#include <algorithm>

namespace rollcall::cluster {

namespace {

instant running_instant() {
  return duration_cast<instant>(process_clock::now().time_since_epoch());
}

} // namespace

/// Returns the open connections, and forgets closed ones.
open_connections::list open_connections::standing() {
  list result;
  std::erase_if(all_, [&](const auto& entry) {
    auto state = entry.second.lock();
    const bool is_open = state != nullptr && !state->is_closed();
    is_open ? result.push_back(std::move(state)) : unlinked_.closed(entry.first);
    return !is_open;
  });
  return result;
}

mesh::winner open_connections::winner_of(const connection_state& newer,
                                         const connection_state& older) const {
  const auto facts = [](const connection_state& x) -> mesh::rival_connections::connection {
    return {!x.via().empty(), x.dialed(), duration_cast<instant>(x.since().time_since_epoch())};
  };
  return mesh::pick_winner({facts(newer), facts(older), newer.caf_node() == older.caf_node(),
                            linked_.contains(newer.node()), own_name_ < newer.node()},
                           silence_timeout_,
                           [&](millis timeout) { return older.path_is_dead(timeout); });
}

connection_refusal open_connections::add(const std::shared_ptr<connection_state>& x,
                                         list& replaced) {
  const std::lock_guard lock{mutex_};
  std::size_t of_node = 0;
  std::size_t of_certificate = 0;
  for (const auto& other : standing()) {
    if (other->node() == x->node()) {
      const auto winner = winner_of(*x, *other);
      if (winner == mesh::winner::older)
        return {{errc::unreachable, "another connection to it already exists"}, true};
      if (winner == mesh::winner::newer) {
        replaced.push_back(other); // It makes room.
        continue;
      }
      ++of_node;
    } else if (other->caf_node() == x->caf_node()) {
      return {{errc::unreachable, "it has the same CAF node ID as " + printable(other->node(), 64)
                                      + ", which is connected: start one of them in another PID "
                                        "namespace, or with an init process (docker run --init)"}};
    }
    if (x->certificate() != nullptr && other->certificate() != nullptr
        && other->certificate()->fingerprint() == x->certificate()->fingerprint())
      ++of_certificate;
  }
  if (of_node >= most_per_node_)
    return {{errc::limit_reached, printable(x->node(), 64) + " has " + std::to_string(of_node)
                                      + " connections to this node, which is the limit: raise "
                                        "max_connections_per_node (--max-connections-per-node)"}};
  if (of_certificate >= most_per_certificate_)
    return {{errc::limit_reached,
             std::to_string(of_certificate) + " connections use the certificate of "
                 + printable(x->node(), 64)
                 + ": give each node its own certificate, or raise max_connections_per_certificate "
                   "(--max-connections-per-certificate)"}};
  all_.emplace(++last_id_, x);
  unlinked_.opened(last_id_, x->caf_node(), running_instant());
  for (const auto& old : replaced) old->cut();
  return {};
}

mesh::dial_turn open_connections::turn_of(const connection_state& dialed) {
  const std::lock_guard lock{mutex_};
  const auto earlier = first_crossings_.find(dialed.caf_node());
  const auto newest = earlier == first_crossings_.end() ? last_id_ : earlier->second;
  const auto crosses = [&](const auto& entry) {
    const auto other = entry.second.lock();
    return entry.first <= newest && other != nullptr && !other->is_closed()
           && other->caf_node() == dialed.caf_node() && !other->dialed() && other->via().empty()
           && !other->has_spoken();
  };
  const bool has_crossed = dialed.via().empty() && std::ranges::any_of(all_, crosses);
  if (has_crossed) first_crossings_.emplace(dialed.caf_node(), newest);
  constexpr std::size_t max_crossings = 4096; // A process may exit before it has a link.
  if (first_crossings_.size() > max_crossings)
    first_crossings_.erase(
        std::ranges::min_element(first_crossings_, {}, [](const auto& x) { return x.second; }));
  return mesh::turn_of_dial(has_crossed, own_name_ < dialed.node());
}

void open_connections::link_up(mesh::channel_id channel, const std::string& caf_node) {
  const std::lock_guard lock{mutex_};
  const auto process = connection_state::one_spelling(caf_node);
  unlinked_.link_up(channel, process);
  first_crossings_.erase(process);
}

void open_connections::link_down(const mesh::down& end) {
  const std::lock_guard lock{mutex_};
  unlinked_.link_down(end.channel, end.timeout, running_instant());
}

instant open_connections::next_due() const {
  const std::lock_guard lock{mutex_};
  return unlinked_.next_due();
}

void open_connections::cut_unlinked() {
  const std::lock_guard lock{mutex_};
  for (const auto id : unlinked_.take_due(running_instant()))
    if (const auto state = all_.at(id).lock()) state->cut();
}

void open_connections::linked(const std::string& node, bool up) {
  const std::lock_guard lock{mutex_};
  if (up)
    linked_.insert(node);
  else
    linked_.erase(node);
}

bool open_connections::is_linked(const std::string& node) const {
  const std::lock_guard lock{mutex_};
  return linked_.contains(node);
}

std::string open_connections::name_of(const std::string& caf_node) const {
  const auto wanted = connection_state::one_spelling(caf_node);
  const std::lock_guard lock{mutex_};
  for (const auto& [id, x] : all_)
    if (const auto state = x.lock(); state != nullptr && state->caf_node() == wanted)
      return state->node();
  return {};
}

std::shared_ptr<const connection_state>
open_connections::connection_of(const std::string& caf_node) const {
  const auto wanted = connection_state::one_spelling(caf_node);
  const std::lock_guard lock{mutex_};
  for (const auto& [id, x] : all_)
    if (auto state = x.lock();
        state != nullptr && !state->is_closed() && state->caf_node() == wanted)
      return state;
  return nullptr;
}

bool open_connections::cut_after(mesh::link_loss loss, const std::string& node) {
  bool has_unread_bytes = false;
  cut_if([&](const connection_state& x) {
    if (x.node() != node) return false;
    has_unread_bytes = has_unread_bytes || x.has_unread_bytes();
    return loss.closes(silence_timeout_, [&](millis timeout) { return x.path_is_dead(timeout); });
  });
  return has_unread_bytes;
}

void open_connections::cut_if(const std::function<bool(const connection_state&)>& f) {
  const std::lock_guard lock{mutex_};
  for (const auto& x : standing())
    if (f(*x)) x->cut();
}

void open_connections::keep_until_closed(const std::shared_ptr<void>& token) {
  const std::lock_guard lock{mutex_};
  for (const auto& x : standing()) x->keep_until_closed(token);
}

std::set<std::string> open_connections::nodes() {
  const std::lock_guard lock{mutex_};
  std::set<std::string> names;
  for (const auto& x : standing()) names.insert(x->node());
  return names;
}

} // namespace rollcall::cluster
