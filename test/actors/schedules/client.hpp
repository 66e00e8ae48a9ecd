// An actor of the application. It sends what the schedule tells it to, and records what it gets.
#pragma once

#include "test/actors/schedules/model.hpp"

#include <deque>

namespace schedules {

/// The ways to one incarnation of a tracker.
struct tracker_handles {
  rollcall::tracker_actor actor;
  rollcall::tracker value;
  std::shared_ptr<tracker_record> record;
};

enum class route : std::uint8_t { actor, value, async };

class client : public caf::event_based_actor {
public:
  client(caf::actor_config& config, std::string name, tracker_handles tracker)
      : event_based_actor(config), key(std::move(name)), lobby(std::move(tracker)) {}

  static client& of(const caf::actor& handle) {
    return dynamic_cast<client&>(*caf::actor_cast<caf::abstract_actor*>(handle));
  }
  caf::behavior make_behavior() override;

  /// Runs the task in the actor. It counts as an open request until then. Any thread may call this.
  void post(std::function<void(client&)> task);

  // These run in the actor.
  void change(operation, const std::string& topic, route);
  /// Sends queries, whose replies only have to come.
  void query(route);
  void subscribe(const caf::actor& source, const std::shared_ptr<subscription_record>&);
  /// Cancels its subscription with that ID, if it has one. Otherwise it tries the ID all the same.
  void unsubscribe(std::uint64_t id);
  /// Tracks a lease in `topic`, and then dispatches its key to the topic "inbox".
  void track_and_dispatch(const std::string& topic, const std::string& lease_key);

  const std::string key;
  const tracker_handles lobby;
  std::vector<std::shared_ptr<request_record>> requests;
  std::vector<std::pair<caf::actor, std::shared_ptr<subscription_record>>> subscriptions;
  std::atomic<int> dispatches{0}; ///< that it has received

private:
  template <class Message>
  void ask(route, Message, const std::function<void(const caf::error&)>& done);
  subscription_record& subscription_with(std::uint64_t id);

  std::deque<std::function<void(client&)>> tasks_;
};

} // namespace schedules
