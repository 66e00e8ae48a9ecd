#include "actors/state/pool.hpp"

#include "actors/messages/access.hpp"
#include "actors/callbacks/notices.hpp"
#include "actors/state/node_state.hpp"
#include "base/hash.hpp"
#include "base/safe_text.hpp"
#include "base/text.hpp"
#include "cluster/runtime/caf_system.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::actors {

pool::pool(caf::actor_system& system, tracker_spec spec, const cluster_node& node, const setup& how)
    : system_(system),
      spec_(std::move(spec)),
      node_name_(node.name()),
      // Not the user's pointer, which would count as a handle of the node.
      node_(node ? access::state_of(node)->shared_from_this() : nullptr),
      setup_(how),
      deterministic_(compat::is_deterministic(system)),
      calls_(std::make_shared<async_calls>(node_name_, name())),
      observers_(node_name_, max_listeners(options().limits)),
      slots_(std::make_unique<slot[]>(spec_.options.pool_size)) {
  for (std::size_t i = 0; i < size(); ++i) slots_[i].start.finish({}); // `start_` holds them at first.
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
        },
        [path = o.journal_file, node = node_name_, tracker = name()] {
          notify({notice_level::warning, "slow_end", errc::timed_out, node, tracker,
                  "the tracker has stopped before its last changes were written to the journal "
                      + path + ": check the disk"});
        });
  if (!node) return;
  // A larger message would end the links to its receivers.
  auto& dispatches = spec_.options.limits.max_dispatch_bytes;
  dispatches = std::min(dispatches, node_->max_message_bytes - node_state::message_overhead);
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

bool pool::is_ready(millis alone_after) const {
  const std::lock_guard guard{mutex_};
  return ready_with_ && *ready_with_ >= alone_after;
}

void pool::set_ready(millis alone_after) {
  const std::lock_guard guard{mutex_};
  ready_with_ = std::max(ready_with_.value_or(alone_after), alone_after);
}

void pool::publish(std::size_t shard, published_shard x) {
  auto next = std::make_unique<const published_shard>(std::move(x));
  crdt::read_mostly<published_shard>::values former; // freed without the lock
  std::unique_lock lock{publishing_};
  former = slots_[shard].face.replace(gate_, std::move(next));
  lock.unlock();
  slots_[shard].start.finish({});
}

void pool::hold_requests(std::size_t shard, const caf::actor_addr& who) {
  const std::lock_guard guard{publishing_}; // A successor is published before or after all this.
  const auto is_current = [&](const published_shard* x) { return x && x->handle == who; };
  if (ended() == errc::none && read(shard, is_current)) slots_[shard].start.restart();
}

expected<inner_shard> pool::find_shard(std::size_t shard) const {
  auto why = errc::none;
  if (auto found = handle(shard, why)) return found;
  return make_error(why);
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
  if (!node_) return nullptr;
  const std::lock_guard guard{node_->mutex};
  return node_->endpoint;
}

shard_actor pool::supervisor() const {
  const std::lock_guard guard{mutex_};
  return supervisor_;
}

void pool::set_supervisor(shard_actor x, actor_work& work) {
  const std::lock_guard guard{mutex_};
  supervisor_ = std::move(x);
  work_ = &work;
  if (only_shard()) return;
  const auto handle = caf::actor_cast<caf::strong_actor_ptr>(supervisor_);
  if (!compat::register_name(system_, name(), handle) && spawned())
    notify({notice_level::warning, "not_registered", errc::bad_option, node_name_, name(),
            "the tracker is not in CAF's registry, because another actor has its name or the name "
            "is not an atom (CAF 0.17: at most 10 letters, digits and underscores): rename it, or "
            "use find_tracker"});
}

void pool::stop(const stop_order& order, const reply_to<void>& reply, const caf::actor_addr& sender) const {
  const auto to = supervisor();
  if (!to) return;
  post(caf::actor_cast<caf::actor>(to), [work = work_, order, reply, sender] {
    work->report_if_remote(sender);
    work->stop(order, reply);
  });
}

reader_actor pool::reader() {
  reader_actor failed; // It is destroyed without the lock.
  const std::lock_guard guard{mutex_};
  if (reader_ && reader_->getf(caf::abstract_actor::is_shutting_down_flag
                               | caf::abstract_actor::is_terminated_flag))
    std::swap(failed, reader_);
  if (!reader_ && !closing_ && setup_.spawn_reader) reader_ = setup_.spawn_reader(shared_from_this());
  return reader_;
}

void pool::warn_of_wildcard(selection what, std::string_view text) {
  if (what == selection::all || !text.ends_with('*') || has_warned_of_wildcard_.test()) return;
  const bool is_in_use = read(shard_of(text), [text](const published_shard* x) {
    return x != nullptr && x->table && x->table->count(text) != 0;
  });
  if (is_in_use || has_warned_of_wildcard_.test_and_set()) return;
  std::string message = "a subscription selects ";
  append_json_string(message, text);
  message += ", but * is not a wildcard: to select all topics that begin alike, use on_prefix(";
  append_json_string(message, text.substr(0, text.size() - 1));
  notify_misuse(node_name_, name(), escape_controls(message + ')'));
}

void pool::warn_of_unused_text(selection what, std::string_view text) {
  if (what != selection::all || text.empty() || has_warned_of_text_.test_and_set()) return;
  std::string quoted;
  append_json_string(quoted, text);
  notify_misuse(node_name_, name(),
                "a subscription has the text " + quoted + ", but selects all topics: use on_topic("
                    + quoted + ") or on_prefix(" + quoted + "), or set `what`");
}

expected<void> pool::observe(const caf::strong_actor_ptr& who) {
  auto why = ended();
  if (why == errc::none) why = check_local(system_, caf::actor_cast<caf::actor_addr>(who));
  if (why != errc::none) return make_error(why);
  return observers_.add(who);
}

void pool::close(const caf::error& failure) {
  end(errc::shutting_down);
  for (std::size_t i = 0; i < size(); ++i) publish(i, {});
  shard_actor supervisor;
  reader_actor reader;
  {
    const std::lock_guard guard{mutex_};
    closing_ = true;
    std::swap(supervisor, supervisor_);
    std::swap(reader, reader_);
    for (std::size_t i = 0; i < size(); ++i) slots_[i].life = {};
  }
  observers_.clear();
  if (failure)
    workers_->finish(); // Observers are told of the failure first.
  else
    workers_->close();
  // Those who monitor the reader, as flows do, can tell a failure from a stop.
  run_in<caf::scheduled_actor>(reader, [failure](caf::scheduled_actor& x) { x.quit(failure); });
  if (journal_ && shards_ == 0) journal_->close();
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

errc add(const std::shared_ptr<pool>& x) {
  const auto shard = x->only_shard();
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

std::vector<std::shared_ptr<pool>> all_of(const caf::actor_system& system) {
  std::vector<std::shared_ptr<pool>> result;
  const std::lock_guard guard{mutex};
  for (auto i = entries().lower_bound(place{&system, {}});
       i != entries().end() && i->first.first == &system; ++i)
    for (const auto& e : i->second)
      if (auto x = e.who.lock()) result.push_back(std::move(x));
  return result;
}

} // namespace registry

} // namespace rollcall::actors
