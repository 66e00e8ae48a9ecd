#include "cluster/caf/network_executor.hpp"

#include "cluster/caf/middleman.hpp"

#include <caf/io/middleman.hpp>
#include <caf/io/network/default_multiplexer.hpp>
#include <caf/io/network/event_handler.hpp>

#include <utility>

namespace rollcall::cluster {

/// Lives in the network thread, and deletes itself when it has left the event loop.
class network_executor::reader final : public caf::io::network::event_handler {
public:
  using operation = caf::io::network::operation;

  reader(caf::io::network::default_multiplexer& loop, std::shared_ptr<network_executor> owner,
         std::shared_ptr<const platform::wakeup> wakeup)
      : event_handler(loop, wakeup->fd()), owner_(std::move(owner)), wakeup_(std::move(wakeup)) {}
  ~reader() override { fd_ = caf::io::network::invalid_native_socket; } // `wakeup_` closes it.

  void handle_event(operation /*ready*/) override {
    constexpr std::size_t max_messages = 128; // Then the sockets have their turn.
    wakeup_->reset();
    std::unique_lock lock{owner_->mutex_};
    running_.swap(owner_->ready_);
    const bool has_stopped = owner_->wakeup_ == nullptr;
    lock.unlock();
    for (auto* const actor : running_)
      if (actor->resume(&backend(), max_messages) == caf::resumable::resume_later)
        owner_->execute(actor);
      else
        intrusive_ptr_release(actor);
    running_.clear();
    if (has_stopped) backend().del(operation::read, fd(), this);
  }
  /// g++ 16 would inline this for other event handlers on a guess, and warn of the `delete` there.
  [[gnu::noinline]] void removed_from_loop(operation /*removed*/) override { delete this; }
  void graceful_shutdown() override {}

private:
  std::shared_ptr<network_executor> owner_;
  std::shared_ptr<const platform::wakeup> wakeup_;
  std::vector<caf::resumable*> running_;
};

std::shared_ptr<network_executor> network_executor::start(caf::actor_system& system) {
  const auto wakeup = std::make_shared<const platform::wakeup>();
  if (!has_network(system) || !*wakeup) return nullptr;
  auto executor = std::make_shared<network_executor>();
  executor->wakeup_ = wakeup;
  auto& loop = dynamic_cast<caf::io::network::default_multiplexer&>(system.middleman().backend());
  loop.post([&loop, executor, wakeup] {
    loop.add(reader::operation::read, wakeup->fd(), new reader{loop, executor, wakeup});
  });
  return {executor.get(), [executor](network_executor* /*same*/) {
            const std::lock_guard guard{executor->mutex_};
            std::exchange(executor->wakeup_, nullptr)->signal();
          }};
}

void network_executor::execute(caf::resumable* actor) {
  std::unique_lock lock{mutex_};
  const auto wakeup = wakeup_;
  if (wakeup) ready_.push_back(actor);
  lock.unlock();
  if (wakeup)
    wakeup->signal();
  else
    intrusive_ptr_release(actor);
}

} // namespace rollcall::cluster
