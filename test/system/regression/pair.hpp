// One to three machines. The test delivers their frames: late, never, twice or in another order.
#pragma once

#include "cluster/gossip/gossip.hpp"
#include "cluster/wire/frame.hpp"
#include "test/support/catch.hpp"

#include <deque>
#include <functional>
#include <map>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

namespace regression {

using namespace rollcall;
using namespace rollcall::cluster;
using namespace std::chrono_literals;

using names = std::vector<std::string>;

inline frame_kind kind_of(const std::string& bytes) { return decode(bytes, limits{}).frame.kind; }

/// A frame in flight.
struct mail {
  std::string from, to;
  std::shared_ptr<const std::string> bytes;
  frame_kind kind() const { return kind_of(*bytes); }
};

class net {
public:
  explicit net(tracker_options o = {}) : options(std::move(o)) {}

  gossip& start(const std::string& name, incarnation inc) {
    machines_.erase(name);
    gossip machine{{name, inc}, options, now, now, wall_us(name)};
    return machines_.try_emplace(name, std::move(machine)).first->second;
  }
  void stop(const std::string& name) { machines_.erase(name); }
  gossip& at(const std::string& name) {
    const auto i = machines_.find(name);
    if (i == machines_.end()) throw std::runtime_error{"no such node: " + name};
    return i->second;
  }
  /// Returns the wall clock of a machine, or 0 if it has none.
  std::uint64_t wall_us(const std::string& name) const {
    const auto i = wall_clocks.find(name);
    if (i == wall_clocks.end()) return 0;
    return static_cast<std::uint64_t>((i->second + now).count()) * 1000;
  }

  /// Links all running machines.
  void link() {
    for (auto& [a, x] : machines_)
      for (auto& [b, y] : machines_)
        if (a != b) give(a, link_up{b});
  }

  /// Executes the step, and those that it asks for. Returns the actions of the first one.
  actions give(const std::string& name, const event& e) {
    auto first = did(name, at(name).step(e, now));
    for (bool more = first.more; more;) more = did(name, at(name).step(proceed{}, now)).more;
    return first;
  }
  actions pass(const mail& m) {
    if (machines_.count(m.to) == 0) return {};
    return give(m.to, frame_in{*m.bytes, {}, wall_us(m.to)});
  }
  /// Delivers the frames in flight from one machine to the other. Returns the actions of the last.
  actions deliver(const std::string& from, const std::string& to) {
    actions last;
    for (auto& m : take(from, to)) last = pass(m);
    return last;
  }
  /// Delivers all frames in flight, and those that they cause.
  void deliver() {
    for (int n = 0; !under_way.empty(); ++n) {
      if (n == 100'000) throw std::runtime_error{"frames go on for ever"};
      pass(take());
    }
  }
  mail take() {
    auto m = under_way.front();
    under_way.pop_front();
    return m;
  }
  /// Removes the frames in flight from one machine to the other, and returns them in order.
  std::vector<mail> take(const std::string& from, const std::string& to) {
    std::vector<mail> taken;
    std::erase_if(under_way, [&](const mail& m) {
      const bool is = m.from == from && m.to == to;
      if (is) taken.push_back(m);
      return is;
    });
    return taken;
  }
  /// Removes the first frame of that kind to a machine from those in flight.
  mail take(frame_kind kind, const std::string& to) {
    for (auto i = under_way.begin(); i != under_way.end(); ++i)
      if (i->to == to && i->kind() == kind) {
        auto m = *i;
        under_way.erase(i);
        return m;
      }
    FAIL("no such frame is under way");
    return {};
  }
  std::size_t count(frame_kind kind) const {
    std::size_t n = 0;
    for (auto& m : under_way) n += m.kind() == kind;
    return n;
  }

  // -- operations
  void track(const std::string& name, const std::string& key, std::uint64_t actor = 1) {
    REQUIRE(give(name, op_track{"t", key, actor, rollcall::meta{}.bytes()}).code == errc::none);
  }
  void untrack(const std::string& name, const std::string& key, std::uint64_t actor = 1) {
    REQUIRE(give(name, op_untrack{"t", key, actor}).code == errc::none);
  }
  void flush(const std::string& name) { give(name, timer_due{}); }
  /// Ticks all machines in order, and delivers all frames.
  void run_for(instant t) {
    for (const auto until = now + t; now < until;) {
      now += options.broadcast_period;
      for (auto& [name, x] : machines_) give(name, tick{wall_us(name)});
      deliver();
    }
  }

  names list(const std::string& name) { return of(at(name).state().table().list("t")); }
  names held(const std::string& name) { return of(at(name).state().table().dirty_list("t")); }

  const tracker_options options;
  instant now{0};
  std::map<std::string, instant> wall_clocks; ///< by machine, at 0 ms; no entry: no wall clock
  std::deque<mail> under_way; ///< in order of sending
  std::vector<std::pair<std::string, replica_event>> events;
  std::function<void(const std::string&, const actions&)> told; ///< gets the actions of all steps

private:
  actions did(const std::string& name, actions x) {
    for (auto& f : x.frames)
      for (auto& to : f.to) under_way.push_back({name, to, f.bytes});
    for (auto& e : x.events) events.emplace_back(name, e);
    if (told) told(name, x);
    return x;
  }
  static names of(const presence_list& all) {
    names x;
    for (auto p : all) x.emplace_back(p.key());
    return x;
  }
  std::map<std::string, gossip> machines_;
};

} // namespace regression
