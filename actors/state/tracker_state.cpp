#include "actors/state/tracker_state.hpp"

#include "actors/messages/access.hpp"
#include "actors/callbacks/notices.hpp"
#include "actors/state/node_state.hpp"
#include "actors/state/tracker_registry.hpp"
#include "base/hash.hpp"
#include "cluster/runtime/caf_system.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::actors {

tracker_state::tracker_state(caf::actor_system& system, tracker_spec spec, const cluster_node& node, const setup& how)
    : system_(system),
      spec_(std::move(spec)),
      node_name_(node.name()),
      // Not the user's pointer, which would count as a handle of the node.
      node_(node ? access::state_of(node)->shared_from_this() : nullptr),
      setup_(how),
      deterministic_(compat::is_deterministic(system)),
      calls_(std::make_shared<async_calls>(node_name_, name())),
      observers_(node_name_, max_listeners(options().limits)) {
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

std::shared_ptr<tracker_state> tracker_state::value() {
  const std::lock_guard guard{mutex_};
  return share_with_users(shared_from_this(), value_);
}

bool tracker_state::has_value() const {
  const std::lock_guard guard{mutex_};
  return !value_.expired();
}

caf::actor tracker_state::endpoint() const {
  if (!node_) return nullptr;
  const std::lock_guard guard{node_->mutex};
  return node_->endpoint;
}

shard_actor tracker_state::supervisor() const {
  const std::lock_guard guard{mutex_};
  return supervisor_;
}

void tracker_state::set_supervisor(shard_actor x, actor_work& work) {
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

void tracker_state::stop(const stop_order& order, const caf::actor_addr& sender) {
  // The supervisor reports a failure, and its code is the error for the requests.
  if (order.how != stop_order::kind::failure) end(errc::shutting_down);
  const auto to = supervisor();
  if (!to) return;
  post(caf::actor_cast<caf::actor>(to), [work = work_, order, sender] {
    work->report_if_remote(sender);
    work->stop(order);
  });
}

reader_actor tracker_state::reader() {
  reader_actor failed; // It is destroyed without the lock.
  const std::lock_guard guard{mutex_};
  if (reader_ && reader_->getf(caf::abstract_actor::is_shutting_down_flag
                               | caf::abstract_actor::is_terminated_flag))
    std::swap(failed, reader_);
  if (!reader_ && ended() == errc::none && setup_.spawn_reader)
    reader_ = setup_.spawn_reader(shared_from_this());
  return reader_;
}

expected<void> tracker_state::observe(const caf::strong_actor_ptr& who) {
  auto why = ended();
  if (why == errc::none) why = check_local(system_, caf::actor_cast<caf::actor_addr>(who));
  if (why != errc::none) return make_error(why);
  return observers_.add(who);
}

void tracker_state::close(const caf::error& failure) {
  end(errc::shutting_down);
  for (std::size_t i = 0; i < size(); ++i) {
    shards_.publish(i, {});
    shards_.set_life(i, {});
  }
  shard_actor supervisor;
  reader_actor reader;
  {
    const std::lock_guard guard{mutex_};
    std::swap(supervisor, supervisor_);
    std::swap(reader, reader_);
  }
  observers_.clear();
  workers_->end(static_cast<bool>(failure)); // Observers are told of a failure first.
  // Those who monitor the reader, as flows do, can tell a failure from a stop.
  run_in<caf::scheduled_actor>(reader, [failure](caf::scheduled_actor& x) { x.quit(failure); });
  if (journal_) journal_->close();
  if (supervisor)
    compat::unregister_name(system_, name(), caf::actor_cast<caf::strong_actor_ptr>(supervisor));
  registry::remove(this);
}

} // namespace rollcall::actors
