// Sends events to the listeners of a topic on all gateways.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/events/backend.hpp"
#include "gateway/peers/relay.hpp"
#include "gateway/rooms/rooms.hpp"

#include <string>

namespace rollcall::gateway {

class broadcaster {
public:
  broadcaster(counters& count, rooms& topics, relay& others)
      : count_(count), topics_(topics), others_(others) {}

  /// Returns false while the backend has to wait for other gateways.
  bool takes_backend_events() const { return others_.takes_backend_events(); }
  /// Sends the event now. `backend_queue` waits for room first.
  void send(const backend_event& x) {
    ++count_.broadcasts;
    topics_.send_backend_event(x.topic, x.tail);
    others_.send_event(relay_entry::backend_event, x.topic, x.tail);
  }
  /// Sends the event of a client to all listeners but `except`, which may be null.
  void send_client_event(const std::string& topic, const std::string& tail,
                         const recipient* except) {
    ++count_.broadcasts;
    topics_.send_event(topic, tail, except);
    others_.send_event(relay_entry::client_event, topic, tail);
  }
  /// Tells all listeners that they have missed an event.
  void report_loss(const std::string& topic) {
    ++count_.broadcasts_dropped;
    topics_.report_lost_event(topic);
    others_.send_loss(topic);
  }

private:
  counters& count_;
  rooms& topics_;
  relay& others_;
};

} // namespace rollcall::gateway
