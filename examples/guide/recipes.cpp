// Sends a job to one worker and then to all of them, and takes a worker out of service.
#include "../retrying_actor.hpp"

#include <fmt/format.h>

#include <map>
#include <rollcall/rollcall.hpp>
#include <set>
#include <string>

using namespace rollcall;

caf::behavior worker() {
  return {[](const std::string& job) { return job + " is done"; }};
}

/// Gets one job done. If that fails, the error is its exit reason.
struct job_client : retrying_actor {
  job_client(caf::actor_config& cfg, tracker workers, std::string what)
      : retrying_actor(cfg), jobs(std::move(workers)), job(std::move(what)) {}

  caf::behavior make_behavior() override {
    send_request(this, jobs, ready_msg{}, caf::infinite).then([this] { submit(); });
    return {[this](caf::tick_atom) { submit(); }};
  }
  void submit() {
    const auto all = jobs.list("workers").to_vector();
    if (all.empty()) return retry(make_error(errc::not_delivered, "there is no worker"));
    const auto& chosen = all[(std::hash<std::string>{}(job) + failures) % all.size()];
    send_request(this, jobs, ask_msg{"workers", chosen.key, caf::make_message(job)})
        .then(
            [this](const ask_reply& reply) {
              if (const auto answer = reply.get<std::string>()) fmt::print("{}\n", *answer);
              quit();
            },
            [this](const caf::error& why) {
              code_of(why) == errc::not_delivered ? retry(why) : quit(why);
            });
  }

  tracker jobs;
  std::string job;
};

expected<sync_reply> retire(const tracker& jobs, const caf::actor& worker) {
  if (const auto done = jobs.untrack(worker); !done) return done.error();
  const caf::scoped_actor self{worker->home_system()};
  self->send_exit(worker, caf::exit_reason::user_shutdown); // It follows the jobs in the mailbox.
  self->wait_for(worker);
  return jobs.sync();
}

using replies = std::map<std::string, expected<ask_reply>>;

void ask_all(caf::event_based_actor* self, const tracker& members, const std::string& topic,
             const caf::message& request, const std::function<void(const replies&)>& done) {
  std::set<std::string> keys;
  for (const auto p : members.list(topic)) keys.emplace(p.key());
  if (keys.empty()) return done({});
  const auto all = std::make_shared<replies>();
  for (const auto& key : keys) {
    const auto add = [all, key, done, count = keys.size()](expected<ask_reply> result) {
      all->emplace(key, std::move(result));
      if (all->size() == count) done(*all);
    };
    send_request(self, members, ask_msg{topic, key, request})
        .then([add](const ask_reply& reply) { add(reply); },
              [add](const caf::error& why) { add(why); });
  }
}

int main() {
  config config_a;
  config config_b;
  caf::actor_system a{config_a};
  caf::actor_system b{config_b};
  const tracker_options options{.name = "jobs", .pool_size = 4};
  const auto node_a = a.spawn<node_impl>(cluster_options{.node_name = "a"});
  const auto jobs_a = find_tracker(a.spawn<tracker_impl>(options, node_a));
  const auto w1 = a.spawn(worker);
  if (!jobs_a || !jobs_a->track(w1, "workers", "w1")) return 1;

  const auto seed = find_node(node_a)->listen();
  const auto node = b.spawn<node_impl>(cluster_options{.node_name = "b", .seeds = {seed}});
  const auto jobs = b.spawn<tracker_impl>(options, node);
  const auto jobs_b = find_tracker(jobs);
  if (!jobs_b) return 1;
  const auto client = b.spawn<job_client>(*jobs_b, "job-17");
  b.await_all_actors_done();

  b.spawn([&](caf::event_based_actor* self) {
    const auto print = [](const replies& all) {
      for (const auto& [key, reply] : all)
        fmt::print("{}: {}\n", key, reply ? "has replied" : render(reply.error()));
    };
    ask_all(self, *jobs_b, "workers", caf::make_message(std::string{"cleanup"}), print);
  });
  b.await_all_actors_done();
  return retire(*jobs_a, w1) ? 0 : 1;
}
