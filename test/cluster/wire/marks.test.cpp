// The fields by which 0.17.0 judges its peers. This release does not read them, so no test between
// two of its nodes would notice that one is missing.
#include "cluster/gossip/gossip.hpp"
#include "cluster/mesh/membership.hpp"
#include "cluster/wire/bytes.hpp"
#include "test/catch.hpp"

#include <algorithm>
#include <set>

namespace rollcall::cluster::sent_marks {
namespace {

using namespace std::chrono_literals;

bool has_field(std::string_view message, std::uint64_t wanted) {
  reader fields{message.substr(head_size)};
  reader body;
  for (std::uint64_t tag = 0; fields.field(tag, body);)
    if (tag == wanted) return true;
  return false;
}

/// Returns the frames that `to` sends when it has received those of `sent`.
actions deliver(const actions& sent, gossip& to) {
  actions replies;
  for (const auto& one : sent.frames)
    for (const auto& reply : to.step(frame_in{*one.bytes}, 0ms).frames)
      replies.frames.push_back(reply);
  return replies;
}

/// Checks the frames that name the receiver, and returns their kinds.
std::set<frame_kind> check_frames_to(std::string_view receiver, const actions& sent) {
  std::set<frame_kind> kinds;
  for (const auto& one : sent.frames) {
    const auto read = decode(*one.bytes, {}).frame;
    const auto is_receiver = [&](const auto& entry) { return entry.first.name == receiver; };
    if (std::ranges::none_of(read.clocks, is_receiver)) continue;
    CHECK(has_field(*one.bytes, 14));
    kinds.insert(read.kind);
  }
  return kinds;
}

} // namespace

// Without it, 0.17.0 ignores this node's sync requests.
TEST_CASE("marks: each frame that names its receiver has field 14") {
  gossip a{{"a", {5, 1}}, {}, 0ms, 1h};
  gossip b{{"b", {5, 1}}, {}, 0ms, 1h};
  b.step(op_track{"room", "bob", 1, meta{}.bytes()}, 0ms);
  a.step(link_up{"b"}, 0ms);
  CHECK(check_frames_to("b", deliver(b.step(link_up{"a"}, 0ms), a))
        == std::set{frame_kind::heartbeat, frame_kind::pull});

  gossip outdated{{"b", {4, 1}}, {}, 0ms, 1h};
  CHECK(check_frames_to("b", deliver(outdated.step(link_up{"a"}, 0ms), a))
        == std::set{frame_kind::heartbeat});
}

// Without field 14, 0.17.0 sends a packet for each message. Without field 17, it fails `ask` and
// `dispatch_key` to this node.
TEST_CASE("marks: a hello and a welcome have the fields 14 and 17") {
  const auto machine = [](const char* name, std::vector<address> seeds) {
    mesh::options options;
    options.node = name;
    options.inc = {1, 1};
    options.seeds = std::move(seeds);
    return mesh::membership{options, 0ms};
  };
  const auto check_first_packet = [](const mesh::actions& todo, packet_kind kind) {
    const auto packet = open_packet(std::get<mesh::send>(todo.at(0)).bytes);
    REQUIRE(packet.kind == kind);
    CHECK(has_field(packet.body, 14));
    CHECK(has_field(packet.body, 17));
    return std::string{packet.body};
  };
  auto a = machine("a", {{"127.0.0.1", 1}});
  auto b = machine("b", {});
  const auto now = 1000ms; // The first dial waits for its jitter.
  const auto dial = std::get<mesh::dial>(a.step(mesh::tick{}, now).at(0));
  const auto greeting =
      check_first_packet(a.step(mesh::dial_done{dial.id, 1}, now), packet_kind::hello);
  check_first_packet(b.step(mesh::received{1, packet_kind::hello, greeting}, now),
                     packet_kind::welcome);
}

} // namespace rollcall::cluster::sent_marks
