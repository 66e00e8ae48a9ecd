#include "actors/tracker/dependents.hpp"

#include <utility>

namespace rollcall::actors {

void send_exit_message(const caf::actor_addr& receiver, caf::exit_msg exit) {
  // CAF ignores the message if it has no reason, and lets no actor handle `kill`.
  if (!exit.reason) exit.reason = make_error(errc::shutting_down);
  if (compat::is_caf_error(exit.reason, caf::exit_reason::kill))
    exit.reason = make_error(errc::shutting_down, "the tracker's actor was killed");
  if (const auto actor = caf::actor_cast<caf::actor>(receiver))
    compat::anon_send(actor, std::move(exit));
}

std::shared_ptr<pool> dependents::running_pool() const {
  auto home = pool_.lock();
  return home && home->ended() == errc::none ? home : nullptr;
}

void dependents::add(const caf::actor_addr& who) {
  std::unique_lock lock{mutex_};
  if (!exit_) {
    ++by_id_.try_emplace(who.id(), entry{who}).first->second.count;
    return;
  }
  lock.unlock();
  send_exit_message(who, *exit_);
}

void dependents::remove(caf::actor_id actor) {
  if (!running_pool()) return;
  const std::lock_guard guard{mutex_};
  const auto found = by_id_.find(actor);
  if (found != by_id_.end() && --found->second.count == 0) by_id_.erase(found);
}

void dependents::remove_at_exit(const caf::actor_addr& who) {
  const auto actor = caf::actor_cast<caf::actor>(who);
  std::unique_lock lock{mutex_};
  const auto found = by_id_.find(who.id());
  if (found == by_id_.end()) return;
  const bool stays_already = std::exchange(found->second.stays_until_exit, true);
  lock.unlock();
  if (!actor || stays_already) return remove(who.id());
  actor->attach_functor([all = shared_from_this(), id = who.id()] { all->remove(id); });
}

std::shared_ptr<presence_driver> dependents::share(caf::actor_id actor,
                                                   const std::shared_ptr<presence_driver>& fresh) {
  const std::lock_guard guard{mutex_};
  const auto found = by_id_.find(actor);
  if (found == by_id_.end()) return fresh;
  if (auto known = found->second.presences.lock()) return known;
  found->second.presences = fresh;
  return fresh;
}

void dependents::notify_all(const caf::exit_msg& exit) {
  std::unique_lock lock{mutex_};
  exit_ = exit;
  const auto all = std::exchange(by_id_, {});
  lock.unlock();
  for (const auto& [id, one] : all) send_exit_message(one.who, exit);
}

} // namespace rollcall::actors
