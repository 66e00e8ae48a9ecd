#include "phoenix/limits.hpp"
#include "phoenix/message.hpp"

#include <charconv>

namespace rollcall::phoenix {

namespace {

constexpr std::string_view shard_topics = "phx_presence:";

std::optional<replica> read_replica(const term& x) {
  if (!x.is_tuple(2) || !x.items[0].is(term::kind::atom) || !x.items[1].is(term::kind::integer))
    return {};
  return replica{x.items[0].text, x.items[1].number};
}

std::optional<std::uint64_t> read_clock(const term& x) {
  if (!x.is(term::kind::integer) || x.number < 0) return {};
  return static_cast<std::uint64_t>(x.number);
}

/// Returns the entry of a replica in a map by replica.
const term* entry(const term* map, const replica& of) {
  if (map == nullptr || !map->is(term::kind::map)) return nullptr;
  for (std::size_t i = 0; i + 1 < map->items.size(); i += 2)
    if (read_replica(map->items[i]) == of) return &map->items[i + 1];
  return nullptr;
}

std::optional<std::uint64_t> clock_in(const term* context, const replica& of) {
  const auto* x = entry(context, of);
  return x != nullptr ? read_clock(*x) : std::nullopt;
}

/// Returns the clock of a tag `{replica, clock}` if it is of that replica.
std::optional<std::uint64_t> tag_of(const term& x, const replica& of) {
  if (!x.is_tuple(2) || read_replica(x.items[0]) != of) return {};
  return read_clock(x.items[1]);
}

/// Decodes a pid, topic or key, unless it is far too large and would take many times its size.
term unpacked_name(term&& x) {
  const bool is_binary = x.text.starts_with('m');
  return is_binary || x.text.size() < limit::meta_bytes ? unpacked(x) : std::move(x);
}

/// Reads a packed `{Pid, Topic, Key, Meta}`. The meta stays packed.
std::optional<tracked> read_tracked(std::uint64_t clock, const term& x) {
  auto fields = packed_elements(x);
  if (fields.size() != 4 || !fields[3].is_map()) return {};
  auto owner = unpacked_name(std::move(fields[0]));
  if (!owner.is(term::kind::pid)) return {};
  return tracked{clock, std::move(owner), unpacked_name(std::move(fields[1])),
                 unpacked_name(std::move(fields[2])), std::move(fields[3])};
}

bool read_cloud(term* clouds, const replica& of, own_part& to) {
  auto* set = const_cast<term*>(entry(clouds, of));
  if (set == nullptr) return true;
  auto* tags = set->find("map");
  if (tags == nullptr || !tags->is_map()) return false;
  to.unread_cloud = pair_reader(std::move(*tags));
  return true;
}

bool read_values(term& values, own_part& to) {
  if (!values.is_map()) return false;
  to.unread_values = pair_reader(std::move(values));
  return true;
}

bool is_state(const term& x, std::string_view mode) {
  const auto* name = x.find("__struct__");
  const auto* m = x.find("mode");
  return name != nullptr && name->is_atom("Elixir.Phoenix.Tracker.State") && m != nullptr
         && m->is_atom(mode);
}

bool read_delta(term& x, const replica& of, own_part& to) {
  const auto* range = x.find("range");
  if (range == nullptr || !range->is_tuple(2)) return false;
  to.what = own_part::form::delta;
  to.from = clock_in(&range->items[0], of).value_or(0);
  to.to = clock_in(&range->items[1], of).value_or(0);
  if (to.to < to.from) return false;
  auto* values = x.find("values");
  return values != nullptr && read_values(*values, to) && read_cloud(x.find("clouds"), of, to);
}

bool read_full(term& state, term& values, const replica& of, own_part& to) {
  const auto clock = clock_in(state.find("context"), of);
  if (!clock) return true; // an answer about other slices contains nothing for us
  to.what = own_part::form::full;
  to.to = *clock;
  return read_values(values, to);
}

bool read_part(term& x, const replica& of, own_part& to) {
  if (x.is_atom("empty")) return true;
  if (is_state(x, "delta")) return read_delta(x, of, to);
  if (x.is_tuple(2) && is_state(x.items[0], "normal"))
    return read_full(x.items[0], x.items[1], of, to);
  return false;
}

} // namespace

std::optional<message> read_message(term&& x) {
  if (!x.is(term::kind::tuple) || x.items.size() < 3 || !x.items[0].is_atom("pub")) return {};
  message m;
  const auto& name = x.items[1];
  const bool transfer = name.is_atom("transfer_req") || name.is_atom("transfer_ack");
  if (transfer && x.items.size() != 5) return {};
  const auto from = read_replica(x.items[transfer ? 3 : 2]);
  if (!from) return {};
  m.from = *from;
  if (transfer) m.ref = std::move(x.items[2]);
  if (name.is_atom("heartbeat") && x.items.size() == 5) {
    m.what = message::kind::heartbeat;
    if (x.items[4].is_tuple(2)) {
      m.clocks = std::move(x.items[4].items[1]);
      m.clock = clock_in(&m.clocks, m.from);
    }
    if (!read_part(x.items[3], m.from, m.part)) return {};
  } else if (name.is_atom("transfer_req")) {
    m.what = message::kind::transfer_req;
  } else if (name.is_atom("transfer_ack")) {
    m.what = message::kind::transfer_ack;
    if (!read_part(x.items[4], m.from, m.part)) return {};
  } else if (name.is_atom("graceful_permdown") && x.items.size() == 3) {
    m.what = message::kind::permdown;
  } else {
    return {};
  }
  auto budget = limit::piece;
  m.malformed = read_more(m.part, m.from, budget);
  return m;
}

std::size_t read_more(own_part& x, const replica& of, std::size_t& budget) {
  std::size_t malformed = 0;
  x.cloud.clear();
  x.values.clear();
  for (; budget != 0 && !x.unread_cloud.at_end(); --budget) {
    if (const auto clock = tag_of(x.unread_cloud.next().first, of))
      x.cloud.push_back(*clock);
    else
      ++malformed;
  }
  for (; budget != 0 && !x.unread_values.at_end(); --budget) {
    const auto [tag, value] = x.unread_values.next_packed();
    const auto clock = tag_of(tag, of);
    if (!clock) continue; // of another replica
    if (auto v = read_tracked(*clock, value))
      x.values.push_back(std::move(*v));
    else
      ++malformed;
  }
  return malformed;
}

std::optional<std::uint64_t> clock_of(const message& m, const replica& of) {
  return clock_in(&m.clocks, of);
}

std::optional<echo> read_echo(const term& tag) {
  if (!tag.is_tuple(3)) return {};
  const auto shard = read_clock(tag.items[0]), number = read_clock(tag.items[1]),
             what = read_clock(tag.items[2]);
  if (!shard || !number || !what) return {};
  return echo{static_cast<std::size_t>(*shard), *number, static_cast<echo::kind>(*what)};
}

bool is_application_broadcast(std::string_view bytes) {
  constexpr std::string_view tuple_of_four = "\x83h\x04";
  constexpr term_limits scalar{1, 1};
  if (!bytes.starts_with(tuple_of_four)) return false;
  bytes.remove_prefix(tuple_of_four.size());
  const auto name = decode(bytes, scalar);
  if (!name || !name->is_atom("forward_to_local")) return false;
  const auto topic = decode(bytes, scalar);
  return topic && !topic->text.starts_with(shard_topics);
}

std::string atom_of(std::string_view name) {
  // A module begins with a capital letter, so other names can only be plain atoms.
  if (name.starts_with(':')) return std::string{name.substr(1)};
  const bool plain = name.starts_with("Elixir.") || (!name.empty() && (name[0] < 'A' || name[0] > 'Z'));
  return (plain ? "" : "Elixir.") + std::string{name};
}

std::string name_of_atom(std::string_view atom) {
  constexpr std::string_view module = "Elixir.";
  if (atom.starts_with(module)) return std::string{atom.substr(module.size())};
  return ":" + std::string{atom};
}

std::optional<std::string> tracker_of_topic(std::string_view topic) {
  const auto end = topic.rfind("_shard");
  if (!topic.starts_with(shard_topics) || end == topic.npos || end < shard_topics.size()) return {};
  return name_of_atom(topic.substr(shard_topics.size(), end - shard_topics.size()));
}

std::string shard_name(std::string_view tracker, std::size_t shard) {
  return atom_of(tracker) + "_shard" + std::to_string(shard);
}

std::string shard_topic(std::string_view tracker, std::size_t shard) {
  return std::string{shard_topics} + shard_name(tracker, shard);
}

std::optional<std::size_t> shard_of_topic(std::string_view tracker, std::string_view topic) {
  const auto start = std::string{shard_topics} + atom_of(tracker) + "_shard";
  if (!topic.starts_with(start)) return {};
  topic.remove_prefix(start.size());
  std::size_t shard = 0;
  const auto* end = topic.data() + topic.size();
  const auto [rest, error] = std::from_chars(topic.data(), end, shard);
  if (error != std::errc{} || rest != end) return {};
  return shard;
}

} // namespace rollcall::phoenix
