// Compares the presence table with a simple model, while lists of random versions are held.
#include "test/crdt/table/model.hpp"

#include "test/support/catch.hpp"

#include <rapidcheck.h>

#include <algorithm>

using namespace rollcall;
using namespace rollcall::crdt;
using rollcall::test::held_list;
using rollcall::test::table_model;

namespace {

const std::vector<std::string> some_topics{"lobby", "room:1", std::string(300, 't')};
const std::vector<std::string> some_keys{"a",
                                    "b",
                                    "same-twelve-bytes-1",
                                    "same-twelve-bytes-2",
                                    "same-twelve-bytes-2-and-more",
                                    "same-twelve",
                                    "zz",
                                    std::string("zz\0", 3),
                                    "long-long-long-long-long-long-long-1",
                                    "long-long-long-long-long-long-long-2"};

table_model::identity draw_identity(const table_model& m) {
  auto topic = *rc::gen::elementOf(some_topics);
  auto key = *rc::gen::elementOf(some_keys);
  auto slice = *rc::gen::inRange<std::size_t>(0, m.slices.size());
  auto actor = *rc::gen::inRange<std::uint64_t>(1, 6);
  return {topic, key, slice, actor};
}

std::vector<presence> from(presence_list::iterator i, const presence_list& all) {
  std::vector<presence> out;
  for (; i != all.end(); ++i) out.push_back((*i).to_presence());
  return out;
}

/// Checks the positions of a key in a list.
void check_bounds(const presence_list& list, const std::string& key) {
  auto all = list.to_vector();
  const auto end = [&](auto before) {
    return std::vector<presence>(std::find_if_not(all.begin(), all.end(), before), all.end());
  };
  RC_ASSERT(from(list.lower_bound(key), list) == end([&](auto& p) { return p.key < key; }));
  RC_ASSERT(from(list.upper_bound(key), list) == end([&](auto& p) { return p.key <= key; }));
}

void check_reads(const table_model& m) {
  std::map<std::string, std::size_t> counts;
  for (auto& topic : some_topics) {
    auto shown = m.list(topic, false);
    RC_ASSERT(m.table->list(topic).to_vector() == shown);
    RC_ASSERT(m.table->count(topic) == shown.size());
    RC_ASSERT(m.table->dirty_list(topic).to_vector() == m.list(topic, true));
    if (!shown.empty()) counts[topic] = shown.size();
    for (auto& key : some_keys) {
      auto run = m.table->get_by_key(topic, key);
      auto expected = m.list(topic, false, &key);
      RC_ASSERT(run.size() == expected.size());
      RC_ASSERT(run.to_vector() == expected);
      check_bounds(m.table->list(topic), key);
      check_bounds(m.table->dirty_list(topic), key);
    }
    check_bounds(m.table->get_by_key(topic, some_keys[2]), some_keys[3]);
    check_bounds(m.table->get_by_key(topic, some_keys[3]), some_keys[3]);
    check_bounds(m.table->get_by_key(topic, some_keys[3]), some_keys[2]);
  }
  RC_ASSERT(m.table->topics() == counts);
  RC_ASSERT(m.table->count_topics() == counts.size());
  std::size_t all = 0;
  for (auto& [topic, n] : counts) all += n;
  RC_ASSERT(m.table->count() == all);
}

void check_writer(const table_model& m) {
  RC_ASSERT(m.table->size() == m.members.size());
  RC_ASSERT(m.table->sound());
  std::map<std::uint64_t, std::size_t> of_actor;
  for (auto& [id, x] : m.members) {
    auto& [topic, key, slice, actor] = id;
    RC_ASSERT(m.table->find(m.slices[slice].number, {topic, key, actor}) == x.h);
    RC_ASSERT(m.table->visible(x.h) == x.visible);
    RC_ASSERT(m.table->slice_of(x.h) == m.slices[slice].number);
    RC_ASSERT(m.table->view(x.h).to_presence() == x.what);
    if (m.slices[slice].local) ++of_actor[actor];
  }
  for (std::uint64_t actor = 1; actor < 6; ++actor) {
    std::size_t n = 0;
    for (auto h = m.table->first_of_actor(actor); h; h = m.table->next_of_actor(h)) ++n;
    RC_ASSERT(n == of_actor[actor]);
    RC_ASSERT(m.table->count_of_actor(actor) == n);
  }
}

} // namespace

TEST_CASE("a table agrees with a model, and held lists keep their content") {
  CHECK(rc::check("random steps", [] {
    table_model m;
    m.open("a", true);
    m.open("b", false);
    m.open("c", false);
    std::vector<held_list> held;
    auto steps = *rc::gen::inRange(1, 120);
    for (int i = 0; i < steps; ++i) {
      switch (*rc::gen::inRange(0, 12)) {
      default: {
        static const std::vector<meta> metas{
            {}, {{"n", 1}}, {{"text", std::string(100, 'm')}, {"more", nullptr}}};
        auto about = *rc::gen::elementOf(metas);
        auto flags = *rc::gen::inRange(0, 16);
        RC_ASSERT(
            m.insert(draw_identity(m), about.bytes(), flags % 4 != 0, flags == 5, flags % 3 == 1));
        break;
      }
      case 6:
      case 7:
        if (!m.members.empty()) {
          auto it = m.any(*rc::gen::inRange<std::size_t>(0, 1000));
          m.table->erase(it->second.h);
          m.members.erase(it);
        }
        break;
      case 8:
        if (!m.members.empty()) {
          auto it = m.any(*rc::gen::inRange<std::size_t>(0, 1000));
          it->second.visible = !it->second.visible;
          m.table->set_visible(it->second.h, it->second.visible);
        }
        break;
      case 9:
      case 10: {
        check_writer(m);
        m.publish();
        check_reads(m);
        break;
      }
      case 11: {
        if (!held.empty() && *rc::gen::inRange(0, 3) == 0) {
          auto n = *rc::gen::inRange<std::size_t>(0, held.size());
          RC_ASSERT(held[n].same());
          held.erase(held.begin() + static_cast<std::ptrdiff_t>(n));
          break;
        }
        auto topic = *rc::gen::elementOf(some_topics);
        auto key = *rc::gen::elementOf(some_keys);
        auto kind = *rc::gen::inRange(0, 3);
        held.push_back(
            kind == 0   ? held_list{m.table->list(topic), m.list(topic, false)}
            : kind == 1 ? held_list{m.table->dirty_list(topic), m.list(topic, true)}
                        : held_list{m.table->get_by_key(topic, key), m.list(topic, false, &key)});
        break;
      }
      }
      for (auto& x : held) RC_ASSERT(x.same());
    }
    // Erases all presences, then drops the lists: no object is left.
    while (!m.members.empty()) {
      m.table->erase(m.members.begin()->second.h);
      m.members.erase(m.members.begin());
    }
    for (int i = 0; i < 4; ++i) m.publish();
    for (auto& x : held) RC_ASSERT(x.same());
    if (*rc::gen::inRange(0, 2) == 0) {
      m.table.reset(); // the lists outlive it
      for (auto& x : held) RC_ASSERT(x.same());
      return;
    }
    held.clear();
    for (int i = 0; i < 4; ++i) m.publish();
    RC_ASSERT(m.table->objects() == 0u);
    RC_ASSERT(m.table->topics().empty());
  }));
}
