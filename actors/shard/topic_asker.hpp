// Serves `ask_any` and `ask_all` by requests to single keys, so other nodes need not know them.
//
// Thread-safety: none.
#pragma once

#include "actors/shard/key_messenger.hpp"
#include "actors/shard/key_rotation.hpp"
#include "actors/shard/readiness_watch.hpp"

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <utility>

namespace rollcall::actors {

class topic_asker {
public:
  topic_asker(shard_services, const crdt::store&, const dispatcher&, key_messenger&,
              readiness_watch&);

  /// The timeout counts from `sent`.
  void ask(const ask_any_msg&, cluster::instant sent, const reply_to<ask_reply>&);
  void ask(const ask_all_msg&, cluster::instant sent, const reply_to<ask_all_reply>&);

  /// Begins the requests that have waited for readiness, in their order.
  void on_ready();
  /// Call it at `task::ask_again`.
  void ask_again();
  /// Call it at `timer::unready_asks`.
  void expire();
  /// Ends the requests that no key has at the moment. Call it when the shard exits.
  void close();

private:
  /// Begins a request, or ends it with that error.
  using starter = std::function<void(const caf::error& refusal)>;
  struct any_request {
    ask_msg attempt;
    cluster::instant deadline;
    reply_to<ask_reply> reply;
    key_rotation::key_set tried{};
    caf::error last_failure{};
  };

  void start_when_ready(const ask_msg&, cluster::instant deadline, starter);
  caf::error check_limits(std::size_t keys, cluster::instant deadline) const;
  void ask_next_key(const std::shared_ptr<any_request>&);
  void ask_each_key(ask_msg, cluster::instant deadline, const reply_to<ask_all_reply>&);

  shard_services shard_;
  const crdt::store& state_;
  const dispatcher& dispatcher_;
  key_messenger& keys_;
  readiness_watch& readiness_;
  key_rotation rotation_;
  /// The requests that wait for readiness, by deadline and number.
  std::map<std::pair<cluster::instant, std::uint64_t>, starter> waiting_;
  std::uint64_t last_number_ = 0;
  /// A refusal may arrive while the shard must not send, so the next attempt waits here.
  std::deque<std::shared_ptr<any_request>> undelivered_;
};

} // namespace rollcall::actors
