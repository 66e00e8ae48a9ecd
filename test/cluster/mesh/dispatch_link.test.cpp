// Backpressure and acknowledgments on one link.
#include "cluster/mesh/dispatch_link.hpp"

#include "cluster/wire/key_message.hpp"
#include "test/catch.hpp"

namespace rollcall::cluster {
namespace {

/// Two messages and a reply of 100 bytes each, for a link that has room for one.
struct offered_batch {
  offered_batch() {
    const std::string content(100, 'x');
    std::string time_left;
    writer{time_left}.varint(3000);
    append_dispatch(bytes, "topic", content);
    append_dispatch(bytes, "topic", content);
    append_dispatch(bytes, {}, encode({key_message::kind::response, 1, 0, {}, time_left, content}));
    messages = split_dispatches(bytes);
    all = {{"tracker", 0, {}}, messages, 150};
  }
  dispatch_link::verdict offer(const std::vector<std::uint32_t>& positions) {
    return link.offer(all, positions, instant{0});
  }

  std::string bytes;
  std::vector<dispatch_view> messages;
  outgoing_dispatches all;
  dispatch_link link;
};

} // namespace

TEST_CASE_METHOD(offered_batch, "a full link rejects a message, and holds a reply back") {
  const auto verdict = offer({0, 1, 2});
  CHECK(verdict.accepted == std::vector{true, false, true});
  CHECK(verdict.to_send.positions == std::vector<std::uint32_t>{0});
  CHECK_FALSE(link.next_reply(instant{0}));
  CHECK(link.has_replies());
  SECTION("until the acknowledgment") { link.on_ack(messages[0].payload.size()); }
  SECTION("until the link is replaced") { link.on_link_up(); }
  CHECK(link.next_reply(instant{0}));
  CHECK_FALSE(link.has_replies());
}

TEST_CASE_METHOD(offered_batch, "small messages share a packet, whose acknowledgment is deferred") {
  all.max_backlog = 1'000'000;
  const auto sent = offer({0, 1}).to_send.pack(all).packet;
  const auto packet = open_packet(sent);
  CHECK(packet.kind == packet_kind::dispatch_batch);
  CHECK(decode_envelope(packet.body).envelope.defers_ack);
}

TEST_CASE("an acknowledgment covers the deferred ones before it") {
  dispatch_link link;
  CHECK_FALSE(link.on_received(10, true));
  CHECK(link.on_received(5, false) == pack_number(packet_kind::dispatch_done, 15));
  CHECK(link.on_received(1, false) == pack_number(packet_kind::dispatch_done, 1));
}

} // namespace rollcall::cluster
