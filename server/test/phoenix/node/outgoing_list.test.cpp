#include "phoenix/outgoing_list.hpp"

#include "test/support/catch.hpp"

using namespace rollcall::phoenix;

namespace {

/// The versions of one presence, and what Phoenix is sent of them.
struct exported_presence {
  static rollcall::presence version(std::uint64_t clock) {
    return {"room", "ada",           {{"a", {1, 1}}, 7},
            {},     {{1, 1}, clock}, rollcall::ref{{1, 1}, clock - 1}};
  }

  /// Returns the metas that join in Phoenix.
  std::vector<term> apply(const std::vector<rollcall::presence>& joins,
                          const std::vector<rollcall::presence>& leaves) {
    rollcall::topic_diff changes{"room", {}, {}};
    for (const auto& one : joins) changes.joins.push_back({one});
    for (const auto& one : leaves) changes.leaves.push_back({one});
    exported.take_diff(0, {changes});
    bridge_actions out;
    machine.flush(now += instant{1000}, out);
    std::vector<term> metas;
    for (auto& sent : out.send)
      if (const auto delta = read_message(std::move(sent.forward.items[2])))
        for (const auto& value : delta->part.values) metas.push_back(unpacked(value.meta));
    return metas;
  }

  bridge machine{{.self = {"bridge@h", 1}, .from = {}}};
  outgoing_list exported{machine, {}, {}, [](const auto&) {}};
  instant now{0};
};

} // namespace

TEST_CASE_METHOD(exported_presence,
                 "a presence stays if one diff has a leave and a join of its ref") {
  auto again = version(2);
  const auto first = apply({again}, {}).at(0);
  CHECK(apply({again}, {again}).empty());
  CHECK(machine.outgoing_count() == 1);
  ++again.who.replica.inc.start_us; // Its shard has restarted.
  CHECK(*apply({again}, {version(2)}).at(0).find("phx_ref") != *first.find("phx_ref"));
  CHECK(machine.outgoing_count() == 1);
}

TEST_CASE_METHOD(exported_presence, "phx_ref_prev names the copy that an update replaces") {
  const auto first = apply({version(2)}, {}).at(0);
  CHECK(first.find("phx_ref_prev") == nullptr);
  CHECK(*apply({version(5)}, {version(2)}).at(0).find("phx_ref_prev") == *first.find("phx_ref"));
}

TEST_CASE_METHOD(exported_presence, "the leave of an earlier ref does not remove a presence") {
  apply({version(2)}, {});
  apply({version(5)}, {});
  apply({}, {version(2)});
  CHECK(machine.outgoing_count() == 1);
  apply({}, {version(5)});
  CHECK(machine.outgoing_count() == 0);
}
