#include "gateway/shell/cluster_report.hpp"

#include "host/host.hpp"
#include "json/cluster.hpp"

#include <algorithm>
#include <functional>
#include <string_view>
#include <vector>

namespace rollcall::gateway {

namespace {

constexpr std::size_t most_counted_one_by_one = 200'000;
constexpr std::size_t most_kept_out = 100;

struct presence_counts {
  std::size_t here = 0; // of nodes that are up
  std::size_t keys = 0; // different ones among these
  bool by_node = false; // false: there are too many to count `keys` and `of`
  std::map<std::string, std::size_t> of;
};

struct node_state {
  bool up = true;
  std::string incarnation;
};
using node_states = std::map<std::string, node_state>;

/// A node that is up has hidden presences, too: those that have moved during its last drain.
presence_counts count_presences(const tracker& t, std::size_t all, const node_states& nodes) {
  const auto is_down = [&nodes](const std::string& name) {
    const auto found = nodes.find(name);
    return found != nodes.end() && !found->second.up;
  };
  presence_counts result;
  result.here = t.count_presences();
  result.by_node = all <= most_counted_one_by_one;
  if (!result.by_node) return result;
  // The topics that only a down node had are not listed, so its presences are counted by the
  // shards.
  result.of = hosting::presences_by_node(t);
  std::erase_if(result.of, [&](const auto& entry) { return !is_down(entry.first); });
  std::vector<std::size_t> keys;
  keys.reserve(result.here);
  t.each_topic({}, [&](std::string_view topic, std::size_t) {
    for (const auto p : t.list(topic)) {
      if (!is_down(p.replica().name)) ++result.of[p.replica().name];
      keys.push_back(std::hash<std::string_view>{}(p.key()));
    }
    return true;
  });
  std::sort(keys.begin(), keys.end());
  result.keys = static_cast<std::size_t>(std::unique(keys.begin(), keys.end()) - keys.begin());
  return result;
}

void append_peers(json_writer& out, const cluster_node& node) {
  out.key("peers").open('[');
  if (node)
    if (const auto peers = node.peers())
      for (const auto& p : *peers) append(out, p);
  out.close(']');
}

} // namespace

expected<std::unique_ptr<cluster_report>> cluster_report::start(tracker t, cluster_node n) {
  std::unique_ptr<cluster_report> result(new cluster_report(std::move(t), std::move(n)));
  auto events =
      result->tracker_.observe([raw = result.get()](const tracker_event& e) { raw->take(e); });
  if (!events) return std::move(events.error());
  result->events_ = std::move(*events);
  return result;
}

cluster_report::~cluster_report() { events_.cancel(); }

void cluster_report::take(const tracker_event& e) {
  const std::lock_guard guard(mutex_);
  switch (e.kind) {
  case tracker_event_kind::clock_ahead:
  case tracker_event_kind::no_room:
  case tracker_event_kind::name_conflict:
    if (kept_out_.size() < most_kept_out || kept_out_.contains(e.replica.name))
      kept_out_[e.replica.name] = e.text;
    return;
  case tracker_event_kind::replica_up:
  case tracker_event_kind::replica_permdown:
    kept_out_.erase(e.replica.name);
    return;
  default:
    return;
  }
}

std::string cluster_report::write(bool with_peers) const {
  const auto replicas = tracker_.replicas();
  const auto stats = tracker_.stats();
  if (!replicas || !stats) return {};
  node_states nodes;
  for (const auto& r : *replicas) {
    auto& x = nodes[r.id.name];
    x.up = x.up && r.up;
    x.incarnation = to_string(r.id.inc);
  }
  const auto counts = count_presences(tracker_, stats->presences, nodes);
  json_writer out;
  out.open('{').member("name", tracker_.node_name()).key("nodes").open('[');
  for (const auto& [name, x] : nodes) {
    out.open('{').member("name", name).member("status", x.up ? "up" : "down");
    out.member("incarnation", x.incarnation);
    if (counts.by_node) {
      const auto found = counts.of.find(name);
      out.member("presences", found == counts.of.end() ? std::size_t{0} : found->second);
    }
    out.close('}');
  }
  out.close(']');
  append_peers(out, with_peers ? cluster_ : cluster_node{});
  out.key("kept_out").open('[');
  if (with_peers) {
    const std::lock_guard guard(mutex_);
    for (const auto& [name, why] : kept_out_)
      out.open('{').member("name", name).member("reason", why).close('}');
  }
  out.close(']');
  out.member("presences", stats->presences).member("here", counts.here);
  if (counts.by_node) out.member("keys", counts.keys);
  out.member("joins", stats->joins).member("leaves", stats->leaves);
  return out.close('}').take();
}

} // namespace rollcall::gateway
