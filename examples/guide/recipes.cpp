// A client waits until its tracker is ready, picks one worker on another node, and gets an answer.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <cstdlib>
#include <rollcall/rollcall.hpp>
#include <string>

using namespace rollcall;

namespace {

void failed(const caf::error& why) {
  fmt::print(stderr, "{}\n", render(why));
  std::_Exit(EXIT_FAILURE);
}

caf::behavior worker() {
  return {[](const std::string& job) { return job + " is done"; }};
}

/// Pauses first, because a worker without a link also stays listed for a while.
void submit_later(caf::event_based_actor* self) {
#if CAF_MAJOR_VERSION >= 1
  self->mail(caf::tick_atom_v).delay(millis{25}).send(self);
#else
  self->delayed_send(self, millis{25}, caf::tick_atom_v);
#endif
}

void submit(caf::event_based_actor* self, const tracker_actor& jobs, const std::string& job) {
  const auto pick = [=](const presences_reply& workers) {
    const auto& all = workers.presences;
    if (all.empty()) return failed(make_error(errc::nopresence, "there is no worker"));
    const auto& chosen = all[std::hash<std::string>{}(job) % all.size()];
    send_request(self, jobs, ask_msg{"workers", chosen.key, caf::make_message(job)})
        .then(
            [=](const ask_reply& reply) {
              if (const auto answer = reply.get<std::string>()) fmt::print("{}\n", *answer);
              self->quit();
            },
            [=](const caf::error& why) {
              code_of(why) == errc::not_delivered ? submit_later(self) : failed(why);
            });
  };
  send_request(self, jobs, list_msg{"workers"}).then(pick, failed);
}

void submit_when_ready(caf::event_based_actor* self, const tracker_actor& jobs,
                       const std::string& job) {
  send_request(self, jobs, ready_msg{}, caf::infinite)
      .then([=] { submit(self, jobs, job); }, failed);
}

caf::behavior client(caf::event_based_actor* self, const tracker_actor& jobs) {
  const std::string job = "job-17";
  submit_when_ready(self, jobs, job);
  return {[=](caf::tick_atom) { submit(self, jobs, job); }};
}

} // namespace

int main() {
  config config_a;
  config config_b;
  caf::actor_system a{config_a};
  caf::actor_system b{config_b};
  const tracker_options options{.name = "jobs", .pool_size = 4};
  const auto node_a = a.spawn<node_impl>(cluster_options{.node_name = "a"});
  const auto jobs_a = a.spawn<tracker_impl>(options, node_a);
  const auto w1 = a.spawn(worker);
  if (const auto done = find_tracker(jobs_a)->track(w1, "workers", "w1"); !done)
    failed(done.error());

  const auto seed = find_node(node_a)->listen();
  const auto node = b.spawn<node_impl>(cluster_options{.node_name = "b", .seeds = {seed}});
  const auto jobs = b.spawn<tracker_impl>(options, node);
  const auto asker = b.spawn(client, jobs);
  b.await_all_actors_done();
}
