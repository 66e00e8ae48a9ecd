// Every version can read the messages of earlier ones. test/data/frames-v1.txt contains all
// kinds of messages that nodes of version 1 send to each other.
//
// A line of a recording is: kind, hexadecimal bytes, decoded contents. To record
// more: add to `samples`, run
//
//     ROLLCALL_RECORD=new.txt test_cluster "[record]"
//
// and append the new lines to the file of the version that wrote them (a later
// version begins a file of its own). Existing lines never change.
#include "cluster/wire/stamp.hpp"
#include "test/support/catch.hpp"
#include "test/cluster/wire/samples.hpp"
#include "test/cluster/wire/text.hpp"

#include <cstdlib>
#include <fstream>
#include <regex>
#include <set>
#include <sstream>

using namespace rollcall;
using namespace rollcall::test;
using namespace rollcall::cluster;
using namespace std::chrono_literals;

namespace {

struct recording {
  std::string kind, bytes;
};

std::vector<recording> samples() {
  std::vector<recording> out;
  text_pool text;
  auto add = [&](const frame& f) { out.push_back({"frame", encode(f)}); };
  add(everything(text));
  add(packed_transfer(text));
  auto joins = hundred_joins(text);
  add(joins);
  auto& range = std::get<crdt::range>(joins.deltas[0].what);
  range.adds.resize(3);
  range.dead = {1, 999'990, 1'000'000};
  range.adds[1].prev_ref = ref{joins.from.inc, 1'000'001};
  add(joins);
  frame f;
  f.from = replica("node-b", 7);
  for (auto kind : {frame_kind::heartbeat, frame_kind::pull, frame_kind::bye}) {
    f.kind = kind;
    add(f);
  }
  f.kind = frame_kind::heartbeat;
  for (std::uint64_t i = 0; i < 9; ++i)
    f.clocks.push_back({replica("n" + std::to_string(i)), i << 8 * i % 60});
  add(f);
  f.kind = frame_kind::pull;
  f.at = answer_position{{replica("n3"), UINT64_MAX}, UINT32_MAX, false};
  add(f);
  auto stamped = hundred_joins(text);
  std::get<crdt::range>(stamped.deltas[0].what).adds.resize(1);
  stamped.oldest_change_ms = 1'735'689'600'123;
  add(stamped);
  // Fields that only some heartbeats, states and pulls have.
  f = {};
  f.from = replica("node-b", 7);
  f.clocks = {{f.from, 41}};
  f.drain = 30s;
  f.drain_heard = true;
  f.clock_ahead = true;
  f.sum = 0xfedcba9876543210;
  add(f);
  f = {};
  f.from = replica("node-b", 7);
  f.read_proof = 0x1122334455667788;
  f.kind = frame_kind::pull;
  add(f);
  hello h;
  h.cluster = "chat";
  h.node = "a";
  h.inc = {1'732'345'678'901'234, 42};
  h.address = "10.0.0.1:4711";
  h.caf = "0.17";
  h.release.clear();
  h.trackers = {{"lobby", 4, 1500ms, 30s, 1200s}, {"rooms", 1, 100ms, 2s, 10s}};
  h.members = {{"b", "10.0.0.2:4711"}, {"c", "[::1]:4711"}};
  out.push_back({"hello", encode(h)});
  h.members.clear();
  h.links = 40;
  h.known = hello_knowledge{0x0123456789abcdef, 41, {1, 0, 65535, 7}};
  h.asks = hello_question{64, {0, 5, 63}};
  out.push_back({"hello", encode(h)});
  h.release = "0.4.0";
  out.push_back({"hello", encode(h)});
  out.push_back({"envelope", encode(envelope{"lobby", 3, "a frame"})});
  out.push_back({"refusal", pack_refusal({errc::name_in_use, "another has it", {5, 6}, false})});
  out.push_back({"refusal", pack_refusal({errc::version_mismatch, "too old", {}, true})});
  out.push_back(
      {"refusal", pack_refusal({errc::name_in_use, "it has links", {5, 6}, false, true})});
  out.push_back({"preamble", encode(preamble{"1.1", "A1B2#77", "a", {5, 6}, 8})});
  out.push_back({"alive", pack_alive(0)});
  out.push_back({"alive", pack_alive(8000)});
  out.push_back({"ping", pack_number(packet_kind::ping, 0x1122334455667788)});
  out.push_back({"pong", pack_number(packet_kind::pong, 7)});
  out.push_back({"ask_life", pack_life(packet_kind::ask_life, {"b", {5, 6}})});
  out.push_back({"vouch", pack_life(packet_kind::vouch, {"b", {5, 6}})});
  out.push_back({"complaint", pack(packet_kind::complaint, "the address is wrong")});
  out.push_back({"bye_packet", pack(packet_kind::bye)});
  f = {};
  f.from = replica("node-b", 7);
  f.wants_ack = true;
  f.sync_request = {3, 41};
  f.sync_response = {300, 42};
  f.leaving = {{replica("n1"), 5}, {replica("n2"), 500}};
  add(f);
  const std::vector<shard_clock> clocks{{0, 1'732'345'678'901'234, 7}, {5, 1'732'345'678'901'999, 300}};
  out.push_back({"envelope", encode(envelope{"lobby", 3, "a message", encode_stamp(clocks)})});
  f = {};
  f.from = replica("node-b", 7);
  f.drained_offers = {{replica("n1"), 500}};
  f.drained_request = {3, replica("n1"), 100, 500, {{replica("n2"), 41}}};
  f.drained_response = {4, 30s, 500, {{replica("n2"), 42}}, {101, 300}};
  add(f);
  f = {};
  f.from = replica("node-b", 7);
  f.shown_request = {{replica("n1"), 5}};
  f.shown_response = {{replica("n2"), 500}};
  crdt::birth claim{1, "devices", "pump-7", 17, meta{}.bytes()};
  claim.rank = 1'732'345'678'901'234;
  f.deltas.push_back({f.from, crdt::range{0, 1, {claim}, {}}});
  add(f);
  out.push_back({"testify", pack_life(packet_kind::testify, {"b", {5, 6}})});
  return out;
}

/// Prints a frame, including the fields that `says` leaves out because every heartbeat has them.
std::string says_all(const frame& f) {
  auto out = says(f);
  if (f.drain) out += " | drains for " + std::to_string(f.drain->count());
  if (f.drain_heard) out += " | drain heard";
  if (f.read_proof != 0) out += " | read proof " + std::to_string(f.read_proof);
  const auto clocks = [&](const char* label, const clock_list& all) {
    for (const auto& [who, clock] : all) out += label + who.name + " " + std::to_string(clock);
  };
  clocks(" | offers ", f.drained_offers);
  clocks(" | shown request ", f.shown_request);
  clocks(" | shown response ", f.shown_response);
  for (const auto& delta : f.deltas)
    for (const auto& b : std::visit([](const auto& x) { return x.adds; }, delta.what))
      if (b.rank != 0) out += " | rank " + std::to_string(b.rank);
  if (const auto& x = f.drained_request) {
    out += " | requests " + x->slice.name;
    for (const auto n : {x->number, x->from, x->end}) out += " " + std::to_string(n);
    clocks(" merged ", x->merged);
  }
  if (const auto& x = f.drained_response) {
    out += " | responds for " + std::to_string(x->left.count());
    for (const auto n : {x->number, x->end}) out += " " + std::to_string(n);
    for (const auto dot : x->moved) out += " moved " + std::to_string(dot);
    clocks(" merged ", x->merged);
  }
  if (f.clock_ahead) out += " | clock ahead";
  if (f.sum) out += " | sum " + std::to_string(*f.sum);
  if (f.wants_ack) out += " | wants ack";
  const auto mark = [](const sync_mark& x) {
    return std::to_string(x.number) + " " + std::to_string(x.clock);
  };
  if (f.sync_request) out += " | sync request " + mark(*f.sync_request);
  if (f.sync_response) out += " | sync response " + mark(*f.sync_response);
  for (const auto& [who, clock] : f.leaving)
    out += " | leaving " + says(who) + " " + std::to_string(clock);
  return out;
}

std::string says_all(const envelope& x) {
  auto out = says(x);
  for (const auto& [shard, start_us, clock] : decode_stamp(x.stamp, 8))
    out += " | stamp " + std::to_string(shard) + " " + std::to_string(start_us) + " "
           + std::to_string(clock);
  return out;
}

std::string read_packet(const opened_packet& x) {
  auto number = [](const char* name, std::optional<std::uint64_t> value) {
    return value ? name + (" " + std::to_string(*value)) : "";
  };
  auto life = [&](const char* name) {
    const auto value = read_life(x.body);
    return value ? name + (" " + value->name) + "@" + says(value->inc) : "";
  };
  switch (x.kind) {
  case packet_kind::refusal: {
    const auto value = read_refusal(x.body);
    return value ? says(*value) : "";
  }
  case packet_kind::alive:
    return number("alive", read_alive(x.body));
  case packet_kind::ping:
    return number("ping", read_number(x.body));
  case packet_kind::pong:
    return number("pong", read_number(x.body));
  case packet_kind::ask_life:
    return life("ask_life");
  case packet_kind::vouch:
    return life("vouch");
  case packet_kind::testify:
    return life("testify");
  case packet_kind::complaint:
    return "complaint " + std::string{x.body};
  case packet_kind::bye:
    return "bye_packet";
  default:
    return "";
  }
}

/// Returns the contents as this version decodes them; empty if it cannot read the bytes.
std::string read(const std::string& kind, const std::string& bytes) {
  if (kind == "frame") {
    const auto x = decode(bytes, limits{});
    return x.code == errc::none && !x.unknown_kind ? says_all(x.frame) : "";
  }
  if (kind == "hello") {
    const auto x = decode_hello(bytes);
    return x.code == errc::none ? says(x.hello) : "";
  }
  if (kind == "envelope") {
    const auto x = decode_envelope(bytes);
    return x.code == errc::none ? says_all(x.envelope) : "";
  }
  if (kind == "preamble") {
    const auto head = read_preamble_head(bytes);
    const auto x = decode_preamble(std::string_view{bytes}.substr(preamble_head_size));
    const bool whole = bytes.size() == preamble_head_size + head.body;
    return !head.problem && whole && x.code == errc::none ? says(x.value) : "";
  }
  return read_packet(open_packet(bytes));
}

} // namespace

TEST_CASE("recorded: messages of version 1 are decoded as they were") {
  // Fields that readers skip.
  const std::regex skipped{R"( \| (full clocks|digest \d+|busy|answers syncs))"};
  std::ifstream file(std::string{ROLLCALL_SOURCE_DIR} + "/test/data/frames-v1.txt");
  REQUIRE(file);
  std::set<std::string> kinds;
  std::size_t lines = 0;
  for (std::string line; std::getline(file, line); ++lines) {
    std::istringstream words(line);
    std::string kind, bytes, said;
    words >> kind >> bytes;
    std::getline(words >> std::ws, said);
    said = std::regex_replace(said, skipped, "");
    INFO(line);
    CHECK(read(kind, from_hex(bytes)) == said);
    kinds.insert(kind == "frame" ? said.substr(0, said.find(' ')) : kind);
  }
  CHECK(lines == samples().size());
  CHECK(kinds
        == std::set<std::string>{"heartbeat", "pull", "state", "bye", "hello", "envelope",
                                 "refusal", "preamble", "alive", "ping", "pong", "ask_life",
                                 "vouch", "testify", "complaint", "bye_packet"});
}

TEST_CASE("recorded: write a recording", "[.][record]") {
  const char* path = std::getenv("ROLLCALL_RECORD");
  REQUIRE(path != nullptr);
  std::ofstream file(path);
  for (const auto& x : samples())
    file << x.kind << ' ' << hex(x.bytes) << ' ' << read(x.kind, x.bytes) << '\n';
}
