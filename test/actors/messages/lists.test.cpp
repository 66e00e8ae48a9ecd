// A vector of presences has a codec of its own. CAF's generic one, which a deque takes, is its
// model.
#include "rollcall/config.hpp"
#include "rollcall/messages.hpp"
#include "test/support/catch.hpp"

#include <caf/binary_deserializer.hpp>
#include <caf/binary_serializer.hpp>

#include <algorithm>
#include <deque>
#include <optional>
#include <random>
#include <string>
#include <vector>

namespace presence_lists {

using namespace std::string_literals;
using rollcall::meta;
using rollcall::presence;

template <class List>
std::string bytes_of(List all) {
  caf::binary_serializer::container_type bytes;
#if ROLLCALL_CAF_0
  REQUIRE_FALSE(caf::binary_serializer{nullptr, bytes}(all));
#else
  REQUIRE(caf::binary_serializer{bytes}.apply(all));
#endif
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

/// Returns the number of unread bytes, or nothing after an error.
template <class List>
std::optional<std::size_t> load(const std::string& bytes, List& all) {
  const std::vector<char> exact{bytes.begin(),
                                bytes.end()}; // A sanitizer sees a read past its end.
#if ROLLCALL_CAF_0
  caf::binary_deserializer source{nullptr, exact};
  if (source(all)) return std::nullopt;
#else
  rollcall::init_types(); // An error contains a message.
  caf::binary_deserializer source{exact.data(), exact.size()};
  if (!source.apply(all)) return std::nullopt;
#endif
  return source.remaining();
}

bool same(const std::vector<presence>& xs, const auto& ys) {
  return std::ranges::equal(xs, ys)
         && std::ranges::equal(xs, ys, {}, &presence::prev_ref, &presence::prev_ref);
}

std::vector<presence> random_list(std::size_t size, std::size_t longest_text) {
  std::mt19937_64 random{size};
  const auto number = [&] {
    const auto bits = random();
    return bits >> random() % 64;
  };
  const auto text = [&] { return std::string(number() % longest_text, 'x'); };
  const std::vector<rollcall::incarnation> lives{{}, {number(), 1}, {~0ULL, 1}, {~0ULL, ~0ULL}};
  const auto ref = [&] { return rollcall::ref{lives[random() % lives.size()], number()}; };
  std::vector<presence> all;
  while (all.size() < size) {
    const std::vector<meta> metas{{}, {{"a", text()}}, {{"a", {1, 2}}}, {{"a", 0.5}, {"b", true}}};
    all.push_back({text(),
                   text(),
                   {{text(), ref().inc}, number()},
                   metas[random() % metas.size()],
                   ref(),
                   random() % 2 == 0 ? std::optional{ref()} : std::nullopt});
  }
  return all;
}

TEST_CASE("a list of presences has the bytes that 1.0.0 writes") {
  const rollcall::incarnation life{300, 7};
  const std::vector<presence> all{
      {"t", "ada", {{"n", life}, 17}, meta{{"k", 1}}, {life, 42}, rollcall::ref{life, 41}}, {}};
  const auto inc = "\xac\x02\x07\0\0\0\0\0\0\0"s;
  const auto bytes = "\x02\x31\x01t\x03"
                     "ada\x01n"
                     + inc + "\x11\x06\x08\x01\x01k\x04\x02" + inc + "\x2a\x01" + inc + "\x29\x1b"
                     + std::string(13, '\0') + "\x02\x08" + std::string(12, '\0');
  CHECK(bytes_of(all) == bytes);
  std::vector<presence> back(3);
  CHECK(load(bytes + "more", back) == 4U);
  CHECK(same(back, all));
}

TEST_CASE("a list of presences has the bytes of its presences, one by one") {
  for (const std::size_t longest_text : {1U, 40U, 20'000U})
    for (const std::size_t size : {0U, 1U, 2U, 127U, 128U, 700U}) {
      const auto all = random_list(size, longest_text);
      const auto bytes = bytes_of(all);
      CHECK((bytes == bytes_of(std::deque<presence>{all.begin(), all.end()})));
      std::vector<presence> back;
      CHECK(load(bytes, back) == 0U);
      CHECK(same(back, all));
    }
}

TEST_CASE("a truncated or damaged list is rejected like its presences, one by one") {
  const auto bytes = bytes_of(random_list(12, 8));
  std::vector<presence> all;
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    INFO(at);
    CHECK_FALSE(load(bytes.substr(0, at), all));
    for (const int bit : {1, 2, 8, 64}) {
      auto damaged = bytes;
      damaged[at] = static_cast<char>(damaged[at] ^ bit);
      std::deque<presence> model;
      const auto unread = load(damaged, model);
      CHECK(load(damaged, all) == unread);
      CHECK((!unread || same(all, model)));
    }
  }
}

TEST_CASE("a count that the bytes of a list cannot hold reserves no memory") {
  const auto presences = bytes_of(std::vector<presence>(10)).substr(1);
  for (const auto& count : {"\x0b"s, "\xff\xff\xff\x7f"s, std::string(9, '\xff') + '\x01'}) {
    std::vector<presence> all;
    CHECK_FALSE(load(count + presences, all));
    CHECK(all.capacity() == 0);
  }
}

} // namespace presence_lists
