// Two services share a tracker of their own. One hangs, fails, is flooded, and misuses the senders
// of its jobs. The other is healthy, and is also called through a front actor of another node. No
// request to the healthy one may fail because of its neighbor, and at rest nothing may be left of
// either one's requests.
#include "cluster/gossip/asks.hpp"
#include "cluster/runtime/caf_actors.hpp"
#include "test/system/virtual/runs/run.hpp"

namespace runs {
namespace {

class neighbors : public workload {
public:
  using workload::workload;

  void started(process& home) override {
    auto& fresh = offices_[&home];
    fresh.desk = *find_tracker(
        home.system.spawn<tracker_impl>(tracker_options{.name = "office"}, home.node.as_actor()));
    const auto hire = [&](const std::string& topic, const std::string& key, auto serve) {
      fresh.actors.push_back(home.system.spawn([serve](caf::event_based_actor* self) {
        return caf::behavior{[self, serve](std::uint64_t x) mutable { return serve(self, x); }};
      }));
      run_.succeeds(fresh.desk.track(fresh.actors.back(), topic, key));
    };
    hire("healthy", home.name, [](auto* /*self*/, std::uint64_t x) { return x; });
    hire("front", home.name, [this, &home](caf::event_based_actor* self, std::uint64_t x) {
      return compat::delegate(self, handle(healthy_, home), x);
    });
    for (int i = 0; i < (floods_ ? 32 : 2); ++i) hire("broken", std::to_string(i), broken_worker{});
  }

  void act(process& home) override {
    disturb(home, random_.pick({1U, 4U, 30U}));
    call(home, own_worker(home), /*is_local=*/true);
    call(home, handle(healthy_, home));
    call_front(home);
  }

  void check_at_rest() override {
    const auto nodes = run_.live();
    const auto memory_at_rest = [&] {
      run_.net().advance(limit + 2s);
      std::vector<std::uint64_t> bytes;
      for (const auto* const home : nodes)
        if (const auto stats = offices_.at(home).desk.stats(); run_.succeeds(stats))
          bytes.push_back(stats->memory_bytes);
      return bytes;
    };
    for (auto* const home : nodes) // The first request makes the index of a topic.
      for (const auto* const pool : {&healthy_, &broken_})
        compat::anon_send(pool->any(offices_.at(home).desk), std::uint64_t{0});
    const auto before = memory_at_rest();
    is_at_rest_ = true;
    if (floods_) flood(*nodes.front());
    for (auto* const home : nodes) act(*home);
    run_.require(memory_at_rest() == before, "the memory of requests outlasts them");
    for (const auto& [home, address] : handles_)
      run_.require(home->has_ended || !caf::actor_cast<caf::strong_actor_ptr>(address),
                   "the handle of a service outlasts its requests, as in CAF's registry");
  }

private:
  using job_actor = compat::typed_actor<caf::result<std::uint64_t>(std::uint64_t)>;
  static constexpr millis limit = 5s;

  /// A job says what to do with it.
  struct broken_worker {
    enum deed : std::uint8_t { hang, fail, link_and_fail, send_exit, deeds };

    caf::result<std::uint64_t> operator()(caf::event_based_actor* self, std::uint64_t job) {
      const auto sender = caf::actor_cast<caf::actor>(self->current_sender());
      if (job == hang) {
        unanswered.push_back(self->make_response_promise());
        return caf::delegated<std::uint64_t>{};
      }
      if (job == send_exit) caf::anon_send_exit(sender, caf::exit_reason::user_shutdown);
      if (job == link_and_fail)
        self->spawn([sender](caf::event_based_actor* helper) {
          helper->link_to(sender);
          helper->quit(caf::sec::runtime_error);
        });
      return caf::make_error(caf::sec::runtime_error);
    }
    std::deque<caf::response_promise> unanswered;
  };
  struct office {
    tracker desk;
    std::vector<caf::actor> actors;
  };

  job_actor watched(const process& home, job_actor made) {
    handles_.emplace_back(&home, made.address());
    return made;
  }
  job_actor handle(const service<job_actor>& pool, const process& home) {
    const auto& desk = offices_.at(&home).desk;
    return watched(home, random_.chance(0.5)
                             ? pool.any(desk)
                             : pool.sticky(desk, std::to_string(random_.below(1000))));
  }
  job_actor own_worker(const process& home) {
    return watched(home, healthy_.by_key(offices_.at(&home).desk, home.name));
  }

  void disturb(const process& home, std::uint64_t jobs) {
    for (; jobs != 0; --jobs)
      compat::anon_send(handle(broken_, home), random_.below(broken_worker::deeds));
  }
  void flood(const process& home) {
    const auto to = watched(home, broken_.any(offices_.at(&home).desk));
    for (std::size_t i = 1; i <= cluster::asks::max_open; ++i) {
      compat::anon_send(to, std::uint64_t{broken_worker::hang});
      if (i % 1024 == 0) run_.net().advance(0ms);
    }
  }

  /// A local request depends on no link, but its node may be paused beyond the limit.
  std::function<void(const caf::error&)> failure(const process& home, bool is_local) {
    const bool must_succeed = is_at_rest_ || run_.is_calm();
    return [=, this, &home, sent = run_.net().now()](const caf::error& why) {
      const bool is_excused = !is_local || home.has_ended || home.resumed_at >= sent;
      run_.require(!must_succeed && is_excused,
                   "a request to a healthy service has failed: " + render(why));
    };
  }
  void call(const process& home, const job_actor& to, bool is_local = false) {
    home.system.spawn([to, failed = failure(home, is_local)](caf::event_based_actor* self) {
      send_request(self, to, std::uint64_t{0}, caf::infinite).then([](std::uint64_t) {}, failed);
    });
  }
  void call_front(const process& home) {
    const auto& desk = offices_.at(&home).desk;
    std::vector<pid> fronts;
    for (const auto one : desk.list("front")) fronts.push_back(one.who());
    home.system.spawn([=, failed = failure(home, false)](caf::event_based_actor* self) {
      const auto call_each = [=](const resolve_reply& found) {
        for (const auto& one : found.actors)
          if (one.handle)
            send_request(self, caf::actor_cast<job_actor>(one.handle), std::uint64_t{0}, limit)
                .then([](std::uint64_t) {}, failed);
      };
      send_request(self, desk, resolve_msg{fronts}).then(call_each, failed);
    });
  }

  const service<job_actor> healthy_{"healthy", limit};
  const service<job_actor> broken_{"broken", limit};
  const bool floods_ = random_.chance(0.003); ///< A flood takes as long as a hundred runs.
  bool is_at_rest_ = false;
  std::map<const process*, office> offices_;
  std::vector<std::pair<const process*, caf::actor_addr>> handles_;
};

const bool has_neighbors = add_workload<neighbors>("neighbors");

} // namespace
} // namespace runs
