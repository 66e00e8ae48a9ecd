#include "gateway/rooms/fetch.hpp"

#include <boost/asio/post.hpp>

#include <exception>
#include <memory>
#include <utility>

namespace rollcall::gateway {

namespace {

constexpr std::chrono::minutes no_answer{1};

struct fetching {
  explicit fetching(boost::asio::io_context& io) : timer(io) {}
  loop_timer timer;
  std::function<void(profiles)> then; ///< null: it was called
  std::function<void(std::optional<profiles>)> late;

  void end(std::optional<profiles> x) {
    timer.cancel();
    const auto in_time = std::exchange(then, nullptr);
    const auto later = std::exchange(late, nullptr);
    if (in_time) in_time(x ? *x : profiles{});
    if (later && !(in_time && x)) later(std::move(x));
  }
};

} // namespace

void fetch(core& c, std::vector<std::string> keys, std::function<void(profiles)> then,
           std::function<void(std::optional<profiles>)> late) {
  auto x = std::make_shared<fetching>(c.io);
  x->then = std::move(then);
  x->late = std::move(late);
  x->timer.expires_after(c.options.fetch_timeout);
  x->timer.async_wait([x, &c](boost::system::error_code error) {
    if (error || !x->then) return;
    ++c.count.fetches_late;
    if (x->late) {
      x->timer.expires_after(no_answer);
      x->timer.async_wait([x](boost::system::error_code ended) {
        if (!ended) x->end(std::nullopt);
      });
    }
    std::exchange(x->then, nullptr)({});
  });
  // The timer alone keeps `x` alive, so that its members are destroyed in this thread.
  auto done = [bell = c.bell, weak = std::weak_ptr{x}](profiles found) {
    bell->post([weak, found = std::move(found)]() mutable {
      if (const auto self = weak.lock()) self->end(std::move(found));
    });
  };
  try {
    c.options.fetch(keys, std::move(done));
  } catch (const std::exception&) { // the operator was told: see `guard`
    boost::asio::post(c.io, [x] { x->end(std::nullopt); });
  }
}

} // namespace rollcall::gateway
