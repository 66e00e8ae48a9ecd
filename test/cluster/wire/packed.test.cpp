// Packed births: in a state transfer, texts and values that repeat or continue those of earlier
// births take few bytes (cluster/wire/packing.hpp).
#include "base/encoding.hpp"
#include "cluster/wire/bytes.hpp"
#include "cluster/wire/frame.hpp"
#include "cluster/wire/packing.hpp"
#include "test/support/catch.hpp"
#include "test/cluster/wire/samples.hpp"

#include <random>

using namespace rollcall;
using namespace rollcall::test;
using namespace rollcall::cluster;

namespace {

frame transfer(std::vector<crdt::birth> adds) {
  frame f;
  f.kind = frame_kind::state;
  f.from = replica("node-a");
  f.at = answer_position{{f.from, 1}, 0, true};
  crdt::part p;
  p.answer = f.at->answer;
  p.y = adds.size() + 10;
  for (std::size_t i = 0; i < adds.size(); ++i) adds[i].dot = i + 1;
  p.adds = std::move(adds);
  f.deltas.push_back({f.from, p});
  return f;
}

crdt::birth born(text_pool& text, std::string key, const meta& m, std::uint64_t actor = 7) {
  crdt::birth b;
  b.topic = "lobby";
  b.key = text(std::move(key));
  b.actor = actor;
  b.meta = text(m);
  return b;
}

bool comes_back(const frame& f) {
  const auto bytes = encode(f);
  const auto d = decode(bytes, limits{});
  return d.code == errc::none && same(f, d.frame);
}

/// Decodes a state frame whose births are these bytes.
errc code_of_births(const std::string& births, const limits& lim = {}, std::uint64_t upto = 100) {
  std::string body, from, field;
  writer f{from};
  f.blob("a");
  f.varint(1);
  f.fixed64(2);
  writer w{body};
  w.field(format::tag_from, from);
  w.field(format::tag_at, std::string_view{"\0\1\0\1", 4});
  writer d{field};
  d.varint(0);
  std::string bounds;
  for (std::uint64_t x : {std::uint64_t{0}, upto, std::uint64_t{0}}) writer{bounds}.varint(x);
  d.field(format::tag_bounds, bounds);
  d.field(format::tag_answer, std::string_view{"\0\1", 2});
  d.field(format::tag_births, births);
  w.field(format::tag_part, field);
  std::string all(head_size, '\0');
  put_head(all.data(), wire_type::frame, wire_version, wire_version_min,
           static_cast<std::uint8_t>(frame_kind::state));
  all += body;
  seal(all.data(), all.size());
  return decode(all, lim).code;
}

std::string operator+(std::string a, std::initializer_list<int> b) {
  for (auto x : b) a += static_cast<char>(x);
  return a;
}

} // namespace

TEST_CASE("wire: a join in a full transfer takes less than twelve bytes") {
  text_pool text;
  std::mt19937 random{1};
  std::vector<std::uint32_t> order(4096);
  for (std::uint32_t i = 0; i < order.size(); ++i) order[i] = i * 24;
  std::shuffle(order.begin(), order.end(), random);
  std::vector<crdt::birth> adds;
  for (auto n : order) {
    char key[16];
    std::snprintf(key, sizeof key, "user%08u", static_cast<unsigned>(n));
    adds.push_back(
        born(text, key, {{"name", "user" + std::to_string(n)}, {"status", "online"}}, n));
  }
  const auto f = transfer(adds);
  CHECK(comes_back(f));
  CHECK(encode(f).size() < 12 * adds.size());
}

TEST_CASE("wire: packed texts are decoded as they were") {
  text_pool text;
  const std::vector<std::string> keys{"k",
                                      "k1",
                                      "k2",
                                      "k09",
                                      "k10",
                                      "k9",
                                      "k0",
                                      "k00",
                                      "0",
                                      "00",
                                      "1",
                                      "999",
                                      "1000",
                                      "user-",
                                      "user-1",
                                      "user-9",
                                      "user-8",
                                      "user-",
                                      std::string(200, 'x'),
                                      std::string(200, 'x') + "1",
                                      std::string(199, 'x') + "2",
                                      std::string(70, '7'),
                                      std::string(70, '8'),
                                      std::string(64, '9'),
                                      std::string(64, '1'),
                                      "12345678901234567890",
                                      "12345678901234567891",
                                      "abcdef0123",
                                      "abcdef0199",
                                      std::string(16, 'y'),
                                      std::string(16, 'y') + "z",
                                      "123456789012345678",
                                      "999999999999999999"};
  const std::vector<meta_value> values{"",
                                       -3,
                                       1'795'000'000'000,
                                       INT64_MAX,
                                       INT64_MIN,
                                       "01234567-89ab-cdef-0123-456789abcdef",
                                       "01234567-89ab-cdef-0123-456789abcdeF",
                                       "a",
                                       "user 1",
                                       "user 01",
                                       "user 10",
                                       "user 9",
                                       "1",
                                       "10",
                                       "09",
                                       17,
                                       nullptr,
                                       true,
                                       2.5,
                                       std::string(40, 'v'),
                                       std::string(40, 'v') + "5",
                                       std::string(300, 'w') + "1",
                                       std::string(300, 'w') + "2",
                                       meta_value::array{1, "x"}};
  std::mt19937 random{2};
  for (int round = 0; round < 300; ++round) {
    std::vector<crdt::birth> adds;
    for (int i = 0; i < 40; ++i) {
      auto any = [&](auto& from) -> auto& { return from[random() % from.size()]; };
      meta m{{"a", any(values)}, {"b", any(values)}};
      if (random() % 8 == 0) m = meta{{"c", any(values)}};
      if (random() % 16 == 0) m = meta{};
      if (random() % 16 == 0) m = meta{{std::string(130, 'l'), any(values)}};
      adds.push_back(born(text, any(keys), m, random() % 3));
      if (random() % 3 == 0) { // the number of the key, in the meta
        const auto n = random() % 200;
        adds.push_back(born(text, "k" + std::to_string(n),
                             {{"a", "user " + std::to_string(n)}, {"b", any(values)}}));
      }
    }
    REQUIRE(comes_back(transfer(adds)));
  }
}

TEST_CASE("wire: texts that refer to missing earlier ones are refused") {
  using namespace format;
  const auto one = std::string{} + std::initializer_list<int>{1, has_topic | has_shape, 0, 1, 't'};
  const auto no_members = std::initializer_list<int>{0, 0};
  CHECK(code_of_births(one + std::initializer_list<int>{1, 'k'} + no_members) == errc::none);
  CHECK(code_of_births(one + std::initializer_list<int>{0x11, 'k'} + no_members) == errc::bad_frame);
  CHECK(code_of_births(one + std::initializer_list<int>{text_number, 2} + no_members) == errc::bad_frame);
  CHECK(code_of_births(one + std::initializer_list<int>{text_number, 0} + no_members) == errc::bad_frame);
  CHECK(code_of_births(one + std::initializer_list<int>{text_long, 1, 1, 'k'} + no_members)
        == errc::bad_frame);
  CHECK(code_of_births(one + std::initializer_list<int>{0xF3, 1, 'k'} + no_members) == errc::bad_frame);
  CHECK(code_of_births(one + std::initializer_list<int>{0} + no_members) == errc::bad_frame);
  // A second birth, after one with the key "k9".
  auto two = one;
  two[0] = 2;
  two = two + std::initializer_list<int>{2, 'k', '9'} + no_members + std::initializer_list<int>{0};
  CHECK(code_of_births(two + std::initializer_list<int>{text_number, 1}) == errc::none);      // k8
  CHECK(code_of_births(two + std::initializer_list<int>{text_number, 2}) == errc::bad_frame); // 10
  CHECK(code_of_births(two + std::initializer_list<int>{0x20}) == errc::none);
  CHECK(code_of_births(two + std::initializer_list<int>{0x30}) == errc::bad_frame);
  // The shared bytes count for the limit of 1,024.
  const auto long_key = [&](int shared) {
    return (two + std::initializer_list<int>{text_long, shared, 0xFF, 7}) + std::string(1023, 'x');
  };
  CHECK(code_of_births(long_key(2)) == errc::bad_frame);
  CHECK(code_of_births(long_key(1)) == errc::none);
  // Values: the first birth cannot refer to earlier ones.
  const auto member = std::initializer_list<int>{0, 1, 1, 'm'};
  const auto key = std::initializer_list<int>{1, 'k'};
  CHECK(code_of_births(one + key + member + std::initializer_list<int>{1}) == errc::none);
  for (int x : {value_text, value_key_number, value_step, value_recent, std::uint8_t{0x14}})
    CHECK(code_of_births(one + key + member + std::initializer_list<int>{x, 0}) == errc::bad_frame);
  // The second birth, after a null: null is neither a text nor an integer, and is not remembered.
  auto pair = one;
  pair[0] = 2;
  const auto beside = [&](std::initializer_list<int> first) {
    return pair + key + member + first + std::initializer_list<int>{0, 2, 'k', '7'};
  };
  const auto null = beside({1});
  CHECK(code_of_births(null + std::initializer_list<int>{1}) == errc::none);
  CHECK(code_of_births(null + std::initializer_list<int>{value_text, 0}) == errc::bad_frame);
  CHECK(code_of_births(null + std::initializer_list<int>{value_key_number}) == errc::bad_frame);
  CHECK(code_of_births(null + std::initializer_list<int>{value_step, 2}) == errc::bad_frame);
  CHECK(code_of_births(null + std::initializer_list<int>{value_recent}) == errc::bad_frame);
  // After the integer 3: a step and the recent value 0 exist, a text and the recent value 1 do not.
  const auto three = beside({4, 6});
  CHECK(code_of_births(three + std::initializer_list<int>{value_step, 2}) == errc::none);
  CHECK(code_of_births(three + std::initializer_list<int>{value_recent}) == errc::none);
  CHECK(code_of_births(three + std::initializer_list<int>{value_recent + 1}) == errc::bad_frame);
  CHECK(code_of_births(three + std::initializer_list<int>{value_text, 0}) == errc::bad_frame);
  CHECK(code_of_births(three + std::initializer_list<int>{0x10}) == errc::bad_frame);
  // UUIDs: all 16 bytes, whatever the limit of the receiver is.
  const std::string uuid(16, 'u');
  CHECK(code_of_births((one + std::initializer_list<int>{text_uuid}) + uuid + no_members) == errc::none);
  CHECK(code_of_births((one + std::initializer_list<int>{text_uuid}) + uuid.substr(1)) == errc::bad_frame);
  const limits small{.max_key_bytes = 35};
  CHECK(code_of_births((one + std::initializer_list<int>{text_uuid}) + uuid + no_members, small)
        == errc::none);
}

TEST_CASE("wire: recent values of a column take one byte in a transfer") {
  text_pool text;
  const std::vector<std::string> statuses{"online", "away", "busy"};
  const auto bytes = [&](auto status_of) {
    std::vector<crdt::birth> adds;
    for (std::size_t i = 0; i < 1000; ++i)
      adds.push_back(born(text, std::to_string(100'000 + i), {{"s", status_of(i)}}));
    const auto f = transfer(adds);
    CHECK(comes_back(f));
    return encode(f).size();
  };
  const auto one = bytes([](std::size_t) { return std::string{"online"}; });
  const auto three = bytes([&](std::size_t i) { return statuses[i * 7 % 3]; });
  CHECK(three < one + 30);
  // More values than a column remembers: each is forgotten before it occurs again.
  const auto many = bytes([](std::size_t i) { return "status" + std::to_string(i % 300); });
  CHECK(many > three + 1000);
}

TEST_CASE("wire: a column continues after births of other shapes") {
  text_pool text;
  std::vector<crdt::birth> adds;
  for (int i = 0; i < 1000; ++i) {
    meta_value::map m{{"status", i % 2 == 0 ? "do not disturb" : "online"}, {"v", "2.4.1"}};
    if (i % 3 == 0) m.emplace_back("device", "a telephone");
    if (i % 5 == 0) m.emplace_back(std::string(130, 'l'), 1); // sent raw
    adds.push_back(born(text, std::to_string(100'000 + i), meta{meta_value{m}}));
  }
  const auto f = transfer(adds);
  CHECK(comes_back(f));
  std::size_t raw = 0;
  for (const auto& b : adds) raw += b.meta.size() > 130 ? b.meta.size() + 2 : 0;
  CHECK(encode(f).size() < raw + 10 * adds.size());
}

TEST_CASE("wire: only the first shapes of a frame have columns") {
  text_pool text;
  const auto bytes = [&](int shapes) {
    std::vector<crdt::birth> adds;
    for (int i = 0; i < 2 * shapes; ++i)
      adds.push_back(born(text, std::to_string(100'000 + i),
                           {{"m" + std::to_string(100 + i % shapes), "the same text"}}));
    const auto f = transfer(adds);
    CHECK(comes_back(f));
    return encode(f).size();
  };
  const int most = format::max_packed_shapes;
  const auto some = bytes(most - 8), all = bytes(most), more = bytes(most + 8);
  CHECK(more - all > all - some + 8 * 10);
}

TEST_CASE("wire: columns begin anew in each delta of a frame") {
  text_pool text;
  const meta about{{"since", 1'795'000'000}, {"status", "online"}};
  std::vector<crdt::birth> adds;
  for (int i = 0; i < 3; ++i) adds.push_back(born(text, std::to_string(100 + i), about));
  auto f = transfer(adds);
  const auto one = encode(f).size();
  f.deltas.push_back(f.deltas[0]);
  auto& second = std::get<crdt::part>(f.deltas[1].what);
  second.x = second.y;
  second.y += 100;
  for (auto& b : second.adds) b.dot += second.x;
  const auto two = encode(f).size();
  CHECK(comes_back(f));
  for (auto& b : second.adds) b.meta = text(meta{{"since", 1'795'000'001}, {"status", "away"}});
  CHECK(comes_back(f));
  CHECK(two - one > std::string{"1234567online"}.size()); // its first birth has whole values
}

TEST_CASE("wire: integers are encoded as differences in a transfer") {
  text_pool text;
  std::mt19937_64 random{3};
  std::vector<crdt::birth> near, any;
  for (int i = 0; i < 1000; ++i) {
    const auto key = std::to_string(100'000 + i);
    near.push_back(born(text, key, {{"ms", 1'795'000'000'000 + 20 * i}}));
    any.push_back(born(text, key, {{"ms", static_cast<std::int64_t>(random() << random() % 64)}}));
  }
  CHECK(comes_back(transfer(any)));
  CHECK(comes_back(transfer(near)));
  CHECK(encode(transfer(near)).size() < 6 * near.size() + 100);
}

TEST_CASE("wire: a UUID takes sixteen bytes, and an invalid one is encoded as a text") {
  text_pool text;
  std::mt19937_64 random{4};
  std::vector<crdt::birth> adds;
  const auto uuid = [&] {
    const std::string digits = "0123456789abcdef";
    std::string x(36, '-');
    for (std::size_t i = 0; i < x.size(); ++i)
      if (i != 8 && i != 13 && i != 18 && i != 23) x[i] = digits[random() % 16];
    return x;
  };
  for (int i = 0; i < 1000; ++i) adds.push_back(born(text, uuid(), {{"session", uuid()}}));
  const auto f = transfer(adds);
  CHECK(comes_back(f));
  CHECK(encode(f).size() < 40 * adds.size());
  for (int byte = 0; byte < 256; ++byte) {
    std::vector<crdt::birth> others;
    for (std::size_t i = 0; i < 37; ++i) {
      auto x = uuid();
      if (i < x.size()) x[i] = static_cast<char>(byte);
      if (i == 36) x.push_back(static_cast<char>(byte));
      others.push_back(born(text, x, {{"session", x}}));
    }
    REQUIRE(comes_back(transfer(others)));
  }
}

TEST_CASE("wire: references to earlier values are refused in frames that are not packed") {
  text_pool text;
  auto f = transfer({born(text, "k1", {{"s", "online"}}), born(text, "k2", {{"s", "online"}})});
  auto bytes = encode(f);
  REQUIRE(decode(bytes, limits{}).code == errc::none);
  put_head(bytes.data(), wire_type::frame, wire_version, wire_version_min,
           static_cast<std::uint8_t>(frame_kind::heartbeat));
  seal(bytes.data(), bytes.size());
  CHECK(decode(bytes, limits{}).code == errc::bad_frame);
}

TEST_CASE("wire: a frame with more than max_births births is refused, unless a limit allows more") {
  const auto many = [](std::size_t n) {
    std::string births;
    writer w{births};
    w.varint(n);
    births += std::string{}
              + std::initializer_list<int>{
                  format::has_topic | format::has_shape, 0, 1, 't', 1, 'k', 0, 0};
    for (std::size_t i = 1; i < n; ++i) births += std::string{"\0\1k", 3};
    return births;
  };
  const std::uint64_t upto = 1'000'000;
  CHECK(code_of_births(many(format::max_births), {}, upto) == errc::none);
  CHECK(code_of_births(many(format::max_births + 1), {}, upto) == errc::bad_frame);
  limits large;
  large.max_frame_presences = format::max_births;
  CHECK(code_of_births(many(format::max_births + 1), large, upto) == errc::none);
}
