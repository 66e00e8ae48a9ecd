// Options under "rollcall", in the three ways of CAF: a plain rollcall::config, a
// class derived from it, and an application's own config that loads rollcall. All
// read the same file: caf-application.ini on CAF 0.17, caf-application.conf on
// 1.x.
//
//     example_config plain|derived|own [--config-file=FILE] [--rollcall.pool-size=4 ...]
#include <caf/all.hpp>
#include <fmt/format.h>

#include <cstdio>
#include <rollcall/rollcall.hpp>
#include <string>

namespace {

/// Starts what the config describes, and prints it.
int run(caf::actor_system_config& cfg) {
  // Options of the file and the command line override the program's own defaults.
  auto tracker = rollcall::read_tracker_options(cfg, {.name = "lobby", .pool_size = 2});
  auto cluster = rollcall::read_cluster_options(cfg, {.node_name = "unnamed"});
  if (!tracker || !cluster) {
    fmt::print(stderr, "{}\n", rollcall::render(tracker ? cluster.error() : tracker.error()));
    return 2;
  }
  caf::actor_system system(cfg);
  auto node = rollcall::find_node(system.spawn<rollcall::node_impl>(*cluster));
  if (!node) return fmt::print(stderr, "{}\n", rollcall::render(node.error())), 1;
  auto t = rollcall::find_tracker(system.spawn<rollcall::tracker_impl>(*tracker, *node));
  if (!t) return fmt::print(stderr, "{}\n", rollcall::render(t.error())), 1;
  fmt::print("{} on {}: {} shards, a period of {} ms, {} seeds\n", t->name(), node->name(),
             t->pool_size(), t->options().broadcast_period.count(), cluster->seeds.size());
  return 0;
}

/// The program's own options, and perhaps message types, by the means of CAF. Its options are in
/// the same file, in a section of their own.
struct chat_config : rollcall::config {
  std::string motto = "none";
  chat_config() { opt_group{custom_options_, "chat"}.add(motto, "motto", "shown to all"); }
};

/// A config without rollcall, as an application may already have.
struct application_config : caf::actor_system_config {
  std::string motto = "none";
  application_config() { opt_group{custom_options_, "chat"}.add(motto, "motto", "shown to all"); }
};

int wrong(const caf::error& why) {
  fmt::print(stderr, "{}\n", rollcall::render(why));
  return 2;
}

} // namespace

int main(int argc, char** argv) {
  const std::string way = argc > 1 ? argv[1] : "plain";
  if (argc > 1) {
    argv[1] = argv[0];
    --argc, ++argv;
  }
  if (way == "plain") {
    rollcall::config cfg;
    if (auto why = cfg.parse(argc, argv)) return wrong(why);
    if (cfg.helptext_printed()) return 0; // --help, --dump-config
    return run(cfg);
  }
  if (way == "derived") {
    chat_config cfg;
    if (auto why = cfg.parse(argc, argv)) return wrong(why);
    fmt::print("motto: {}\n", cfg.motto);
    return run(cfg);
  }
  rollcall::init_types(); // first: before a config is made
  application_config cfg;
  if (auto why = cfg.parse(argc, argv)) return wrong(why);
  if (auto why = rollcall::load(cfg)) return wrong(why);
  fmt::print("motto: {}\n", cfg.motto);
  return run(cfg);
}
