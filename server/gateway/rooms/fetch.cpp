#include "gateway/rooms/fetch.hpp"

#include <memory>
#include <utility>

namespace rollcall::gateway {

namespace {

/// A request for profiles. The action of its timer owns it, so it is destroyed in the gateway's
/// thread.
struct profile_request {
  explicit profile_request(timer_queue& timers) : deadline(timers) {}
  timer deadline;
  std::function<void(const profiles*)> then;
};

} // namespace

void fetch(context& e, const std::vector<std::string>& keys,
           std::function<void(const profiles*)> then, std::function<void(const profiles&)> late) {
  const auto x = std::make_shared<profile_request>(e.timers);
  x->then = std::move(then);
  x->deadline.set(e.env.now() + e.options.fetch_timeout, [x, &e] {
    ++e.count.fetches_late;
    x->then(nullptr);
  });
  const auto done = [post = e.env.remote_post(), weak = std::weak_ptr{x},
                     late = std::move(late)](profiles found) {
    post([weak, late, found = std::move(found)] {
      if (const auto waiting = weak.lock()) {
        waiting->deadline.cancel();
        waiting->then(&found);
      } else if (late) {
        late(found);
      }
    });
  };
  if (!e.call_handler("fetch", [&] { e.options.fetch(keys, done); }))
    x->deadline.set(e.env.now(), [x] { x->then(nullptr); });
}

} // namespace rollcall::gateway
