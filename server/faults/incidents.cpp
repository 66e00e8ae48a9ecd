#include "faults/incidents.hpp"

#include "base/random_stream.hpp"

#include <algorithm>
#include <initializer_list>
#include <iterator>

namespace rollcall::faults {

namespace {

using op = node_action;

constexpr int usual_nodes = seats - 1;

/// Writes steps one after the other.
struct timeline {
  random_stream random;
  std::vector<timed_action> steps{};
  int now = 0;

  int pick(int least, int most) {
    return least + static_cast<int>(random.up_to(static_cast<std::uint64_t>(most - least)));
  }
  void wait(int least, int most) { now += pick(least, most); }
  void add(int node, std::initializer_list<node_action> all) {
    for (const auto what : all) steps.push_back({now, what, node});
  }
  void add_to_all(std::initializer_list<node_action> all) {
    for (int node = 0; node < usual_nodes; ++node) add(node, all);
  }
  /// Longer than the three minutes after which a page is due.
  int outage() { return pick(240, 480); }
  void hold(int node, std::initializer_list<node_action> on,
            std::initializer_list<node_action> off) {
    add(node, on);
    now += outage();
    add(node, off);
  }
  void flap(int node, node_action on, node_action off) {
    for (const int end = now + outage(); now < end; wait(5, 20)) {
      add(node, {on});
      wait(35, 80);
      add(node, {off});
    }
  }
  void hold_all(std::initializer_list<node_action> on) {
    add_to_all(on);
    now += outage();
    add_to_all({op::start});
  }
  /// A setting reaches two of four nodes, so that no node is alone, and is then rolled back.
  void stall_rollout(int first, node_action change) {
    const auto roll = [&](node_action setting) {
      for (const int node : {first, first + 1}) {
        wait(20, 40);
        add(node, {setting, op::stop, op::restart});
      }
    };
    add(usual_nodes, {op::start});
    roll(change);
    now += outage();
    roll(op::revert_setting);
    wait(30, 60);
    add(usual_nodes, {op::stop, op::retire, op::undiscover});
  }
};

struct incident_kind {
  std::string_view name;
  void (*write)(timeline&, int node);
};

constexpr incident_kind all_incidents[] = {
    {"all-evicted", [](timeline& t, int) { t.hold_all({op::stop, op::start_broken}); }},
    {"flapping-partition", [](timeline& t, int n) { t.flap(n, op::isolate, op::heal); }},
    {"lost-host", [](timeline& t, int n) { t.hold(n, {op::kill, op::undiscover}, {op::start}); }},
    {"mtu-hole", [](timeline& t, int n) { t.hold(n, {op::narrow}, {op::heal}); }},
    {"evicted", [](timeline& t, int n) { t.hold(n, {op::stop, op::start_broken}, {op::start}); }},
    {"crash-loop",
     [](timeline& t, int n) { t.flap(n, op::kill, t.pick(0, 1) == 0 ? op::start : op::restart); }},
    {"island",
     [](timeline& t, int n) { t.hold(n, {op::stop, op::start_alone}, {op::stop, op::start}); }},
    {"all-gone", [](timeline& t, int) { t.hold_all({op::kill, op::undiscover}); }},
    {"partition",
     [](timeline& t, int n) {
       t.hold(n, {t.pick(0, 1) == 0 ? op::isolate : op::deafen}, {op::heal});
     }},
    {"gone-for-good",
     [](timeline& t, int n) {
       // The operator retires it as the manual says: by a graceful shutdown under its name.
       t.hold(n, {op::kill, op::undiscover}, {op::start, op::undiscover});
       t.wait(20, 30);
       t.add(n, {op::stop, op::retire, op::start});
     }},
    {"limit",
     [](timeline& t, int n) { t.hold(n, {op::stop, op::start_limited}, {op::stop, op::start}); }},
    {"hang", [](timeline& t, int n) { t.hold(n, {op::pause}, {op::resume}); }},
    {"two-trackers", [](timeline& t, int n) { t.stall_rollout(n, op::change_tracker); }},
    {"two-cluster-names", [](timeline& t, int n) { t.stall_rollout(n, op::change_cluster_name); }},
    {"two-pool-sizes", [](timeline& t, int n) { t.stall_rollout(n, op::change_pool_size); }},
};

/// Fills the time until `end` with work that harms nobody.
void add_routine(timeline& t, int cluster_number, int end) {
  const int first = cluster_number * seats;
  for (int kind = t.pick(0, 2); t.now < end; kind = (kind + 1) % 3, t.wait(65, 90)) {
    if (kind == 0) {
      const auto again = t.pick(0, 1) == 0 ? op::start : op::restart;
      for (int node = first; node < first + usual_nodes; ++node) {
        t.add(node, {op::stop});
        t.wait(5, 40);
        t.add(node, {again});
        t.wait(5, 20);
      }
    } else if (kind == 1) {
      t.add(first + usual_nodes, {op::start});
      t.wait(30, 150);
      t.add(first + usual_nodes, {op::stop, op::retire});
      t.wait(5, 30);
      t.add(first + usual_nodes, {op::undiscover});
    } else {
      const int node = first + t.pick(0, usual_nodes - 1);
      t.add(node, {op::pause});
      t.wait(5, 30);
      t.add(node, {op::resume});
    }
  }
}

} // namespace

std::size_t incident_kinds() noexcept { return std::size(all_incidents); }

incident_plan plan_incident(std::uint64_t seed, std::uint64_t cycle) {
  constexpr int aftermath = 360; // Long enough for all pages to resolve.
  const auto& kind = all_incidents[(seed + cycle) % incident_kinds()];
  timeline t{random_stream{random_stream{seed}.next() + cycle}};
  t.wait(30, 45);
  add_routine(t, 0, t.now + 1);
  kind.write(t, t.pick(0, usual_nodes - 1));
  const int over = t.now;
  t.now = 30;
  add_routine(t, 1, over);
  std::stable_sort(t.steps.begin(), t.steps.end(),
                   [](const auto& a, const auto& b) { return a.second < b.second; });
  return {kind.name, t.steps, std::max(t.now, over + aftermath)};
}

} // namespace rollcall::faults
