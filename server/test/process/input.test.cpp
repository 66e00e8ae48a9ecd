// Bad arguments, commands and peers: a node refuses them with an error, and keeps working.
// Also: the order of answers, and the end by `quit`, by signals and with the input.
#include "test/support/catch.hpp"
#include "test/process/harness.hpp"
#include "test/support/relay.hpp"

#include <boost/json/array.hpp>
#include <boost/json/serialize.hpp>

#include <algorithm>
#include <csignal>

using namespace rollcall::test;
using namespace std::chrono_literals;

namespace {

/// Checks that `rollcall node` refuses the arguments: exit code 2, one line on stderr, nothing on
/// stdout. Returns that line.
std::string refused(std::vector<std::string> args) {
  args.insert(args.begin(), "node");
  const auto result = run(args);
  INFO(result.out << result.err);
  CHECK(result.code == 2);
  CHECK(result.out.empty());
  CHECK(std::count(result.err.begin(), result.err.end(), '\n') == 1);
  return result.err;
}

/// Starts two nodes that must not join each other. Checks that a log line contains `why`, that the
/// seed lists its own presences only, and that the other node does not pass its own off as all.
void strangers(const node_settings& one, node_settings other, std::string_view why) {
  node a(one);
  other.seeds = {a.address()};
  node b(other);
  CHECK(eventually([&] { return mentions(a.log() + b.log(), why); }));
  a.track("ada", "lobby", "ada");
  b.track("bob", "lobby", "bob");
  CHECK(text(b.ask(R"({"op":"list","topic":"lobby"})"), "error") == "not_delivered");
  CHECK(a.list("lobby") == keys{"ada"});
  CHECK(b.replica(a.name()).empty());
  CHECK(b.end_input() == 0);
}

} // namespace

TEST_CASE("invalid arguments are refused before anything starts") {
  CHECK(mentions(refused({"--no-such-option"}), "no-such-option"));
  CHECK(mentions(refused({"--broadcast-period", "1s", "--down-period", "1500ms"}),
                 "down_period must be at least twice as large as the broadcast_period"));
  CHECK(mentions(refused({"--down-period=30s", "--permdown-period=30s"}),
                 "--permdown-period must be longer than the down period of"));
  CHECK(mentions(refused({"--down-period", "soon"}), "soon"));
  CHECK(mentions(refused({"--listen", "nonsense"}), "HOST:PORT"));
  CHECK(mentions(refused({"--seed", "127.0.0.1:x"}), "HOST:PORT"));
  CHECK(mentions(refused({"--listen", "0.0.0.0:0"}), "not_loopback"));
  CHECK(run({}).code == 2);
  CHECK(run({"demo", "--x'%canonical_option%'"}).code == 2); // no endless loop
  CHECK(run({"noed"}).code == 2);
  CHECK(run({"--help"}).code == 0);
  CHECK(mentions(run({"node", "--help"}).out, "--pool-size"));
}

TEST_CASE("a node refuses to start on a port in use, and names the address") {
  node a({.name = "a"});
  const auto why = refused({"--name", "b", "--listen", a.address()});
  CHECK(mentions(why, "cannot_listen"));
  CHECK(mentions(why, a.address()));
  CHECK(a.list("lobby").empty());
}

TEST_CASE(
    "a second node with the name of a living one is refused, and the first is not disturbed") {
  node a({.name = "a"}), b({.name = "b", .seeds = {a.address()}});
  a.track("ada", "lobby", "ada");
  REQUIRE(eventually([&] { return b.list("lobby") == keys{"ada"}; }));
  const auto twin = run({"node", "--name", "b", "--seed", a.address(), "--no-input"});
  CHECK(twin.code == 2);
  CHECK(mentions(twin.err, "name_in_use"));
  CHECK_FALSE(mentions(twin.err, "a signal arrived"));
  CHECK(b.list("lobby") == keys{"ada"});
  b.track("bob", "lobby", "bob");
  CHECK(eventually([&] { return a.list("lobby") == keys{"ada", "bob"}; }));
}

TEST_CASE("a line that is not a valid command gets an error and changes nothing") {
  node a({.name = "a"});
  auto error_of = [&](std::string_view line) {
    a.send(line);
    const auto answer = a.next_answer();
    CHECK_FALSE(text(answer, "message").empty());
    return text(answer, "error");
  };
  CHECK(error_of("nonsense") == "bad_json");
  CHECK(error_of("[]") == "bad_json");
  CHECK(error_of(R"({"op":"list","topic":"lobby")") == "bad_json");
  CHECK(error_of("{}") == "bad_command");
  CHECK(error_of(R"({"op":"dance"})") == "unknown_op");
  a.send(R"({"op":"Trak"})");
  CHECK(mentions(text(a.next_answer(), "message"), R"(did you mean "track"?)"));
  CHECK(error_of(R"({"op":"list"})") == "bad_command");
  CHECK(error_of(R"({"op":"list","topic":7})") == "bad_command");
  CHECK(error_of(R"({"op":"track","topic":"t","key":"k"})") == "bad_command");
  CHECK(error_of(R"({"op":"track","as":"x","process":1,"topic":"t","key":"k"})") == "bad_command");
  CHECK(error_of(R"({"op":"untrack","as":"x","topic":"t"})") == "bad_command");
  CHECK(error_of(R"({"op":"subscribe","topic":"t","prefix":"p"})") == "bad_command");
  CHECK(error_of(R"({"op":"block","peer":"b","direction":"up"})") == "bad_command");
  CHECK(error_of(R"({"op":"track_many","as":"x","topic":"t","keys":[1]})") == "bad_command");
  CHECK(error_of(R"({"op":"track","process":-1,"topic":"t","key":"k"})") == "no_such_process");
  CHECK(error_of(R"({"op":"track","process":999999999999,"topic":"t","key":"k"})")
        == "no_such_process");
  CHECK(error_of(std::string(5 * 1024 * 1024, 'x')) == "too_large");
  a.send(R"({"id":"mine","op":"dance"})");
  CHECK(text(a.next_answer(), "id") == "mine");
  a.track("ada", "lobby", "ada");
  CHECK(a.list("lobby") == keys{"ada"});
  CHECK(a.ask(R"({"op":"topics"})").at("topics").as_object().size() == 1);
}

TEST_CASE("the error of track_many counts the keys of all pieces") {
  node a({.name = "a", .more = {"--max-presences", "5000"}});
  const auto reply = a.ask(R"({"op":"track_many","as":"x","topic":"t","keys":[0,6000]})");
  CHECK(text(reply, "error") == "limit_reached");
  CHECK(mentions(text(reply, "message"), "the first 5000 keys were tracked"));
  CHECK(mentions(text(reply, "message"), "max_presences"));
  CHECK(a.count("t") == 5000);
}

TEST_CASE("lines are read as scripts and editors write them") {
  node a({.name = "a"});
  // A byte-order mark, blank lines, CRLF; each command has exactly one answer.
  a.send("\xEF\xBB\xBF{\"id\":1,\"op\":\"topics\"}\r\n\r\n \t\n{\"id\":2,\"op\":\"topics\"}\n");
  CHECK(a.next_answer().at("id") == 1);
  CHECK(a.next_answer().at("id") == 2);
  a.send("{'op':'topics'}");
  CHECK(mentions(text(a.next_answer(), "message"), "line 6, column 2: "));
  // Numbers come back as they went in, half of an emoji becomes U+FFFD, and a misspelt member is
  // named.
  a.send(R"({"op":"track","as":"x","topic":"t","key":"k","metadata":{},)"
         R"("meta":{"x":12.917521550408111,"s":"\ud83d"}})");
  const auto tracked = a.next_answer();
  CHECK(tracked.at("ok") == true);
  CHECK(mentions(text(tracked, "warning"), R"("metadata" was ignored)"));
  const auto all = a.ask(R"({"op":"list","topic":"t"})");
  CHECK_FALSE(all.contains("warning"));
  CHECK(mentions(boost::json::serialize(all), "\uFFFD"));
  const auto misspelt = a.ask(R"({"op":"track","as":"y","topic":"t","key":"y","metta":{"a":1}})");
  CHECK(mentions(text(misspelt, "warning"), R"(did you mean "meta"?)"));
}

TEST_CASE("invalid or too large topics, keys and metas are refused with an error code") {
  node a({.name = "a"});
  auto error_of = [&](const std::string& topic, const std::string& key, const std::string& meta) {
    return text(a.ask(R"({"op":"track","as":"x","topic":")" + topic + R"(","key":")" + key
                      + R"(","meta":)" + meta + "}"),
                "error");
  };
  CHECK(error_of("", "k", "{}") == "bad_topic");
  CHECK(error_of(std::string(1025, 't'), "k", "{}") == "bad_topic");
  CHECK(error_of("t", "", "{}") == "bad_key");
  CHECK(error_of("t", std::string(1025, 'k'), "{}") == "bad_key");
  CHECK(error_of("t", "k", "[]") == "bad_meta");
  CHECK(error_of("t", "k", R"({"x":9223372036854775808})") == "bad_meta");
  CHECK(error_of("t", "k", R"({"x":")" + std::string(1024 * 1024, 'x') + R"("})") == "too_large");
  std::string deep = "1";
  for (int i = 0; i < 40; ++i) deep = "[" + deep + "]";
  CHECK(error_of("t", "k", R"({"x":)" + deep + "}") == "bad_meta");
  CHECK(error_of("t", "k", R"({"x":")" + std::string(60 * 1024, 'x') + R"("})").empty());
  CHECK(error_of("t", "k", "{}") == "already_tracked");
  CHECK(text(a.ask(R"({"op":"list","topic":""})"), "error") == "bad_topic");
  CHECK(text(a.ask(R"({"op":"get_by_key","topic":"t","key":""})"), "error") == "bad_key");
  CHECK(a.list("t") == keys{"k"});
}

TEST_CASE("any text and any JSON value reaches another node unchanged") {
  node a({.name = "a"}), b({.name = "b", .seeds = {a.address()}});
  const std::string meta =
      R"({"":null,"a":[1,1.0,-1.5e300,true,"\u0000\"\\\n€😀"],"m":{"k":{"i":-9223372036854775808,"j":9223372036854775807}}})";
  a.ask(R"({"op":"track","as":"x","topic":"t\u0000opic €","key":"\"k\\\n","meta":)" + meta + "}");
  const std::string ask = R"({"op":"get_by_key","topic":"t\u0000opic €","key":"\"k\\\n"})";
  REQUIRE(eventually([&] { return b.ask(ask).at("presences").as_array().size() == 1; }));
  const auto at_a = a.ask(ask).at("presences").as_array()[0].as_object();
  const auto at_b = b.ask(ask).at("presences").as_array()[0].as_object();
  CHECK(at_a == at_b);
  CHECK(text(at_b, "key") == "\"k\\\n");
  const auto& back = at_b.at("meta").as_object();
  CHECK(back.at("").is_null());
  CHECK(back.at("a").as_array()[0].is_int64());
  CHECK(back.at("a").as_array()[1].is_double());
  CHECK(back.at("a").as_array()[2] == -1.5e300);
  CHECK(back.at("a").as_array()[4].as_string() == std::string_view("\0\"\\\n€😀", 11));
  CHECK(back.at("m").as_object().at("k").as_object().at("i")
        == std::numeric_limits<std::int64_t>::min());
  CHECK(back.at("m").as_object().at("k").as_object().at("j")
        == std::numeric_limits<std::int64_t>::max());
}

TEST_CASE("a node serves while its seed is absent, and joins when the seed starts") {
  const auto address = "127.0.0.1:" + std::to_string(free_port());
  node b({.name = "b", .seeds = {address}});
  b.track("bob", "lobby", "bob");
  CHECK(b.list("lobby") == keys{"bob"});
  CHECK(eventually([&] { return mentions(b.log(), address); }));
  node a({.name = "a", .listen = address});
  CHECK(eventually([&] { return a.list("lobby") == keys{"bob"}; }));
}

TEST_CASE("nodes with different pool sizes or cluster names log it and do not join each other") {
  SECTION("another pool size") {
    strangers({.name = "a"}, {.name = "b", .more = {"--pool-size", "2"}}, "pool_mismatch");
  }
  SECTION("another cluster") {
    strangers({.name = "a"}, {.name = "b", .more = {"--cluster-name", "elsewhere"}},
              "cluster_mismatch");
  }
}

TEST_CASE("a node whose input ends answers all commands and shuts down") {
  node a({.name = "a"});
  a.send(R"({"id":1,"op":"topics"})");
  CHECK(a.end_input() == 0);
  CHECK(a.next_answer().at("id") == 1);
}

TEST_CASE("quit is answered, and commands after it are not carried out") {
  node a({.name = "a"});
  REQUIRE(eventually([&] { return told(a.events(), "caught_up", ""); })); // its last event
  a.send("{\"id\":1,\"op\":\"quit\"}\n{\"id\":2,\"op\":\"topics\"}");
  CHECK(a.wait() == 0);
  const auto answer = a.next_answer();
  CHECK(answer.at("id") == 1);
  CHECK(answer.contains("ok"));
  std::string line;
  CHECK(a.process().read_line(line, 1s) == rollcall::tool::child_process::read_result::closed);
}

TEST_CASE("SIGTERM and SIGINT shut down a busy node") {
  for (const int signal : {SIGTERM, SIGINT}) {
    node a({.name = "a"});
    a.send(R"({"op":"track_many","as":"x","topic":"t","keys":[0,300000]})");
    a.process().send_signal(signal);
    CHECK(a.wait() == 0);
  }
}

TEST_CASE("answers come in the order of the commands, with their ids") {
  node a({.name = "a"});
  std::string lines;
  for (int i = 0; i < 500; ++i)
    lines += R"({"id":)" + std::to_string(i)
             + (i % 3 == 0
                    ? R"(,"op":"topics"})"
                    : R"(,"op":"track","as":"x","topic":"t","key":"k)" + std::to_string(i) + "\"}")
             + (i < 499 ? "\n" : "");
  a.send(lines);
  bool ordered = true;
  for (int i = 0; i < 500; ++i) ordered = ordered && a.next_answer().at("id") == i;
  CHECK(ordered);
  CHECK(a.count("t") == 333);
}
