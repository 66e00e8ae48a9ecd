#include "cluster/mesh/dispatch_link.hpp"

#include <utility>

namespace rollcall::cluster {

namespace {

constexpr std::size_t basp_header_bytes = 48; // This includes the type and length of a string.

} // namespace

dispatch_selection::packed dispatch_selection::pack(const outgoing_dispatches& all) const {
  std::vector<std::string_view> payloads;
  payloads.reserve(positions.size());
  for (const auto i : positions) payloads.push_back(all.messages[i].payload);
  auto to = all.to;
  to.defers_ack = defers_ack;
  packed result{pack_dispatches(to, payloads)};
  result.overhead = basp_header_bytes + result.packet.size();
  for (const auto payload : payloads) result.overhead -= payload.size();
  return result;
}

dispatch_link::verdict dispatch_link::offer(const outgoing_dispatches& all,
                                            std::span<const std::uint32_t> positions, instant now) {
  verdict result;
  for (const auto i : positions) {
    const auto& message = all.messages[i];
    const bool has_room =
        !replies_.must_wait(message, all.max_backlog)
        && backlog_.take(message.payload.size(), all.max_backlog, all.max_write_queue);
    if (has_room) result.to_send.positions.push_back(i);
    const bool waits = !has_room && reply_queue::is_reply(message)
                       && replies_.push(all.to, message, all.max_backlog, now);
    result.accepted.push_back(has_room || waits);
  }
  if (result.to_send.positions.empty()) return result;
  result.to_send.defers_ack = backlog_.defer_ack(all.max_backlog);
  return result;
}

std::optional<std::string> dispatch_link::next_reply(instant now) {
  const auto reply = replies_.pop(backlog_, now);
  if (!reply) return std::nullopt;
  const std::string_view payload = reply->payload;
  auto packet = pack_dispatches({reply->tracker, reply->shard, {}, reply->stamp}, {&payload, 1});
  backlog_.add_overhead(basp_header_bytes + packet.size() - payload.size());
  return packet;
}

std::optional<std::string> dispatch_link::on_received(std::uint64_t bytes, bool defers_ack) {
  unacknowledged_ += bytes;
  if (defers_ack) return std::nullopt;
  return pack_number(packet_kind::dispatch_done, std::exchange(unacknowledged_, 0));
}

} // namespace rollcall::cluster
