#include "gateway/load/start_gate.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

void start_gate::on_progress(start_stage stage, bool has_keys) {
  if (is_open() || (stage == stage_ && has_keys == has_keys_)) return;
  stage_ = stage;
  has_keys_ = has_keys;
  if (is_open()) context_.env.peers().announce_open();
  review();
}

void start_gate::enter(gated_request request, std::function<void(bool)> done) {
  settle({request, context_.env.now(), std::move(done)});
}

void start_gate::review() {
  if (waiting_.empty()) return;
  has_open_peer_ = std::ranges::any_of(context_.env.peers().all(),
                                       [](const peer_gateway& x) { return x.up && x.open; });
  for (auto& x : std::exchange(waiting_, {})) settle(std::move(x));
}

start_gate::verdict start_gate::decide(const waiter& x) const {
  using kind = gated_request::kind;
  if (is_open()) return verdict::admit;
  const auto [what, proxied] = x.request;
  const auto waited = context_.env.now() - x.since;
  // A single peer that hangs must keep neither the backend nor the drained clients out.
  const bool is_stalled = stage_ >= start_stage::linked && waited >= short_wait;
  if (what == kind::write && (stage_ >= start_stage::synced || is_stalled)) return verdict::admit;
  if (context_.stopping) return verdict::reject;
  if (what == kind::session && has_keys_ && is_stalled && !(proxied && has_open_peer_))
    return verdict::admit;
  const auto patience = proxied && what != kind::write ? short_wait : long_wait;
  return waited < patience ? verdict::wait : verdict::reject;
}

void start_gate::settle(waiter x) {
  if (const auto result = decide(x); result != verdict::wait)
    return x.done(result == verdict::admit);
  waiting_.push_back(std::move(x));
  if (!timer_.pending()) timer_.set(context_.env.now() + short_wait / 10, [this] { review(); });
}

} // namespace rollcall::gateway
