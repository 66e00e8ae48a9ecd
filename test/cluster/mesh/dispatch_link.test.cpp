// Backpressure and acknowledgments on one link.
#include "cluster/mesh/dispatch_link.hpp"

#include "cluster/wire/key_message.hpp"
#include "test/support/catch.hpp"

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

  waiter caller() {
    return make_waiter([this] { ++resumed; });
  }
  void acknowledge(std::size_t message, instant now = instant{0}) {
    link.on_ack(messages[message].payload.size(), now);
    while (link.next_reply(now)) {
    }
    link.release_waiters(now);
  }

  int resumed = 0;
  std::string bytes;
  std::vector<dispatch_view> messages;
  outgoing_dispatches all;
  dispatch_link link;
};

TEST_CASE("dispatch_link: only the payloads for a crowded shard are acknowledged late") {
  dispatch_link link;
  link.acknowledge_late(100, instant{1000});
  link.acknowledge_late(20, instant{1500});
  CHECK(link.on_received(5, false) == pack_number(packet_kind::dispatch_done, 5));
  CHECK(link.next_deadline() == instant{3000});
  CHECK_FALSE(link.late_acknowledgement(instant{2999}));
  CHECK(link.late_acknowledgement(instant{3000}) == pack_number(packet_kind::dispatch_done, 100));
  CHECK(link.late_acknowledgement(instant{9000}) == pack_number(packet_kind::dispatch_done, 20));
  CHECK(link.next_deadline() == instant::max());
}

} // namespace

TEST_CASE_METHOD(offered_batch, "a full link rejects a message, and holds a reply back") {
  const auto verdict = offer({0, 1, 2});
  CHECK(verdict.accepted == std::vector{true, false, true});
  CHECK(verdict.to_send.positions == std::vector<std::uint32_t>{0});
  CHECK_FALSE(link.next_reply(instant{0}));
  CHECK(link.has_replies());
  SECTION("until the acknowledgment") { link.on_ack(messages[0].payload.size(), instant{0}); }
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

TEST_CASE_METHOD(offered_batch, "a wait for room concerns only the messages before it") {
  all.max_backlog = 500;
  offer({0, 1});
  link.await_room(all.max_backlog, 0, caller(), instant{0});
  CHECK(resumed == 1);
  offer({0});
  link.await_room(all.max_backlog, 0, caller(), instant{0});
  offer({1});
  link.release_waiters(dispatch_link::longest_wait_for_room - millis{1});
  CHECK(resumed == 1);
  SECTION("an acknowledgment ends it") {
    acknowledge(0);
    CHECK(link.is_over_half_full(all.max_backlog, 0));
  }
  SECTION("its deadline ends it") { link.release_waiters(link.next_deadline()); }
  SECTION("a new link ends it") { link.on_link_up(); }
  CHECK(resumed == 2);
  CHECK(link.next_deadline() == instant::max());
}

TEST_CASE_METHOD(offered_batch, "stamps and headers can make a link over half full") {
  all.max_backlog = 10'000;
  offer({0});
  link.on_sent(7000);
  CHECK_FALSE(link.is_over_half_full(all.max_backlog, 0));
  offer({1});
  link.on_sent(1000);
  CHECK(link.is_over_half_full(all.max_backlog, 0));
  acknowledge(0);
  CHECK_FALSE(link.is_over_half_full(all.max_backlog, 0));
}

TEST_CASE_METHOD(offered_batch, "a wait for replies ends when the peer has acknowledged them") {
  offer({0});
  link.await_replies(caller(), instant{0});
  CHECK(resumed == 1); // Other messages do not count.
  offer({2});
  link.await_replies(caller(), instant{0});
  offer({2}); // Nor does a later reply.
  acknowledge(0, instant{100});
  CHECK(resumed == 1);
  CHECK(link.next_deadline() == instant{100} + dispatch_link::longest_stall);
  SECTION("as it does") { acknowledge(2, instant{200}); }
  SECTION("or when the link stalls") { link.release_waiters(link.next_deadline()); }
  CHECK(resumed == 2);
}

TEST_CASE("an acknowledgment covers the deferred ones before it") {
  dispatch_link link;
  CHECK_FALSE(link.on_received(10, true));
  CHECK(link.on_received(5, false) == pack_number(packet_kind::dispatch_done, 15));
  CHECK(link.on_received(1, false) == pack_number(packet_kind::dispatch_done, 1));
}

} // namespace rollcall::cluster
