#include "test/compat/replay/message.hpp"

#include "cluster/wire/frame.hpp"
#include "crdt/slice.hpp"

#include <algorithm>
#include <optional>
#include <utility>

namespace rollcall::replay {

namespace {

namespace wire = rollcall::cluster;

// Encodes a frame of one piece, while the store that its views refer to is unchanged.
std::string encode_piece(const crdt::store& from, wire::frame_kind kind, crdt::delta piece,
                         std::optional<wire::answer_position> at) {
  wire::frame f;
  f.kind = kind;
  f.from = from.self();
  f.clocks.emplace_back(from.self(), from.clock());
  f.deltas.push_back(std::move(piece));
  f.at = std::move(at);
  return wire::encode(f);
}

void add_piece(message& to, const crdt::store& from, const crdt::answer_id& id, crdt::delta piece) {
  std::optional<wire::answer_position> at;
  if (to.answer)
    at = wire::answer_position{id, static_cast<std::uint32_t>(to.frames.size()), false};
  to.frames.push_back(
      encode_piece(from, to.answer ? wire::frame_kind::state : wire::frame_kind::heartbeat,
                   std::move(piece), std::move(at)));
}

// Encodes the own slice after clock `a`, piece by piece.
void cut_own(message& to, const crdt::store& from, crdt::clock_value a, std::uint64_t number,
             piece_size size) {
  auto cut = from.begin_answer(a);
  const crdt::answer_id id{from.self(), number};
  while (!from.done(cut)) {
    auto piece = from.next_piece(cut, id, size.presences, size.bytes);
    if (!piece) return; // cannot happen, since the store does not change; checks would fail
    add_piece(to, from, id, std::move(*piece));
  }
  to.reach[from.self()] = cut.b;
}

// The same for a copy. Replicas of Phoenix pass on the presences of others; shards do not.
void cut_copy(message& to, const crdt::store& from, const crdt::remote_slice& copy,
              crdt::clock_value a, std::uint64_t number, piece_size size) {
  if (a >= copy.prefix) return;
  const crdt::answer_id id{from.self(), number};
  for (crdt::clock_value at = 0; at < copy.prefix;) {
    auto part =
        crdt::cut_part(copy, from.table(), at, copy.prefix, a, {size.presences, size.bytes});
    part.answer = id;
    at = part.y;
    add_piece(to, from, id, {copy.id, std::move(part), copy.as_of});
  }
  to.reach[copy.id] = copy.prefix;
}

} // namespace

message cut_delta(const crdt::store& own, crdt::clock_value flushed, std::uint64_t number,
                  piece_size size) {
  message result{own.self(), false, {}, {}};
  if (flushed < own.clock()) cut_own(result, own, flushed, number, size);
  return result;
}

message cut_answer(const crdt::store& from, const crdt::store& asker, std::uint64_t number,
                   piece_size size) {
  message result{from.self(), true, {}, {}};
  auto slices = from.slices();
  slices.push_back(from.self());
  std::sort(slices.begin(), slices.end());
  for (const auto& slice : slices) {
    if (slice == asker.self()) continue; // a replica gets nothing of its own slice
    const auto known = asker.prefix(slice);
    if (slice != from.self())
      cut_copy(result, from, *from.copy_of(slice), known, number, size);
    else if (known < from.clock())
      cut_own(result, from, known, number, size);
  }
  return result;
}

merge_outcome merge(crdt::store& into, const message& what, const limits& bounds) {
  merge_outcome result;
  for (const auto& bytes : what.frames) {
    const auto decoded = wire::decode(bytes, bounds);
    if (decoded.code != errc::none || decoded.unknown_kind) {
      result.problem = "the codec refuses a frame of its own: " + to_string(decoded.code);
      return result;
    }
    for (const auto& piece : decoded.frame.deltas)
      result.moved |= into.merge(piece, result.changes).moved;
  }
  result.moved |= !result.changes.empty();
  return result;
}

bool fell_short(const crdt::store& store, const message& what) {
  return std::any_of(what.reach.begin(), what.reach.end(), [&](const auto& e) {
    return store.holds(e.first) && store.prefix(e.first) < e.second;
  });
}

} // namespace rollcall::replay
