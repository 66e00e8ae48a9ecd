// Says when a presence may leave that another node has replaced: once the linked gateways show its
// successor. If it left earlier, a gateway whose link to that node is slow would see the user go
// offline.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/timing.hpp"
#include "gateway/peers/open_requests.hpp"
#include "gateway/peers/relay.hpp"

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace rollcall::gateway {

class successor_watch {
public:
  successor_watch(context& c, const relay& others) : context_(c), others_(others) {}

  /// Calls `done` once, later. A successor whose node is named must have been shown here. The wait
  /// also ends if the successor leaves again. Calls `cancelled` instead, if there is one, when the
  /// key would otherwise go offline: the successor has left without one of its own, or is itself
  /// waiting for a presence of this node. Returns the number of the wait.
  std::uint64_t await(msg::successor, std::function<void()> done,
                      std::function<void()> cancelled = {});
  /// Calls `done` now. Requires that the wait is still open.
  void finish(std::uint64_t number) { waits_.take(number).mapped().done(); }
  /// Returns false if the message is not for this class.
  bool on_message(const std::string& from, const msg::any&);

private:
  struct wait {
    explicit wait(timer_queue& timers) : alarm(timers) {}

    msg::successor what;
    std::function<void()> done, cancelled;
    instant since{};
    bool was_shown = false;          ///< here
    std::set<std::string> confirmed; ///< the gateways that show it
    timer alarm;
  };

  bool shows(const msg::successor&, const std::string& asking_node) const;
  bool confirms(const msg::successor&, const std::string& asking_node) const;
  /// Returns true if this node has a presence of that key, and no other node has one.
  bool is_only_here(const std::string& topic, const std::string& key) const;
  std::set<std::string> gateways_to_ask() const;
  void ask(const std::string& gateway);
  void cancel_mutual_waits(const std::string& gateway, const msg::shows_query&);
  void run_round();
  void review(std::uint64_t number);

  context& context_;
  const relay& others_;
  /// Each wait stands for a presence of this gateway.
  open_requests<std::uint64_t, wait> waits_{context_, timing::successor_round,
                                            [this] { run_round(); }};
  std::uint64_t last_number_ = 0;
  std::set<std::string> gateways_;            ///< those to ask, as of the last round
  std::map<std::string, instant> unanswered_; ///< when a gateway was asked that has not replied
};

} // namespace rollcall::gateway
