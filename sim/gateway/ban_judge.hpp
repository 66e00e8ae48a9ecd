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

  struct request {
    std::string topic, key; ///< An empty topic stands for all.
    instant at{0};
    instant ttl{0}; ///< 0 for a lift
    /// The ban expires between these times, depending on the gateway's clock.
    instant earliest_end{0}, latest_end{0};
    const gateway_host* origin = nullptr;
    std::map<const gateway_host*, instant> known_since{};
    bool is_saved = false; ///< The file of its origin's node must have it.

    bool is_known_to(const gateway_host& x, instant by) const {
      const auto found = known_since.find(&x);
      return found != known_since.end() && found->second < by;
    }
  };

  explicit ban_judge(const stage& s) : stage_(s) {}

  /// Returns the number of the request.
  std::size_t on_request(const gateway_host& at, std::string topic, std::string key, instant ttl) {
    const auto end = stage_.now() + stage_.clock_of(at.node()) + ttl;
    const auto [slowest, fastest] = std::ranges::minmax(stage_.clocks);
    all_.push_back({std::move(topic),
                    std::move(key),
                    stage_.now(),
                    ttl,
                    end - fastest,
                    end - slowest,
                    &at,
                    {{&at, stage_.now()}}});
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
    for (auto& x : all_)
      if (x.is_known_to(from, as_of)) x.known_since.try_emplace(&to, since);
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
      if (ban->ttl.count() == 0 || since > ban->latest_end) continue;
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
  const stage& stage_;
  std::vector<request> all_;
};

} // namespace rollcall::sim::gateways
