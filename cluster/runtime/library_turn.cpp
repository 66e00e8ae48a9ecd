#include "cluster/runtime/library_turn.hpp"

#include "cluster/runtime/own_threads.hpp"
#include "cluster/runtime/simulator.hpp"

#include <atomic>
#include <cstdint>
#include <new>
#include <string>

namespace rollcall::cluster {

namespace {

thread_local library_turn* innermost_turn = nullptr;

/// A virtual cluster runs other jobs on the stack of one that waits. Each stands for a thread.
std::size_t simulated_thread() noexcept {
  const auto* const simulation = simulator::current();
  return simulation != nullptr ? simulation->depth() : 0;
}

/// Returns false, and changes nothing, if it is the last reference.
bool drop_unless_last(caf::strong_actor_ptr& actor) noexcept {
  auto& count = actor->strong_refs;
  for (auto seen = count.load(std::memory_order_relaxed); seen > 1;)
    if (count.compare_exchange_weak(seen, seen - 1, std::memory_order_release,
                                    std::memory_order_relaxed)) {
      static_cast<void>(actor.release());
      return true;
    }
  return false;
}

template <class... Plain>
bool has_only(const caf::message& content) noexcept {
  for (std::size_t i = 0; i < content.size(); ++i)
    if (!(content.match_element<Plain>(i) || ...)) return false;
  return true;
}

/// Waking a thread costs as much as a dispatch, so it is spared for strings and numbers.
bool may_refer_to_actor(const caf::message& content) noexcept {
  return !has_only<std::string, std::int32_t, std::int64_t, std::uint32_t, std::uint64_t, double,
                   bool>(content);
}

/// Without memory, the value is destroyed in this thread after all.
template <class T>
void append_if_possible(std::vector<T>& all, T value) noexcept {
  try {
    all.push_back(std::move(value));
  } catch (const std::bad_alloc&) {
    return;
  }
}

} // namespace

void held_actor::release() noexcept {
  if (drop_unless_last(actor_)) return;
  auto* const turn = library_turn::current();
  // The proxy of a remote actor has no code of the application.
  if (turn == nullptr || actor_->node() != actor_->home_system->node()) return;
  turn->last_.count_as_running(turn->self_.home_system());
  append_if_possible(turn->last_.actors, std::move(actor_));
}

library_turn::library_turn(caf::local_actor& self, const void* owner) noexcept
    : self_(self),
      owner_(owner),
      outer_(std::exchange(innermost_turn, this)),
      depth_(simulated_thread()) {}

library_turn::~library_turn() {
  release_held();
  innermost_turn = outer_;
  submit_releases();
}

void library_turn::release_held() noexcept {
  release_delivered_content();
  sender_ = {};
  others_.clear();
}

void library_turn::submit_releases() {
  if (!last_.empty()) announce_release();
  if (batch_) pending_releases::submit(std::exchange(batch_, nullptr), std::exchange(last_, {}));
}

void library_turn::finish_releases() {
  auto* const turn = current();
  if (turn == nullptr) return;
  turn->release_held();
  turn->submit_releases();
  own_threads::may_block();
  static_cast<void>(pending_releases::finish(turn->self_.home_system(), turn->owner_,
                                             std::chrono::steady_clock::time_point::max()));
}

/// Without a batch, the references are dropped in this thread.
void library_turn::announce_release() noexcept {
  // A test fixture expects each job to be an actor.
  if (batch_ || own_threads::fixture_clock() != nullptr) return;
  try {
    batch_ = pending_releases::open(self_.home_system(), owner_);
  } catch (const std::bad_alloc&) {
    return;
  }
}

library_turn* library_turn::current() noexcept {
  auto* const turn = innermost_turn;
  return turn != nullptr && turn->depth_ == simulated_thread() ? turn : nullptr;
}

void library_turn::note_call(const caf::abstract_actor* receiver) noexcept {
  if (auto* const turn = current(); turn != nullptr && &turn->self_ == receiver)
    ++turn->calls_to_self_;
}

std::size_t library_turn::calls_to_self() noexcept {
  const auto* const turn = current();
  return turn != nullptr ? turn->calls_to_self_ : 0;
}

void library_turn::hold_sender(const caf::strong_actor_ptr& sender) noexcept {
  if (!sender) return;
  if (auto* const turn = current(); turn != nullptr && turn->sender_.get() != sender)
    turn->sender_ = sender;
}

void library_turn::hold(const caf::strong_actor_ptr& actor) noexcept {
  if (auto* const turn = current(); turn != nullptr && actor)
    append_if_possible(turn->others_, held_actor{actor});
}

void library_turn::announce_releases() noexcept {
  if (auto* const turn = current()) turn->announce_release();
}

void library_turn::hold_unread_senders(caf::scheduled_actor& self) {
  auto& mailbox = self.mailbox();
  if (current() == nullptr || &current()->self_ != &self) return;
  current()->announce_release(); // Others learn of the exit before this turn ends.
  if (mailbox.closed()) return;
#if ROLLCALL_CAF_0
  static_cast<void>(self.peek_at_next_mailbox_element()); // It moves new messages to the queue.
  // CAF's own iterator casts the end of the list to a message, which is undefined behavior.
  auto& queue = std::get<caf::scheduled_actor::normal_queue_index>(mailbox.queue().queues());
  const caf::mailbox_element* unread = queue.peek();
  for (auto left = queue.total_task_size(); left != 0; --left) {
    hold(unread->sender);
    if (left > 1) unread = static_cast<const caf::mailbox_element*>(unread->next);
  }
#else
  std::vector<caf::mailbox_element_ptr> unread;
  while (auto next = mailbox.pop_front()) unread.push_back(std::move(next));
  for (; !unread.empty(); unread.pop_back()) {
    hold(unread.back()->sender);
    mailbox.push_front(std::move(unread.back()));
  }
#endif
}

void library_turn::hold_content(const caf::message& content) noexcept {
  // The threads that destroy them may be blocked, and a local message may have any size.
  constexpr std::size_t max_waiting = 1024;
  auto* const turn = current();
  if (turn != nullptr && may_refer_to_actor(content)
      && turn->last_.contents.size() + pending_releases::waiting_contents() < max_waiting)
    append_if_possible(turn->last_.contents, content);
}

void library_turn::hold_delivered_content(const caf::message& content) noexcept {
  auto* const turn = current();
  if (turn == nullptr || !may_refer_to_actor(content)) return;
  turn->release_delivered_content();
  turn->delivered_ = content;
}

void library_turn::release_delivered_content() noexcept {
  const auto content = std::exchange(delivered_, {});
#if ROLLCALL_CAF_0
  if (!content.shared()) hold_content(content);
#else
  if (content.unique()) hold_content(content);
#endif
}

} // namespace rollcall::cluster
