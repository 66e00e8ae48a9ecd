#include "cluster/wire/dispatch.hpp"

#include "cluster/wire/bytes.hpp"

namespace rollcall::cluster {

namespace {

/// Returns false if the batch is malformed.
template <class Visit>
bool for_each_dispatch(std::string_view batch, Visit visit) {
  for (reader in{batch}; !in.at_end();) {
    const auto payload = in.blob();
    reader fields{payload};
    const auto topic = fields.blob();
    if (!fields.ok()) return false;
    visit(dispatch_view{payload, topic, fields.bytes(fields.left())});
  }
  return true;
}

} // namespace

void append_dispatch(std::string& batch, std::string_view topic, std::string_view content) {
  writer out{batch};
  out.varint(crdt::varint_size(topic.size()) + topic.size() + content.size());
  out.blob(topic);
  batch += content;
}

std::vector<dispatch_view> split_dispatches(std::string_view batch) {
  std::vector<dispatch_view> messages;
  std::size_t count = 0;
  if (!for_each_dispatch(batch, [&](const dispatch_view&) { ++count; })) return messages;
  messages.reserve(count);
  for_each_dispatch(batch, [&](const dispatch_view& one) { messages.push_back(one); });
  return messages;
}

std::string pack_dispatches(envelope to, std::span<const std::string_view> payloads) {
  if (payloads.size() == 1) {
    to.payload = payloads.front();
    return pack(packet_kind::dispatch, encode(to));
  }
  std::size_t size = 0;
  for (const auto payload : payloads) size += crdt::varint_size(payload.size()) + payload.size();
  std::string batch;
  batch.reserve(size);
  for (const auto payload : payloads) writer{batch}.blob(payload);
  to.payload = batch;
  return pack(packet_kind::dispatch_batch, encode(to));
}

std::optional<unpacked_dispatches> unpack_dispatches(packet_kind kind, std::string_view payload) {
  unpacked_dispatches result;
  if (kind == packet_kind::dispatch)
    writer{result.batch}.blob(payload);
  else
    result.batch = payload;
  const bool ok = for_each_dispatch(result.batch, [&](const dispatch_view& one) {
    ++result.count;
    result.payload_bytes += one.payload.size();
  });
  if (!ok || result.count == 0) return std::nullopt;
  return result;
}

} // namespace rollcall::cluster
