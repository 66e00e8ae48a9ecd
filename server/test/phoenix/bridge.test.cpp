// The pure machine of the bridge to Phoenix. The tests play the replicas of Phoenix.
#include "phoenix/bridge.hpp"

#include "phoenix/pg_scope.hpp"
#include "test/support/catch.hpp"

#include <algorithm>

using namespace rollcall::phoenix;
using std::chrono::milliseconds;

namespace {

const replica elixir{"a@h", 100};

bridge_options options() {
  bridge_options o;
  o.self = {"bridge@h", 50};
  return o;
}

/// A Phoenix replica with one process, `pid`.
struct phoenix_replica {
  replica who = elixir;
  own_slice slice;

  void put(const std::string& key, std::int64_t n) {
    slice.put(key, pid({who.name, 1, 0, 1}), binary("room"), binary(key),
              map({atom("n"), integer(n)}));
  }
  term say(term m) const { return write_forward("phx_presence:Elixir.TR_shard0", std::move(m)); }
  term delta() {
    const auto d = slice.take_delta();
    return say(write_heartbeat(who, d, slice.clock()));
  }
  term beat() const { return say(write_heartbeat(who, {}, slice.flushed())); }
  term full() const { return say(write_transfer_ack(who, atom("r"), slice.full())); }
};

bool asks(const bridge_actions& out) {
  return std::any_of(out.send.begin(), out.send.end(), [](const auto& x) {
    return x.forward.items[2].items[1].is_atom("transfer_req");
  });
}

/// Responds to the echoes in `out`, as a shard does when it has merged the messages before them.
void confirm(bridge& b, const bridge_actions& out) {
  for (const auto& x : out.send)
    if (const auto& m = x.forward.items[2]; m.items[0].is_atom("system"))
      b.receive_echo("a@h", m.items[1].items[1], milliseconds{0});
}

std::vector<std::string> changes(const std::vector<mirror_change>& some) {
  std::vector<std::string> all;
  for (const auto& x : some)
    all.push_back((x.what == mirror_change::kind::join     ? "join "
                   : x.what == mirror_change::kind::update ? "update "
                                                           : "leave ")
                  + std::to_string(x.id));
  std::sort(all.begin(), all.end());
  return all;
}

std::vector<std::string> changes(const bridge_actions& out) { return changes(out.mirror); }

using texts = std::vector<std::string>;

/// What the mirror shows after the changes that it got so far.
struct all_shown {
  std::map<std::uint64_t, std::pair<std::string, std::int64_t>> by_id;
  std::size_t updates = 0;

  /// Returns the number of changes.
  std::size_t take(bridge_actions& out) {
    for (auto& x : out.mirror) {
      const bool known = by_id.contains(x.id);
      REQUIRE(known == (x.what != mirror_change::kind::join));
      updates += x.what == mirror_change::kind::update;
      if (x.what == mirror_change::kind::leave)
        by_id.erase(x.id);
      else
        by_id[x.id] = {x.value.key.text, unpacked(x.value.meta).find("n")->number};
    }
    const auto n = out.mirror.size();
    out = {};
    return n;
  }
  std::map<std::string, std::int64_t> by_key() const {
    std::map<std::string, std::int64_t> all;
    for (const auto& [id, x] : by_id) all.insert(x);
    return all;
  }
};

/// A slice that merges each message at once.
struct phoenix_copy : remote_slice {
  using remote_slice::remote_slice;
  std::vector<mirror_change> out;
  std::uint64_t ids = 1, unreadable = 0;

  bool take(own_part&& part) {
    const bool taken = remote_slice::take(std::move(part));
    while (has_more())
      merge(100, {100, [](const tracked&) { return true; }, ids, out, unreadable});
    return taken;
  }
};

} // namespace

TEST_CASE("presences of Phoenix join, change and leave", "[phoenix]") {
  bridge b(options());
  phoenix_replica p;
  bridge_actions out;
  p.put("x", 1);
  p.put("y", 1);
  b.receive("a@h", p.delta(), milliseconds{0}, out);
  CHECK(changes(out) == texts{"join 1", "join 2"});
  CHECK(out.up.size() == 1);
  out = {};
  p.put("x", 2);
  p.slice.remove("y");
  b.receive("a@h", p.delta(), milliseconds{1}, out);
  CHECK(changes(out) == texts{"leave 2", "update 1"});
  out = {};
  b.receive("a@h", p.say(write_permdown(elixir)), milliseconds{2}, out);
  CHECK(changes(out) == texts{"leave 1"});
  CHECK(b.incoming_count() == 0);
}

TEST_CASE("after a lost delta the full state of the replica is requested", "[phoenix]") {
  bridge b(options());
  phoenix_replica p;
  bridge_actions out;
  p.put("x", 1);
  b.receive("a@h", p.delta(), milliseconds{0}, out);
  b.receive("a@h", p.full(), milliseconds{0}, out);
  p.put("y", 1);
  p.delta(); // lost
  p.put("z", 1);
  p.slice.remove("x");
  out = {};
  b.receive("a@h", p.delta(), milliseconds{10}, out);
  CHECK(changes(out).empty());
  CHECK(asks(out));
  out = {};
  b.receive("a@h", p.full(), milliseconds{20}, out);
  CHECK(changes(out) == texts{"join 2", "join 3", "leave 1"});
  p.put("w", 1);
  p.delta(); // lost, and only an empty heartbeat follows
  out = {};
  b.receive("a@h", p.beat(), milliseconds{30}, out);
  CHECK(asks(out));
}

TEST_CASE("a delta that overlaps an earlier full state applies only the new changes", "[phoenix]") {
  bridge b(options());
  phoenix_replica p;
  bridge_actions out;
  p.put("x", 1);
  b.receive("a@h", p.full(), milliseconds{0}, out);
  p.put("y", 1);
  p.slice.remove("x");
  out = {};
  b.receive("a@h", p.delta(), milliseconds{0}, out);
  CHECK(changes(out) == texts{"join 2", "leave 1"});
}

// Found by fuzzing: a message that no correct replica sends.
TEST_CASE("two presences with the same identity both leave", "[phoenix]") {
  phoenix_copy slice(elixir);
  const auto who = pid({"a@h", 1, 0, 1});
  own_part part;
  part.what = own_part::form::full;
  part.to = 3;
  for (const std::uint64_t clock : {1u, 2u, 2u})
    part.values.push_back({clock, who, binary("room"), binary("x"), map({})});
  CHECK(slice.take(std::move(part)));
  own_part none;
  none.what = own_part::form::full;
  none.to = 4;
  CHECK(slice.take(std::move(none)));
  CHECK(slice.size() == 0);
  CHECK(changes(slice.out) == texts{"join 1", "leave 1", "update 1"});
}

TEST_CASE("the presences of a replica leave after silence, a lost link or a new life",
          "[phoenix]") {
  bridge b(options());
  phoenix_replica p;
  bridge_actions out;
  p.put("x", 1);
  b.receive("a@h", p.full(), milliseconds{0}, out);
  out = {};
  b.tick(milliseconds{30'000}, out);
  CHECK(changes(out).empty());
  b.tick(milliseconds{30'001}, out);
  CHECK(changes(out) == texts{"leave 1"});
  out = {};
  b.receive("a@h", p.full(), milliseconds{40'000}, out);
  CHECK(changes(out) == texts{"join 2"});
  b.link_down("a@h", milliseconds{40'000}, out);
  out = {};
  b.tick(milliseconds{43'001}, out);
  CHECK(changes(out) == texts{"leave 2"});
  phoenix_replica next;
  next.who.vsn = 200;
  next.put("x", 2);
  b.link_up("a@h", milliseconds{44'000}, out);
  b.receive("a@h", next.delta(), milliseconds{44'000}, out);
  out = {};
  b.receive("a@h", p.full(), milliseconds{44'001}, out); // of the earlier life
  CHECK(changes(out).empty());
  CHECK(b.incoming_count() == 1);
}

TEST_CASE("an idle replica is asked for its state as soon as it is linked", "[phoenix]") {
  bridge b(options());
  phoenix_replica p;
  p.put("x", 1);
  bridge_actions out;
  b.link_up("a@h", milliseconds{0}, out);
  REQUIRE(asks(out));
  // Phoenix answers for the replicas that the request names: nothing if their vsn is wrong.
  own_part nothing;
  nothing.what = own_part::form::full;
  auto answer = write_transfer_ack(elixir, atom("r"), nothing);
  auto& context = answer.items[4].items[0].items[5];
  REQUIRE(context.is(term::kind::map));
  context = map({});
  out = {};
  b.receive("a@h", p.say(std::move(answer)), milliseconds{1}, out);
  REQUIRE(asks(out));
  b.receive("a@h", p.full(), milliseconds{2}, out);
  CHECK(changes(out) == texts{"join 1"});
}

TEST_CASE("messages in the name of another node are ignored", "[phoenix]") {
  bridge b(options());
  phoenix_replica p;
  bridge_actions out;
  p.put("x", 1);
  b.receive("a@h", p.delta(), milliseconds{0}, out);
  out = {};
  auto later = elixir;
  later.vsn = 200;
  b.receive("b@h", p.say(write_permdown(elixir)), milliseconds{1}, out);
  b.receive("b@h", p.say(write_heartbeat(later, {}, 0)), milliseconds{1}, out);
  CHECK(b.counters().unreadable == 2);
  CHECK(out.mirror.empty());
  CHECK(out.send.empty());
  CHECK(b.incoming_count() == 1);
}

TEST_CASE("a replica whose clock was set back is accepted once its former life is down",
          "[phoenix]") {
  bridge b(options());
  phoenix_replica p;
  bridge_actions out;
  p.put("x", 1);
  b.receive("a@h", p.full(), milliseconds{0}, out);
  phoenix_replica next;
  next.who.vsn = 99;
  next.put("y", 1);
  b.receive("a@h", next.delta(), milliseconds{10'000}, out);
  b.tick(milliseconds{30'001}, out);
  CHECK(b.incoming_count() == 0);
  out = {};
  b.receive("a@h", next.full(), milliseconds{30'002}, out);
  CHECK(changes(out) == texts{"join 2"});
}

TEST_CASE("a node that requests the state all the time is answered twice in a period",
          "[phoenix]") {
  bridge b(options());
  b.put({"1", "room", "ada", map({})});
  const auto request = write_transfer_req(elixir, atom("r"), options().self);
  bridge_actions out;
  for (int ms = 0; ms < 1500; ++ms) {
    b.receive("a@h", phoenix_replica{}.say(request), milliseconds{ms}, out);
    confirm(b, out);
  }
  CHECK(b.counters().states_sent == 2);
}

TEST_CASE("the state is not sent again while it is on its way", "[phoenix]") {
  bridge b(options());
  b.put({"1", "room", "ada", map({})});
  const phoenix_replica p;
  bridge_actions out;
  b.link_up("a@h", milliseconds{0}, out);
  b.receive("a@h", p.full(), milliseconds{0}, out);
  b.receive("a@h", p.say(write_transfer_req(elixir, atom("r"), options().self)), milliseconds{5000},
            out);
  CHECK(b.counters().states_sent == 1);
  CHECK_FALSE(b.in_sync_with({"a@h"}));
  out = {};
  SECTION("a lost echo is repeated") {
    b.tick(milliseconds{6000}, out);
    confirm(b, out);
    CHECK(b.in_sync_with({"a@h"}));
  }
  SECTION("a new link gets it again") {
    b.link_down("a@h", milliseconds{6000}, out);
    b.link_up("a@h", milliseconds{6000}, out);
    CHECK(b.counters().states_sent == 2);
  }
}

TEST_CASE("changes from before the first link are sent only in the state", "[phoenix]") {
  bridge b(options());
  b.put({"1", "room", "ada", map({})});
  b.skip_deltas();
  bridge_actions out;
  b.receive("a@h", phoenix_replica{}.beat(), milliseconds{0}, out);
  b.flush(milliseconds{0}, out);
  CHECK(b.counters().states_sent == 1);
  CHECK(b.counters().deltas_sent == 0);
}

TEST_CASE("the presences of an unreachable replica stay for a successor", "[phoenix]") {
  bridge b(options());
  phoenix_replica p;
  p.put("x", 1);
  bridge_actions out;
  b.receive("a@h", p.full(), milliseconds{0}, out);
  b.link_down("a@h", milliseconds{0}, out);
  for (const bool keep : {true, false}) {
    b.keep_copies(keep);
    b.tick(milliseconds{60'000}, out);
    CHECK((b.incoming_count() == 1) == keep);
  }
}

TEST_CASE("a presence that is too large for rollcall is not kept", "[phoenix]") {
  bridge b(options());
  phoenix_replica p;
  const std::string large(300'000, 'x');
  p.slice.put("1", pid({"a@h", 1, 0, 1}), binary("room"), binary(large), map({}));
  p.slice.put("2", pid({"a@h", 1, 0, 1}), binary(large), binary("x"), map({}));
  p.slice.put("3", pid({"a@h", 1, 0, 1}), binary("room"), binary("x"),
              map({atom("n"), list(std::vector<term>(200'000, integer(1)))}));
  p.put("y", 1);
  bridge_actions out;
  b.receive("a@h", p.delta(), milliseconds{0}, out);
  CHECK(changes(out) == texts{"join 1"});
  CHECK(b.counters().refused == 3);
  p.slice.remove("1");
  p.put("y", 2);
  out = {};
  b.receive("a@h", p.delta(), milliseconds{0}, out);
  CHECK(changes(out) == texts{"update 1"});
}

TEST_CASE("the deltas of the bridge are contiguous, and no clock is used twice", "[phoenix]") {
  bridge b(options());
  phoenix_copy there(options().self);
  std::uint64_t last = 0;
  milliseconds now{0};
  std::map<std::string, int> model;
  std::uint32_t random = 1;
  for (int step = 0; step < 500; ++step) {
    random = random * 1'664'525 + 1'013'904'223;
    const auto key = "k" + std::to_string(random >> 28);
    if ((random >> 20 & 3) == 0) {
      b.remove(key);
      model.erase(key);
    } else {
      b.put({key, "room", key, map({atom("n"), integer(step)})});
      model[key] = step;
    }
    if ((random >> 16 & 3) != 0) continue;
    now += milliseconds{100};
    bridge_actions out;
    b.flush(now, out);
    for (auto& x : out.send) {
      auto m = read_message(std::move(x.forward.items[2]));
      REQUIRE(m);
      CHECK(m->part.from == last);
      last = m->part.to;
      REQUIRE(there.take(std::move(m->part)));
    }
    CHECK(there.size() == model.size());
    CHECK(b.outgoing_count() == model.size());
  }
  CHECK(last > 300);
}

TEST_CASE("a replica that comes up gets the state of the bridge, and so does one that requests it",
          "[phoenix]") {
  bridge b(options());
  b.put({"1", "room", "ada", map({})});
  bridge_actions out;
  phoenix_replica p;
  b.receive("a@h", p.beat(), milliseconds{0}, out);
  REQUIRE(out.send.size() == 4);
  confirm(b, out);
  CHECK(out.send[0].forward.items[2].items[1].is_atom("heartbeat"));
  CHECK(out.send[1].forward.items[2].items[1].is_atom("transfer_ack"));
  CHECK(out.send[0].node == "a@h");
  out = {};
  b.receive("a@h",
            p.say(tuple({atom("pub"), atom("transfer_req"), atom("r"),
                         tuple({atom("a@h"), integer(100)}), tuple({})})),
            milliseconds{1}, out);
  REQUIRE(out.send.size() == 2);
  auto m = read_message(std::move(out.send[0].forward.items[2]));
  REQUIRE(m);
  CHECK(m->ref == atom("r"));
  CHECK(m->part.values.size() == 1);
}

// A new replica may get a former join late, from a third one: Phoenix would replace the newer row.
TEST_CASE("a delta with an updated presence ends all its former joins", "[phoenix]") {
  own_slice slice;
  const auto put = [&](const char* id) {
    slice.put(id, pid({"bridge@h", 16, 0, 1}), binary("room"), binary(id), map({}));
    return slice.take_delta().cloud;
  };
  using clocks = std::vector<std::uint64_t>;
  CHECK(put("x") == clocks{1});
  CHECK(put("x") == clocks{1, 2, 3});
  CHECK(put("y") == clocks{4});
  CHECK(put("x") == clocks{1, 3, 5, 6});
  slice.remove("x");
  CHECK(slice.take_delta().cloud == clocks{6, 7});
  CHECK(put("x") == clocks{8});
  for (int i = 0; i < 100; ++i) put("y");
  CHECK(put("y").size() == 34); // the number is limited
}

TEST_CASE("the state is not sent to a replica that already has it", "[phoenix]") {
  bridge b(options());
  b.put({"1", "room", "ada", map({})});
  bridge_actions out;
  b.flush(milliseconds{0}, out);
  phoenix_replica p;
  out = {};
  const auto clocks = [&](std::int64_t n) {
    return tuple({atom("pub"), atom("heartbeat"), tuple({atom("a@h"), integer(100)}), atom("empty"),
                  tuple({tuple({atom("a@h"), integer(100)}),
                         map({tuple({atom("bridge@h"), integer(50)}), integer(n)})})});
  };
  b.receive("a@h", p.say(clocks(1)), milliseconds{0}, out);
  CHECK(b.counters().states_sent == 0);
  b.tick(milliseconds{120'001}, out); // it is down
  b.receive("a@h", p.say(clocks(0)), milliseconds{120'002}, out);
  CHECK(b.counters().states_sent == 1);
}

TEST_CASE("the next delta is sent after the last one was merged, and after a pause", "[phoenix]") {
  bridge b(options());
  phoenix_replica p;
  bridge_actions out;
  b.receive("a@h", p.beat(), milliseconds{0}, out);
  const auto put = [&](int n) { b.put({"x", "room", "x", map({atom("n"), integer(n)})}); };
  for (int i = 0; i < 20'000; ++i) b.put({std::to_string(i), "room", std::to_string(i), map({})});
  out = {};
  b.flush(milliseconds{1000}, out);
  REQUIRE(out.send.size() == 2);
  const auto& echo = out.send[1].forward.items[2];
  REQUIRE(echo.items[0].is_atom("system"));
  CHECK(echo.items[1].items[0].as_pid() == erlang_pid{"bridge@h", 1, 0, 1});
  const auto tag = echo.items[1].items[1];
  put(1);
  b.receive_echo("b@h", tag, milliseconds{1005}); // b@h has no replica
  CHECK(b.until_flush(milliseconds{1005}) == milliseconds{235});
  b.receive_echo("a@h", tag, milliseconds{1010});
  CHECK(b.until_flush(milliseconds{1010}) == milliseconds{20});
  b.flush(milliseconds{1030}, out);
  put(2);
  b.receive_echo("a@h", tag, milliseconds{1031}); // for the previous delta
  CHECK(b.until_flush(milliseconds{1031}) == milliseconds{239});
  // After a quiet time a delta is sent at once.
  CHECK(b.until_flush(milliseconds{2000}) == milliseconds{0});
}

TEST_CASE("a small shard does not wait for a large one", "[phoenix]") {
  auto o = options();
  o.pool_size = 2;
  bridge b(o);
  bridge_actions greeting;
  for (int shard = 0; shard < 2; ++shard)
    b.receive("a@h",
              write_forward(shard_topic("TR", static_cast<std::size_t>(shard)),
                            write_heartbeat(elixir, {}, 0)),
              milliseconds{0}, greeting);
  // "room" and "hall" are topics of two shards.
  const auto put = [&](const std::string& topic, int i) {
    b.put({topic + std::to_string(i), topic, "k" + std::to_string(i), map({})});
  };
  const auto sent = [](const bridge_actions& x) {
    return std::count_if(x.send.begin(), x.send.end(), [](const auto& m) {
      return m.forward.items[2].items[1].is_atom("heartbeat");
    });
  };
  for (int i = 0; i < 40'000; ++i) put("room", i);
  put("hall", 0);
  bridge_actions out;
  b.flush(milliseconds{0}, out);
  REQUIRE(sent(out) == 2);
  for (const auto& m : out.send) { // Phoenix has merged the small shard only
    const auto& echo = m.forward.items[2];
    if (!echo.items[0].is_atom("system")) continue;
    const auto& tag = echo.items[1].items[1];
    if (tag.items[1] == integer(1)) b.receive_echo("a@h", tag, milliseconds{1});
  }
  put("room", 40'000);
  put("hall", 1);
  out = {};
  b.flush(milliseconds{5}, out);
  REQUIRE(sent(out) == 1);
  CHECK(b.until_flush(milliseconds{5}) > milliseconds{50});
  b.flush(milliseconds{500}, out);
  CHECK(sent(out) == 2);
  CHECK_FALSE(b.until_flush(milliseconds{500}));
}

TEST_CASE("the scope answers a discover, and joins every group of the adapter", "[phoenix]") {
  const erlang_pid self{"bridge@h", 1, 0, 1}, peer{"a@h", 5, 0, 1};
  pg_scope scope("PS", self);
  std::vector<pg_scope::reply> out;
  CHECK(scope.receive(tuple({atom("discover"), pid(peer)}), out));
  REQUIRE(out.size() == 1);
  CHECK(out[0].to == peer);
  out.clear();
  const auto groups = list({tuple({atom("Elixir.PS.Adapter_2"), list({pid(peer)})}),
                            tuple({atom("Elixir.PS.Adapter"), list({pid(peer)})}),
                            tuple({atom("other"), list({pid(peer)})})});
  const auto sync = tuple({atom("$gen_cast"), tuple({atom("sync"), pid(peer), groups})});
  CHECK(scope.receive(sync, out));
  REQUIRE(out.size() == 1);
  CHECK(out[0].to_all);
  CHECK(scope.groups().size() == 2);
  CHECK(scope.receive(sync, out));
  CHECK(out.size() == 1);
}

TEST_CASE("the state of a replica may have more presences than fit in memory as terms",
          "[phoenix][large]") {
  constexpr int n = 320'000; // with 13 terms each
  bridge b(options());
  phoenix_replica p;
  p.put("k", 1);
  map_builder all(n);
  for (int i = 1; i <= n; ++i)
    all.add(tuple({tuple({atom(p.who.name), integer(p.who.vsn)}), integer(i)}),
            tuple({pid({p.who.name, 1, 0, 1}), binary("room"), binary("k" + std::to_string(i)),
                   map({atom("n"), integer(i)})}));
  auto full = p.full();
  auto& both = full.items[2].items[4]; // the state, and its values
  both.items[0].find("context")->items[1] = integer(n);
  both.items[1] = std::move(all).take();
  auto state = decode_message(encode_message(full));
  REQUIRE(state);
  bridge_actions out;
  b.receive("a@h", std::move(*state), milliseconds{0}, out);
  while (b.has_more()) b.proceed(out);
  CHECK(b.counters().unreadable == 0);
  CHECK(b.incoming_count() == n);
  REQUIRE(out.mirror.size() == n);
  const auto& last = out.mirror.back().value;
  CHECK(last.key.text == "k" + std::to_string(n));
  const auto data = unpacked(last.meta);
  REQUIRE(data.find("n"));
  CHECK(data.find("n")->number == n);
}

TEST_CASE("while a large state is merged in pieces, other nodes are served", "[phoenix]") {
  constexpr std::size_t n = 3 * limit::piece;
  bridge b(options());
  phoenix_replica large, small;
  small.who = {"b@h", 100};
  const auto key = [](std::size_t i) { return "k" + std::to_string(i); };
  for (std::size_t i = 0; i < n; ++i) large.put(key(i), 1);
  large.delta();
  all_shown shown;
  bridge_actions out;
  b.receive("a@h", large.full(), milliseconds{0}, out);
  CHECK(shown.take(out) < n);
  REQUIRE(b.has_more());
  small.put("x", 1);
  b.receive("b@h", small.delta(), milliseconds{1}, out);
  CHECK(changes(out).size() == 1);
  shown.take(out);
  // Changes of presences that are not merged yet. Nothing is missing, so no state is requested.
  large.put(key(n - 1), 2);
  large.slice.remove(key(n - 2));
  b.receive("a@h", large.delta(), milliseconds{2}, out);
  b.receive("a@h", large.beat(), milliseconds{3}, out);
  CHECK_FALSE(asks(out));
  shown.take(out);
  for (; b.has_more(); shown.take(out)) b.proceed(out);
  const auto all = shown.by_key();
  CHECK(all.size() == n); // one has left, and there is "x"
  CHECK(all.at(key(n - 1)) == 2);
  CHECK_FALSE(all.contains(key(n - 2)));
  CHECK(b.incoming_count() == n);
}

TEST_CASE("changes of more presences than a piece are merged, too", "[phoenix]") {
  constexpr std::size_t n = 2 * limit::piece + 10;
  bridge b(options());
  phoenix_replica p;
  all_shown shown;
  std::map<std::string, std::int64_t> model;
  for (std::int64_t step = 1; step <= 6; ++step) {
    for (std::size_t i = 0; i < n; ++i) {
      const auto key = "k" + std::to_string(i);
      if ((i + static_cast<std::size_t>(step)) % 3 == 0) {
        p.slice.remove(key);
        model.erase(key);
      } else {
        p.put(key, step);
        model[key] = step;
      }
    }
    auto delta = p.delta();
    bridge_actions out;
    // Every third message is lost, and the full state takes its place.
    b.receive("a@h", step % 3 == 0 ? p.full() : std::move(delta), milliseconds{step}, out);
    for (shown.take(out); b.has_more(); shown.take(out)) b.proceed(out);
    CHECK(shown.by_key() == model);
    CHECK(b.incoming_count() == model.size());
  }
  CHECK(shown.updates > n);
}

TEST_CASE("the presences of a lost replica leave in pieces, and those of its next life stay",
          "[phoenix]") {
  constexpr std::size_t n = 3 * limit::piece;
  bridge b(options());
  phoenix_replica p, next;
  next.who.vsn = 200;
  for (std::size_t i = 0; i < n; ++i) p.put("k" + std::to_string(i), 1);
  all_shown shown;
  bridge_actions out;
  b.receive("a@h", p.full(), milliseconds{0}, out);
  for (shown.take(out); b.has_more(); shown.take(out)) b.proceed(out);
  REQUIRE(shown.by_id.size() == n);
  b.tick(milliseconds{30'001}, out);
  CHECK(out.mirror.size() == limit::piece);
  shown.take(out);
  CHECK(b.incoming_count() == 0);
  for (std::size_t i = 0; i < n; ++i) next.put("k" + std::to_string(i), 2);
  b.receive("a@h", next.full(), milliseconds{40'000}, out);
  for (shown.take(out); b.has_more(); shown.take(out)) b.proceed(out);
  CHECK(shown.by_id.size() == n);
  CHECK(shown.by_key().at("k7") == 2);
  b.end(out);
  for (shown.take(out); b.has_more(); shown.take(out)) b.proceed(out);
  CHECK(shown.by_id.empty());
}

TEST_CASE("no presence of a replica is shown beside those of its former life", "[phoenix]") {
  constexpr std::size_t n = 3 * limit::piece;
  bridge b(options());
  all_shown shown;
  bridge_actions out;
  const auto take = [&] {
    shown.take(out);
    REQUIRE(shown.by_key().size() == shown.by_id.size()); // none is there twice
  };
  const auto starts = [&](const std::string& node, std::int64_t vsn, std::size_t size) {
    phoenix_replica p;
    p.who = {node, vsn};
    for (std::size_t i = 0; i < size; ++i) // in another order the second time
      p.put(node + std::to_string(vsn == 100 ? i : size - 1 - i), vsn);
    b.receive(node, p.full(), milliseconds{vsn}, out);
    take();
  };
  starts("a@h", 100, n);
  starts("b@h", 100, 1);
  for (; b.has_more(); take()) b.proceed(out);
  REQUIRE(shown.by_id.size() == n + 1);
  // Both start again, and have the same keys at once.
  starts("a@h", 200, n);
  starts("b@h", 200, 1);
  CHECK(shown.by_key().at("b@h0") == 200); // it does not wait for the large one
  for (; b.has_more(); take()) b.proceed(out);
  CHECK(shown.by_id.size() == n + 1);
  CHECK(shown.by_key().at("a@h7") == 200);
}

TEST_CASE("somebody who has connected again is shown once while the state is merged", "[phoenix]") {
  constexpr std::size_t n = 3 * limit::piece;
  bridge b(options());
  phoenix_replica p;
  const auto connect = [&](std::size_t i, std::uint32_t process) {
    const auto key = "k" + std::to_string(i);
    p.slice.put(key + "/" + std::to_string(process), pid({elixir.name, process, 0, 1}),
                binary("room"), binary(key), map({atom("n"), integer(process)}));
  };
  for (std::size_t i = 0; i < n; ++i) connect(i, 1);
  all_shown shown;
  bridge_actions out;
  b.receive("a@h", p.full(), milliseconds{0}, out);
  for (shown.take(out); b.has_more(); shown.take(out)) b.proceed(out);
  REQUIRE(shown.by_id.size() == n);
  for (std::size_t i = 0; i < n; i += 2) {
    p.slice.remove("k" + std::to_string(i) + "/1");
    connect(i, 2);
  }
  p.delta(); // lost
  b.receive("a@h", p.full(), milliseconds{1}, out);
  bool once = true;
  for (bool more = true; more;) {
    shown.take(out);
    once = once && shown.by_id.size() == n && shown.by_key().size() == n;
    more = b.has_more();
    if (more) b.proceed(out);
  }
  CHECK(once);
  CHECK(shown.by_key().at("k0") == 2);
  CHECK(shown.by_key().at("k1") == 1);
  CHECK(b.incoming_count() == n);
}

TEST_CASE("a shard that does not answer is asked with growing pauses", "[phoenix]") {
  bridge b(options());
  bridge_actions out;
  b.link_up("a@h", milliseconds{0}, out);
  std::vector<int> asked;
  for (int ms = 100; ms <= 400'000; ms += 100) {
    out = {};
    b.tick(milliseconds{ms}, out);
    if (asks(out)) asked.push_back(ms);
  }
  CHECK(asked
        == std::vector<int>{300, 600, 1200, 2400, 4800, 9600, 19'200, 38'400, 76'800, 153'600,
                            273'600, 393'600});
}

// Phoenix needs seconds to collect the state of a million presences.
TEST_CASE("a state is not requested again while it is on its way", "[phoenix]") {
  bridge b(options());
  phoenix_replica p;
  p.put("x", 1);
  p.delta(); // lost
  bridge_actions out;
  const auto asks_at = [&](int ms) {
    out = {};
    p.put("x", ms);
    b.receive("a@h", p.delta(), milliseconds{ms}, out);
    b.tick(milliseconds{ms}, out);
    return asks(out);
  };
  CHECK(asks_at(0));
  for (int ms = 1500; ms <= 30'000; ms += 1500) CHECK_FALSE(asks_at(ms));
  CHECK(asks_at(30'001));
  for (int ms = 31'500; ms <= 90'000; ms += 1500) CHECK_FALSE(asks_at(ms));
  CHECK(asks_at(90'002));
  // The request is lost with its link.
  b.link_down("a@h", milliseconds{91'000}, out);
  out = {};
  b.link_up("a@h", milliseconds{91'500}, out);
  CHECK(std::any_of(out.send.begin(), out.send.end(), [](const auto& x) {
    const auto& m = x.forward.items[2];
    return m.items[1].is_atom("transfer_req")
           && m.items[4].items[1].items[0] == tuple({atom(elixir.name), integer(elixir.vsn)});
  }));
}

// A shard of Phoenix sends nothing else while it collects its state.
TEST_CASE("the presences of a replica stay while it collects its state", "[phoenix]") {
  bridge b(options());
  phoenix_replica p;
  p.put("x", 1);
  bridge_actions out;
  b.receive("a@h", p.full(), milliseconds{0}, out);
  p.delta();
  p.put("y", 1);
  p.delta(); // lost
  out = {};
  b.receive("a@h", p.beat(), milliseconds{1}, out);
  REQUIRE(asks(out));
  out = {};
  for (int ms = 1000; ms <= 100'000; ms += 1000) b.tick(milliseconds{ms}, out);
  CHECK(out.down.empty());
  CHECK_FALSE(asks(out)); // it would collect its state once more
  b.receive("a@h", p.full(), milliseconds{100'001}, out);
  CHECK(changes(out) == texts{"join 2"});
  // Without a request, or without a link, the usual times count again.
  out = {};
  b.tick(milliseconds{130'002}, out);
  CHECK(changes(out) == texts{"leave 1", "leave 2"});
  p.put("z", 1);
  b.receive("a@h", p.delta(), milliseconds{140'000}, out);
  REQUIRE(asks(out));
  b.link_down("a@h", milliseconds{140'001}, out);
  out = {};
  b.tick(milliseconds{143'002}, out);
  CHECK(out.down.size() == 1);
}

TEST_CASE("a replica that was down until its state came is not asked for it again", "[phoenix]") {
  bridge b(options());
  phoenix_replica p;
  p.put("x", 1);
  p.delta(); // lost
  bridge_actions out;
  b.receive("a@h", p.beat(), milliseconds{0}, out);
  REQUIRE(asks(out));
  b.tick(milliseconds{120'001}, out);
  CHECK(out.down.size() == 1);
  out = {};
  b.receive("a@h", p.full(), milliseconds{130'000}, out);
  CHECK(out.up.size() == 1);
  CHECK(changes(out) == texts{"join 1"});
  CHECK_FALSE(asks(out));
}

TEST_CASE("presences past the limit are not taken, and requested when there is space",
          "[phoenix]") {
  auto o = options();
  o.max_presences = 10;
  bridge b(o);
  phoenix_replica p;
  bridge_actions out;
  for (int i = 0; i < 12; ++i) p.put("k" + std::to_string(i), 1);
  b.receive("a@h", p.full(), milliseconds{0}, out);
  CHECK(b.incoming_count() == 10);
  CHECK(b.counters().over_limit == 2);
  CHECK(out.rejected.size() == 2);
  p.delta();
  p.put("k12", 1);
  b.receive("a@h", p.delta(), milliseconds{1}, out);
  CHECK(b.incoming_count() == 10);
  CHECK(b.counters().over_limit == 3);
  out = {};
  b.tick(milliseconds{10'000}, out);
  CHECK_FALSE(asks(out));
  for (int i = 0; i < 4; ++i) p.slice.remove("k" + std::to_string(i));
  b.receive("a@h", p.delta(), milliseconds{10'001}, out);
  out = {};
  b.tick(milliseconds{20'000}, out);
  CHECK(asks(out));
  b.receive("a@h", p.full(), milliseconds{20'001}, out);
  CHECK(b.incoming_count() == 9);
  out = {};
  b.tick(milliseconds{30'000}, out);
  CHECK_FALSE(asks(out));
  b.end(out);
  CHECK(b.incoming_count() == 0);
}

TEST_CASE("a bridge ends the replica of a dead one in Phoenix, once it has sent all presences",
          "[phoenix]") {
  bridge b(options());
  const std::set<std::string> hidden{"alive@h", "bridge@h"};
  const auto ended = [&] {
    bridge_actions out;
    b.hidden_nodes("a@h", hidden, {"old@h", "alive@h"}, out);
    std::vector<std::string> all;
    for (auto& x : out.send) {
      const auto m = read_message(std::move(x.forward.items[2]));
      REQUIRE(m);
      CHECK(m->what == (all.empty() ? message::kind::heartbeat : message::kind::permdown));
      CHECK(m->from.vsn == 0);
      all.push_back(x.node + " " + m->from.name);
    }
    return all;
  };
  CHECK(ended().empty());
  b.put({"1", "room", "ada", map({})});
  bridge_actions out;
  b.receive("a@h", phoenix_replica{}.beat(), milliseconds{0}, out);
  CHECK(ended().empty());
  confirm(b, out);
  CHECK(ended() == texts{"a@h old@h", "a@h old@h"});
  CHECK(ended().empty());
}

TEST_CASE("another member with the name of the bridge is reported, and its presences are ignored",
          "[phoenix]") {
  bridge b(options());
  phoenix_replica p;
  p.who = {"bridge@h", 51};
  p.put("x", 1);
  bridge_actions out;
  b.receive("a@h", p.delta(), milliseconds{0}, out);
  CHECK(out.clashes == std::vector<replica>{{"bridge@h", 51}});
  CHECK(b.counters().name_clashes == 1);
  CHECK(out.mirror.empty());
  p.who.vsn = 50;
  b.receive("a@h", p.beat(), milliseconds{0}, out);
  CHECK(b.counters().name_clashes == 1);
}

TEST_CASE("a shard that runs later than its node is asked until it answers", "[phoenix]") {
  auto o = options();
  o.pool_size = 2;
  bridge b(o);
  bridge_actions out;
  b.link_up("a@h", milliseconds{0}, out);
  CHECK(asks(out));
  const auto asked = [&](int ms) {
    out = {};
    b.tick(milliseconds{ms}, out);
    std::vector<std::string> shards;
    for (const auto& x : out.send)
      if (x.forward.items[2].items[1].is_atom("transfer_req"))
        shards.push_back(x.forward.items[1].text.substr(x.forward.items[1].text.size() - 1));
    return shards;
  };
  CHECK(asked(100).empty());
  CHECK(asked(300) == texts{"0"}); // before the first shard runs, no other does
  CHECK(asked(600) == texts{"0"});
  phoenix_replica p;
  p.put("x", 1);
  b.receive("a@h", p.full(), milliseconds{650}, out);
  CHECK(asked(700) == texts{"1"});
  b.receive("a@h",
            write_forward("phx_presence:Elixir.TR_shard1", write_heartbeat(elixir, {}, 0)),
            milliseconds{750}, out);
  b.receive("a@h", write_forward("phx_presence:Elixir.TR_shard1",
                                 write_transfer_ack(elixir, atom("r"), own_slice{}.full())),
            milliseconds{750}, out);
  CHECK(asked(1100).empty());
  // Its application ends, and starts again.
  b.receive("a@h", p.say(write_permdown(elixir)), milliseconds{1200}, out);
  CHECK(asked(1500) == texts{"0"});
  b.link_down("a@h", milliseconds{1600}, out);
  CHECK(asked(2000).empty());
}

TEST_CASE("a shard that no node has is reported, with the trackers that are there", "[phoenix]") {
  bridge b(options());
  bridge_actions out;
  b.tick(milliseconds{60'000}, out);
  CHECK_FALSE(out.unheard); // no node is linked
  b.link_up("a@h", milliseconds{60'000}, out);
  b.receive("a@h", write_forward("phx_presence:Elixir.My.Tracker_shard0", atom("x")),
            milliseconds{60'000}, out);
  b.receive("a@h", write_forward("phx_presence:plain_shard0", atom("x")), milliseconds{60'000},
            out);
  b.tick(milliseconds{65'000}, out);
  CHECK_FALSE(out.unheard);
  b.tick(milliseconds{70'000}, out);
  CHECK(out.unheard == std::size_t{0});
  CHECK(b.other_trackers() == std::set<std::string>{":plain", "My.Tracker"});
}

TEST_CASE("only the chosen topics of Phoenix are shown", "[phoenix]") {
  auto o = options();
  o.from = topic_filter{{"room:*", "news"}};
  bridge b(o);
  phoenix_replica p;
  bridge_actions out;
  for (const char* topic : {"room:1", "news", "newspaper", "users"})
    p.slice.put(topic, pid({"a@h", 1, 0, 1}), binary(topic), binary("ada"), map({}));
  b.receive("a@h", p.full(), milliseconds{0}, out);
  std::set<std::string> shown;
  for (const auto& x : out.mirror) shown.insert(x.value.topic.text);
  CHECK(shown == std::set<std::string>{"news", "room:1"});
  // What was left out is no gap: later changes are taken as they are.
  p.slice.remove("users");
  p.slice.remove("news");
  out = {};
  b.receive("a@h", p.delta(), milliseconds{1}, out);
  CHECK(changes(out).size() == 1);
  CHECK(b.incoming_count() == 1);
}

TEST_CASE("a tracker or a PubSub may be named by a plain atom", "[phoenix]") {
  CHECK(shard_topic("MyApp.Tracker", 0) == "phx_presence:Elixir.MyApp.Tracker_shard0");
  CHECK(shard_topic(":my_tracker", 2) == "phx_presence:my_tracker_shard2");
  CHECK(shard_of_topic(":my_tracker", "phx_presence:my_tracker_shard2") == std::size_t{2});
  CHECK(pg_scope(":ps", {"b@h", 1, 0, 1}).adapter() == "Elixir.ps.Adapter");
  CHECK(pg_scope("PS", {"b@h", 1, 0, 1}).adapter() == "Elixir.PS.Adapter");
}

TEST_CASE("no two copies of a presence have the same phx_ref", "[phoenix]") {
  std::set<std::string> refs;
  for (const std::int64_t vsn : {50, 51}) {
    auto o = options();
    o.self.vsn = vsn;
    bridge b(o);
    milliseconds now{0};
    const auto publish = [&](const char* ref, const char* prev_ref) {
      b.put({"1", "room", "ada", map({}), ref, prev_ref});
      bridge_actions out;
      b.flush(now += milliseconds{100}, out);
      const auto m = read_message(std::move(out.send.at(0).forward.items[2]));
      const auto data = unpacked(m.value().part.values.at(0).meta);
      CHECK(data.find("phx_ref")->text.starts_with(ref));
      CHECK(refs.insert(data.find("phx_ref")->text).second);
      return data;
    };
    CHECK(publish("r1", "").find("phx_ref_prev") == nullptr);
    b.remove("1"); // Its node is down, and comes back before the next delta.
    const auto visible_again = publish("r1", "");
    CHECK(*publish("r2", "r1").find("phx_ref_prev") == *visible_again.find("phx_ref"));
  }
}

TEST_CASE("the limits of a message do not apply to its presences", "[phoenix]") {
  auto deep = integer(1);
  for (int i = 0; i < 200; ++i) deep = tuple({std::move(deep)});
  const auto large = binary(std::string(limit::meta_bytes, 'x'));
  for (const std::size_t n : {1u, 33u, 5000u})
    for (const bool as_delta : {false, true}) {
      auto o = options();
      o.from = topic_filter{{"room"}};
      bridge b(o);
      phoenix_replica p;
      const auto owner = pid({"a@h", 1, 0, 1});
      p.slice.put("deep", owner, binary("not copied"), deep, map({atom("n"), deep}));
      p.slice.put("ignored", owner, binary("not copied"), binary("x"), map({atom("n"), large}));
      p.slice.put("large", owner, binary("room"), binary("bob"), map({atom("n"), large}));
      p.slice.put("malformed", owner, binary("room"), binary("eve"), atom("no_map"));
      for (std::size_t i = 0; i < n; ++i) p.put(std::to_string(i), 1);
      auto message = decode_message(encode_message(as_delta ? p.delta() : p.full()), {64, 100});
      REQUIRE(message);
      bridge_actions out;
      b.receive("a@h", std::move(*message), milliseconds{0}, out);
      while (b.has_more()) b.proceed(out);
      CHECK(out.mirror.size() == n);
      CHECK(b.counters().unreadable == 1);
      CHECK(b.counters().refused == 1);
      REQUIRE(out.rejected.size() == 1);
      CHECK(out.rejected[0].key == "bob");
    }
}

TEST_CASE("each node is addressed by the name that its version of the adapter uses", "[phoenix]") {
  pg_scope scope("PS", {"bridge@h", 1, 0, 1});
  const auto join = [&](const char* node, const char* group) {
    std::vector<pg_scope::reply> out;
    const auto process = pid({node, 5, 0, 1});
    REQUIRE(scope.receive(tuple({atom("join"), process, atom(group), process}), out));
  };
  join("old@h", "Elixir.PS.Adapter_1");
  CHECK(scope.has_pubsub());
  join("new@h", "Elixir.PS.Adapter");
  join("new@h", "Elixir.PS.Adapter_11");
  join("other@h", "Elixir.Other.Adapter");
  CHECK(scope.worker_on("old@h") == "Elixir.PS.Adapter_1");
  CHECK(scope.worker_on("new@h") == "Elixir.PS.Adapter");
  CHECK(scope.worker_on("other@h").empty());
  scope.forget("old@h");
  CHECK(scope.worker_on("old@h").empty());
}
