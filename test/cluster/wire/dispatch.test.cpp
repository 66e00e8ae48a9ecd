// The packets that carry dispatched messages.
#include "cluster/wire/dispatch.hpp"

#include "cluster/wire/key_message.hpp"
#include "test/support/catch.hpp"

#include <array>

using namespace rollcall::cluster;

TEST_CASE("dispatches travel in one packet, which is a batch if there are several") {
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
  CHECK(pack_dispatches(to, payloads) == "m" + encode(envelope{"lobby", 3, batch, "stamp"}));
  CHECK(pack_dispatches(to, {payloads.data(), 1})
        == "d" + encode(envelope{"lobby", 3, payloads[0], "stamp"}));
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

TEST_CASE("wire: the statuses of a request keep their numbers", "[wire]") {
  using enum ask_status;
  std::vector<int> numbers;
  for (const auto status : {answered, no_actor, moved, no_link, too_many, unsent, unknown_type,
                            timed_out, link_lost, shard_exited, bad_reply, reply_dropped})
    numbers.push_back(static_cast<int>(status));
  CHECK(numbers == std::vector{0, 1, 2, 3, 5, 6, 7, 8, 9, 10, 11, 12});
}

TEST_CASE("wire: a key message has fixed bytes, and a truncated one is rejected", "[wire]") {
  const auto bytes = encode(key_message{key_message::kind::request, 7, 100, "t", "key", "xy"});
  CHECK(bytes == "\1\7d\1t\3keyxy");
  CHECK(encode(decode_key_message(bytes).value()) == bytes);
  for (std::size_t size = 0; size < bytes.size() - 2; ++size)
    CHECK_FALSE(decode_key_message(bytes.substr(0, size)));
  CHECK_FALSE(decode_key_message("\3" + bytes.substr(1)));
}

TEST_CASE("wire: the number of a request may name its actor", "[wire]") {
  CHECK(number_with_actor(7, 0x100003) == 0x8000'1800'0000'0007);
  for (const auto number : {std::uint64_t{0}, short_number_mask, 0xab'ffff'ffff'fffeUL}) {
    const auto named = number_with_actor(number, 5);
    CHECK((may_be_for(named, 5) && !may_be_for(named, 6) && may_be_for(number, 6)));
    CHECK(number_without_actor(named, number) == number);
    CHECK(number_without_actor(named, number + 1000) == number);
    CHECK(number_without_actor(number, 1) == number);
  }
}

TEST_CASE("wire: the last served request is a response to no request", "[wire]") {
  using namespace std::string_view_literals;
  const auto bytes = encode(last_served{{1, 2}, 3});
  CHECK(bytes == "\2\0\12\12\1\2\0\0\0\0\0\0\0\3\0"sv);
  auto response = decode_key_message(bytes).value();
  CHECK(last_served_in(response).value().number == 3);
  response.topic.remove_suffix(1);
  CHECK_FALSE(last_served_in(response));
}
