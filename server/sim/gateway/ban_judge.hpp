// Says whom a gateway must keep out, and whom it may (G21). It asks no gateway for its bans. It
// knows the backend's requests and their responses, the clocks, and which links are up.
#pragma once

#include "sim/gateway/host.hpp"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::sim::gateways {

class ban_judge {
public:
  /// A gateway learns of a ban within this time from a linked one, even if some messages are lost.
  static constexpr instant max_spread{8000};
  /// A starting gateway waits this long for the bans of its peers, as the manual says.
  static constexpr instant max_start_wait{5000};
  /// A gateway notices within this time that its clock has gone back.
  static constexpr instant max_clock_notice{1100};

  struct request {
    std::string topic, key; ///< An empty topic stands for all.
    instant at{0};
    instant ttl{0}; ///< 0 for a lift
    /// The ban expires between these times, depending on the gateway's clock.
    instant earliest_end{0}, latest_end{0};
    const gateway_host* origin = nullptr;
    std::map<const gateway_host*, instant> known_since{};
    bool is_saved = false; ///< The file of its origin's node must have it.
    /// By the wall clocks: its version at most, and until when gateways pass it on at least.
    instant version{0}, passed_on_until{0};

    bool is_known_to(const gateway_host& x, instant by) const {
      const auto found = known_since.find(&x);
      return found != known_since.end() && found->second < by;
    }
  };

  explicit ban_judge(const stage& s) : stage_(s) {}

  /// Call it when the clocks have been drawn, before any of them jumps.
  void on_clocks_set() { usual_clocks_ = stage_.clocks; }
  /// The clock of that node is wrong from now until `corrected_at`.
  void on_jump(int node, bool is_ahead, instant corrected_at) {
    (is_ahead ? ahead_until_ : behind_until_)[node] = corrected_at;
  }
  instant wall_time_of(const gateway_host& x) const {
    return stage_.now() + stage_.clock_of(x.node());
  }

  /// Returns the number of the request.
  std::size_t on_request(const gateway_host& at, std::string topic, std::string key, instant ttl) {
    const auto wall_time = wall_time_of(at), end = wall_time + ttl;
    const auto [slowest, fastest] = std::ranges::minmax(usual_clocks_);
    auto version = wall_time, passed_on_until = end;
    for (const auto& x : all_) {
      if (x.topic != topic || x.key != key) continue;
      version = std::max(version, x.version + instant{1});
      if (x.is_known_to(at, stage_.now()))
        passed_on_until = std::max(passed_on_until, x.passed_on_until);
    }
    all_.push_back({std::move(topic),
                    std::move(key),
                    stage_.now(),
                    ttl,
                    end - fastest,
                    end - slowest,
                    &at,
                    {{&at, stage_.now()}},
                    false,
                    version,
                    passed_on_until});
    return all_.size() - 1;
  }
  void on_confirmed(std::size_t number, const gateway_host& by) {
    all_[number].known_since.try_emplace(&by, stage_.now());
  }
  void on_saved(std::size_t number) { all_[number].is_saved = true; }
  /// A gateway starts, and must know of all that its predecessors have saved in their file.
  void on_start(const gateway_host& at, bool has_file) {
    for (auto& x : all_) {
      if (x.origin->node() != at.node()) continue;
      x.is_saved = x.is_saved && has_file;
      if (x.is_saved) x.known_since.try_emplace(&at, stage_.now() - instant{1});
    }
  }
  /// From `since` on, `to` must have all that `from` knew before `as_of`.
  void pass_on(const gateway_host& from, const gateway_host& to, instant as_of, instant since) {
    if (was_wrong(ahead_until_, from, as_of - max_clock_notice)) return;
    // Its clock may have been behind, but it has not been further ahead than it usually is.
    const auto latest_time = stage_.now() + usual_clocks_[static_cast<std::size_t>(from.node())];
    for (auto& x : all_)
      if (x.is_known_to(from, as_of) && latest_time < x.passed_on_until)
        x.known_since.try_emplace(&to, since);
  }

  /// Returns the last request for exactly that topic and key, or null.
  const request* latest(const std::string& topic, const std::string& key) const {
    const auto found = std::find_if(all_.rbegin(), all_.rend(), [&](const request& x) {
      return x.topic == topic && x.key == key;
    });
    return found == all_.rend() ? nullptr : &*found;
  }
  /// Returns true if the gateway has known of a ban from before `since` until now.
  bool must_keep_out(const gateway_host& at, const std::string& topic, const std::string& key,
                     instant since) const {
    if (was_wrong(ahead_until_, at, since - max_clock_notice)) return false;
    const auto holds = [&](const request* x) {
      return x != nullptr && x->ttl.count() != 0 && stage_.now() < x->earliest_end
             && x->is_known_to(at, since);
    };
    return holds(latest(topic, key)) || holds(latest({}, key));
  }
  /// Returns true if a ban may have been in force there at some time after `since`.
  bool may_keep_out(const gateway_host& at, const std::string& topic, const std::string& key,
                    instant since) const {
    for (auto ban = all_.begin(); ban != all_.end(); ++ban) {
      if (ban->key != key || (ban->topic != topic && !ban->topic.empty())) continue;
      if (ban->ttl.count() == 0) continue;
      if (was_wrong(behind_until_, at, since)) return true;
      if (since > ban->latest_end) continue;
      // A lift is kept only for the bans that its gateway knew, and until they end by any clock.
      const auto lifts = [&](const request& x) {
        return x.ttl.count() == 0 && x.key == key && x.topic == ban->topic
               && ban->is_known_to(*x.origin, x.at)
               && x.is_known_to(at, std::min(since, ban->earliest_end));
      };
      if (std::none_of(ban, all_.end(), lifts)) return true;
    }
    return false;
  }

private:
  /// Returns true if the gateway's clock has had that fault at some time after `since`.
  static bool was_wrong(const std::map<int, instant>& until, const gateway_host& at,
                        instant since) {
    const auto found = until.find(at.node());
    return found != until.end() && since <= found->second;
  }

  const stage& stage_;
  std::vector<instant> usual_clocks_;
  std::map<int, instant> ahead_until_, behind_until_; ///< by node
  std::vector<request> all_;
};

} // namespace rollcall::sim::gateways
