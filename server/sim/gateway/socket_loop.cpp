#include "sim/gateway/socket_loop.hpp"

#include <algorithm>
#include <string>
#include <utility>

namespace rollcall::sim::gateways {

using namespace std::chrono_literals;
using gateway::load_control;
using gateway::socket_turns;

socket_loop::socket_loop(stage& s, const gateway::environment& host, load_control& load,
                         scheduler run_at)
    : stage_(s), host_(host), load_(load), run_at_(std::move(run_at)), turns_(load) {}

gateway::instant socket_loop::now() { return clock_ = std::max(clock_, host_.now()); }

void socket_loop::set_costs(costs x) {
  costs_ = x;
  highest_cost_ = std::max({highest_cost_, x.read, x.write});
}

// -- requests --------------------------------------------------------------------------

/// Checks the wait for a turn, and charges its cost.
class socket_loop::timed_socket final : public gateway::scheduled_socket {
public:
  timed_socket(socket_loop& loop, socket x) : loop_(loop), socket_(std::move(x)) {}

  void read_turn(gateway::instant now, bool late) override {
    loop_.finish_request(loop_.reads_, socket_);
    loop_.clock_ += loop_.costs_.read;
    socket_->read_turn(now, late);
  }
  void write_turn() override {
    loop_.finish_request(loop_.writes_, socket_);
    loop_.clock_ += loop_.costs_.write;
    socket_->write_turn();
  }

private:
  socket_loop& loop_;
  const socket socket_;
};

void socket_loop::request_read(socket x, gateway::traffic_meter traffic) {
  add_request(reads_, x, socket_turns::is_quiet_reader(traffic, now()));
  if (stage_.options.bug == canary::no_quiet_line) traffic.add(1'000'000, now());
  turns_.request_read(std::make_shared<timed_socket>(*this, std::move(x)), traffic, now());
  wake();
}

void socket_loop::request_write(socket x, const gateway::traffic_meter& traffic) {
  add_request(writes_, x, socket_turns::is_quiet_writer(traffic, now()));
  turns_.request_write(std::make_shared<timed_socket>(*this, std::move(x)), traffic, now());
  wake();
}

void socket_loop::add_request(request_list& all, const socket& x, bool quiet) {
  const auto ahead =
      std::count_if(all.begin(), all.end(), [&](const request& y) { return y.quiet == quiet; });
  all.push_back({x.get(), now(), quiet, static_cast<std::size_t>(ahead)});
}

// -- turns -----------------------------------------------------------------------------

void socket_loop::request_turn(gateway::instant when) {
  if (in_turn_) return;
  const auto epoch = engine_epoch - host_.clock().frozen_time();
  // The stage counts milliseconds. Several cheap turns fit into one, and an alarm is never early.
  const auto due = when <= now() ? std::chrono::floor<instant>(clock_ - epoch)
                                 : std::chrono::ceil<instant>(when - epoch);
  if (due >= next_turn_) return;
  next_turn_ = due;
  run_at_(due, [this, due] { run_turn(due); });
}

void socket_loop::run_turn(instant due) {
  if (due != next_turn_) return;
  next_turn_ = instant::max();
  if (stage_.now() > due) resumed_at_ = now();
  in_turn_ = true;
  observe_load();
  turns_.run_turn(now(), [this] {
    observe_load();
    return clock_;
  });
  in_turn_ = false;
  check_shedding();
  const auto next = turns_.next_turn(clock_);
  if (next && (next == clock_ || stage_.options.bug != canary::no_alarm)) request_turn(*next);
}

// -- checks ----------------------------------------------------------------------------

void socket_loop::observe_load() {
  if (std::exchange(reads_blocked_, !load_.may_read())) reads_unblocked_at_ = now();
  if (load_.is_shedding()) last_shedding_ = now();
}

void socket_loop::finish_request(request_list& all, const socket& x) {
  const auto found =
      std::find_if(all.begin(), all.end(), [&](const request& y) { return y.who == x.get(); });
  if (found == all.end()) stage_.fail("G10: a socket got a turn that it has not requested");
  check_wait(all, *found);
  all.erase(found);
}

// At worst each socket takes a whole turn, and the two lines alternate. So the limit for a quiet
// socket does not depend on the number of busy ones.
void socket_loop::check_wait(const request_list& all, const request& x) const {
  const bool reads = &all == &reads_;
  const duration longest_turn = 3 * socket_turns::slice + 2 * highest_cost_;
  auto limit = longest_turn * static_cast<int>(2 * x.ahead + 3);
  auto since = std::max(x.since, resumed_at_);
  if (!x.quiet && reads) since = std::max(since, reads_unblocked_at_);
  if (!x.quiet && reads && last_shedding_ >= x.since) limit += load_control::overload_read_wait;
  // A gateway whose writes have always been cheap delays none.
  if (!x.quiet && !reads && highest_cost_ > costs{}.write)
    limit += gateway::write_pacer::overload_delay;
  if (clock_ - since > limit)
    stage_.fail(std::string{"G10: a "} + (x.quiet ? "quiet" : "busy") + " socket has waited "
                + std::to_string((clock_ - since) / 1ms) + " ms to be "
                + (reads ? "read" : "written") + ", and the limit was "
                + std::to_string(limit / 1ms) + " ms");
}

void socket_loop::check_shedding() {
  if (stage_.calm && load_.is_shedding()) stage_.fail("G11: a gateway sheds without an overload");
  if (reads_blocked_ || reads_.empty()
      || clock_ - reads_.front().since < load_control::max_read_wait)
    return reads_behind_since_.reset();
  if (!reads_behind_since_) reads_behind_since_ = clock_;
  if (clock_ - *reads_behind_since_ >= load_control::burst_time && !load_.is_shedding())
    stage_.fail("G11: reads have been behind for longer than a burst, and nothing is shed");
}

void socket_loop::check_at_rest() {
  now();
  for (const auto* all : {&reads_, &writes_})
    for (const auto& x : *all) check_wait(*all, x);
}

} // namespace rollcall::sim::gateways
