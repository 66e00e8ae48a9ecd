// A node: its state, the keeper that restarts its endpoint, what its value does, its start and end.
#include "actors/access.hpp"
#include "actors/call.hpp"
#include "actors/clock.hpp"
#include "actors/handler_host.hpp"
#include "actors/node_state.hpp"
#include "actors/notices.hpp"
#include "actors/pool.hpp"
#include "actors/shard.hpp"
#include "base/option_table.hpp"
#include "runtime/end_reason.hpp"
#include "runtime/own_threads.hpp"
#include "cluster/caf/start.hpp"
#include "rollcall/cluster.hpp"
#include "rollcall/config.hpp"
#include "rollcall/detail/caf_system.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace rollcall {

// -- the state: observers -----------------------------------------------------------

namespace {

constexpr std::size_t most_waiting_events = 65'536;
constexpr std::size_t most_early_events = 256;

bool is_idle(const std::shared_ptr<actors::callback_queue>& x) { return !x || x->at_rest(); }

void push(const actors::node_state::observer& to, const cluster_event& x) {
  if (to.queue->waiting() < most_waiting_events)
    to.queue->push([call = to.call, x] { (*call)(x); });
}

} // namespace

void actors::node_state::tell(const cluster_event& x) {
  const std::lock_guard guard{mutex};
  if (x.kind == cluster_event_kind::peer_up) up.insert_or_assign(x.node, x);
  if (x.kind == cluster_event_kind::peer_down) up.erase(x.node);
  if (x.kind == cluster_event_kind::fatal && !fatal) fatal = {x.code, x.text};
  for (const auto& [id, to] : observers) push(to, x);
  if (!observed && early.size() < most_early_events && !is_told_again(x)) early.push_back(x);
}

/// Returns true if add_observer passes the event to every new observer, however late it comes.
bool actors::node_state::is_told_again(const cluster_event& x) const {
  switch (x.kind) {
  case cluster_event_kind::peer_up:
  case cluster_event_kind::peer_down:
  case cluster_event_kind::fatal:
    return true;
  default:
    return std::any_of(warnings.begin(), warnings.end(),
                       [&](auto& y) { return y.kind == x.kind && y.text == x.text; });
  }
}

std::shared_ptr<actors::callback_queue> actors::node_state::add_observer(std::uint64_t id,
                                                                         callback what) {
  auto owned = std::make_shared<callback>(std::move(what));
  auto queue = actors::callback_queue::make(owned);
  if (!queue) return nullptr;
  queue->on_close([weak = weak_from_this(), id, node = name](const std::string& thrown) {
    if (!thrown.empty())
      actors::notify({notice_level::error,
                      "callback_failed",
                      errc::none,
                      node,
                      {},
                      "a callback threw, and its subscription has ended: " + thrown,
                      false});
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
  for (const auto& [node, x] : up) push(to, x);
  for (const auto& x : warnings) push(to, x);
  observed = true;
  for (const auto& x : std::exchange(early, {})) push(to, x);
  if (fatal) {
    cluster_event x;
    x.kind = cluster_event_kind::fatal;
    x.node = name;
    x.code = fatal.code;
    x.text = fatal.message;
    push(to, x);
  }
  observers.emplace(id, to);
  return queue;
}

void actors::node_state::remove_observer(std::uint64_t id) {
  observer last; // destroyed without the lock
  const std::lock_guard guard{mutex};
  const auto found = observers.find(id);
  if (found == observers.end()) return;
  last = found->second;
  observers.erase(found);
  std::erase_if(late, [](const auto& x) { return is_idle(x.lock()); });
  if (!is_idle(last.queue)) late.push_back(last.queue);
}

bool actors::node_state::end_observers(std::chrono::steady_clock::time_point until) {
  std::vector<std::shared_ptr<actors::callback_queue>> all;
  {
    const std::lock_guard guard{mutex};
    for (const auto& [id, x] : observers) all.push_back(x.queue);
    for (const auto& x : late)
      if (auto queue = x.lock()) all.push_back(std::move(queue));
  }
  for (const auto& x : all) x->close();
  return std::all_of(all.begin(), all.end(), [&](const auto& x) { return x->wait_idle(until); });
}

// -- the state: trackers ------------------------------------------------------------

void actors::node_state::add_pool(const std::shared_ptr<actors::pool>& x) {
  const std::lock_guard guard{mutex};
  std::erase_if(pools, [](const auto& y) { return y.expired(); });
  pools.push_back(x);
}

std::vector<std::shared_ptr<actors::pool>> actors::node_state::running_pools() const {
  std::vector<std::shared_ptr<actors::pool>> result;
  const std::lock_guard guard{mutex};
  for (const auto& y : pools)
    if (auto strong = y.lock(); strong && strong->closed() == errc::none)
      result.push_back(std::move(strong));
  return result;
}

void actors::node_state::endpoint_is(const caf::actor& x) {
  std::vector<std::shared_ptr<actors::pool>> all;
  caf::actor old; // destroyed without the lock
  {
    const std::lock_guard guard{mutex};
    old = std::exchange(endpoint, x);
    for (const auto& y : pools)
      if (auto strong = y.lock()) all.push_back(std::move(strong));
  }
  for (const auto& y : all) y->endpoint_is(x);
}

bool actors::node_state::has_links() const {
  const std::lock_guard guard{mutex};
  return !up.empty();
}

bool actors::node_state::has_value() const {
  const std::lock_guard guard{mutex};
  return !value.expired();
}

problem actors::node_state::refusal() const {
  const std::lock_guard guard{mutex};
  if (ended) return {errc::shutting_down, "the node has been stopped: start it again"};
  return fatal;
}

void actors::node_state::end() {
  caf::actor last_endpoint, last_keeper; // destroyed without the lock
  {
    const std::lock_guard guard{mutex};
    ended = true;
    last_endpoint = std::exchange(endpoint, nullptr);
    last_keeper = std::exchange(keeper, nullptr);
    for (const auto& [id, x] : observers)
      x.queue->push([queue = std::weak_ptr{x.queue}] {
        if (const auto strong = queue.lock()) strong->close();
      });
    up.clear();
  }
  actors::nodes::remove(this);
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
  static std::vector<entry> all;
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

namespace rollcall::actors {

// -- the keeper ---------------------------------------------------------------------
//
// The actor that supervises the endpoint of a node: passes events to observers, stops the
// endpoint in order, and restarts it if it ends in any other way (it was killed, or has a
// bug).

class node_keeper : public cluster::on_own_threads<caf::event_based_actor> {
public:
  /// `how`: the config that the endpoint was started with.
  node_keeper(caf::actor_config&, std::shared_ptr<actors::node_state>,
              cluster::endpoint_config how);

  const char* name() const override { return "rollcall.node"; }
  caf::behavior make_behavior() override;
  void on_exit() override;

  /// Replies when the endpoint has ended; then the keeper ends, too.
  void stop(ticket<void>);
  /// See supervisor::unheld.
  void unheld();

private:
  void watch(const caf::actor& endpoint);
  void heard(const cluster_event&);
  void is_down(const caf::actor_addr&, const caf::error& why);
  void bring_back();
  void gave_up(std::string why);
  void finish();
  void look_whether_forgotten(unsigned looks);

  std::shared_ptr<actors::node_state> node_;
  cluster::endpoint_config how_;
  compat::down_handler on_down_;
  caf::actor_addr watched_;
  std::deque<std::chrono::steady_clock::time_point> restarts_;
  std::chrono::steady_clock::time_point give_up_at_{};
  std::vector<ticket<void>> stopping_;
  bool stopped_ = false;
  bool looking_ = false;
  one_of_ours counted_; // and the endpoint
};

using namespace std::chrono_literals;

namespace {

constexpr std::size_t most_restarts = 3;
constexpr auto restarts_within = 60s;
/// After an endpoint ended, its port may not be free at once.
constexpr auto longest_wait_for_port = 10s;
constexpr auto between_attempts = 100ms;

/// `linked`: the node has a link to any other.
void tell_operator(const std::string& node, const cluster_event& x, bool linked) {
  switch (x.kind) {
  case cluster_event_kind::peer_up:
  case cluster_event_kind::peer_down:
  case cluster_event_kind::resolved:
    return;
  case cluster_event_kind::refused: {
    const bool absent = x.code == errc::unreachable;
    auto text = (x.node.empty() ? x.address : x.node + " at " + x.address) + ": " + x.text;
    if (absent) text += "; it is tried again";
    return notify({notice_level::warning, "refused", x.code, node, {}, std::move(text), false},
                  !absent || !linked); // nodes come and go
  }
  case cluster_event_kind::name_lost:
    return notify({notice_level::warning, "name_lost", x.code, node, {}, x.text, false});
  case cluster_event_kind::warning:
    return notify({notice_level::warning, "warning", x.code, node, {}, x.text, false});
  case cluster_event_kind::fatal:
    return notify({notice_level::error, to_string(x.code), x.code, node, {}, x.text, true});
  }
}

} // namespace

node_keeper::node_keeper(caf::actor_config& cfg, std::shared_ptr<actors::node_state> node,
                         cluster::endpoint_config how)
    : on_own_threads(cfg),
      node_(std::move(node)),
      how_(std::move(how)),
      on_down_([this](const caf::actor_addr& who, const caf::error& why) { is_down(who, why); }),
      counted_(system(), 2) {}

caf::behavior node_keeper::make_behavior() {
  compat::set_down_handler(this, on_down_);
  watch(node_->endpoint);
  return {
      [this](const cluster::endpoint_event& x) { heard(x.event); },
      [this](const call_msg& x) { x.run(this); },
  };
}

void node_keeper::watch(const caf::actor& endpoint) {
  watched_ = endpoint.address();
  compat::monitor(this, endpoint, on_down_);
  compat::send(this, endpoint, cluster::observe_endpoint{caf::actor{this}});
}

void node_keeper::heard(const cluster_event& x) {
  node_->tell(x);
  tell_operator(node_->name, x, node_->has_links());
}

// -- the end of the endpoint ---------------------------------------------------------

void node_keeper::is_down(const caf::actor_addr& who, const caf::error& why) {
  if (who != watched_) return;
  watched_ = nullptr;
  if (stopped_) return finish();
  const auto now = std::chrono::steady_clock::now();
  cluster_event event;
  event.text = "the endpoint of this node ended (" + cluster::end_reason(why)
               + ") and is restarted: all links are lost for a moment";
  node_->endpoint_is(nullptr);
  std::vector<cluster_event> lost;
  {
    const std::lock_guard guard{node_->mutex};
    for (const auto& [name, x] : node_->up) lost.push_back(x);
  }
  for (auto& x : lost) {
    x.kind = cluster_event_kind::peer_down;
    x.text = "the endpoint of this node ended";
    node_->tell(x);
  }
  if (node_->refusal()) return; // it was not part of the cluster any more
  while (!restarts_.empty() && now - restarts_.front() > restarts_within) restarts_.pop_front();
  restarts_.push_back(now);
  if (restarts_.size() > most_restarts)
    return gave_up("it ended " + std::to_string(restarts_.size()) + " times within a minute ("
                   + cluster::end_reason(why) + ")");
  node_->tell(event);
  notify(
      {notice_level::error, "endpoint_restarted", errc::none, node_->name, {}, event.text, false});
  give_up_at_ = now + longest_wait_for_port;
  bring_back();
}

// Opening a port blocks only as long as the system needs to look up and bind its address.
void node_keeper::bring_back() {
  if (stopped_) return;
  cluster::own_threads::may_block(); // shards have been told that the endpoint is gone
  auto how = how_;
  how.listen = node_->listen; // the port that peers know
  auto started = cluster::start_endpoint(system(), how);
  if (!started.problem) {
    {
      const std::lock_guard guard{node_->mutex};
      node_->tls = started.tls; // the files that the new links use
    }
    node_->endpoint_is(started.endpoint);
    return watch(started.endpoint);
  }
  if (std::chrono::steady_clock::now() >= give_up_at_) return gave_up(started.problem.message);
  compat::delayed_send(this, caf::actor{this}, between_attempts,
                       call_msg{[](void* x) { static_cast<node_keeper*>(x)->bring_back(); }});
}

void node_keeper::gave_up(std::string why) {
  cluster_event x;
  x.kind = cluster_event_kind::fatal;
  x.node = node_->name;
  x.code = errc::endpoint_failed;
  x.text = "the endpoint of this node could not be restarted: " + std::move(why);
  node_->tell(x);
  tell_operator(node_->name, x, false);
}

void node_keeper::unheld() {
  if (!std::exchange(looking_, true)) look_whether_forgotten(0);
}

void node_keeper::look_whether_forgotten(unsigned looks) {
  if (stopped_ || node_->has_value()) {
    looking_ = false;
    return;
  }
  looks = only_ours_run(system()) ? looks + 1 : 0;
  if (looks == 3)
    return notify({notice_level::warning,
                   "forgotten",
                   errc::none,
                   node_->name,
                   {},
                   "this node runs on, though no value names it, and its actor system cannot end "
                   "before it: call stop before the last value goes, or hold a scoped_node",
                   true});
  compat::delayed_send(this, caf::actor{this}, between_looks, call_msg{[looks](void* x) {
                         static_cast<node_keeper*>(x)->look_whether_forgotten(looks);
                       }});
}

// -- the orderly end -------------------------------------------------------------------

void node_keeper::stop(ticket<void> answer) {
  stopping_.push_back(std::move(answer));
  if (std::exchange(stopped_, true)) return;
  const auto endpoint = caf::actor_cast<caf::actor>(watched_);
  if (!endpoint) return finish();
  // Its down message calls `is_down`, after all its events.
  compat::anon_send(endpoint, cluster::stop_endpoint{});
}

void node_keeper::finish() {
  node_->end();
  for (const auto& x : std::exchange(stopping_, {})) x({});
  quit();
}

void node_keeper::on_exit() {
  // If this actor was ended from outside, the node ends, too: nothing would supervise it.
  if (!stopped_)
    if (const auto endpoint = caf::actor_cast<caf::actor>(watched_))
      compat::anon_send(endpoint, cluster::stop_endpoint{});
  node_->end();
  stopping_.clear();
}

} // namespace rollcall::actors

namespace rollcall {

using namespace std::chrono_literals;

namespace {

constexpr auto patience = 5s;

using clock = std::chrono::steady_clock;

/// Sends a request to the endpoint and waits. These calls are rare, so polling is fine. If
/// the endpoint has just ended by itself, waits for its restart.
template <class Reply, class Message>
expected<Reply> ask(const std::shared_ptr<actors::node_state>& x, const Message& message) {
  if (!x) return make_error(errc::bad_option, "this value names no node: call start_cluster first");
  if (actors::handler_scope::inside(x->system)) return make_error(errc::would_deadlock);
  const auto until = clock::now() + patience;
  expected<Reply> result{make_error(errc::timed_out)};
  const auto failed = [&](caf::error& e) { result = std::move(e); };
  for (; clock::now() < until; std::this_thread::sleep_for(5ms)) {
    caf::actor endpoint;
    {
      const std::lock_guard guard{x->mutex};
      if (x->ended)
        return make_error(errc::shutting_down, "the node has been stopped: start it again");
      if (x->fatal.code == errc::endpoint_failed)
        return make_error(x->fatal.code, x->fatal.message);
      endpoint = x->endpoint;
    }
    if (!endpoint) continue;
    const compat::caller_thread mine;
    caf::scoped_actor self{*x->system};
    auto answer = compat::request(self, endpoint, until - clock::now(), message);
    if constexpr (std::is_void_v<Reply>)
      std::move(answer).receive([&] { result = expected<void>{}; }, failed);
    else
      std::move(answer).receive([&](Reply& y) { result = std::move(y); }, failed);
    if (result || code_of(result.error()) != errc::shutting_down) return result;
  }
  return result;
}

} // namespace

const std::string& cluster_node::name() const noexcept {
  static const std::string local{"local"};
  return state_ ? state_->name : local;
}

const std::string& cluster_node::listen() const noexcept {
  static const std::string none;
  return state_ ? state_->listen : none;
}

const std::string& cluster_node::advertise() const noexcept {
  static const std::string none;
  return state_ ? state_->advertise : none;
}

expected<std::vector<cluster_peer>> cluster_node::peers() const {
  if (state_)
    if (const auto why = state_->refusal()) return make_error(why.code, why.message);
  auto all = ask<cluster::peer_list>(state_, cluster::get_peers{});
  if (!all) return std::move(all.error());
  return std::move(all->peers);
}

expected<cluster_stats> cluster_node::stats() const {
  auto x = ask<cluster::endpoint_stats>(state_, cluster::get_endpoint_stats{});
  if (!x) return std::move(x.error());
  return x->stats;
}

expected<void> cluster_node::block(const std::string& peer, block_direction x) const {
  return ask<void>(state_,
                   cluster::block_peer{peer, x != block_direction::out, x != block_direction::in});
}

expected<void> cluster_node::unblock(const std::string& peer) const {
  return ask<void>(state_, cluster::block_peer{peer, false, false});
}

expected<subscription>
cluster_node::observe(std::function<void(const cluster_event&)> callback) const {
  if (!state_)
    return make_error(errc::bad_option, "this value names no node: call start_cluster first");
  static std::atomic<std::uint64_t> last{0};
  const auto id = ++last;
  auto queue = state_->add_observer(id, std::move(callback));
  if (!queue)
    return make_error(
        errc::limit_reached,
        "no thread for callbacks can be started: raise the thread limit of this process");
  const std::lock_guard guard{state_->mutex};
  if (state_->ended)
    return make_error(errc::shutting_down, "the node has been stopped: start it again");
  return actors::access::make_subscription(id, std::move(queue));
}

expected<void> cluster_node::reload_tls() const {
  std::shared_ptr<cluster::tls_source> files;
  if (state_) {
    const std::lock_guard guard{state_->mutex};
    files = state_->tls;
  }
  if (files == nullptr)
    return make_error(errc::bad_option,
                      "this node does not use TLS, so there are no files to read again");
  if (const auto wrong = files->reload()) return make_error(wrong.code, wrong.message);
  return {};
}

expected<void> cluster_node::stop() const {
  if (!state_)
    return make_error(errc::bad_option, "this value names no node: call start_cluster first");
  if (actors::handler_scope::inside(state_->system)) return make_error(errc::would_deadlock);
  const auto until = clock::now() + patience;
  const auto ended = [this] {
    const std::lock_guard guard{state_->mutex};
    return state_->ended ? errc::shutting_down : errc::none;
  };
  caf::actor keeper;
  {
    const std::lock_guard guard{state_->mutex};
    keeper = state_->keeper;
  }
  if (keeper) {
    auto result = std::make_shared<actors::call_result<void>>();
    const actors::ticket<void> mine{result, errc::shutting_down};
    compat::anon_send(keeper, actors::call_msg{[mine](void* x) {
                        static_cast<actors::node_keeper*>(x)->stop(mine);
                      }});
    keeper = nullptr;
    (void)result->wait_until(until, ended);
  }
  if (ended() == errc::none)
    return make_error(errc::timed_out, "the endpoint has not ended in time: call stop again");
  if (!state_->end_observers(until))
    return make_error(errc::timed_out, "a callback has not returned yet: call stop again");
  return {};
}

expected<cluster_node> start_cluster(caf::actor_system& system, cluster_options options) {
  if (actors::handler_scope::inside(&system)) return make_error(errc::would_deadlock);
  if (const auto wrong = validate(options)) return make_error(wrong.code, wrong.message);
  cluster::endpoint_config config;
  static_cast<cluster_options&>(config) = std::move(options);
  config.inc = actors::next_incarnation();
  if (config.tls) {
    auto tls = read_tls_options(system.config());
    if (!tls) return std::move(tls.error());
    if (!tls->any())
      return make_error(errc::bad_tls, "TLS was asked for, and there are no TLS files: give "
                                       "rollcall::load certificate, key and CA");
    config.identity = std::move(*tls);
  }
  // Two clusters with the default name may meet by chance.
  config.mesh.islands_merge = config.cluster_name != cluster_options{}.cluster_name;
  auto result = std::make_shared<actors::node_state>();
  if (!actors::nodes::add(system, result))
    return make_error(errc::cluster_exists,
                      "this actor system has a node already: stop it, or use it");
  const compat::caller_thread mine;
  auto started = cluster::start_endpoint(system, config);
  if (started.problem) {
    actors::nodes::remove(result.get());
    return make_error(started.problem.code, started.problem.message);
  }
  result->system = &system;
  result->endpoint = std::move(started.endpoint);
  result->tls = std::move(started.tls);
  result->name = config.node_name;
  result->max_message_bytes = config.limits.max_message_bytes;
  result->listen = std::move(started.listen);
  result->advertise = std::move(started.advertise);
  result->keeper = system.spawn<actors::node_keeper>(result, std::move(config));
  auto value = actors::held_by_user<actors::node_state>(result, [](actors::node_state& x) {
    caf::actor keeper;
    {
      const std::lock_guard guard{x.mutex};
      keeper = x.keeper;
    }
    if (keeper)
      compat::anon_send(keeper, actors::call_msg{[](void* y) {
                          static_cast<actors::node_keeper*>(y)->unheld();
                        }});
  });
  {
    const std::lock_guard guard{result->mutex};
    result->value = value;
  }
  return actors::access::make_node(std::move(value));
}

} // namespace rollcall
