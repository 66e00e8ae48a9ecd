// The actor of a gateway, through which it uses the tracker.
//
// All operations are messages, so no thread waits for a shard. Operations of one topic are
// carried out in the order of the calls. The actor runs in the thread of the gateway: a change
// of a client wakes a shard, and its result wakes the gateway, and that is all.
//
// Thread-safety: gateway's thread only. Callbacks and events run there, too.
#pragma once

#include "gateway/basics/environment.hpp"
#include "rollcall/tracker.hpp"

#include <boost/asio/io_context.hpp>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

namespace rollcall::gateway {

class hub_actor;

class hub final : public tracker_port {
public:
  struct events {
    /// A subscription has begun, or was too slow: earlier data of the topic is stale.
    std::function<void(const std::string& topic, std::uint64_t id, std::vector<presence>)> state;
    std::function<void(const diff&)> changed;
    std::function<void(const std::string& topic, std::uint64_t id, const tracker_answer&)> refused;
  };

  hub(caf::actor_system&, tracker, boost::asio::io_context&, events);
  ~hub() override;

  const std::string& node_name() const override { return node_name_; }
  bool is_running() const noexcept override;
  presence_list list(const std::string& topic) const override;

  std::size_t waiting_operations() const noexcept override;

  member_id add_member() override;
  void end_member(member_id) override;
  void track(member_id, std::string topic, std::string key, meta, answer) override;
  void update(member_id, std::string topic, std::string key, meta, answer) override;
  void untrack(member_id, std::string topic, std::string key) override;

  void subscribe(std::string topic, std::uint64_t id) override;
  void unsubscribe(std::string topic, std::uint64_t id) override;

  void track_lease(std::string topic, std::string key, meta, millis ttl, lease_answer) override;
  void find_lease(const lease&, lease_lookup) override;
  void renew_lease(const lease&, std::optional<millis> ttl, answer) override;
  void update_lease(const lease&, meta, answer) override;
  void untrack_lease(const lease&, answer) override;

  const caf::actor& actor() const noexcept { return actor_; }
  /// Makes `is_running` false, because one of the gateway's actors has died.
  void give_up() noexcept { has_given_up_ = true; }

  /// Ends the actor, and all members. No callback or event begins after this. Call it when the
  /// event loop has ended.
  void stop();

private:
  friend class hub_actor;
  using command = std::function<void(hub_actor*)>;
  void push(command);
  /// Sends a track or an update for that member.
  template <class Reply, class Message>
  void change(member_id, Message, answer);
  /// Returns null if the member has ended.
  caf::actor actor_of(member_id) const;

  struct shared;
  caf::actor_system& system_;
  const std::string node_name_;
  std::shared_ptr<shared> shared_;
  caf::actor actor_;
  bool has_given_up_ = false;
  std::unordered_map<member_id, caf::actor> members_;
};

} // namespace rollcall::gateway
