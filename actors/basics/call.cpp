#include "actors/basics/call.hpp"

namespace rollcall::actors {

void post(const caf::actor& receiver, std::function<void()> run, work_kind kind) {
  compat::anon_send(receiver, call_msg{std::move(run), kind});
}

expected<void> wait_for_start(start_gate& start, std::chrono::steady_clock::time_point deadline) {
  const auto result = std::make_shared<call_result<void>>();
  start.wait([result](const caf::error& failure) {
    result->set(failure ? expected<void>{failure} : expected<void>{});
  });
  return result->wait_until(deadline);
}

} // namespace rollcall::actors
