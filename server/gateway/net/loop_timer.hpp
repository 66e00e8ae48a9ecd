// The timer for deadlines that judge a client or a peer.
#pragma once

#include "gateway/net/event_loop.hpp"
#include "host/host.hpp"

namespace rollcall::gateway {

using hosting::process_clock;
/// It counts running time, as `environment::now` does.
using loop_timer =
    boost::asio::basic_waitable_timer<process_clock, boost::asio::wait_traits<process_clock>,
                                      event_loop>;

} // namespace rollcall::gateway
