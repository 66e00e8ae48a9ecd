#include "actors/tracker/dependents.hpp"

#include <utility>

namespace rollcall::actors {

void send_exit_message(const caf::actor_addr& receiver, caf::exit_msg exit) {
  // CAF ignores the message if it has no reason, and lets no actor handle `kill`.
  if (!exit.reason) exit.reason = make_error(errc::shutting_down);
  if (compat::is_caf_error(exit.reason, caf::exit_reason::kill))
    exit.reason = make_error(errc::shutting_down, "the tracker's actor was killed");
  if (const auto actor = cluster::held_actor::of(receiver))
    compat::anon_send(caf::actor_cast<caf::actor>(actor.get()), std::move(exit));
}

std::shared_ptr<tracker_state> dependents::running_tracker() const {
  auto home = home_.lock();
  return home && home->ended() == errc::none ? home : nullptr;
}

void dependents::add(const caf::actor_addr& who) {
  std::unique_lock lock{mutex_};
  if (!exit_) {
    ++entries_.try_emplace(key_of(who), entry{who}).first->second.count;
    return;
  }
  lock.unlock();
  send_exit_message(who, *exit_);
}

void dependents::remove(const caf::actor_addr& who, bool presences_left) {
  if (!running_tracker()) return;
  const std::lock_guard guard{mutex_};
  const auto found = entries_.find(key_of(who));
  if (found == entries_.end()) return;
  if (presences_left) found->second.presences_left = false;
  if (--found->second.count == 0) entries_.erase(found);
}

void dependents::remove_at_exit(const caf::actor_addr& who) {
  const auto actor = cluster::held_actor::of(who);
  std::unique_lock lock{mutex_};
  const auto found = entries_.find(key_of(who));
  if (found == entries_.end()) return;
  const bool stays_already = std::exchange(found->second.stays_until_exit, true);
  lock.unlock();
  if (!actor || stays_already) return remove(who);
  actor->get()->attach_functor([all = shared_from_this(), who] { all->remove(who); });
}

std::shared_ptr<presence_owner> dependents::share(const caf::actor_addr& who,
                                                  const std::shared_ptr<presence_owner>& fresh) {
  const std::lock_guard guard{mutex_};
  const auto found = entries_.find(key_of(who));
  if (found == entries_.end()) return fresh;
  found->second.presences_left = false;
  if (auto known = found->second.presences.lock()) return known;
  found->second.presences = fresh;
  return fresh;
}

void dependents::pass_reply(const caf::actor_addr& who, caf::message_id request,
                            const caf::error& why) {
  std::unique_lock lock{mutex_};
  const auto found = entries_.find(key_of(who));
  const auto driver = found == entries_.end() ? nullptr : found->second.presences.lock();
  lock.unlock();
  if (driver) driver->on_reply(request, why);
}

void dependents::set_presences_left(const caf::actor_addr& who, bool have_left) {
  if (!running_tracker()) return;
  const std::lock_guard guard{mutex_};
  if (const auto found = entries_.find(key_of(who)); found != entries_.end())
    found->second.presences_left = have_left;
}

void dependents::notify_all(const caf::exit_msg& exit) {
  std::unique_lock lock{mutex_};
  exit_ = exit;
  const auto all = std::exchange(entries_, {});
  lock.unlock();
  for (const auto& [key, one] : all)
    if (one.count > (one.presences_left ? 1U : 0U)) send_exit_message(one.who, exit);
}

} // namespace rollcall::actors
