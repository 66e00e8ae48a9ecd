#include "gateway/load/request_gate.hpp"

#include "gateway/basics/timing.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

void request_gate::on_progress(start_stage stage, ban_stage bans, bool has_keys) {
  if (is_open() || (stage == stage_ && bans <= bans_ && has_keys == has_keys_)) return;
  if (stage_ == start_stage::sole_seed) seeks_peers_since_ = context_.env.now();
  if (stage_ < start_stage::linked) linked_at_ = context_.env.now();
  stage_ = stage;
  bans_ = std::max(bans_, bans);
  has_keys_ = has_keys;
  if (is_open()) context_.env.peers().announce_open();
  review();
}

void request_gate::enter(gated_request request, std::function<void(bool)> done) {
  if (!is_open()) look_for_open_peer();
  settle({request, context_.env.now() - request.waited, std::move(done)});
}

void request_gate::review() {
  if (waiting_.empty()) return;
  look_for_open_peer();
  for (auto& x : std::exchange(waiting_, {})) settle(std::move(x));
}

void request_gate::look_for_open_peer() {
  has_open_peer_ = std::ranges::any_of(context_.env.peers().all(),
                                       [](const peer_gateway& x) { return x.up && x.open; });
}

request_gate::verdict request_gate::decide(const waiter& x) const {
  using kind = gated_request::kind;
  using key_need = gated_request::key_need;
  const auto [what, proxied, keys, waited] = x.request;
  const bool has_alternative =
      proxied && (has_open_peer_ || stage_ == start_stage::misconfigured || is_cut_off());
  if (!context_.env.presences().is_running()) return verdict::reject;
  // The next fetch is seconds away, so waiting would not help.
  if (!has_keys_ && (keys == key_need::certain || (keys == key_need::possible && has_alternative)))
    return verdict::reject;
  const bool awaits_bans =
      lacks_bans() && (what == kind::checked || (what == kind::session && has_tokens_));
  if (!awaits_bans && (stage_ == start_stage::complete || what == kind::checked))
    return verdict::admit;

  const auto now = context_.env.now();
  const auto after = [now](instant deadline, verdict then) {
    return now < deadline ? verdict::wait : then;
  };
  // A single peer that hangs must not keep the backend out. The relay keeps the write for it.
  const bool is_stalled =
      stage_ == start_stage::linked && now - std::max(linked_at_, x.since) >= timing::start_stall;
  if (what == kind::write && (stage_ == start_stage::synced || is_stalled)) return verdict::admit;
  if (context_.stopping || (what == kind::session && is_cut_off())) return verdict::reject;
  // nginx repeats no POST elsewhere.
  if (has_alternative && (what == kind::read || what == kind::session))
    return after(x.since + timing::short_start_wait, verdict::reject);
  if (what == kind::session && !awaits_bans)
    return after(context_.started + timing::start_stall, verdict::admit);
  return after(x.since + timing::long_start_wait, verdict::reject);
}

void request_gate::settle(waiter x) {
  if (const auto result = decide(x); result != verdict::wait)
    return x.done(result == verdict::admit);
  waiting_.push_back(std::move(x));
  if (!timer_.pending())
    timer_.set(context_.env.now() + timing::short_start_wait / 2, [this] { review(); });
}

} // namespace rollcall::gateway
