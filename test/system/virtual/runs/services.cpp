// Workers of a typed service reply later, hang, and retire in deploys. The callers and the workers
// keep the records: each request gets one result, no job runs twice, a retired worker has lost
// none, and one node's jobs for an ID neither overlap nor overtake each other.
#include "cluster/runtime/caf_actors.hpp"
#include "test/system/virtual/runs/run.hpp"

namespace runs {
namespace {

class services : public workload {
public:
  using workload::workload;

  void started(process& home) override {
    hire(home, false);
    if (!run_.is_calm() && random_.chance(0.3)) hire(home, true);
  }
  void begins_to_drain(process& home) override {
    for (auto& one : workers_)
      if (one.home == &home) retire(one);
  }

  void act(process& home) override {
    for (auto count = 1 + random_.below(12); count != 0; --count) {
      random_.chance(0.4) ? submit_for(home, std::to_string(random_.below(3)))
                          : submit(home, any_handle(home));
      if (random_.chance(0.2)) run_.net().advance(random_.pick({0ms, 1ms, 20ms}));
      if (random_.chance(0.15)) replace_worker();
    }
  }

  void check_at_rest() override {
    for (const auto& one : jobs_) {
      run_.require(one.results == 1 || one.from->has_ended, "a job of a service has no result");
      run_.require(one.failure != errc::not_delivered || one.worker == nullptr,
                   "an undelivered job of a service has run");
    }
    // After outcome_unknown, a job may still run at any time.
    for (const auto& [earlier, what] : disorder_)
      run_.require(earlier->results == 0 || earlier->failure != errc::none, what);
    for (const auto& one : workers_)
      run_.require(!one.retires || one.has_retired || one.home->has_ended, "retire has not ended");
    for (auto& one : workers_)
      if (one.hangs) retire(one);
    run_.net().advance(limit + 5s);
    const auto id = std::to_string(random_.below(1000));
    std::set<const worker*> owners;
    for (auto* const home : run_.live()) {
      const auto& sent = submit(*home, pool_.sticky(home->lobby, id));
      run_.await([&] { return sent.results != 0; }, 1s, "a job of a service is slow");
      run_.require(sent.failure == errc::none, "at rest, a job of a service has failed");
      owners.insert(sent.worker);
    }
    run_.require(owners.size() == 1, "at rest, the nodes choose different workers for an ID");
  }

private:
  /// A job is a number, and its reply is the worker's key.
  using job_actor = compat::typed_actor<caf::result<std::string>(std::uint64_t)>;
  using worker_actor = compat::extended<job_actor, caf::result<void>(caf::tick_atom),
                                        caf::result<void>(caf::close_atom)>;
  static constexpr millis limit = 10s;

  struct worker {
    process* home;
    std::string key;
    bool hangs;
    worker_actor handle{};
    bool retires = false;
    bool has_retired = false;
  };
  struct job {
    const process* from;
    millis sent_at;
    const services::worker* worker = nullptr;
    int results = 0;
    errc failure = errc::none;
    bool is_done = false;
    const std::vector<const job*>* lane =
        nullptr; ///< Its node's jobs for its ID, as they were sent.
  };
  struct open_job {
    job* what;
    caf::typed_response_promise<std::string> promise;
  };

  worker_actor::behavior_type serve(worker_actor::pointer self, worker& me, millis job_time) {
    const own_presence listing{self, me.home->lobby};
    listing.set(pool_.topic_for(self), me.key);
    const auto open = std::make_shared<std::deque<open_job>>();
    const auto retired = [this, self, open, &me] {
      me.has_retired = true;
      // An ask also ends at its limit, and when its shard restarts or stops.
      for (const auto& one : *open)
        run_.require(me.home->killed_actors != 0 || me.home->has_ended
                         || run_.net().now() >= one.what->sent_at + limit / 2,
                     "a worker has retired before it has replied");
      if (!me.hangs) self->quit();
    };
    return {[=, this, &me](std::uint64_t number) -> caf::result<std::string> {
              auto& got = jobs_.at(number);
              run_.require(std::exchange(got.worker, &me) == nullptr, "a job has run twice");
              note_order(got);
              run_.require(!me.has_retired, "a worker has got a job after it has retired");
              listing.set(pool_.topic(), me.key, {{"job", static_cast<std::int64_t>(number)}});
              if (!me.hangs)
                compat::delayed_send(self, worker_actor{self}, job_time, caf::tick_atom_v);
              open->push_back({&got, self->make_response_promise<std::string>()});
              return open->back().promise;
            },
            [open, &me](caf::tick_atom) {
              open->front().what->is_done = true;
              open->front().promise.deliver(me.key);
              open->pop_front();
            },
            [=](caf::close_atom) { listing.retire(retired); }};
  }

  /// A worker has just got that job.
  void note_order(const job& got) {
    if (got.lane == nullptr) return;
    bool is_earlier = true;
    for (const auto* const other : *got.lane) {
      if (other == &got) is_earlier = false;
      if (other == &got || other->worker == nullptr) continue;
      if (!is_earlier)
        disorder_.emplace_back(&got, "a job of an ID has overtaken an earlier one");
      else if (!other->is_done && other->worker != got.worker)
        disorder_.emplace_back(other, "two workers have had jobs of one ID at once");
    }
  }

  void hire(process& home, bool hangs, std::string key = {}) {
    if (key.empty()) key = "w" + std::to_string(workers_.size());
    auto& me = workers_.emplace_back(worker{&home, std::move(key), hangs});
    const auto job_time = random_.pick({0ms, 5ms, 100ms});
    me.handle = home.system.spawn(
        [this, &me, job_time](worker_actor::pointer self) { return serve(self, me, job_time); });
  }

  static void retire(worker& one) {
    if (one.home->has_ended || std::exchange(one.retires, true)) return;
    compat::anon_send(one.handle, caf::close_atom_v);
  }

  /// The first worker of each process stays, so that a calm run always has one.
  void replace_worker() {
    auto& old = workers_[random_.below(workers_.size())];
    auto& home = *old.home;
    if (home.has_ended || home.is_paused || home.is_draining) return;
    if (&*std::ranges::find(workers_, &home, &worker::home) != &old) retire(old);
    auto& other = *workers_[random_.below(workers_.size())].home;
    const bool moves = !other.has_ended && !other.is_paused && !other.is_draining;
    hire(moves ? other : home, false, random_.chance(0.5) ? old.key : "");
  }

  job_actor any_handle(const process& home) {
    if (random_.chance(0.5)) return pool_.any(home.lobby);
    return pool_.by_key(home.lobby, workers_[random_.below(workers_.size())].key);
  }

  const job& submit_for(process& home, const std::string& id) {
    return submit(home, pool_.sticky(home.lobby, id), &lanes_[{&home, id}]);
  }

  const job& submit(process& home, const job_actor& to, std::vector<const job*>* lane = nullptr) {
    const std::uint64_t number = jobs_.size();
    auto& sent = jobs_.emplace_back(job{&home, run_.net().now()});
    const auto replied = [this, &sent](const std::string& key) {
      ++sent.results;
      run_.require(sent.worker != nullptr && sent.worker->key == key, "a job has a wrong reply");
    };
    const auto failed = [this, &sent](const caf::error& why) {
      ++sent.results;
      sent.failure = code_of(why);
      run_.require(sent.failure != errc::none, "a job has an error of CAF: " + render(why));
      // A key that has retired or is still joining cannot be reached, but nothing is lost.
      run_.require(!run_.is_calm() || sent.failure == errc::not_delivered,
                   "a job of a service is lost: " + render(why));
    };
    home.system.spawn([=, &sent](caf::event_based_actor* self) {
      if (lane != nullptr) lane->push_back(&sent);
      sent.lane = lane;
      send_request(self, to, number, caf::infinite).then(replied, failed);
    });
    return sent;
  }

  const service<job_actor> pool_{"service", limit};
  std::deque<worker> workers_;
  std::deque<job> jobs_;
  std::map<std::pair<const process*, std::string>, std::vector<const job*>> lanes_;
  /// Each is a failure if its job succeeds.
  std::vector<std::pair<const job*, const char*>> disorder_;
};

const bool has_services = add_workload<services>("services");

} // namespace
} // namespace runs
