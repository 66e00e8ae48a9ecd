#include "phoenix/bridge_list.hpp"

#include "base/presence_rules.hpp"

#include <algorithm>
#include <array>

namespace rollcall::phoenix {

namespace {

/// Indexed by `bridge_phase`. Other releases read these names.
constexpr std::array phase_names{"waiting", "in_sync", "leaving"};

bridge_entry read_entry(meta_view data) {
  bridge_entry x{data["life"].as_int().value_or(0),
                 {std::string{data["erlang"].as_string().value_or("")},
                  data["vsn"].as_int().value_or(0)}};
  for (std::size_t i = 0; i < phase_names.size(); ++i)
    if (data["phase"].as_string() == phase_names[i]) x.phase = static_cast<bridge_phase>(i);
  for (const auto [none, node] : data["nodes"])
    if (const auto name = node.as_string()) x.erlang_nodes.emplace(*name);
  // The bound keeps the next term from overflowing.
  x.term = std::clamp<std::int64_t>(data["term"].as_int().value_or(0), 0, INT64_MAX - 1);
  x.reached = data["reached"].as_int().value_or(0);
  x.progress = data["progress"].as_int().value_or(0);
  x.failing = data["failing"].as_bool().value_or(false);
  return x;
}

} // namespace

bridge_list::bridge_list(tracker t, const phoenix_options& o)
    : tracker_(std::move(t)), key_(o.pubsub + "/" + o.tracker) {}

meta bridge_list::meta_of(const bridge_entry& x) const {
  for (meta_value::array nodes(x.erlang_nodes.begin(), x.erlang_nodes.end());; nodes.pop_back()) {
    meta data{{"erlang", x.in_phoenix.name},
              {"life", x.id},
              {"vsn", x.in_phoenix.vsn},
              {"phase", phase_names.at(static_cast<std::size_t>(x.phase))},
              {"term", x.term},
              {"reached", x.reached},
              {"progress", x.progress},
              {"failing", x.failing},
              {"nodes", nodes}};
    if (nodes.empty() || check_meta(tracker_.options().limits, data, bridges_topic) == errc::none)
      return data;
  }
}

std::vector<bridge_entry> bridge_list::read(const peer_watch& peers) const {
  std::vector<bridge_entry> all;
  // Presences of one key are in order of their refs: the oldest first.
  for (const auto& p : tracker_.get_by_key(bridges_topic, key_))
    if (!peers.has_failed(p.who().replica.name)) all.push_back(read_entry(p.meta()));
  return all;
}

} // namespace rollcall::phoenix
