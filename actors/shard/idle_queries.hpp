// Answers queries in their sender's thread, so that no thread must be woken.
#pragma once

#include "actors/messages/call.hpp"

#include <mutex>

namespace rollcall::actors {

class shard;

template <class Message>
concept idle_query = detail::one_of<Message, list_msg, get_by_key_msg, count_msg, page_msg>;

/// Invariant: a query is answered exactly as if the shard had handled it at that moment.
///
/// A shard is **idle** if it is ready, has handled all its messages, and holds no call and no
/// output. A sender takes the shard's lock, finds it idle, and delivers the reply before it
/// unlocks. So the reply follows all that the shard has sent, and precedes all that it will send.
///
/// In these cases the query takes the mailbox:
///
/// - The shard is not idle, or another sender has the lock.
/// - The reply may have over `limits.batch` presences. A sender must not delay the shard for long.
/// - The thread executes one of rollcall's actors or a broker, which others are waiting for.
/// - The thread does not execute the sender, as with a remote, delayed or delegated message.
/// - The sender has kept its worker from other actors for too long.
/// - A test fixture or a virtual cluster decides what runs.
///
/// Thread-safety: any thread, also after the shard has exited.
class idle_queries {
public:
  idle_queries(shard& self, bool has_real_threads)
      : self_(self), has_real_threads_(has_real_threads) {}

  /// With real threads, the shard must hold the result while it handles messages.
  std::unique_lock<std::mutex> lock_for_shard() { return std::unique_lock{mutex_}; }

  /// These two return false, and change nothing, if the query must take the mailbox.
  bool try_answer(caf::mailbox_element&);
  template <idle_query Message>
  bool try_answer(const Message&, call_result<reply_of<Message>>&);

private:
  template <class Message>
  bool try_answer_as(caf::mailbox_element&);
  template <class Message, class Reply>
  bool answer_if_idle(const Message&, Reply);
  bool is_idle() const;

  shard& self_;
  const bool has_real_threads_;
  std::mutex mutex_;
};

} // namespace rollcall::actors
