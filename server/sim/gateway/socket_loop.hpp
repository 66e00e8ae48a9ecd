// Runs the real turns of a gateway's WebSockets (`socket_turns`) on virtual time, in which each
// read and each write has a cost. It checks G10 and G11.
#pragma once

#include "gateway/basics/environment.hpp"
#include "gateway/load/socket_turns.hpp"
#include "sim/gateway/stage.hpp"

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

namespace rollcall::sim::gateways {

class socket_loop {
public:
  using duration = gateway::instant::duration;

  using socket = gateway::socket_turns::socket;

  struct costs {
    duration read = std::chrono::microseconds{20}, write = std::chrono::microseconds{20};
  };

  /// `run_at` must run the task in the gateway at that time, or after a suspension.
  using scheduler = std::function<void(instant, std::function<void()>)>;
  socket_loop(stage&, const gateway::environment&, gateway::load_control&, scheduler run_at);

  gateway::instant now();
  void request_read(socket, gateway::traffic_meter);
  void request_write(socket, const gateway::traffic_meter&);
  void set_costs(costs);
  /// Runs a turn soon.
  void wake() { request_turn(clock_); }
  /// Checks that no socket has been forgotten.
  void check_at_rest();

private:
  class timed_socket;
  struct request {
    const gateway::scheduled_socket* who;
    gateway::instant since;
    bool quiet;
    std::size_t ahead; ///< sockets that may be served before it, apart from the other line
  };
  using request_list = std::vector<request>;

  void add_request(request_list&, const socket&, bool quiet);
  void request_turn(gateway::instant);
  void run_turn(instant due);
  void observe_load();
  /// Checks the wait of a socket whose turn has come.
  void finish_request(request_list&, const socket&);
  void check_wait(const request_list&, const request&) const;
  void check_shedding();

  stage& stage_;
  const gateway::environment& host_;
  gateway::load_control& load_;
  const scheduler run_at_;
  gateway::socket_turns turns_;
  costs costs_;
  gateway::instant clock_{}; ///< ahead of the stage by the costs of the last turn
  instant next_turn_ = instant::max();
  bool in_turn_ = false;

  // -- for the checks
  request_list reads_, writes_; ///< oldest first
  duration highest_cost_ = costs{}.read;
  gateway::instant resumed_at_{}; ///< after the last suspension
  bool reads_blocked_ = false;    ///< by the backlog
  gateway::instant reads_unblocked_at_{}, last_shedding_{};
  std::optional<gateway::instant> reads_behind_since_;
};

} // namespace rollcall::sim::gateways
