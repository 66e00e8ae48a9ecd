// rollcall_faults: see --help.
#include "faults/arguments.hpp"
#include "faults/campaign.hpp"
#include "test/support/make_certificates.hpp"
#include "faults/detection.hpp"
#include "faults/recording.hpp"

#include <fmt/format.h>

#include <csignal>
#include <cstdio>
#include <filesystem>
#include <unistd.h>

namespace {

using namespace rollcall::faults;
namespace fs = std::filesystem;
namespace pki = rollcall::pki;

/// Returns the path of libfaketime; empty if it is not installed.
std::string find_faketime() {
  std::error_code error;
  for (const auto* dir : {"/usr/lib", "/usr/lib64", "/usr/local/lib"}) {
    for (const auto* sub :
         {"faketime", "x86_64-linux-gnu/faketime", "aarch64-linux-gnu/faketime"}) {
      const auto path = fs::path(dir) / sub / "libfaketimeMT.so.1";
      if (fs::exists(path, error)) return path.string();
    }
  }
  return {};
}

struct scratch {
  std::string path;
  bool keep;
  scratch(const std::string& given) : path(given), keep(!given.empty()) {
    if (path.empty())
      path =
          (fs::temp_directory_path() / ("rollcall-faults-" + std::to_string(::getpid()))).string();
    std::error_code error;
    fs::create_directories(path, error);
  }
  ~scratch() {
    std::error_code error;
    if (!keep) fs::remove_all(path, error);
  }
};

void report(const arguments& a, const tally& sum, const cluster& c) {
  const auto& n = c.counts();
  fmt::print("{} nodes, seed {}, {:.0f} s; {} operations acknowledged ({:.1f} a second), {} "
             "refused, {} reads\n",
             a.nodes, a.seed, sum.seconds, n.acked, static_cast<double>(n.acked) / sum.seconds,
             n.refused, n.reads);
  std::string kinds;
  for (const auto& [kind, count] : sum.kinds)
    kinds += fmt::format("{}{} {}", kinds.empty() ? "" : ", ", name_of(kind), count);
  fmt::print("faults that hit living presences: {}\n", kinds);
  fmt::print("presences hit: {} by {} faults\n", sum.presences_hit, sum.faults);
  auto found = [&](const char* what) {
    const auto at = sum.findings.find(what);
    return at == sum.findings.end() ? 0 : at->second;
  };
  fmt::print("lost {}, ghosts {}, flickers {}, own {}, absent {}, unread {}, wrong refs {}\n",
             found("lost"), found("ghost"), found("flicker"),
             found("own missing") + found("own ghost"), found("absent"), found("unread"),
             n.wrong_refs);
  fmt::print("replicas called down: {}, without a fault that explains it: {}\n", n.downs,
             n.unexpected_downs);
  for (const auto& x : n.unexpected) fmt::print("  {}\n", x);
  if (n.late_links > 0)
    fmt::print("replicas hidden beside a cut, whose link was lost for longer than link_grace: {}\n",
               n.late_links);
  if (n.deploys > 0)
    fmt::print("deploys whose keys came back in time: {}; keys watched by all observers: {}\n",
               n.deploys, n.keys_watched);
  const auto p = c.proxied();
  fmt::print("restarts {}; proxy: {} connections, {} reset, {} dials without answer, {} bits "
             "flipped, {:.1f} MB\n",
             n.restarts, p.connections, p.resets, p.held_dials, p.flipped,
             static_cast<double>(p.bytes) / 1e6);
}

int fault_run(const arguments& a) {
  const scratch dir(a.keep);
  cluster_settings s;
  s.seed = a.seed;
  s.nodes = a.nodes;
  s.rate = a.rate;
  s.with_namespaces = a.with_namespaces;
  s.program = a.program;
  s.next_program = a.next_program;
  s.next_nodes = a.next_nodes;
  s.dir = dir.path;
  s.periods = a.periods;
  if (a.stalls == 0) s.faketime = find_faketime();
  if (a.tls) {
    try {
      const pki::certificate_wish wish{.from_days = -7, .to_days = 7}; // clocks of nodes jump
      pki::issue(dir.path, "ca", pki::role::ca, wish);
      for (int n = 0; n < a.nodes; ++n) pki::issue(dir.path, node_name(n), pki::role::node, wish);
    } catch (const std::runtime_error& error) {
      fmt::print(stderr, "rollcall_faults: {}\n", error.what());
      return 1;
    }
    s.tls_dir = dir.path;
  }
  cluster c(s);
  if (!c.failure().empty() && a.with_namespaces) {
    fmt::print("SKIPPED: no network namespaces here: {}\n0 passed, 0 failed\n", c.failure());
    return 0;
  }
  std::vector<fault_kind> kinds;
  for (const auto k : a.kinds)
    if (const auto why = missing(k, c.can()); why.empty())
      kinds.push_back(k);
    else
      fmt::print("SKIPPED: {}: {}\n", name_of(k), why);
  if (kinds.empty()) {
    fmt::print("SKIPPED: none of these faults can be made here\n0 passed, 0 failed\n");
    return 0;
  }
  tally sum;
  if (c.failure().empty() && c.start(a.patience)) {
    campaign run(a, c, kinds);
    sum = a.stalls > 0 ? run.run_stalls() : run.run();
  } else {
    fmt::print("the cluster did not come up: {}\n",
               c.failure().empty() ? "not all nodes saw each other in time" : c.failure());
    ++sum.failed;
    sum.seconds = 1;
  }
  report(a, sum, c);
  if (c.counts().wrong_refs > 0 || sum.findings.contains("called down")) ++sum.failed;
  if (!c.stop()) {
    fmt::print("a node did not end in order within 10 s\n");
    ++sum.failed;
  }
  fmt::print("replay: rollcall_faults --seed {} --from-cycle {} --cycles {}{}\n", a.seed,
             a.from_cycle, sum.passed + sum.failed, a.replay);
  if (!sum.first_failed.empty()) fmt::print("the first that failed: {}\n", sum.first_failed);
  fmt::print("{} passed, {} failed\n", sum.passed, sum.failed);
  return sum.failed == 0 ? 0 : 1;
}

int run_mode(const rollcall::test::long_options& given) {
  const auto a = read_arguments(given);
  if (a.detection || !a.record.empty()) {
    try {
      const scratch dir(a.keep);
      return a.detection ? check_detection(a, dir.path) : record_incidents(a, dir.path);
    } catch (const std::exception& error) {
      std::fprintf(stderr, "rollcall_faults: %s\n", error.what());
      return 1;
    }
  }
  for (const auto s : {SIGINT, SIGTERM})
    std::signal(s, [](int which) {
      std::signal(which, SIG_DFL); // a second signal ends the process at once
      end_after_this_cycle();
    });
  return fault_run(a);
}

} // namespace

int main(int argc, char** argv) {
  std::signal(SIGPIPE, SIG_IGN); // pipes of killed nodes
  return rollcall::test::run_program(usage(), argc, argv, run_mode);
}
