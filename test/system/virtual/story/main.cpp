// Shows that a virtual cluster is true to production: its observers are told what those of real
// processes are told. The virtual times must be those of "Failures" in docs/guarantees.md.
//
//     test_story virtual SEEDS
//     test_story sockets
#include "test/system/virtual/story/stage.hpp"

#include <fmt/ranges.h>

#include <stdexcept>

namespace story {

story_node::story_node(caf::actor_system& system, const cluster_options& options, millis link_grace,
                       const std::function<void(const std::string&)>& tell) {
  const auto node = system.spawn<node_impl>(options);
  lobby_ = *find_tracker(
      system.spawn<tracker_impl>(tracker_options{.pool_size = 2, .link_grace = link_grace}, node));
  const auto prefix = options.node_name + ":";
  const auto on_state = [=](std::uint32_t /*shard*/, const std::vector<presence>& all) {
    for (const auto& one : all)
      tell(fmt::format("{} +{}@{} first", prefix, one.key, one.who.replica.name));
  };
  const auto on_diff = [=](std::uint32_t /*shard*/, const diff& changes) {
    for (const auto& one : changes.at(0).leaves)
      tell(fmt::format("{} -{}@{} {}{}", prefix, one.key, one.who.replica.name,
                       to_string(one.reason), one.last ? " last" : ""));
    for (const auto& one : changes.at(0).joins)
      tell(fmt::format("{} +{}@{}{}", prefix, one.key, one.who.replica.name,
                       one.first ? " first" : ""));
  };
  if (!lobby_.subscribe({selection::topic, "room", true}, {on_state, on_diff}))
    throw std::runtime_error{"cannot subscribe"};
  obey(options.node_name);
}

void story_node::obey(const std::string& command) const {
  if (command.starts_with("drain ") ? !lobby_.drain(millis{std::stoi(command.substr(6))})
                                    : !lobby_.track_lease("room", command, {}, 1h))
    throw std::runtime_error{"a node has refused: " + command};
}

namespace {

using lines = std::multiset<std::string>;

/// Waits until the observers have been told exactly these lines.
void expect(stage& on, const char* scene, const lines& wanted, millis least, millis most) {
  on.wait([&] { return on.told.size() >= wanted.size(); }, 120s);
  if (const auto told = std::exchange(on.told, {}); told != wanted)
    throw std::runtime_error{fmt::format("{}: told {}, instead of {}", scene, told, wanted)};
  if (!on.took(least, most)) throw std::runtime_error{fmt::format("{}: a wrong time", scene)};
}

lines operator+(lines all, lines more) {
  all.merge(more);
  return all;
}

lines told_to(std::string_view nodes, const lines& changes) {
  lines all;
  for (const char node : nodes)
    for (const auto& one : changes) all.insert(fmt::format("{}: {}", node, one));
  return all;
}

void play(stage& on) {
  constexpr auto at_once = 50ms; // It covers a few packets and `flush_interval`.
  constexpr auto tick = 100ms;   // A node looks at its links no more often.
  const auto idle_for = [&](millis time) { on.wait([] { return false; }, time); };
  const lines everybody{"+a@a first", "+b@b first", "+c@c first"};
  const auto c_is_down = told_to("ab", {"-c@c node_down last"});
  const auto c_is_back = told_to("ab", {"+c@c first"});
  expect(on, "the start", told_to("abc", everybody), 0s, 3s);
  idle_for(3s);

  on.cut('a', 'c');
  on.cut('b', 'c');
  expect(on, "a partition",
         c_is_down + told_to("c", {"-a@a node_down last", "-b@b node_down last"}), 6s, 8s + tick);
  on.heal();
  expect(on, "its end", c_is_back + told_to("c", {"+a@a first", "+b@b first"}), 0s, 3s);
  idle_for(3s);

  on.pause('c', true);
  expect(on, "a hang", c_is_down, 6s, 8s + tick);
  on.pause('c', false);
  expect(on, "its end", c_is_back, 0s, 3s);
  idle_for(3s);

  on.crash('c');
  expect(on, "a crash", c_is_down, 3s, 3s + at_once);
  on.start('c');
  expect(on, "a late restart", c_is_back + told_to("c", everybody), 0s, 3s);
  idle_for(3s);

  on.command('c', "ada");
  expect(on, "a join", told_to("abc", {"+ada@c first"}), 0s, at_once);
  on.crash('c');
  on.start('c');
  expect(on, "a quick restart", told_to("ab", {"-c@c moved", "+c@c"}) + told_to("c", everybody), 0s,
         3s);
  expect(on, "its end", told_to("ab", {"-ada@c superseded last"}), 3s - tick, 3s + at_once);

  on.cut('a', 'c');
  idle_for(link_timeouts{}.silence + on.link_grace + 1s);
  on.command('c', "bob");
  expect(on, "a relay", told_to("abc", {"+bob@c first"}), 0s, at_once);

  on.heal();
  on.command('c', fmt::format("drain {}", 2 * on.link_grace.count()));
  on.stop('c');
  on.command('a', "bob");
  expect(on, "a drain", told_to("ab", {"-bob@c moved", "+bob@a"}), 0s, at_once);
  expect(on, "its end", told_to("ab", {"-c@c node_left last"}), 6s - tick, 6s + at_once);

  on.stop('b');
  expect(on, "a shutdown", told_to("a", {"-b@b node_left last"}), 0s, at_once);
}

} // namespace
} // namespace story

int main(int argc, char** argv) try {
  const std::vector<std::string> arguments{argv + 1, argv + argc};
  if (arguments.at(0) == "sockets")
    story::play(*story::make_socket_stage(argv[0]));
  else if (arguments.at(0) == "virtual")
    for (auto seed = std::stoull(arguments.at(1)); seed != 0; --seed)
      story::play(*story::make_virtual_stage(seed));
  else
    story::run_socket_node(arguments);
} catch (const std::exception& failure) {
  static_cast<void>(std::fprintf(stderr, "%s\n", failure.what()));
  return 1;
}
