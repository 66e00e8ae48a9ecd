// The encoding of values in messages to other processes, whole messages as bytes, and messages as text
// for CAF's log. All lengths are checked; a wrong one makes CAF refuse the message.
#include "actors/messages/message_size.hpp"
#include "actors/messages/remote_list.hpp"
#include "base/enum_names.hpp"
#include "base/meta_access.hpp"
#include "base/text.hpp"
#include "cluster/runtime/caf_system.hpp"
#include "cluster/runtime/exit_barrier.hpp"
#include "cluster/wire/bytes.hpp"
#include "rollcall/messages.hpp"
#include "rollcall/options.hpp"

#include <caf/binary_deserializer.hpp>
#include <caf/binary_serializer.hpp>

#include <algorithm>
#include <array>
#include <cstring>
#include <initializer_list>
#include <utility>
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

// Separate functions, since the order of evaluation of call arguments is unspecified.
void get(reader& in, std::uint64_t& x) { x = in.varint(); }
void get(reader& in, std::string& x) { x = in.blob(); }

void get(reader& in, incarnation& x) { x = in.incarnation(); }

void get(reader& in, replica_id& x) {
  get(in, x.name);
  get(in, x.inc);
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

/// What is written of a presence, whether it is a copy or lies in a snapshot.
struct presence_fields {
  explicit presence_fields(const presence& x)
      : topic(x.topic), key(x.key), meta(x.meta.bytes()), replica(x.who.replica),
        actor(x.who.actor), ref(x.ref), prev_ref(x.prev_ref) {}
  explicit presence_fields(presence_view x)
      : topic(x.topic()), key(x.key()), meta(x.meta().bytes()), replica(x.replica()),
        actor(x.actor()), ref(x.ref()), prev_ref(x.prev_ref()) {}

  std::size_t room() const noexcept {
    return topic.size() + key.size() + replica.name.size() + meta.size()
           + actors::fixed_bytes_per_presence;
  }

  std::string_view topic, key, meta;
  const replica_id& replica;
  std::uint64_t actor;
  rollcall::ref ref;
  std::optional<rollcall::ref> prev_ref;
};

/// Most neighbours in a list have the same incarnation, which is the slowest part to encode.
class presence_writer {
public:
  /// Requires `x.room()` bytes. Returns the end.
  char* write(char* p, const presence_fields& x) {
    p = text(text(text(p, x.topic), x.key), x.replica.name);
    p = text(numbered(p, x.replica.inc, x.actor), x.meta);
    p = numbered(p, x.ref.inc, x.ref.clock);
    *p++ = x.prev_ref ? 1 : 0;
    return x.prev_ref ? numbered(p, x.prev_ref->inc, x.prev_ref->clock) : p;
  }

private:
  static char* text(char* p, std::string_view x) {
    p = crdt::put_varint(p, x.size());
    std::memcpy(p, x.data(), x.size());
    return p + x.size();
  }
  char* numbered(char* p, const incarnation& inc, std::uint64_t number) {
    if (last_size_ == 0 || inc != last_) {
      last_ = inc;
      last_size_ = cluster::put_incarnation(last_bytes_.data(), inc) - last_bytes_.data();
    }
    std::memcpy(p, last_bytes_.data(), last_bytes_.size());
    return crdt::put_varint(p + last_size_, number);
  }

  incarnation last_;
  std::array<char, cluster::max_incarnation_bytes> last_bytes_{};
  std::ptrdiff_t last_size_ = 0;
};

/// Most neighbours in a list have the same incarnation and the same names in their metas, so it
/// decodes and checks those once. Requires that the bytes outlive it.
class presence_reader {
public:
  /// `expected`: the number of presences that are still to come, including this one.
  presence read(reader& in, std::size_t expected) {
    // The elements in braces are evaluated in their order.
    return {std::string{in.blob()},
            std::string{in.blob()},
            {{std::string{in.blob()}, read_incarnation(in)}, in.varint()},
            read_meta(in, expected),
            read_ref(in),
            in.varint(1) == 1 ? std::optional{read_ref(in)} : std::nullopt};
  }

private:
  ref read_ref(reader& in) { return {read_incarnation(in), in.varint()}; }
  incarnation read_incarnation(reader& in) {
    const std::string_view rest{in.position(), in.end()};
    if (!last_bytes_.empty() && rest.starts_with(last_bytes_)) {
      in.bytes(last_bytes_.size());
    } else {
      last_ = in.incarnation();
      last_bytes_ = {rest.data(), in.position()};
    }
    return last_;
  }
  meta read_meta(reader& in, std::size_t expected) {
    const auto bytes = in.blob(0, limits{}.max_meta_bytes);
    if (bytes.empty() || is_canonical(bytes)) return metas_.copy(bytes, expected);
    in.fail();
    return {};
  }
  bool is_canonical(std::string_view map) {
    const auto* const end = map.data() + map.size();
    if (shape_.empty() || !map.starts_with(shape_)) {
      if (map.front() != static_cast<char>(crdt::meta_tag::map)) return false;
      const auto* const values = crdt::check_shape(map.data() + 1, end, fields_);
      shape_ = {map.data(), values == nullptr ? map.data() : values};
      if (values == nullptr) return false;
    }
    return crdt::check_values(map.data() + shape_.size(), end, fields_, limits{}.max_meta_depth - 1)
           == end;
  }

  incarnation last_;
  std::string_view last_bytes_;
  std::string_view shape_; ///< the tag, the count and the names of the latest meta
  std::uint64_t fields_ = 0;
  meta_blocks metas_;
};

void put(std::string& out, const presence& x) {
  const auto start = out.size();
  out.resize_and_overwrite(start + actors::encoded_size(x), [&](char* p, std::size_t /*room*/) {
    return presence_writer{}.write(p + start, presence_fields{x}) - p;
  });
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

void get(reader& in, presence& x) { x = presence_reader{}.read(in, 1); }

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
  put(out, x);
  return out;
}

template <class T>
bool read(std::string_view bytes, T& x) {
  reader in{bytes};
  get(in, x);
  return in.done();
}

/// Passes the count, and each presence with its length, to `append` in chunks that stay in the
/// cache. Stops if that returns false.
template <class List, class Append>
[[gnu::flatten]] bool write_chunks(const List& all, Append append) {
  constexpr std::size_t usual_room = 256, most_per_chunk = 64;
  std::vector<char> chunk(crdt::max_varint_bytes + usual_room * std::min(all.size(), most_per_chunk));
  auto* end = crdt::put_varint(chunk.data(), all.size());
  presence_writer out;
  for (const auto& one : all) {
    const presence_fields x{one};
    const auto room = crdt::max_varint_bytes + x.room();
    if (room > static_cast<std::size_t>(chunk.data() + chunk.size() - end)) {
      if (!append({chunk.data(), end})) return false;
      chunk.resize(std::max(chunk.size(), room));
      end = chunk.data();
    }
    auto* const body = end + 1; // Most lengths take one byte.
    const auto size = static_cast<std::size_t>(out.write(body, x) - body);
    if (size >= 0x80) std::memmove(end + crdt::varint_size(size), body, size);
    end = crdt::put_varint(end, size) + size;
  }
  return append({chunk.data(), end});
}

void write_list(caf::binary_serializer& sink, const std::vector<presence>& all) {
  write_chunks(all, [&](std::string_view chunk) {
    append_bytes(sink, chunk);
    return true;
  });
}

[[gnu::flatten]] bool read_list(caf::binary_deserializer& source, std::vector<presence>& all) {
  constexpr std::size_t min_bytes = 26; // of a presence with empty strings, and its length
  // The conversion builds the presence in its place, so that no string is moved.
  struct in_place {
    presence_reader& with;
    reader& from;
    std::size_t expected;
    operator presence() const { return with.read(from, expected); }
  };
  reader in{{reinterpret_cast<const char*>(source.remainder().data()), source.remaining()}};
  auto count = static_cast<std::size_t>(in.varint(in.left() / min_bytes));
  all.clear();
  all.reserve(count);
  for (presence_reader presences; count != 0 && in.ok(); --count) {
    reader one{in.blob()};
    all.emplace_back(in_place{presences, one, count});
    if (!one.done()) in.fail();
  }
  source.skip(source.remaining() - in.left());
  return in.ok();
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

std::optional<std::string> actors::serialize_as_reply(caf::actor_system& system,
                                                      const presence_list& all,
                                                      std::size_t max_bytes) {
  auto out = compat::save_message(system, caf::make_message(presences_reply{})).value();
  out.pop_back(); // The reply ends with the count of its empty list.
  out.reserve(std::min(max_bytes, out.size() + all.size() * fixed_bytes_per_presence));
  const bool fits = compat::write_chunks(
      all, [&](std::string_view chunk) { return out.append(chunk).size() <= max_bytes; });
  return fits ? std::optional{std::move(out)} : std::nullopt;
}

#if ROLLCALL_CAF_0
caf::error inspect(caf::serializer& sink, std::vector<presence>& all) {
  auto* const binary = dynamic_cast<caf::binary_serializer*>(&sink);
  if (binary == nullptr) return sink.apply_sequence(sink, all);
  compat::write_list(*binary, all);
  return caf::none;
}

caf::error inspect(caf::deserializer& source, std::vector<presence>& all) {
  auto* const binary = dynamic_cast<caf::binary_deserializer*>(&source);
  if (binary == nullptr) return source.apply_sequence(source, all);
  return compat::read_list(*binary, all) ? caf::error{} : caf::sec::invalid_argument;
}
#else
bool inspect(caf::binary_serializer& sink, std::vector<presence>& all) {
  compat::write_list(sink, all);
  return true;
}

bool inspect(caf::binary_deserializer& source, std::vector<presence>& all) {
  if (compat::read_list(source, all)) return true;
  source.emplace_error(caf::sec::field_value_synchronization_failed, "bytes");
  return false;
}
#endif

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
