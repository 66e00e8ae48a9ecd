// The typed service of docs/cpp/keys.md. Two nodes have a worker each. One of them sends jobs to
// any worker, to a chosen one, and to that of a customer. Then a worker retires.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <rollcall/rollcall.hpp>
#include <string>
#include <thread>

namespace rc = rollcall;
using namespace std::chrono_literals;

struct job {
  std::string name;
};

CAF_BEGIN_TYPE_ID_BLOCK(jobs, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(jobs, (job))
CAF_END_TYPE_ID_BLOCK(jobs)

#if CAF_MAJOR_VERSION >= 1
template <class Inspector>
bool inspect(Inspector& f, job& x) {
  return f.object(x).fields(f.field("name", x.name));
}

struct worker_trait {
  using signatures =
      caf::type_list<caf::result<std::string>(job), caf::result<void>(caf::close_atom)>;
};
using worker_actor = caf::typed_actor<worker_trait>;
#else
template <class Inspector>
auto inspect(Inspector& f, job& x) {
  return f(caf::meta::type_name("job"), x.name);
}

using worker_actor =
    caf::typed_actor<caf::replies_to<job>::with<std::string>, caf::reacts_to<caf::close_atom>>;
#endif

inline const rc::service<worker_actor> workers{"workers"};

worker_actor::behavior_type worker(worker_actor::pointer self, const rc::tracker& lobby,
                                   const std::string& name) {
  const rc::own_presence me{self, lobby};
  me.set(workers.topic_for(self), name);
  return {[name](const job& x) { return name + " has done " + x.name; },
          [self, me](caf::close_atom) { me.retire([self] { self->quit(); }); }};
}

void submit(caf::event_based_actor* self, const rc::tracker& lobby) {
  const auto print = [](const std::string& result) { fmt::print("{}\n", result); };
  const auto report = [](const caf::error& why) { fmt::print("{}\n", rc::render(why)); };
#if CAF_MAJOR_VERSION >= 1
  self->mail(job{"the report"}).request(workers.any(lobby), 30s).then(print, report);
  self->mail(job{"the backup"}).request(workers.by_key(lobby, "w1"), 30s).then(print, report);
  self->mail(job{"ada's bill"}).request(workers.sticky(lobby, "ada"), 30s).then(print, report);
#else
  self->request(workers.any(lobby), 30s, job{"the report"}).then(print, report);
  self->request(workers.by_key(lobby, "w1"), 30s, job{"the backup"}).then(print, report);
  self->request(workers.sticky(lobby, "ada"), 30s, job{"ada's bill"}).then(print, report);
#endif
}

void retire(const worker_actor& one) {
  const caf::scoped_actor self{one->home_system()};
  rc::send_request(self, one, caf::close_atom_v).receive([] {}, [](const caf::error&) {});
  self->wait_for(one);
}

struct config : rc::config {
  config() {
#if CAF_MAJOR_VERSION >= 1
    caf::init_global_meta_objects<caf::id_block::jobs>();
#else
    add_message_types<caf::id_block::jobs>();
#endif
  }
};

int main() {
  config config_a;
  config config_b;
  caf::actor_system a{config_a};
  caf::actor_system b{config_b};
  const auto node_a = a.spawn<rc::node_impl>(rc::cluster_options{.node_name = "a"});
  const auto seed = rc::find_node(node_a)->listen();
  const auto node_b =
      b.spawn<rc::node_impl>(rc::cluster_options{.node_name = "b", .seeds = {seed}});
  const auto on_a = rc::find_tracker(a.spawn<rc::tracker_impl>(rc::tracker_options{}, node_a));
  const auto on_b = rc::find_tracker(b.spawn<rc::tracker_impl>(rc::tracker_options{}, node_b));
  if (!on_a || !on_b) return 1;

  const auto w1 = a.spawn(worker, *on_a, "w1");
  const auto w2 = b.spawn(worker, *on_b, "w2");
  while (on_b->count(workers.topic()) != 2) std::this_thread::sleep_for(1ms);
  const caf::scoped_actor self{b};
  self->wait_for(b.spawn(submit, *on_b));

  retire(w1);
  fmt::print("b lists {} worker\n", on_b->count(workers.topic()));
  retire(w2);
}
