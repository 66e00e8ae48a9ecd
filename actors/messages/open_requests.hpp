// Requests of an actor to other actors, with a constant cost for each response.
//
// CAF keeps an actor's open requests in a flat container, so a burst of N requests costs N * N.
// These requests bypass it. The actor overrides `enqueue`, turns each response into an ordinary
// message with `intercept`, and passes that message to `complete` when it handles it.
//
// Thread-safety: none, except for `intercept`, which any thread may call.
#pragma once

#include "actors/messages/shard_timers.hpp"
#include "cluster/runtime/caf_actors.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <unordered_map>
#include <utility>

namespace rollcall::actors {

class open_requests {
public:
  /// The limit on requests that wait for their receiver: 262,144 small ones, or eight times the
  /// default `max_dispatch_backlog`.
  static constexpr std::size_t max_bytes = 128 * 1024 * 1024;
  /// What a request takes besides its content: its message, its callback and the caller's promise.
  static constexpr std::size_t overhead_bytes = 512;

  explicit open_requests(caf::local_actor& self) : self_(&self) {}

  /// Returns true while the limit is reached. The caller must not begin an operation then.
  bool is_full() const;
  /// Returns the error for such an operation.
  static caf::error refusal();

  /// Sends a request without a timeout. `then` gets the reply or the error. `bytes` is the size of
  /// its content, which counts until the response is in the mailbox.
  template <class Reply, class Handle, class Message>
  void send(const Handle& to, Message&& request, std::size_t bytes,
            std::function<void(const expected<Reply>&)> then) {
    const auto number = add(bytes, [then = std::move(then)](const caf::message& content) {
      if constexpr (std::is_void_v<Reply>) {
        if (content.empty()) return then({});
      } else if (content.match_elements<Reply>()) {
        return then(content.get_as<Reply>(0));
      }
      then(error_in(content));
    });
    compat::numbered_request(self_, caf::actor_cast<caf::strong_actor_ptr>(to), number,
                             std::forward<Message>(request));
  }

  /// Takes the content of the element if it is the response to such a request.
  std::optional<response_arrived> intercept(caf::mailbox_element&);
  void complete(const response_arrived&);

  /// Destroys the callbacks of all open requests without calling them.
  void clear() noexcept { callbacks_.clear(); }
  std::size_t size() const noexcept { return callbacks_.size(); }

private:
  using callback = std::function<void(const caf::message&)>;

  std::uint64_t add(std::size_t bytes, callback);
  static caf::error error_in(const caf::message&);

  caf::local_actor* self_;
  std::unordered_map<std::uint64_t, callback> callbacks_; ///< The key is the request's number.
  std::uint64_t sent_ = 0;

  // The responses to a burst of calls wait in the mailbox behind that burst. They must not count
  // against the limit, so `intercept` releases the bytes.
  mutable std::mutex mutex_;
  std::unordered_map<std::uint64_t, std::size_t> unanswered_; ///< The bytes of each request.
  std::size_t unanswered_bytes_ = 0;
};

} // namespace rollcall::actors
