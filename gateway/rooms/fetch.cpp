#include "gateway/rooms/fetch.hpp"

#include <memory>
#include <utility>

namespace rollcall::gateway {

namespace {

constexpr std::chrono::minutes max_lateness{1};

/// A request for profiles. The action of its timer owns it, so it is destroyed in the gateway's
/// thread.
struct profile_request {
  explicit profile_request(timer_queue& timers) : deadline(timers) {}
  timer deadline;
  std::function<void(profiles)> then; ///< null once it was called
  std::function<void(std::optional<profiles>)> late;

  void finish(std::optional<profiles> x) {
    deadline.cancel();
    const auto in_time = std::exchange(then, nullptr);
    const auto later = std::exchange(late, nullptr);
    if (in_time) in_time(x ? *x : profiles{});
    if (later && !(in_time && x)) later(std::move(x));
  }
};

} // namespace

void fetch(context& e, const std::vector<std::string>& keys, std::function<void(profiles)> then,
           std::function<void(std::optional<profiles>)> late) {
  auto x = std::make_shared<profile_request>(e.timers);
  x->then = std::move(then);
  x->late = std::move(late);
  x->deadline.set(e.env.now() + e.options.fetch_timeout, [x, &e] {
    ++e.count.fetches_late;
    if (x->late) x->deadline.set(e.env.now() + max_lateness, [x] { x->finish(std::nullopt); });
    std::exchange(x->then, nullptr)({});
  });
  const auto done = [post = e.env.remote_post(), weak = std::weak_ptr{x}](profiles found) {
    post([weak, found = std::move(found)]() mutable {
      if (const auto self = weak.lock()) self->finish(std::move(found));
    });
  };
  if (!e.call_handler("fetch", [&] { e.options.fetch(keys, done); }))
    e.env.post([x] { x->finish(std::nullopt); });
}

} // namespace rollcall::gateway
