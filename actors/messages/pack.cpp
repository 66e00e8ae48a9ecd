// The encoding of values in messages to other processes, whole messages as bytes, and messages as text
// for CAF's log. All lengths are checked; a wrong one makes CAF refuse the message.
#include "actors/messages/message_size.hpp"
#include "base/enum_names.hpp"
#include "base/text.hpp"
#include "cluster/runtime/caf_system.hpp"
#include "cluster/runtime/exit_barrier.hpp"
#include "cluster/wire/bytes.hpp"
#include "rollcall/messages.hpp"

#include <initializer_list>
#include <type_traits>
#include <vector>

namespace rollcall::compat {

namespace {

using cluster::reader;

void put(std::string& out, std::uint64_t x) { crdt::append_varint(out, x); }

void put(std::string& out, std::string_view x) {
  put(out, std::uint64_t{x.size()});
  out.append(x);
}

void put(std::string& out, const incarnation& x) { cluster::writer{out}.incarnation(x); }

void put(std::string& out, const replica_id& x) {
  put(out, std::string_view{x.name});
  put(out, x.inc);
}

void put(std::string& out, const ref& x) {
  put(out, x.inc);
  put(out, x.clock);
}

// Separate functions, since the order of evaluation of call arguments is unspecified.
void get(reader& in, std::uint64_t& x) { x = in.varint(); }
void get(reader& in, std::string& x) { x = in.blob(); }

void get(reader& in, incarnation& x) { x = in.incarnation(); }

void get(reader& in, replica_id& x) {
  get(in, x.name);
  get(in, x.inc);
}

void get(reader& in, ref& x) {
  get(in, x.inc);
  get(in, x.clock);
}

/// The counters in a message, in its order. Releases up to 0.3 read these, and refuse a message
/// with more: so counters that were added since stay in their process.
constexpr std::uint64_t tracker_stats::*sent_counters[] = {
    &tracker_stats::frames_unknown,   &tracker_stats::frames_forged,
    &tracker_stats::frames_costly,    &tracker_stats::lives_refused,
    &tracker_stats::no_room,          &tracker_stats::evicted,
    &tracker_stats::pulls_dropped,    &tracker_stats::pulls,
    &tracker_stats::merges,           &tracker_stats::joins,
    &tracker_stats::leaves,           &tracker_stats::rebirths,
    &tracker_stats::divergences,      &tracker_stats::presences,
    &tracker_stats::memory_bytes,     &tracker_stats::monitored,
    &tracker_stats::subscriptions,    &tracker_stats::resyncs,
    &tracker_stats::handler_failures, &tracker_stats::restarts,
    &tracker_stats::longest_busy_us,  &tracker_stats::lag_sum_ms,
    &tracker_stats::longest_lag_ms,   &tracker_stats::lags_negative,
};

template <class Stats, class F>
void each_counter(Stats& x, F f) {
  constexpr std::size_t sent_frame_kinds = 5; // Earlier releases read exactly these.
  for (const auto& c : frame_counters())
    for (std::size_t kind = 0; kind < sent_frame_kinds; ++kind) f((x.*c.member)[kind]);
  for (const auto member : sent_counters) f(x.*member);
  for (auto& count : x.busy) f(count);
  for (auto& count : x.lag) f(count);
}

} // namespace

std::string packer<meta>::pack(const meta& x) { return std::string{x.bytes()}; }

bool packer<meta>::unpack(std::string_view bytes, meta& x) {
  x = bytes.empty() ? meta{} : meta::from_bytes(bytes);
  return x.valid();
}

namespace {

void put(std::string& out, const presence& x) {
  put(out, std::string_view{x.topic});
  put(out, std::string_view{x.key});
  put(out, x.who.replica);
  put(out, x.who.actor);
  put(out, x.meta.bytes());
  put(out, x.ref);
  put(out, std::uint64_t{x.prev_ref ? 1u : 0u});
  if (x.prev_ref) put(out, *x.prev_ref);
}

void put(std::string& out, const join& x) {
  put(out, static_cast<const presence&>(x));
  put(out, std::uint64_t{x.first ? 1u : 0u});
}

void put(std::string& out, const leave& x) {
  put(out, static_cast<const presence&>(x));
  put(out, static_cast<std::uint64_t>(x.reason));
  put(out, std::uint64_t{x.last ? 1u : 0u});
}

void get(reader& in, presence& x) {
  get(in, x.topic);
  get(in, x.key);
  get(in, x.who.replica);
  get(in, x.who.actor);
  const auto data = in.blob();
  get(in, x.ref);
  x.prev_ref.reset();
  if (in.varint(1) == 1) {
    ref prev;
    get(in, prev);
    x.prev_ref = prev;
  }
  if (!packer<meta>::unpack(data, x.meta)) in.fail();
}

void get(reader& in, join& x) {
  get(in, static_cast<presence&>(x));
  x.first = in.varint(1) == 1;
}

void get(reader& in, leave& x) {
  get(in, static_cast<presence&>(x));
  x.reason = static_cast<leave_reason>(in.varint(count_of_values<leave_reason>() - 1));
  x.last = in.varint(1) == 1;
}

template <class T>
void put(std::string& out, const std::vector<T>& all) {
  put(out, std::uint64_t{all.size()});
  for (const auto& x : all) put(out, x);
}

template <class T>
void get(reader& in, std::vector<T>& all) {
  all.clear();
  for (auto n = in.varint(); n > 0 && in.ok(); --n) get(in, all.emplace_back());
}

void put(std::string& out, const topic_diff& x) {
  put(out, std::string_view{x.topic});
  put(out, x.joins);
  put(out, x.leaves);
}

void get(reader& in, topic_diff& x) {
  get(in, x.topic);
  get(in, x.joins);
  get(in, x.leaves);
}

template <class T>
std::string packed(const T& x) {
  std::string out;
  if constexpr (std::is_base_of_v<presence, T>) out.reserve(actors::encoded_size(x));
  put(out, x);
  return out;
}

template <class T>
bool read(std::string_view bytes, T& x) {
  reader in{bytes};
  get(in, x);
  return in.done();
}

} // namespace

std::string packer<presence>::pack(const presence& x) { return packed(x); }
bool packer<presence>::unpack(std::string_view bytes, presence& x) { return read(bytes, x); }
std::string packer<join>::pack(const join& x) { return packed(x); }
bool packer<join>::unpack(std::string_view bytes, join& x) { return read(bytes, x); }
std::string packer<leave>::pack(const leave& x) { return packed(x); }
bool packer<leave>::unpack(std::string_view bytes, leave& x) { return read(bytes, x); }
std::string packer<topic_diff>::pack(const topic_diff& x) { return packed(x); }
bool packer<topic_diff>::unpack(std::string_view bytes, topic_diff& x) { return read(bytes, x); }

std::string packer<replica_state>::pack(const replica_state& x) {
  std::string out;
  put(out, x.id);
  put(out, std::uint64_t{x.shard});
  put(out, std::uint64_t{x.up ? 1u : 0u});
  put(out, x.clock);
  return out;
}

bool packer<replica_state>::unpack(std::string_view bytes, replica_state& x) {
  reader in{bytes};
  get(in, x.id);
  x.shard = static_cast<std::uint32_t>(in.varint(0xffff'ffff));
  x.up = in.varint(1) == 1;
  get(in, x.clock);
  return in.done();
}

std::string packer<tracker_stats>::pack(const tracker_stats& x) {
  std::string out;
  each_counter(x, [&](const std::uint64_t& counter) { put(out, counter); });
  return out;
}

bool packer<tracker_stats>::unpack(std::string_view bytes, tracker_stats& x) {
  reader in{bytes};
  each_counter(x, [&](std::uint64_t& counter) { get(in, counter); });
  return in.done();
}

// -- whole messages -----------------------------------------------------------------

std::optional<std::string> message_bytes(caf::actor_system& system, const caf::message& x) {
  try {
    return save_message(system, x);
  } catch (...) { // an `inspect` of the user may throw
    return std::nullopt;
  }
}

bool has_actor_handle(caf::actor_system& system, std::string bytes) {
  const auto node = bytes_of(system, system.node());
  auto at = bytes.find(node);
  if (at == std::string::npos) return false;
  // Another process reads the id of this one, alone or in a handle, as that of another node.
  for (; at != std::string::npos; at = bytes.find(node, at)) bytes[at + node.size() - 1] ^= 1;
  return !message_of_bytes(system, bytes);
}

std::optional<caf::message> message_of_bytes(caf::actor_system& system, std::string_view bytes) {
  const cluster::caf_use in_use;
  if (!in_use) return std::nullopt;
  try {
    return load_message(system, bytes);
  } catch (...) { // from an `inspect` of the user, or a length that exceeds the memory
    return std::nullopt;
  }
}

} // namespace rollcall::compat

namespace rollcall {

std::string to_string(const state_msg& x) {
  return call_text{"state_msg"}
      .add(std::to_string(x.id))
      .add(std::to_string(x.shard))
      .add_all(x.presences)
      .done();
}

std::string to_string(const diff_msg& x) {
  return call_text{"diff_msg"}
      .add(std::to_string(x.id))
      .add(std::to_string(x.shard))
      .add_all(x.changes ? *x.changes : diff{})
      .done();
}

std::string to_string(const event_msg& x) {
  return call_text{"event_msg"}.add(to_string(x.event)).done();
}

} // namespace rollcall
