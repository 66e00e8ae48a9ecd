// A user who does all she can to get into both rooms, and whose page checks G21 at each frame.
//
// She joins again after each close, reconnects, sends events and creates leases. Like any page, she
// may miss a notice when her connection breaks.
#pragma once

#include "gateway/channels/frame.hpp"
#include "sim/gateway/ban_judge.hpp"
#include "sim/gateway/connection.hpp"

#include <map>
#include <memory>
#include <string>

namespace rollcall::sim::gateways {

class intruder {
public:
  intruder(stage&, const ban_judge&, std::string key, const gateway::gateway_options&);

  const std::string& key() const noexcept { return key_; }
  /// Does one thing, which she draws.
  void act();
  /// Leaves a gateway that is ready, and connects again at once, in search of one that is starting.
  void try_another_gateway();
  /// Joins the rooms that she is not in.
  void join_all();
  /// Asks that gateway for a lease, if she has a token.
  void create_lease(const std::shared_ptr<gateway_host>&, const std::string& topic);
  /// Checks that a gateway has closed the channels from which she is banned.
  void check_closed() const;
  /// Checks that she is in each room from which no ban keeps her. Requires that all is at rest.
  void check_at_rest() const;

private:
  struct channel {
    std::string join_ref;
    instant asked_at{0};
    bool is_joined = false;
  };

  void connect();
  void on_closed();
  void join(const std::string& topic);
  void push(const std::string& topic, const std::string& event, const std::string& payload);
  void on_frame(const std::string& text);
  void on_event(const gateway::frame&) const;
  void check_rejection(const gateway_host&, const std::string& topic, instant asked_at) const;
  [[noreturn]] void fail(const gateway_host&, const std::string& what) const;

  stage& stage_;
  const ban_judge& judge_;
  const std::string key_;
  const bool polls_ = stage_.chance.chance(.4);
  const bool is_realtime_ = stage_.chance.chance(.4);
  const bool signed_in_ = stage_.chance.chance(.7); ///< Otherwise only her key is known.
  const bool asks_joins_;
  std::shared_ptr<connection> connection_;
  bool open_ = false;
  std::uint64_t last_ref_ = 0;
  std::map<std::string, channel> channels_; ///< by topic
};

} // namespace rollcall::sim::gateways
