#include "cluster/runtime/library_turn.hpp"

#include "cluster/runtime/own_threads.hpp"
#include "cluster/runtime/scheduler_job.hpp"
#include "cluster/runtime/simulator.hpp"

#include <caf/actor_registry.hpp>

#include <atomic>
#include <new>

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

/// It counts as a running actor, so its actor system does not begin to end. A scheduler that is
/// stopping already destroys its remaining jobs, so no destructor is lost.
class release_job final : public scheduler_job {
public:
  explicit release_job(caf::strong_actor_ptr actor) noexcept : actor_(std::move(actor)) {
    if (is_counted_) registry_.inc_running();
  }
  ~release_job() override {
    actor_ = nullptr;
    if (is_counted_) registry_.dec_running();
  }

  resume_result resume(compat::executor* /*worker*/, std::size_t /*max_throughput*/) override {
    actor_ = nullptr;
    return done;
  }

private:
  caf::strong_actor_ptr actor_;
  caf::actor_registry& registry_ = actor_->home_system->registry();
  /// In a virtual cluster, the thread that would wait for the count is the one that runs the job.
  const bool is_counted_ = simulator::current() == nullptr;
};

/// The broker of the links gets senders and resolved handles as the elements of a message.
template <class Content>
void hold_elements(const Content& content) {
  for (std::size_t i = 0; i < content.size(); ++i)
    if (content.template match_element<caf::strong_actor_ptr>(i))
      library_turn::hold(content.template get_as<caf::strong_actor_ptr>(i));
    else if (content.template match_element<caf::message>(i))
      hold_elements(content.template get_as<caf::message>(i));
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
  auto& system = *actor_->home_system;
  // The proxy of a remote actor has no code of the application.
  if (turn == nullptr || actor_->node() != system.node()) return;
  if (own_threads::fixture_clock() != nullptr)
    return append_if_possible(turn->after_turn_, std::move(actor_));
  if (auto* const job = new (std::nothrow) release_job{std::move(actor_)})
    compat::execute_elsewhere(system, job);
}

library_turn::library_turn(caf::resumable* job) noexcept
    : actor_(dynamic_cast<const void*>(job)),
      outer_(std::exchange(innermost_turn, this)),
      depth_(simulated_thread()) {}

library_turn::~library_turn() {
  sender_ = {};
  others_.clear();
  innermost_turn = outer_;
}

bool library_turn::executes(const caf::abstract_actor* actor) const noexcept {
  return actor != nullptr && dynamic_cast<const void*>(actor) == actor_;
}

library_turn* library_turn::current() noexcept {
  auto* const turn = innermost_turn;
  return turn != nullptr && turn->depth_ == simulated_thread() ? turn : nullptr;
}

void library_turn::note_call(const caf::abstract_actor* receiver) noexcept {
  if (auto* const turn = current(); turn != nullptr && turn->executes(receiver))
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

bool library_turn::bounces(const caf::abstract_actor& self, const caf::mailbox_element& element) {
  using flags = caf::abstract_actor;
  if (!self.getf(flags::is_shutting_down_flag | flags::is_terminated_flag)) return false;
  compat::reject(element, caf::make_error(caf::sec::request_receiver_down));
  return true;
}

void library_turn::hold_unread_senders(caf::scheduled_actor& self) {
  auto& mailbox = self.mailbox();
  if (current() == nullptr || !current()->executes(&self) || mailbox.closed()) return;
#if ROLLCALL_CAF_0
  static_cast<void>(self.peek_at_next_mailbox_element()); // It moves new messages to the queue.
  // CAF's own iterator casts the end of the list to a message, which is undefined behavior.
  auto& queue = std::get<caf::scheduled_actor::normal_queue_index>(mailbox.queue().queues());
  const caf::mailbox_element* unread = queue.peek();
  for (auto left = queue.total_task_size(); left != 0; --left) {
    hold(unread->sender);
    hold_elements(unread->content());
    if (left > 1) unread = static_cast<const caf::mailbox_element*>(unread->next);
  }
#else
  std::vector<caf::mailbox_element_ptr> unread;
  while (auto next = mailbox.pop_front()) unread.push_back(std::move(next));
  for (; !unread.empty(); unread.pop_back()) {
    hold(unread.back()->sender);
    hold_elements(unread.back()->content());
    mailbox.push_front(std::move(unread.back()));
  }
#endif
}

} // namespace rollcall::cluster
