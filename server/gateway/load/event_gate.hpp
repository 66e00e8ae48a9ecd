// The question that a channel asks before it sends an event: can the gateway take it now?
#pragma once

#include "gateway/load/traffic_meter.hpp"

#include <cstddef>
#include <string>

namespace rollcall::gateway {

/// The bytes that one sender has asked the gateway to deliver in about the last second. They are
/// counted only while the gateway is overloaded.
using sender_usage = traffic_meter;

class event_gate {
public:
  /// Returns false if the event must be rejected, because the gateway is overloaded.
  virtual bool admits_event(const std::string& topic, std::size_t bytes, sender_usage&) = 0;

protected:
  ~event_gate() = default;
};

} // namespace rollcall::gateway
