// The fields of syncs, and the stamps of dispatched messages.
#include "cluster/wire/frame.hpp"
#include "cluster/wire/packet.hpp"
#include "cluster/wire/stamp.hpp"
#include "test/support/catch.hpp"

using namespace rollcall;
using namespace rollcall::cluster;

TEST_CASE("a frame carries a limited number of leaving slices") {
  frame sent;
  sent.from = {"a", {1, 2}};
  sent.sync_request = sent.sync_response = sync_mark{UINT64_MAX, UINT64_MAX};
  const replica_id longest{std::string(max_name_bytes, 'n'), {UINT64_MAX, UINT64_MAX}};
  sent.leaving.assign(format::max_leaving, {longest, UINT64_MAX});
  const auto received = decode(encode(sent), {}).frame;
  CHECK(received.leaving == sent.leaving);
  CHECK(received.sync_response == sent.sync_response);
  sent.leaving.push_back(sent.leaving.back());
  CHECK(decode(encode(sent), {}).code == errc::bad_frame);
}

TEST_CASE("a stamp is read whole or not at all") {
  const std::vector<shard_clock> clocks{{0, 1000, 1}, {1, 999, UINT64_MAX}, {7, UINT64_MAX, 300}};
  const auto stamp = encode_stamp(clocks);
  const auto bytes = encode(envelope{"lobby", 0, "content", stamp});
  CHECK(decode_stamp(decode_envelope(bytes).envelope.stamp, 8) == clocks);
  CHECK(decode_stamp(stamp, 7).empty());
  CHECK(decode_stamp(stamp.substr(0, stamp.size() - 1), 8).empty());
  CHECK(decode_stamp(std::string(30, '\xff'), 8).empty());
  CHECK(decode_stamp(std::string(30, '\0'), 8).empty());
}

TEST_CASE("a frame carries the transfer of a drained slice") {
  const replica_id longest{std::string(max_name_bytes, 'n'), {UINT64_MAX, UINT64_MAX}};
  frame sent;
  sent.from = {"a", {1, 2}};
  sent.drained_offers.assign(format::max_leaving, {longest, UINT64_MAX});
  sent.drained_request = {UINT64_MAX, longest, 7, UINT64_MAX, sent.drained_offers};
  sent.drained_response = {9, instant{30'000}, 500, sent.drained_offers, {1, 2, 500}};
  const auto received = decode(encode(sent), {}).frame;
  CHECK(received.drained_offers == sent.drained_offers);
  CHECK(received.drained_request == sent.drained_request);
  CHECK(received.drained_response == sent.drained_response);
  sent.drained_response->moved.push_back(501);
  CHECK(decode(encode(sent), {}).code == errc::bad_frame);
}
