// A pool of workers that list themselves, are followed and asked, and end with their tracker.
#include "../../0.1.0/library/check.hpp"

#include <caf/all.hpp>

#include <csignal>
#include <future>
#include <rollcall/service.hpp>
#include <set>
#include <unistd.h>

using namespace rollcall;
using namespace std::chrono_literals;

namespace {

struct counts {
  std::atomic<int> diffs{0};
  std::atomic<int> online{0};
  std::atomic<int> replaced{0};
  std::atomic<errc> error{errc::none};
};

caf::behavior worker(caf::event_based_actor* self, const tracker& jobs, const std::string& name,
                     counts* seen) {
  const own_presence me{self, jobs, [seen](const caf::error& why) { seen->error = code_of(why); }};
  me.set("workers", name);
  return {[me, name](const std::string& job) {
            if (job == "rest") me.set("workers", name, {{"resting", 1}});
            if (job == "err") me.set("", name);
            if (job == "lead") me.claim("leaders", "one", {{"name", name}});
            if (job == "leave") me.untrack();
            return name;
          },
          [seen](const replaced_msg& /*lost*/) { ++seen->replaced; }};
}

#if CAF_MAJOR_VERSION == 0
using watcher_actor = caf::typed_actor<caf::reacts_to<diff_msg>>;
#else
using watcher_actor = caf::typed_actor<caf::result<void>(diff_msg)>;
#endif

watcher_actor::behavior_type watcher(watcher_actor::pointer self, const tracker_actor& jobs,
                                     counts* seen) {
  own_presence{self, jobs}.set("watchers", "one");
  const subscription feed = follow(self, jobs, on_topic("workers"));
  return {[feed, seen](const diff_msg& diff) {
    CHECK(diff.id == feed.id());
    for (const auto& topic : *diff.changes) {
      for (const auto& one : topic.leaves) seen->online -= one.last ? 1 : 0;
      for (const auto& one : topic.joins) seen->online += one.first ? 1 : 0;
    }
    ++seen->diffs;
  }};
}

void ask_ada_and_bob(caf::actor_system& system, const tracker& jobs) {
  const auto job = caf::make_message(std::string{"job"});
  std::multiset<std::string> names;
  for (int i = 0; i < 4; ++i) names.insert(must(jobs.ask_any<std::string>("workers", job)));
  CHECK(names.count("ada") == 2 && names.count("bob") == 2);
  CHECK(refused(jobs.ask_any<std::string>("nobody", job), errc::not_delivered));
  CHECK(must(must(jobs.ask_all<std::string>("workers", job)).at("bob")) == "bob");
  CHECK(must(jobs.ask_all<std::string>("nobody", job)).empty());

  const caf::scoped_actor self{system};
  const auto failed = [](const caf::error& why) { CHECK(!why); };
  send_request(self, jobs, ask_any_msg{.topic = "workers", .content = job, .timeout_ms = 600'000})
      .receive([&](const ask_reply& one) { CHECK(names.contains(must(one.get<std::string>()))); },
               failed);
  send_request(self, jobs, ask_all_msg{.topic = "workers", .content = job, .timeout_ms = 600'000})
      .receive(
          [](const ask_all_reply& all) {
            CHECK(all.replies.size() == 2 && must(all.get<std::string>().at("ada")) == "ada");
          },
          failed);
}

void wait_for(int signal, const tracker& jobs) {
  CHECK(std::signal(signal, [](int /*signal*/) {}) != SIG_ERR); // The wait may not have begun.
  auto result = std::async(std::launch::async, [&] { return wait_for_shutdown_signal(jobs); });
  while (result.wait_for(10ms) != std::future_status::ready) ::kill(::getpid(), signal);
  CHECK(result.get());
}

} // namespace

int main() {
  counts seen;
  config cfg;
  caf::actor_system system{cfg};
  const auto jobs = must(start_tracker(system, {}, {.name = "jobs"})).with_timeout(patience);
  const auto tell = [&](const char* topic, const char* key, const std::string& job) {
    return must(jobs.ask<std::string>(topic, key, caf::make_message(job)));
  };
  const auto ada = system.spawn(worker, jobs, "ada", &seen);
  until("ada is listed", [&] { return jobs.count("workers") == 1; });
  const auto follower = system.spawn(watcher, jobs.as_actor(), &seen);
  until("the first diff", [&] { return seen.diffs == 1; });
  CHECK(seen.online == 1);
  const auto bob = system.spawn(worker, jobs, "bob", &seen);
  until("bob is online", [&] { return seen.online == 2; });
  ask_ada_and_bob(system, jobs);

  tell("workers", "ada", "rest");
  until("an update", [&] { return seen.diffs == 3; });
  CHECK(jobs.list("workers").to_vector().at(0).meta.view()["resting"].as_int() == 1);
  tell("workers", "ada", "err");
  until("an error", [&] { return seen.error == errc::bad_topic; });
  tell("workers", "ada", "lead");
  until("ada has moved", [&] { return seen.online == 1; });
  tell("workers", "bob", "lead");
  until("ada is replaced", [&] { return seen.replaced == 1; });
  CHECK(tell("leaders", "one", "leave") == "bob");
  until("bob has left", [&] { return jobs.count("leaders") == 0; });

  wait_for(SIGTERM, jobs);
  wait_for(SIGINT, jobs);
  must(jobs.stop());
  CHECK(refused(wait_for_shutdown_signal(jobs), errc::shutting_down));
  caf::scoped_actor { system } -> wait_for(ada, bob, follower);
  return failures;
}
