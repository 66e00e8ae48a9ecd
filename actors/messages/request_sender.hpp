// Sends a shard's numbered requests to the program's actors: jobs, asks and diffs.
//
// Their sender is a placeholder actor, which passes on only the responses. With the shard as the
// sender, an actor that links to its sender and then fails would restart the shard.
//
// Thread-safety: none.
#pragma once

#include "cluster/runtime/caf_actors.hpp"

#include <cstdint>
#include <string>
#include <utility>

namespace rollcall::actors {

class request_sender {
public:
  /// The two names are for the log.
  explicit request_sender(caf::local_actor& shard, std::string node = {}, std::string tracker = {});
  /// The placeholder exits normally, so the actors that are linked to it keep running.
  ~request_sender();
  request_sender(const request_sender&) = delete;
  request_sender& operator=(const request_sender&) = delete;

  /// As `compat::numbered_request`.
  template <class Message>
  void send(const caf::strong_actor_ptr& to, std::uint64_t number, Message&& x) const {
    const auto id = caf::make_message_id(compat::numbered | number);
    to->get()->enqueue(compat::make_element(placeholder_, id, std::forward<Message>(x)),
                       shard_->context());
  }

private:
  caf::local_actor* shard_;
  caf::strong_actor_ptr placeholder_;
};

} // namespace rollcall::actors
