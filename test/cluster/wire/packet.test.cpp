// The codec of packets other than hellos and frames: refusals, pings, signs of life.
#include "cluster/wire/packet.hpp"

#include "cluster/wire/preamble.hpp"
#include "test/support/catch.hpp"

#include <rapidcheck.h>

#include <string>
#include <string_view>

using namespace rollcall;
using namespace rollcall::cluster;

TEST_CASE("a refusal arrives as it was sent") {
  for (auto code : {errc::name_in_use, errc::cluster_mismatch, errc::version_mismatch,
                    errc::pool_mismatch, errc::limit_reached, errc::bad_frame}) {
    const auto bytes = pack_refusal({code, "do this", {17, 4}, code == errc::bad_frame});
    const auto x = open_packet(bytes);
    REQUIRE(x.kind == packet_kind::refusal);
    const auto again = read_refusal(x.body);
    REQUIRE(again);
    CHECK(again->code == code);
    CHECK(again->message == "do this");
    CHECK(again->incumbent == incarnation{17, 4});
    CHECK(again->self == (code == errc::bad_frame));
  }
}

TEST_CASE("a refusal with an unknown code is read as unreachable") {
  const auto bytes = pack_refusal({errc::bad_tls, "something new", {}, false});
  const auto x = read_refusal(open_packet(bytes).body);
  REQUIRE(x);
  CHECK(x->code == errc::unreachable);
  CHECK(x->message == "something new");
}

TEST_CASE("texts of other nodes are shortened, and unprintable bytes replaced, for logs") {
  CHECK(printable("a\nb\x1b[31m\xff") == "a?b?[31m?");
  CHECK(printable(std::string(10'000, 'x')).size() == 512);
  const auto bytes = pack_refusal({errc::name_in_use, std::string(10'000, '\n'), {}, false});
  CHECK(bytes.size() < 600);
  CHECK(read_refusal(open_packet(bytes).body)->message == std::string(512, '?'));
}

TEST_CASE("a number is read as it was sent, and a truncated one is refused") {
  const auto bytes = pack_number(packet_kind::ping, 0x0123456789abcdefull);
  const auto x = open_packet(bytes);
  CHECK(x.kind == packet_kind::ping);
  CHECK(read_number(x.body) == 0x0123456789abcdefull);
  for (std::size_t n = 0; n < 8; ++n) CHECK(!read_number(x.body.substr(0, n)));
}

TEST_CASE("a sign of life takes one byte, and three with the usual time until the next") {
  CHECK(pack_alive(0).size() == 1);
  CHECK(pack_alive(8000).size() == 3);
  for (const std::uint64_t x : {std::uint64_t{0}, std::uint64_t{6187}, ~std::uint64_t{0}})
    CHECK(read_alive(open_packet(pack_alive(x)).body) == x);
  CHECK(!read_alive("\x80"));
}

constexpr std::string_view packet_letters = "hwurlpqfbdmkavycnte";

TEST_CASE("a packet is unknown unless its first byte names a kind") {
  CHECK(open_packet("").kind == packet_kind::unknown);
  for (int byte = 0; byte < 256; ++byte) {
    CAPTURE(byte);
    const auto first = static_cast<char>(byte);
    const auto kind = packet_letters.find(first) == std::string::npos ? '\0' : first;
    for (const auto* body : {"", "body"})
      CHECK(static_cast<char>(open_packet(first + std::string{body}).kind) == kind);
  }
}

TEST_CASE("random bytes crash neither open_packet nor the readers of its body") {
  CHECK(rc::check([](const std::string& bytes) {
    const auto x = open_packet(bytes);
    if (bytes.empty() || packet_letters.find(bytes[0]) == std::string::npos)
      RC_ASSERT(x.kind == packet_kind::unknown);
    read_refusal(bytes);
    read_number(bytes);
    read_passage(bytes);
  }));
  CHECK(rc::check([](std::uint8_t cut, std::uint8_t at, std::uint8_t value) {
    auto bytes = pack_refusal({errc::pool_mismatch, "message", {1, 2}, false});
    bytes[at % bytes.size()] = static_cast<char>(value);
    bytes.resize(bytes.size() - cut % bytes.size());
    if (const auto x = read_refusal(open_packet(bytes).body)) RC_ASSERT(x->message.size() <= 512u);
  }));
}

TEST_CASE("packet: notes about passages are read as they were, and others are refused") {
  const std::string ticket(ticket_size, 't');
  for (const auto kind : {packet_kind::ask_passage, packet_kind::passage, packet_kind::come}) {
    const auto bytes = pack_passage(kind, {300, "b", ticket, errc::none, {}});
    const auto packet = open_packet(bytes);
    CHECK(packet.kind == kind);
    const auto x = read_passage(packet.body);
    REQUIRE(x);
    CHECK((x->number == 300 && x->node == "b" && x->ticket == ticket && x->code == errc::none));
  }
  const auto no = pack_passage(packet_kind::passage, {1, "b", {}, errc::limit_reached, "no\nroom"});
  const auto refused = read_passage(open_packet(no).body);
  REQUIRE(refused);
  CHECK((refused->code == errc::limit_reached && refused->message == "no?room"));
  for (const auto& bad : {std::string{}, std::string{"x"}, no.substr(1, no.size() - 2),
                          pack_passage(packet_kind::come, {1, "b", "short", errc::none, {}}).substr(1)})
    CHECK_FALSE(read_passage(bad));
}
