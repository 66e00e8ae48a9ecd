// The codec of preambles, the first bytes on a connection.
#include "cluster/wire/preamble.hpp"

#include "cluster/wire/bytes.hpp"
#include "test/support/catch.hpp"

using namespace rollcall;
using namespace rollcall::cluster;

namespace {

const preamble ours{"0.17", "id-of-a", "a", {1, 2}, 3};

std::string body_of(const std::string& bytes) { return bytes.substr(preamble_head_size); }

} // namespace

TEST_CASE("a preamble is read as it was written") {
  const auto bytes = encode(ours);
  const auto head = read_preamble_head(std::string_view{bytes}.substr(0, preamble_head_size));
  CHECK(head.problem.code == errc::none);
  CHECK(head.body == bytes.size() - preamble_head_size);
  const auto x = decode_preamble(body_of(bytes));
  CHECK(x.code == errc::none);
  CHECK(x.value == ours);
  auto large = ours;
  large.node = std::string(100'000, 'x');
  CHECK(encode(large).size() <= preamble_head_size + max_preamble_body);
}

TEST_CASE("a preamble carries the user, the demand for that user, and a relay's refusal") {
  auto x = ours;
  x.user = GENERATE(0U, 65'534U, 0xffff'fffeU);
  x.own_user_only = GENERATE(false, true);
  x.users_differ = GENERATE(false, true);
  const auto bytes = encode(x);
  CHECK(first_preamble(bytes + "and more") == x);
  for (std::size_t n = 0; n < bytes.size(); ++n) CHECK_FALSE(first_preamble(bytes.substr(0, n)));
}

TEST_CASE("a preamble of a later version is read, and its new fields are skipped") {
  auto bytes = encode(ours);
  writer w{bytes};
  w.field(99, "something new");
  bytes[8] = 7; // its version; the next byte is the lowest one that can read it
  bytes[10] = static_cast<char>(bytes.size() - preamble_head_size);
  const auto head = read_preamble_head(std::string_view{bytes}.substr(0, preamble_head_size));
  CHECK(head.problem.code == errc::none);
  CHECK(decode_preamble(body_of(bytes)).value == ours);
  bytes[9] = 2; // above ours
  CHECK(read_preamble_head(std::string_view{bytes}.substr(0, preamble_head_size)).problem.code
        == errc::version_mismatch);
}

TEST_CASE("other data than a preamble is refused at the first wrong byte") {
  const auto bytes = encode(ours);
  for (std::size_t n = 1; n <= preamble_head_size; ++n) {
    CHECK(read_preamble_head(std::string_view{bytes}.substr(0, n)).problem.code == errc::none);
    if (n > 8) continue;
    auto wrong = bytes.substr(0, n);
    wrong.back() = '\0';
    CHECK(read_preamble_head(wrong).problem.code == errc::bad_frame);
  }
  CHECK(read_preamble_head("\x16\x03\x01").problem.message.find("TLS") != std::string::npos);
  CHECK(read_preamble_head("GET /").problem.message.find("TLS") == std::string::npos);
  auto huge = bytes.substr(0, preamble_head_size);
  huge[11] = '\x08';
  huge[10] = '\x01';
  CHECK(read_preamble_head(huge).problem.code == errc::bad_frame);
}

TEST_CASE("a truncated preamble is refused, and a flipped bit causes no crash") {
  const auto body = body_of(encode(ours));
  for (std::size_t n = 0; n < body.size(); ++n) {
    const auto cut = decode_preamble(body.substr(0, n));
    CHECK((cut.code == errc::bad_frame || compare(ours, cut.value).problem));
  }
  for (std::size_t i = 0; i < body.size(); ++i)
    for (int bit = 0; bit < 8; ++bit) {
      auto changed = body;
      changed[i] = static_cast<char>(changed[i] ^ (1 << bit));
      (void)decode_preamble(changed);
    }
}

TEST_CASE("another series of CAF, an equal CAF node id and the own preamble are distinguished") {
  auto theirs = ours;
  theirs.caf_node = "id-of-b";
  theirs.node = "b";
  CHECK(compare(ours, theirs).problem.code == errc::none);
  theirs.basp = 8;
  CHECK(compare(ours, theirs).problem.code == errc::version_mismatch);
  theirs.basp = ours.basp;
  theirs.caf_node = ours.caf_node;
  const auto twin = compare(ours, theirs);
  CHECK(twin.problem.code == errc::unreachable);
  CHECK(twin.problem.message.find("b with this node") != std::string::npos);
  CHECK_FALSE(twin.self);
  const auto self = compare(ours, ours);
  CHECK(self.self);
  CHECK(self.problem.code == errc::none);
}

TEST_CASE("peers must have the same series of CAF, but not the same release") {
  const preamble service{"1.2", "id-of-a", "a", {1, 1}, 8};
  CHECK(compare(service, {"1.1", "id-of-b", "b", {1, 1}, 8}).problem.code == errc::none);
  CHECK(compare(service, {"0.17", "id-of-b", "b", {1, 1}, 3}).problem.message.ends_with(
      "including the CLI, with the same CAF series (0.17 or 1.x)"));
}

TEST_CASE("preamble: a ticket is told from the greetings of nodes and from TLS by its first bytes") {
  const auto greeting = greet_with(std::string(ticket_size, 't'));
  CHECK(greeting.size() == ticket_greeting_size);
  CHECK(looks_like_ticket(greeting) == ticket_sign::yes);
  CHECK(looks_like_ticket(greeting.substr(0, 7)) == ticket_sign::maybe);
  CHECK(looks_like_ticket(greeting.substr(0, 8)) == ticket_sign::yes);
  CHECK(looks_like_ticket("\x16\x03\x01") == ticket_sign::no);
  CHECK(looks_like_ticket(encode(preamble{"0.17", "n", "a", {1, 1}, 4}).substr(0, 5)) == ticket_sign::no);
}

TEST_CASE("preamble: the node that passes on the connection is named") {
  preamble x{"0.17", "n", "a", {1, 1}, 4, "c"};
  const auto bytes = encode(x);
  const auto d = decode_preamble(std::string_view{bytes}.substr(preamble_head_size));
  CHECK(d.code == errc::none);
  CHECK((d.value == x));
}
