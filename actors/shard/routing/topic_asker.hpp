// Serves `ask_any`, `ask_all` and the handles of a `service` by requests to single keys, so other
// nodes need not know them.
//
// Thread-safety: none.
#pragma once

#include "actors/shard/routing/key_messenger.hpp"
#include "actors/shard/routing/key_rotation.hpp"
#include "actors/shard/routing/service_calls.hpp"

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::actors {

class topic_asker {
public:
  topic_asker(shard_services, const cluster::gossip&, dispatcher&, key_messenger&);

  /// The timeout counts from `sent`. If they return an error, they do not reply.
  caf::error ask(const ask_any_msg&, cluster::instant sent, const reply_to<ask_reply>&);
  caf::error ask(const service_ask&, cluster::instant sent, const reply_to<ask_reply>&);
  caf::error ask(const ask_all_msg&, cluster::instant sent, const reply_to<ask_all_reply>&);

  /// Call it for each step of the state machine, once that step is published.
  void before_report(const cluster::actions&);
  /// Call it at `task::ask_again`.
  void ask_again();
  /// Ends the requests that no key has at the moment. Call it when the shard exits.
  void close();
  std::size_t memory_bytes() const noexcept { return rotation_.memory_bytes(); }

private:
  struct topic_request {
    ask_msg attempt;
    cluster::instant deadline;
    std::string bytes{}; ///< The encoded content.
  };
  struct any_request : topic_request {
    reply_to<ask_reply> reply;
    std::optional<std::string> sticky_id{};
    key_rotation::key_set tried{};
    std::set<std::string> failed_nodes{};
    std::string last_node{};
    bool has_node_failed = false; ///< Each other key of `last_node` would fail, too.
    std::size_t full_keys = 0;    ///< The keys that had too many open requests.
    caf::error last_failure{};
  };
  struct all_request : topic_request {
    reply_to<ask_all_reply> reply;
    std::size_t keys = 0;
    ask_all_reply result{};

    void finish(const std::string& key, expected<ask_reply>);
  };
  /// The keys of an `ask_all` that one node has. A slow node must not delay the others.
  struct node_keys {
    std::shared_ptr<all_request> request;
    bool is_local = false;
    std::vector<std::string> keys{};
    std::size_t asked = 0;
    std::size_t open_bytes = 0;
    bool awaits_reply = false; ///< It is not in `unasked_`, because too many bytes are open.
  };

  caf::error encode(topic_request&);
  caf::error ask_one(const std::shared_ptr<any_request>&);
  caf::error check_limits(std::size_t keys, cluster::instant deadline) const;
  bool is_reachable(const replica_id&) const;
  void ask_next_key(const std::shared_ptr<any_request>&);
  void queue_keys(const std::shared_ptr<all_request>&);
  void ask_next_key(const std::shared_ptr<node_keys>&);

  shard_services shard_;
  const cluster::gossip& machine_;
  dispatcher& dispatcher_;
  key_messenger& keys_;
  key_rotation rotation_;
  std::uint64_t last_number_ = 0;
  /// The open attempts whose request still has its content, by number.
  std::map<std::uint64_t, any_request*> kept_;
  std::size_t kept_bytes_ = 0;
  /// A refusal may arrive while the shard must not send, so the next attempt waits here.
  std::deque<std::shared_ptr<any_request>> undelivered_;
  std::deque<std::shared_ptr<node_keys>> unasked_;
  std::size_t unasked_keys_ = 0; ///< They count as open requests.
};

} // namespace rollcall::actors
