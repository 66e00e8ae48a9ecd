#include "phoenix/bridge_list.hpp"

#include "base/presence_rules.hpp"

#include <array>

namespace rollcall::phoenix {

namespace {

/// Indexed by `bridge_phase`. Other releases read these names.
constexpr std::array phase_names{"unknown", "waiting", "in_sync", "leaving"};

bridge_entry read_entry(meta_view data) {
  bridge_entry x{data["life"].as_int().value_or(0),
                 {std::string{data["erlang"].as_string().value_or("")},
                  data["vsn"].as_int().value_or(0)},
                 bridge_phase::unknown};
  for (std::size_t i = 0; i < phase_names.size(); ++i)
    if (data["phase"].as_string() == phase_names[i]) x.phase = static_cast<bridge_phase>(i);
  for (const auto [none, node] : data["nodes"])
    if (const auto name = node.as_string()) x.erlang_nodes.emplace(*name);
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
              {"nodes", nodes}};
    if (nodes.empty() || check_meta(tracker_.options().limits, data) == errc::none) return data;
  }
}

std::vector<bridge_entry> bridge_list::read() const {
  std::vector<bridge_entry> all;
  // Presences of one key are in order of their refs: the oldest first.
  for (const auto& p : tracker_.get_by_key(bridges_topic, key_)) all.push_back(read_entry(p.meta()));
  return all;
}

} // namespace rollcall::phoenix
