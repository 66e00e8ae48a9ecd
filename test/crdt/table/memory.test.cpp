// Tests of the memory of a presence table: what it keeps for readers, and what it frees.
#include "crdt/table/presence_table.hpp"
#include "test/support/catch.hpp"
#include "test/crdt/glibc_heap.hpp"

#include <malloc.h>
#include <optional>
#include <random>

using namespace rollcall;
using namespace rollcall::crdt;

namespace {

struct measured_table {
  std::shared_ptr<presence_table> table = std::make_shared<presence_table>();
  slice_no a = table->open_slice({"a", {1, 1}}, true);
  dot clock = 0;
  std::vector<handle> held;
  std::mt19937 random{11};
  meta about{{"device", "browser"}, {"status", "online"}}; // about 32 bytes encoded

  handle add(slice_no slice, const std::string& topic, const std::string& key) {
    birth x;
    x.dot = ++clock;
    x.topic = topic;
    x.key = key;
    x.actor = clock;
    x.meta = about.bytes();
    return table->insert(slice, x, true);
  }
  void fill(std::size_t n) {
    for (std::size_t i = 0; i < n; ++i)
      held.push_back(add(a, "lobby", "key-" + std::to_string(random())));
    table->publish();
  }
  // Replaces presences one by one, published each time.
  void churn(int rounds) {
    for (int i = 0; i < rounds; ++i) {
      auto& h = held[random() % held.size()];
      table->erase(h);
      h = add(a, "lobby", "key-" + std::to_string(random()));
      table->publish();
    }
  }
  void settle() {
    for (int i = 0; i < 50; ++i) table->publish();
  }
};

} // namespace

// `sound` read the nodes of a snapshot that was partly freed.
TEST_CASE("the invariants hold while a snapshot is being freed in pieces") {
  measured_table f;
  f.fill(5000);
  auto list = std::optional{f.table->list("lobby")};
  for (auto h : f.held) f.table->erase(h);
  f.held.clear();
  f.fill(5000);
  f.settle();
  list.reset(); // 5,000 presences and their nodes can be freed, some at each `publish`
  const auto objects = f.table->objects();
  f.table->publish();
  CHECK(f.table->sound());
  REQUIRE(f.table->objects() < objects);
  const auto some_left = f.table->objects();
  f.settle();
  REQUIRE(f.table->objects() < some_left);
  CHECK(f.table->sound());
}

TEST_CASE("the memory of replaced presences is freed") {
  measured_table f;
  f.fill(1000);
  f.settle();
  auto objects = f.table->objects();
  f.churn(5000);
  f.settle();
  CHECK(f.table->objects() < objects + 50); // nodes may be filled less
  for (auto h : f.held) f.table->erase(h);
  f.settle();
  CHECK(f.table->objects() == 0);
  CHECK(f.table->topics().empty());
}

TEST_CASE("a held list keeps its presences in memory, and none that came and went later") {
  measured_table f;
  f.fill(1000);
  auto list = f.table->list("lobby");
  auto shown = list.to_vector();
  f.settle();
  f.churn(8000); // nearly every presence has been replaced by now
  f.settle();
  auto objects = f.table->objects();
  f.churn(10'000);
  f.settle();
  CHECK(f.table->objects() < objects + 50);
  CHECK(list.to_vector() == shown);
  list = {};
  f.settle();
  CHECK(f.table->objects() < objects - 900);
}

TEST_CASE("lists of many versions keep their content, in whatever order they are dropped") {
  measured_table f;
  f.fill(300);
  std::vector<std::pair<presence_list, std::vector<presence>>> lists;
  for (int i = 0; i < 40; ++i) {
    f.churn(40);
    auto list = f.table->list("lobby");
    lists.emplace_back(list, list.to_vector());
  }
  std::shuffle(lists.begin(), lists.end(), f.random);
  while (!lists.empty()) {
    lists.pop_back();
    f.churn(3);
    for (auto& [list, shown] : lists) REQUIRE(list.to_vector() == shown);
  }
  f.settle();
  f.settle();
  for (auto h : f.held) f.table->erase(h);
  f.settle();
  CHECK(f.table->objects() == 0);
}

TEST_CASE("a large list that is dropped is freed in bounded pieces") {
  measured_table f;
  f.fill(30'000);
  auto list = f.table->list("lobby");
  for (auto h : f.held) f.table->erase(h);
  f.settle();
  auto objects = f.table->objects();
  CHECK(objects > 30'000);
  CHECK_FALSE(f.table->has_garbage());
  list = {};
  CHECK(f.table->has_garbage());
  f.table->publish();
  CHECK(f.table->objects() > objects - 3000);
  for (int i = 0; i < 100 && f.table->has_garbage(); ++i) f.table->publish();
  CHECK(f.table->objects() == 0);
}

TEST_CASE("lists outlive the table and keep their content") {
  measured_table f;
  f.fill(500);
  auto one = f.table->list("lobby");
  f.churn(20);
  auto two = f.table->list("lobby");
  f.churn(20);
  auto three = f.table->list("lobby"); // the last version
  auto shown = one.to_vector();
  presence_list copy;
  f.table.reset();
  copy = one;
  two = {};
  three = {};
  CHECK(one.to_vector() == shown);
  one = {};
  CHECK(copy.to_vector() == shown);
}

TEST_CASE("the copies of a list outlive it and each other, whatever the sizes of their metas") {
  std::optional<measured_table> f{std::in_place};
  std::vector<meta> metas{{}};
  for (std::size_t length = 0; length < 600; length += 7)
    for (const auto bytes : {length, length % 20}) metas.push_back({{"x", std::string(bytes, 'y')}});
  for (std::size_t i = 0; i < metas.size(); ++i) {
    f->about = metas[i];
    f->add(f->a, "lobby", std::to_string(1000 + i));
  }
  f->table->publish();
  auto copies = f->table->list("lobby").to_vector();
  f.reset();
  REQUIRE(copies.size() == metas.size());
  for (; !copies.empty(); copies.pop_back()) CHECK(copies.back().meta == metas[copies.size() - 1]);
}

// The sanitizers have a heap of their own, and the address sanitizer reports leaks itself.
#ifdef ROLLCALL_GLIBC_HEAP
TEST_CASE("the last list frees the memory of a table that is gone") {
  const auto heap_in_use = [] {
    const auto info = ::mallinfo2();
    return info.uordblks + info.hblkhd;
  };
  const auto before = heap_in_use();
  std::optional<measured_table> f{std::in_place};
  f->fill(10'000);
  auto one = f->table->list("lobby"), other = one;
  const auto full = heap_in_use();
  f.reset();
  one = {};
  CHECK(heap_in_use() - before > (full - before) / 2);
  other = {};
  CHECK(heap_in_use() < before + (full - before) / 20);
}
#endif

TEST_CASE("the memory of a thousand ended lives is freed") {
  measured_table f;
  f.fill(10);
  f.settle();
  auto objects = f.table->objects();
  auto bytes = f.table->memory_bytes();
  for (std::uint64_t life = 1; life <= 1000; ++life) {
    auto slice = f.table->open_slice({"node", {life, 0}}, false);
    CHECK(slice < 10);
    std::vector<handle> its;
    for (int i = 0; i < 50; ++i) its.push_back(f.add(slice, "room" + std::to_string(i % 5), "k"));
    f.table->publish();
    for (auto h : its) f.table->erase(h);
    f.table->close_slice(slice);
    f.table->publish();
  }
  f.settle();
  CHECK(f.table->slices_in_use() == 1);
  CHECK(f.table->objects() == objects);
  CHECK(f.table->memory_bytes() < bytes + 300'000); // a spare slab for each size
}

TEST_CASE("a slice's number is not reused while a list shows a presence of it") {
  measured_table f;
  auto b = f.table->open_slice({"b", {5, 5}}, false);
  auto h = f.add(b, "lobby", "bob");
  f.table->publish();
  auto list = f.table->list("lobby");
  f.table->erase(h);
  f.table->close_slice(b);
  f.settle();
  auto c = f.table->open_slice({"c", {6, 6}}, false);
  CHECK(c != b);
  CHECK((*list.begin()).replica().name == "b");
  list = {};
  f.settle();
  CHECK(f.table->open_slice({"d", {7, 7}}, false) == b);
}

TEST_CASE("empty topics are removed") {
  measured_table f;
  std::vector<handle> all;
  for (int i = 0; i < 5000; ++i) {
    all.push_back(f.add(f.a, "topic" + std::to_string(i), "k"));
    if (i % 100 == 0) f.table->publish();
  }
  f.table->publish();
  CHECK(f.table->topics().size() == 5000);
  auto held = f.table->list("topic77");
  for (auto h : all) f.table->erase(h);
  f.settle();
  CHECK(f.table->topics().empty());
  // The held list keeps its topic, snapshot, leaf and record, and the garbage lists that will free
  // the leaf and the record with it.
  CHECK(f.table->objects() == 6);
  CHECK((*held.begin()).topic() == "topic77");
  // A new topic can have the same name meanwhile.
  f.add(f.a, "topic77", "again");
  f.table->publish();
  CHECK(f.table->list("topic77").to_vector().at(0).key == "again");
  CHECK((*held.begin()).key() == "k");
}

TEST_CASE("a presence with short fields takes at most 108 bytes, and one of another node 87") {
  for (auto local : {true, false}) {
    measured_table f;
    auto slice = f.table->open_slice({"b", {2, 2}}, local);
    auto before = f.table->memory_bytes();
    constexpr std::size_t n = 100'000;
    for (std::size_t i = 0; i < n; ++i) {
      auto key = std::to_string(100'000'000'000 + f.random()); // 12 bytes
      f.add(slice, "lobby", key);
      if (i % 100 == 0) f.table->publish();
    }
    f.settle();
    auto each = static_cast<double>(f.table->memory_bytes() - before) / n;
    INFO(each);
    CHECK(each <= (local ? 108 : 87)); // about 10 % more than measured
  }
}
