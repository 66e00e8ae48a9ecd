#include "gateway/transport/send_buffer.hpp"

#include "test/support/catch.hpp"

#include <array>
#include <random>
#include <string>

namespace {

using rollcall::gateway::send_buffer;

std::string framed(const std::string& text) {
  const auto size = text.size();
  const auto byte = [size](int shift) { return static_cast<char>(size >> shift & 0xFF); };
  if (size < 126) return std::string{'\x81', byte(0)} + text;
  if (size < 65536) return std::string{'\x81', 126, byte(8), byte(0)} + text;
  return std::string{'\x81', 127, 0, 0, 0, 0, 0, byte(16), byte(8), byte(0)} + text;
}

/// Takes up to that many bytes, as a write with room for four pieces does.
std::string take_from(send_buffer& buffer, std::size_t bytes) {
  std::array<std::string_view, 4> space;
  std::string taken;
  for (const auto x : buffer.peek(space)) taken += x.substr(0, bytes - taken.size());
  buffer.consume(taken.size());
  return taken;
}

} // namespace

TEST_CASE("send buffer: any sequence of partial writes gives the frames in order", "[gateway]") {
  std::mt19937 random{GENERATE(range(1U, 21U))};
  constexpr std::array<std::size_t, 9> sizes{0, 1, 70, 125, 126, 1023, 1024, 65'535, 65'536};
  const auto any_size = [&] { return sizes.at(random() % sizes.size()); };
  send_buffer buffer;
  std::string expected, written;
  for (int i = 0; i < 200; ++i) {
    const std::string head(random() % 3, 'h');
    const auto body = std::make_shared<const std::string>(any_size(), 'a' + i % 26);
    if (random() % 4 == 0)
      buffer.push({head + *body, nullptr});
    else
      buffer.push({head, body, random() % 4 == 0});
    expected += framed(head + *body);
    while (random() % 2 == 0) written += take_from(buffer, any_size());
    REQUIRE(buffer.waiting().all == expected.size() - written.size());
    REQUIRE(buffer.waiting().states <= buffer.waiting().all);
  }
  while (!buffer.empty()) written += take_from(buffer, any_size());
  CHECK((written == expected));
  CHECK(buffer.capacity() <= 16 * 1024);
  buffer.clear();
  CHECK(buffer.capacity() == 0);
}

TEST_CASE("send buffer: small frames are one piece, and large ones are not copied", "[gateway]") {
  send_buffer buffer;
  for (int i = 0; i < 1000; ++i) buffer.push({"cursor", nullptr});
  const auto state = std::make_shared<const std::string>(100'000, 's');
  buffer.push({"head", state, true});
  std::array<std::string_view, 4> space;
  const auto pieces = buffer.peek(space);
  REQUIRE(pieces.size() == 2);
  CHECK(pieces[1].data() == state->data());
  buffer.consume(pieces[0].size() + 1);
  CHECK(buffer.waiting().states == 99'999);
}

TEST_CASE("send buffer: it does not grow for a client that is always a little behind",
          "[gateway]") {
  send_buffer buffer;
  const auto shared = std::make_shared<const std::string>(2000, 's');
  for (int i = 0; i < 10; ++i) buffer.push({"x", shared});
  for (int i = 0; i < 10'000; ++i) {
    buffer.push({"x", shared});
    buffer.consume(2005);
  }
  CHECK(buffer.capacity() <= 256);
  CHECK(shared.use_count() == 11);
}
