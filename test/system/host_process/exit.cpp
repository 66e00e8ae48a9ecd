// `exit()` neither crashes nor hangs while a node starts, connects or exchanges presences.
//
//     guest_exit plain|tls|shared_openssl|burst ROUNDS CERTIFICATE_DIRECTORY
//
// With shared_openssl the application has used OpenSSL first, so OpenSSL cleans up at exit.
// With burst the actor systems end first, in the middle of a burst, and must lose no destructor.
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <malloc.h>
#include <openssl/ssl.h>
#include <rollcall/rollcall.hpp>
#include <string>
#include <sys/wait.h>
#include <thread>
#include <unistd.h>

namespace {

using namespace std::chrono_literals;

/// Lets other threads run after the last destructor of any library: `exit()` flushes streams last.
void linger_at_exit() {
  cookie_io_functions_t slow{};
  slow.write = [](void* /*cookie*/, const char* /*bytes*/, std::size_t size) {
    std::this_thread::sleep_for(20ms);
    return static_cast<ssize_t>(size);
  };
  if (std::fputc('x', ::fopencookie(nullptr, "w", slow)) == EOF) std::abort();
}

struct application {
  explicit application(const rollcall::tls_options& tls) : system(loaded(config, tls)) {}

  static rollcall::config& loaded(rollcall::config& config, const rollcall::tls_options& tls) {
    if (rollcall::load(config, tls)) std::abort();
    return config;
  }

  rollcall::config config;
  caf::actor_system system;
};

/// Runs both ends of a link, and exits at a moment that depends on the round.
[[noreturn]] void run_and_exit(const rollcall::tls_options& tls, int round) {
  const auto exit_if = [round](int stage) {
    constexpr int stages = 4;
    if (round % stages != stage) return;
    std::this_thread::sleep_for(round / stages % 20 * 200us);
    std::exit(EXIT_SUCCESS); // NOLINT(concurrency-mt-unsafe): this is what is tested
  };
  application first{tls};
  application second{tls};
  rollcall::cluster_options options{.node_name = "a"};
  options.tls = tls.any();
  const auto starting = first.system.spawn<rollcall::node_impl>(options);
  exit_if(0);
  const auto a = rollcall::find_node(starting).value();
  options.node_name = "b";
  options.seeds = {a.listen()};
  const auto b = rollcall::start_cluster(second.system, options).value();
  exit_if(1);
  const auto writer = rollcall::start_tracker(first.system, {}, {}, a).value();
  const auto reader = rollcall::start_tracker(second.system, {}, {}, b).value();
  exit_if(2);
  std::thread{[writer] {
    for (int key = 0; writer.track_lease("room", std::to_string(key), {}, 1h); ++key)
      std::this_thread::sleep_for(1ms);
  }}.detach();
  while (reader.count("room") == 0) std::this_thread::sleep_for(1ms);
  exit_if(3);
  std::abort();
}

std::atomic<int> living_sessions{0};

/// Quits at once, so its requests have the last references to it.
class session : public caf::event_based_actor {
public:
  session(caf::actor_config& cfg, rollcall::tracker lobby, caf::actor remote)
      : event_based_actor(cfg), lobby_(std::move(lobby)), remote_(std::move(remote)) {
    ++living_sessions;
  }
  ~session() override { --living_sessions; }
  session(const session&) = delete;
  session& operator=(const session&) = delete;

  caf::behavior make_behavior() override {
    const auto actor = caf::actor_cast<caf::actor>(lobby_.as_actor());
    rollcall::compat::send(this, actor, rollcall::track_msg{address(), "room", "ada"});
    rollcall::compat::send(this, actor, rollcall::sync_msg{});
    if (remote_) rollcall::compat::send(this, remote_, rollcall::count_msg{"room"});
    return {};
  }

private:
  rollcall::tracker lobby_;
  caf::actor remote_;
};

/// In every other round, the nodes have a link, and the sessions also send over it.
[[noreturn]] void end_in_burst(int round) {
  {
    application first{{}};
    application second{{}};
    const auto start = [](application& host, const rollcall::cluster_options& options) {
      const auto node =
          rollcall::find_node(host.system.spawn<rollcall::node_impl>(options)).value();
      const auto actor = host.system.spawn<rollcall::tracker_impl>(
          rollcall::tracker_options{.name = "lobby", .pool_size = 2}, node);
      return std::pair{node, rollcall::find_tracker(actor).value()};
    };
    const auto [a, on_a] = start(first, {.node_name = "a"});
    const auto [b, on_b] = start(second, {.node_name = "b", .seeds = {a.listen()}});
    caf::actor remote;
    while (round % 2 == 0 && !remote)
      if (const auto found = b.find_reader("a", "lobby"))
        remote = caf::actor_cast<caf::actor>(*found);
      else
        std::this_thread::sleep_for(1ms);
    for (int i = 0; i < 20 + round % 100; ++i) second.system.spawn<session>(on_b, remote);
  }
  std::exit(living_sessions == 0 ? EXIT_SUCCESS : EXIT_FAILURE); // NOLINT(concurrency-mt-unsafe)
}

} // namespace

int main(int argc, char** argv) {
  if (argc != 4) return EXIT_FAILURE;
  const std::string variant = argv[1];
  const int rounds = std::stoi(argv[2]);
  const std::string directory = argv[3];
  rollcall::tls_options tls;
  if (variant != "plain" && variant != "burst")
    tls = {.certificate = directory + "/node.pem",
           .key = directory + "/node.key",
           .ca = directory + "/ca.pem",
           .any_name = true};
  if (variant == "shared_openssl") OPENSSL_init_ssl(0, nullptr);
  ::mallopt(M_PERTURB, 0xa5); // NOLINT(concurrency-mt-unsafe): overwrites freed memory

  int failures = 0;
  for (int round = 0; round < rounds; ++round) {
    const auto child = ::fork();
    if (child == 0) {
      ::alarm(120); // ends a process that hangs
      if (variant == "burst") end_in_burst(round);
      linger_at_exit();
      run_and_exit(tls, round);
    }
    int status = 0;
    if (child > 0 && ::waitpid(child, &status, 0) == child && status == 0) continue;
    std::cerr << "round " << round << " ended with wait status " << status << '\n';
    ++failures;
  }
  std::cout << failures << " of " << rounds << " exits failed\n";
  return failures == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
