// The subscribers of a roster, by topic. Each has a gate of its own, so it can be cancelled alone.
//
// Thread-safety: any thread. Requires that the object is owned by a shared_ptr.
#pragma once

#include "actors/callbacks/callback_gate.hpp"
#include "rollcall/roster.hpp"

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace rollcall::actors {

class roster_subscribers : public std::enable_shared_from_this<roster_subscribers> {
public:
  struct subscriber {
    std::shared_ptr<callback_gate> gate;
    const roster::callback* callback = nullptr; ///< valid inside `gate->call`
  };

  /// Returns the ID of the subscriber. After `cancel_all`, it destroys the callback at once.
  std::uint64_t add(std::string topic, roster::callback);
  /// Returns null if the subscriber has ended.
  std::shared_ptr<callback_gate> gate_of(std::uint64_t id) const;
  /// Returns them in the order in which they subscribed.
  std::vector<subscriber> of_topic(const std::string&) const;
  bool has_topic(const std::string&) const;
  void cancel_all();

private:
  struct captures;
  void remove(std::uint64_t id);

  mutable std::mutex mutex_;
  std::uint64_t last_id_ = 0;
  bool cancelled_ = false;
  std::map<std::uint64_t, std::string> topic_by_id_;
  std::map<std::string, std::map<std::uint64_t, subscriber>> by_topic_;
};

} // namespace rollcall::actors
