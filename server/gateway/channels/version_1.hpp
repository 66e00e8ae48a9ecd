// Frames for clients of version 1 of the serializer.
//
// Thread-safety: gateway's thread only.
#pragma once

#include "gateway/basics/transport.hpp"
#include "gateway/channels/frame.hpp"

#include <memory>
#include <string>

namespace rollcall::gateway {

/// Keeps the last shared frame, which goes to all listeners of a topic, one after the other.
class version_1_copies {
public:
  outgoing of(const outgoing& x) {
    if (!x.body) return {to_version_1(x.head), nullptr, x.is_state, x.what, x.event_of};
    if (x.body != from_) {
      from_ = x.body;
      copy_ = std::make_shared<const std::string>(to_version_1(x.head + *x.body));
    }
    // The references in `head` are of version 2.
    return {{}, copy_, x.is_state, x.what, x.event_of};
  }

private:
  std::shared_ptr<const std::string> from_, copy_;
};

} // namespace rollcall::gateway
