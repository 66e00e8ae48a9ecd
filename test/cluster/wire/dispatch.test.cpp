// The packets that carry dispatched messages.
#include "cluster/wire/dispatch.hpp"

#include "cluster/wire/hello.hpp"
#include "cluster/wire/key_message.hpp"
#include "test/catch.hpp"

#include <array>

using namespace rollcall::cluster;

TEST_CASE("dispatches travel in one packet, or one by one to a peer of an earlier release") {
  const std::array<std::string_view, 2> payloads{"\4roomhi", "\1x"};
  std::string batch;
  append_dispatch(batch, "room", "hi");
  append_dispatch(batch, "x", "");
  CHECK(batch == "\7\4roomhi\2\1x");
  const auto messages = split_dispatches(batch);
  REQUIRE(messages.size() == 2);
  CHECK(messages[0].payload == payloads[0]);
  CHECK(messages[0].topic == "room");
  CHECK(messages[0].content == "hi");

  const envelope to{"lobby", 3, {}, "stamp"};
  CHECK(pack_dispatches(to, payloads, true)
        == std::vector{"m" + encode(envelope{"lobby", 3, batch, "stamp"})});
  CHECK(pack_dispatches(to, payloads, false)
        == std::vector{"d" + encode(envelope{"lobby", 3, payloads[0], "stamp"}),
                       "d" + encode(envelope{"lobby", 3, payloads[1]})});
  const auto both = unpack_dispatches(packet_kind::dispatch_batch, batch).value();
  CHECK(both.count == 2);
  CHECK(both.payload_bytes == 9);
  const auto one = unpack_dispatches(packet_kind::dispatch, payloads[0]).value();
  CHECK(one.batch == "\7\4roomhi");
  CHECK(one.payload_bytes == 7);
}

TEST_CASE("a malformed batch of dispatches is rejected as a whole") {
  for (const auto* batch : {"", "\7\4room", "\2\4r", "\2\1x\2\1", "\2\1x\xff"}) {
    CHECK(!unpack_dispatches(packet_kind::dispatch_batch, batch));
    CHECK(split_dispatches(batch).empty());
  }
  CHECK(!unpack_dispatches(packet_kind::dispatch, ""));
}

TEST_CASE("a hello says whether its sender reads batches of dispatches") {
  hello sent;
  sent.node = "a";
  sent.dispatch_batches = GENERATE(false, true);
  CHECK(decode_hello(encode(sent)).hello == sent);
}

TEST_CASE("wire: a key message has fixed bytes, and a truncated one is rejected", "[wire]") {
  const auto bytes = encode(key_message{key_message::kind::request, 7, 100, "t", "key", "xy"});
  CHECK(bytes == "\1\7d\1t\3keyxy");
  CHECK(encode(decode_key_message(bytes).value()) == bytes);
  for (std::size_t size = 0; size < bytes.size() - 2; ++size)
    CHECK_FALSE(decode_key_message(bytes.substr(0, size)));
  CHECK_FALSE(decode_key_message("\3" + bytes.substr(1)));
}
