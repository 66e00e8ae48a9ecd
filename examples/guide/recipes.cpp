// The program of docs/cpp/keys.md. It sends jobs to a typed service, asks its workers without their
// type, lets two sessions claim a key, and takes a worker out of service. It also lists the workers
// through readers, as a process without a tracker does.
#include <caf/all.hpp>
#include <caf/io/middleman.hpp>
#include <fmt/format.h>

#include <rollcall/rollcall.hpp>
#include <string>

namespace rc = rollcall;
using namespace std::literals;

#if CAF_MAJOR_VERSION >= 1
struct worker_trait {
  using signatures =
      caf::type_list<caf::result<std::string>(std::string), caf::result<void>(caf::close_atom)>;
};
using worker_actor = caf::typed_actor<worker_trait>;
#else
using worker_actor = caf::typed_actor<caf::replies_to<std::string>::with<std::string>,
                                      caf::reacts_to<caf::close_atom>>;
#endif

inline const rc::service<worker_actor> workers{"workers"};

worker_actor::behavior_type worker(worker_actor::pointer self, const rc::tracker& jobs,
                                   const std::string& name) {
  const rc::own_presence me{self, jobs};
  me.set(workers.topic_for(self), name);
  return {[](const std::string& job) { return job + " is done"; },
          [self, me](caf::close_atom) { me.retire([self] { self->quit(); }); }};
}

void print_failure(const caf::error& why) { fmt::print("{}\n", rc::render(why)); }

void use_service(caf::event_based_actor* self, const rc::tracker& jobs) {
  const auto print = [](const std::string& result) { fmt::print("{}\n", result); };
#if CAF_MAJOR_VERSION >= 1
  self->mail("resize"s).request(workers.any(jobs), 30s).then(print, print_failure);
  self->mail("reboot"s).request(workers.by_key(jobs, "w1"), 30s).then(print, print_failure);
  self->mail("invoice"s).request(workers.sticky(jobs, "ada"), 30s).then(print, print_failure);
#else
  self->request(workers.any(jobs), 30s, "resize"s).then(print, print_failure);
  self->request(workers.by_key(jobs, "w1"), 30s, "reboot"s).then(print, print_failure);
  self->request(workers.sticky(jobs, "ada"), 30s, "invoice"s).then(print, print_failure);
#endif
}

void submit(caf::event_based_actor* self, const rc::tracker& jobs, const std::string& job) {
  rc::send_request(self, jobs, rc::ask_any_msg{"workers", caf::make_message(job)})
      .then(
          [](const rc::ask_reply& reply) {
            const auto result = reply.get<std::string>();
            fmt::print("{}\n", result ? *result : rc::render(result.error()));
          },
          [job](const caf::error& why) {
            fmt::print("{} has failed: {}\n", job, rc::render(why));
          });
}

void ask_worker(caf::event_based_actor* self, const rc::tracker& jobs) {
  const auto print = [](const rc::ask_reply& reply) {
    const auto result = reply.get<std::string>();
    fmt::print("{}\n", result ? *result : rc::render(result.error()));
  };
  rc::send_request(self, jobs, rc::ask_msg{"workers", "w1", caf::make_message("backup")})
      .then(print, print_failure);
}

caf::behavior claimant(caf::event_based_actor* self, const rc::tracker& hub, caf::timestamp login) {
  const auto confirm = [](const rc::track_reply& reply) {
    if (reply.ref != rc::ref{}) fmt::print("pump-7 has logged in\n");
  };
  rc::send_request(self, hub, rc::claim_since_msg{self->address(), "devices", "pump-7", login})
      .then(confirm, print_failure);
  return {[self](const rc::replaced_msg& x) {
    fmt::print("{} has a newer session on {}\n", x.key, x.winner.replica.name);
    self->quit();
  }};
}

void retire(const worker_actor& one) {
  const caf::scoped_actor self{one->home_system()};
  rc::send_request(self, one, caf::close_atom_v).receive([] {}, print_failure);
  self->wait_for(one);
}

void list_workers(caf::actor_system& system, const caf::expected<rc::reader_actor>& reader) {
  if (!reader) return print_failure(reader.error());
  const auto print_keys = [](const rc::presences_reply& reply) {
    for (const auto& p : reply.presences) fmt::print("the client sees {}\n", p.key);
  };
  const caf::scoped_actor self{system};
  rc::send_request(self, *reader, rc::list_msg{"workers"}).receive(print_keys, print_failure);
}

/// This process is not a member of the cluster.
void plain_client(std::uint16_t port) {
  rc::config cfg;
  caf::actor_system system{cfg};
  list_workers(system, system.middleman().remote_actor<rc::reader_actor>("127.0.0.1", port));
}

/// This process is a member of the cluster, but stores no presences.
void node_client(const std::string& seed) {
  rc::config cfg;
  caf::actor_system system{cfg};
  const rc::cluster_options options{.node_name = "c", .seeds = {seed}};
  const auto node = rc::find_node(system.spawn<rc::node_impl>(options));
  if (!node) return print_failure(node.error());
  for (auto stats = node->stats(); stats && stats->links_up == 0; stats = node->stats())
    std::this_thread::sleep_for(10ms);
  list_workers(system, node->find_reader("a", "jobs"));
}

int main() {
  rc::config config_a;
  rc::config config_b;
  caf::actor_system a{config_a};
  caf::actor_system b{config_b};
  const rc::tracker_options options{.name = "jobs", .pool_size = 4};
  const auto node_a = a.spawn<rc::node_impl>(rc::cluster_options{.node_name = "a"});
  const auto jobs_a = rc::find_tracker(a.spawn<rc::tracker_impl>(options, node_a));
  if (!jobs_a) return 1;
  const auto w1 = a.spawn(worker, *jobs_a, "w1");
  while (jobs_a->count("workers") == 0) std::this_thread::yield();

  const auto seed = rc::find_node(node_a)->listen();
  const auto port = a.middleman().publish(jobs_a->reader(), 0, "127.0.0.1");
  if (!port) return 1;
  plain_client(*port);
  node_client(seed);

  const auto node = b.spawn<rc::node_impl>(rc::cluster_options{.node_name = "b", .seeds = {seed}});
  const auto jobs = rc::find_tracker(b.spawn<rc::tracker_impl>(options, node));
  if (!jobs) return 1;
  b.spawn(use_service, *jobs);
  b.await_all_actors_done();
  b.spawn(submit, *jobs, "job-17");
  b.await_all_actors_done();
  b.spawn(ask_worker, *jobs);
  b.await_all_actors_done();

  const auto result = jobs->ask<std::string>("workers", "w1", caf::make_message("report"));
  fmt::print("{}\n", result ? *result : rc::render(result.error()));

  const auto now = jobs->now();
  const auto old_session = a.spawn(claimant, *jobs_a, now - std::chrono::minutes{1});
  const auto new_session = b.spawn(claimant, *jobs, now);
  caf::scoped_actor{a}->wait_for(old_session);
  caf::anon_send_exit(new_session, caf::exit_reason::user_shutdown);

  const auto all = jobs->ask_all<std::string>("workers", caf::make_message("cleanup"));
  if (!all) return 1;
  for (const auto& [key, reply] : *all)
    fmt::print("{}: {}\n", key, reply ? *reply : rc::render(reply.error()));
  retire(w1);
  return jobs->count(workers.topic()) == 0 ? 0 : 1;
}
