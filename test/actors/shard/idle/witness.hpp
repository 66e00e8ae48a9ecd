// Shows whether a query was answered in its sender's thread.
#pragma once

#include "cluster/runtime/caf_system.hpp"
#include "test/support/fixture.hpp"

#include <atomic>

namespace idle_tests {

using namespace fixture;
using namespace rollcall;

/// Is set while this thread sends a query.
inline thread_local bool is_sending = false;

template <class Send>
void while_sending(Send send) {
  const bool outer = std::exchange(is_sending, true);
  send();
  is_sending = outer;
}

struct reply_counts {
  std::atomic<std::size_t> all{0};
  std::atomic<std::size_t> at_once{0}; ///< These came in the thread that was sending the query.

  void add() {
    if (is_sending) ++at_once;
    ++all;
  }
};

/// An actor that passes each response to `on_response` before it reaches the mailbox.
template <class Base = caf::event_based_actor>
class witness : public Base {
public:
  using Base::Base;
  using Base::enqueue;
  compat::enqueued enqueue(caf::mailbox_element_ptr element, compat::executor* context) override {
    if (element->mid.is_response()) on_response();
    if (element->mid.is_request() && on_request) on_request();
    return Base::enqueue(std::move(element), context);
  }

  std::function<void()> on_response; ///< Set it before the first request.
  std::function<void()> on_request;  ///< The same for the requests that it gets.
};

/// No heartbeat disturbs such a shard.
inline tracker_options undisturbed(std::string name = "lobby") {
  tracker_options options;
  options.name = std::move(name);
  options.broadcast_period = 1h;
  options.down_period = 3h;
  options.permdown_period = 6h;
  return options;
}

} // namespace idle_tests
