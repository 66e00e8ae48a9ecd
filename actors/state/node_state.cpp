#include "actors/state/node_state.hpp"

#include "actors/callbacks/notices.hpp"
#include "actors/state/tracker_state.hpp"
#include "actors/subscriptions/observers.hpp"
#include "cluster/caf/middleman.hpp"
#include "cluster/runtime/simulator.hpp"

#include <algorithm>
#include <utility>

namespace rollcall {

caf::actor actors::node_state::actor() const {
  const std::lock_guard guard{mutex};
  return keeper;
}

std::optional<std::size_t>
actors::node_state::link_limit_of(const caf::strong_actor_ptr& remote) const {
  caf::actor links;
  {
    const std::lock_guard guard{mutex};
    links = caf::actor_cast<caf::actor>(broker);
  }
  if (!links || cluster::over_links(links, remote) != remote) return std::nullopt;
  // The message must also fit into the write queue, beside the gossip.
  const auto room = std::max<std::size_t>(max_write_queue / 2, 1024 * 1024);
  return std::min(max_message_bytes, room) - message_overhead;
}

// -- the state: observers -----------------------------------------------------------

namespace {

constexpr std::size_t most_early_events = 256;

void push(const actors::node_state::observer& to, const cluster_event& x, const std::string& node) {
  if (actors::has_room_for_event(to.queue->waiting(), node, {}))
    to.queue->push([call = to.call, x] { (*call)(x); });
}

} // namespace

void actors::node_state::tell(const cluster_event& x) {
  if (auto* const simulation = cluster::simulator::current()) simulation->trace(to_string(x));
  const std::lock_guard guard{mutex};
  if (x.kind == cluster_event_kind::peer_up) up.insert_or_assign(x.node, x);
  if (x.kind == cluster_event_kind::peer_down) up.erase(x.node);
  if (x.kind == cluster_event_kind::fatal && !fatal) fatal = {x.code, x.text};
  for (const auto& [id, to] : observers) push(to, x, name);
  const bool is_told_again = x.kind == cluster_event_kind::peer_up // by `take_first_events`
                             || x.kind == cluster_event_kind::peer_down
                             || x.kind == cluster_event_kind::fatal;
  if (!observed && early.size() < most_early_events && !is_told_again) early.push_back(x);
}

void actors::node_state::warn(std::string text) const {
  compat::anon_send(actor(), cluster::endpoint_event{
                                 {cluster_event_kind::warning, {}, {}, errc::none, std::move(text)}});
}

std::vector<cluster_event> actors::node_state::take_first_events() {
  std::vector<cluster_event> result;
  for (const auto& [node, x] : up) result.push_back(x);
  observed = true;
  for (const auto& x : std::exchange(early, {})) result.push_back(x);
  if (fatal) result.push_back({cluster_event_kind::fatal, name, {}, fatal.code, fatal.message});
  return result;
}

std::shared_ptr<actors::callback_queue> actors::node_state::add_observer(std::uint64_t id,
                                                                         callback what) {
  auto owned =
      std::make_shared<callback>([what = std::move(what), node = name](const cluster_event& x) {
        actors::call_or_log(node, {}, "an observer", [&] { what(x); });
      });
  auto queue = actors::callback_queue::make(owned);
  if (!queue) return nullptr;
  queue->on_close([weak = weak_from_this(), id] {
    if (const auto x = weak.lock()) x->remove_observer(id);
  });
  const observer to{queue, owned.get()};
  owned.reset();
  std::unique_lock lock{mutex};
  if (ended) {
    lock.unlock();
    queue->close();
    return queue;
  }
  for (const auto& x : take_first_events()) push(to, x, name);
  observers.emplace(id, to);
  callbacks.add(queue);
  return queue;
}

void actors::node_state::remove_observer(std::uint64_t id) {
  decltype(observers)::node_type last; // destroyed without the lock
  const std::lock_guard guard{mutex};
  last = observers.extract(id);
}

// -- the state: trackers ------------------------------------------------------------

std::vector<std::shared_ptr<actors::tracker_state>> actors::node_state::all_trackers() const {
  std::vector<std::shared_ptr<actors::tracker_state>> result;
  const std::lock_guard guard{mutex};
  for (const auto& y : trackers)
    if (auto strong = y.lock()) result.push_back(std::move(strong));
  return result;
}

bool actors::node_state::has_links() const {
  const std::lock_guard guard{mutex};
  return !up.empty();
}

std::shared_ptr<actors::node_state> actors::node_state::make_value() {
  const std::lock_guard guard{mutex};
  return share_with_users(shared_from_this(), value);
}

bool actors::node_state::has_value() const {
  const std::lock_guard guard{mutex};
  return !value.expired();
}

problem actors::node_state::refusal() const {
  const std::lock_guard guard{mutex};
  if (stopping) return stopping;
  if (ended) return {errc::shutting_down, "the node has been stopped: start it again"};
  return fatal;
}

void actors::node_state::end(const problem& failure) {
  caf::actor last_endpoint, last_keeper; // destroyed without the lock
  {
    const std::lock_guard guard{mutex};
    ended = true;
    if (failure) stopping = failure;
    last_endpoint = std::exchange(endpoint, nullptr);
    last_keeper = std::exchange(keeper, nullptr);
    for (const auto& [id, x] : observers)
      x.queue->push([queue = std::weak_ptr{x.queue}] {
        if (const auto strong = queue.lock()) strong->close();
      });
    up.clear();
  }
  actors::nodes::remove(this);
  closed.finish({});
}

namespace actors::nodes {

namespace {

struct entry {
  const caf::actor_system* system;
  std::weak_ptr<actors::node_state> who;
  const actors::node_state* key;
};

std::mutex mutex;

std::vector<entry>& entries() {
  // Never destroyed: a program may stop its node in an atexit handler.
  static auto& all = *new std::vector<entry>;
  return all;
}

} // namespace

bool add(const caf::actor_system& system, const std::shared_ptr<actors::node_state>& x) {
  const std::lock_guard guard{mutex};
  for (const auto& e : entries())
    if (e.system == &system) return false;
  entries().push_back({&system, x, x.get()});
  return true;
}

void remove(const actors::node_state* x) {
  const std::lock_guard guard{mutex};
  std::erase_if(entries(), [x](const entry& e) { return e.key == x; });
}

std::shared_ptr<actors::node_state> find(const caf::actor_system& system) {
  const std::lock_guard guard{mutex};
  for (const auto& e : entries())
    if (e.system == &system) return e.who.lock();
  return nullptr;
}

} // namespace actors::nodes

} // namespace rollcall
