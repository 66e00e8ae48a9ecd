#include "actors/pool.hpp"

#include "actors/access.hpp"
#include "actors/callbacks.hpp"
#include "actors/node_state.hpp"
#include "actors/notices.hpp"
#include "actors/reader.hpp"
#include "actors/shard.hpp"
#include "base/hash.hpp"
#include "cluster/caf/middleman.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::actors {

namespace {

constexpr std::size_t around_a_message = 8 * 1024; // names, topic, CAF's header

} // namespace

pool::pool(caf::actor_system& system, tracker_spec spec, const cluster_node& node, bool supervised)
    : system_(system),
      spec_(std::move(spec)),
      node_name_(node.name()),
      // Not the user's pointer, which would count as a handle of the node.
      node_(node ? access::state_of(node)->shared_from_this() : nullptr),
      supervised_(supervised),
      deterministic_(compat::is_deterministic(system)),
      calls_(std::make_shared<async_calls>(node_name_, name())),
      slots_(std::make_unique<slot[]>(spec_.options.pool_size)) {
  const auto& o = spec_.options;
  if (!o.journal_file.empty())
    journal_ = std::make_unique<journal_file>(
        o.journal_file,
        journal_file::bounds{o.limits.max_journal_file_bytes, o.limits.max_journal_backlog},
        [path = o.journal_file, node = node_name_, tracker = name()] {
          notify({notice_level::warning, "journal_in_use", errc::none, node, tracker,
                  "another process is writing the journal " + path
                      + ", so changes are queued until that process exits: give each node its "
                        "own file"});
        });
  if (!node) return;
  // A larger message would end the links to its receivers.
  auto& dispatches = spec_.options.limits.max_dispatch_bytes;
  dispatches = std::min(dispatches, node_->max_message_bytes - around_a_message);
  const std::lock_guard guard{node_->mutex};
  endpoint_ = node_->endpoint;
}

std::size_t shard_number(std::string_view topic, std::size_t pool_size) noexcept {
  return pool_size <= 1 ? 0 : phash2(topic, static_cast<std::uint32_t>(pool_size));
}

errc check_local(const caf::actor_system& system, const caf::actor_addr& who) {
  const auto* block = caf::actor_cast<caf::actor_control_block*>(who);
  if (block == nullptr) return errc::null_actor;
  // A proxy of a remote actor belongs to the system that made it.
  if (block->home_system != &system) return errc::other_system;
  return compat::lives_in(system, who) ? errc::none : errc::not_local;
}

bool pool::end(errc why) noexcept {
  auto running = errc::none;
  return ended_.compare_exchange_strong(running, why, std::memory_order_acq_rel);
}

void pool::publish(std::size_t shard, published_shard x) {
  auto next = std::make_unique<const published_shard>(std::move(x));
  crdt::read_mostly<published_shard>::values former; // freed without the lock
  const std::lock_guard guard{publishing_};
  former = slots_[shard].face.replace(gate_, std::move(next));
}

inner_shard pool::handle(std::size_t shard, errc& why) const {
  return read(shard, [&](const published_shard* x) {
    if (x == nullptr || !x->handle) {
      const auto all = ended();
      why = all != errc::none ? all : x != nullptr ? x->why : errc::shutting_down;
      return inner_shard{};
    }
    return x->handle;
  });
}

std::size_t pool::first_running() const {
  auto why = errc::none;
  for (std::size_t i = 0; i < size(); ++i)
    if (handle(i, why)) return i;
  return 0;
}

void pool::set_life(std::size_t shard, const replica_id& x) {
  const std::lock_guard guard{mutex_};
  slots_[shard].life = x;
}

std::size_t pool::shard_of_life(const replica_id& x) const {
  const std::lock_guard guard{mutex_};
  for (std::size_t i = 0; i < size(); ++i)
    if (slots_[i].life == x) return i;
  return size();
}

std::shared_ptr<pool> pool::value() {
  const std::lock_guard guard{mutex_};
  return share_with_users(shared_from_this(), value_);
}

bool pool::has_value() const {
  const std::lock_guard guard{mutex_};
  return !value_.expired();
}

caf::actor pool::endpoint() const {
  const std::lock_guard guard{mutex_};
  return endpoint_;
}

void pool::endpoint_is(caf::actor x) {
  {
    const std::lock_guard guard{mutex_};
    if (closing_) return;
    std::swap(endpoint_, x); // the old one is destroyed without the lock
  }
  for (std::size_t i = 0; i < size(); ++i) {
    auto why = errc::none;
    if (const auto shard = handle(i, why))
      run_in<actors::shard>(shard, [](actors::shard& y) { y.endpoint_changed(); });
  }
}

shard_actor pool::supervisor() const {
  const std::lock_guard guard{mutex_};
  return supervisor_;
}

void pool::set_supervisor(shard_actor x) {
  const std::lock_guard guard{mutex_};
  supervisor_ = std::move(x);
  registered_ =
      compat::register_name(system_, name(), caf::actor_cast<caf::strong_actor_ptr>(supervisor_));
}

std::size_t pool::references_to_supervisor() const {
  const std::lock_guard guard{mutex_};
  return registered_ ? 2 : 1;
}

reader_actor pool::reader() {
  const std::lock_guard guard{mutex_};
  if (!reader_ && !closing_ && supervised_) {
    const compat::caller_thread caller;
    reader_ = caf::actor_cast<reader_actor>(system_.spawn<actors::reader>(shared_from_this()));
  }
  return reader_;
}

std::optional<std::size_t> pool::link_limit_of(const caf::strong_actor_ptr& remote) const {
  if (!node_) return std::nullopt;
  caf::actor broker;
  {
    const std::lock_guard guard{node_->mutex};
    broker = caf::actor_cast<caf::actor>(node_->broker);
  }
  if (!broker || cluster::over_links(broker, remote) != remote) return std::nullopt;
  // The message must also fit into the write queue, beside the gossip.
  const auto room = std::max<std::size_t>(node_->max_write_queue / 2, 1024 * 1024);
  return std::min(node_->max_message_bytes, room) - around_a_message;
}

errc pool::observe(const caf::strong_actor_ptr& who) {
  if (const auto e = ended(); e != errc::none) return e;
  const auto address = caf::actor_cast<caf::actor_addr>(who);
  if (const auto e = check_local(system_, address); e != errc::none) return e;
  const std::lock_guard guard{mutex_};
  // Those that have ended are removed when the number has doubled: seldom, however many come.
  const auto most = options().limits.max_subscriptions;
  if (observers_.size() >= std::min(look_for_ended_at_, most)) {
    std::erase_if(observers_,
                  [](const auto& x) { return !caf::actor_cast<caf::strong_actor_ptr>(x.second); });
    look_for_ended_at_ = std::max<std::size_t>(64, 2 * observers_.size());
  }
  if (observers_.size() >= most) return errc::limit_reached;
  if (!observers_.emplace(address.id(), address).second) return errc::none;
  for (const auto& [where, x] : up_)
    compat::anon_send(caf::actor_cast<caf::actor>(who), event_msg{x});
  return errc::none;
}

void pool::tell_operator(const tracker_event& x) const {
  switch (x.kind) {
  case tracker_event_kind::handler_failed:
  case tracker_event_kind::shard_restarted:
  case tracker_event_kind::name_conflict:
  case tracker_event_kind::tracker_failed:
    return notify({notice_level::error, to_string(x.kind), x.code, node_name(), name(), x.text,
                   x.kind == tracker_event_kind::tracker_failed});
  default:
    return;
  }
}

// Sends with the lock held, so that a new observer gets the replicas that are up first, and
// later events after that.
void pool::emit(const tracker_event& x) {
  tell_operator(x);
  const std::lock_guard guard{mutex_};
  note_up(x);
  for (const auto& [id, address] : observers_)
    if (auto strong = caf::actor_cast<caf::strong_actor_ptr>(address))
      compat::anon_send(caf::actor_cast<caf::actor>(strong), event_msg{x});
}

void pool::note_up(const tracker_event& x) {
  const std::pair where{x.shard, x.replica.name};
  switch (x.kind) {
  case tracker_event_kind::replica_up:
    up_.insert_or_assign(where, x);
    return;
  case tracker_event_kind::replica_down:
  case tracker_event_kind::replica_permdown:
    if (const auto i = up_.find(where); i != up_.end() && i->second.replica == x.replica)
      up_.erase(i);
    return;
  case tracker_event_kind::shard_restarted: // it starts without peers
    std::erase_if(up_, [&](const auto& y) { return y.first.first == x.shard; });
    return;
  default:
    return;
  }
}

std::uint64_t pool::next_subscription() noexcept {
  static std::atomic<std::uint64_t> last{
      0}; // unique over all trackers, since an actor may subscribe to several
  return ++last;
}

bool pool::keep_worker(std::uint64_t id, const callback_worker& x) {
  const std::lock_guard guard{mutex_};
  if (closing_) return false;
  workers_.insert_or_assign(id, worker{x.actor, x.queue});
  return true;
}

namespace {

bool is_idle(const std::weak_ptr<callback_queue>& x) {
  const auto queue = x.lock();
  return !queue || queue->wait_idle({}); // returns at once
}

} // namespace

void pool::release_worker(std::uint64_t id) {
  worker last; // destroyed without the lock
  const std::lock_guard guard{mutex_};
  const auto found = workers_.find(id);
  if (found == workers_.end()) return;
  last = std::move(found->second);
  workers_.erase(found);
  std::erase_if(late_, is_idle);
  if (!is_idle(last.queue)) late_.push_back(last.queue);
}

bool pool::wait_callbacks(std::chrono::steady_clock::time_point until) {
  std::vector<std::shared_ptr<callback_queue>> all;
  {
    const std::lock_guard guard{mutex_};
    for (const auto& [id, x] : workers_)
      if (auto queue = x.queue.lock()) all.push_back(std::move(queue));
    for (const auto& x : late_)
      if (auto queue = x.lock()) all.push_back(std::move(queue));
  }
  for (const auto& x : all) x->close();
  return std::all_of(all.begin(), all.end(), [&](const auto& x) { return x->wait_idle(until); })
         && calls_->wait_for_all(until);
}

void pool::close() {
  end(errc::shutting_down);
  for (std::size_t i = 0; i < size(); ++i) publish(i, {});
  std::vector<std::pair<caf::actor, std::shared_ptr<callback_queue>>> workers;
  shard_actor supervisor;
  reader_actor reader;
  caf::actor endpoint;
  {
    const std::lock_guard guard{mutex_};
    closing_ = true;
    std::swap(endpoint, endpoint_);
    for (const auto& [id, x] : workers_) workers.emplace_back(x.actor, x.queue.lock());
    observers_.clear();
    up_.clear();
    std::swap(supervisor, supervisor_);
    std::swap(reader, reader_);
    for (std::size_t i = 0; i < size(); ++i) slots_[i].life = {};
  }
  // If the end was not requested, notify observers first.
  const bool failed = ended() != errc::shutting_down;
  for (const auto& [actor, queue] : workers)
    if (failed)
      finish_callbacks(actor);
    else if (queue)
      queue->close();
  // Those who monitor the reader, as flows do, can tell a failure from a stop.
  run_in<actors::reader>(reader, [why = failed ? make_error(ended()) : caf::error{}](
                                     actors::reader& x) { x.quit(why); });
  if (supervisor)
    compat::unregister_name(system_, name(), caf::actor_cast<caf::strong_actor_ptr>(supervisor));
  registry::remove(this);
  closed_.store(true, std::memory_order_release);
}

// -- registry -------------------------------------------------------------------------

namespace registry {

namespace {

struct entry {
  std::weak_ptr<pool> who;
  const pool* key;
  std::optional<std::size_t> shard;
};
using place = std::pair<const caf::actor_system*, std::string>;

std::mutex mutex;

std::map<place, std::vector<entry>>& entries() {
  // Never destroyed: a program may stop its trackers in an atexit handler.
  static auto& all = *new std::map<place, std::vector<entry>>;
  return all;
}

place place_of(const pool& x) { return {&x.system(), x.name()}; }

} // namespace

errc add(const std::shared_ptr<pool>& x, std::optional<std::size_t> shard) {
  const std::lock_guard guard{mutex};
  auto& all = entries()[place_of(*x)];
  for (const auto& e : all)
    if (!e.who.expired() && (!shard || !e.shard || *shard == *e.shard)) return errc::tracker_exists;
  all.push_back({x, x.get(), shard});
  return errc::none;
}

void remove(const pool* x) {
  const std::lock_guard guard{mutex};
  const auto found = entries().find(place_of(*x));
  if (found == entries().end()) return;
  std::erase_if(found->second, [x](const entry& e) { return e.key == x; });
  if (found->second.empty()) entries().erase(found);
}

std::shared_ptr<pool> find(const caf::actor_system& system, std::string_view name) {
  const std::lock_guard guard{mutex};
  const auto found = entries().find(place{&system, name});
  if (found == entries().end()) return nullptr;
  for (const auto& e : found->second)
    if (auto x = e.who.lock(); x && !e.shard) return x;
  return nullptr;
}

} // namespace registry

} // namespace rollcall::actors
