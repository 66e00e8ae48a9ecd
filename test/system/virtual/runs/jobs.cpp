// Each node has a worker that claims the node's name. Jobs go to any worker, or to all of them.
#include "rollcall/service.hpp"
#include "test/system/virtual/runs/run.hpp"

namespace runs {
namespace {

class jobs : public workload {
public:
  using workload::workload;

  void started(process& home) override {
    const auto work = [this, &home](caf::event_based_actor* self) -> caf::behavior {
      const own_presence me{self, home.lobby};
      me.claim("workers", home.name);
      return {[this, &home](std::uint64_t number) {
                run_.require(jobs_.at(number).workers.insert(home.name).second,
                             "a worker has got a job twice");
                return home.name;
              },
              [](const replaced_msg&) {}};
    };
    workers_.push_back(home.system.spawn(work));
  }

  void act(process& home) override { submit(home, random_.chance(0.3)); }

  void check_at_rest() override {
    for (const auto& one : jobs_) {
      run_.require(one.has_result || one.from->has_ended, "a job has got no response");
      run_.require(one.is_for_all || one.workers.size() <= 1, "two workers have got one job");
      run_.require(!one.is_undelivered || one.workers.empty(), "an undelivered job has run");
      for (const auto& key : one.missed)
        run_.require(!one.workers.contains(key), "an undelivered job has run at " + key);
    }
    const auto nodes = run_.live();
    for (auto* const home : nodes) {
      const auto workers_of = [&](bool is_for_all) {
        const auto& sent = submit(*home, is_for_all);
        run_.await([&] { return sent.has_result; }, 1s, "a job is slow");
        return sent.workers;
      };
      // A worker that has failed gets its turns again after at most 32 rounds.
      std::set<std::string> in_turn;
      for (std::size_t i = 0; i < 34 * (nodes.size() + 1) && in_turn.size() < nodes.size(); ++i)
        in_turn.merge(workers_of(false));
      in_turn.clear();
      for (std::size_t i = 0; i < nodes.size(); ++i) in_turn.merge(workers_of(false));
      run_.require(in_turn.size() == nodes.size(), "at rest, the workers do not take turns");
      run_.require(workers_of(true) == in_turn, "at rest, ask_all has missed a worker");
    }
  }

private:
  struct job {
    const process* from;
    bool is_for_all;
    std::set<std::string> workers{}; ///< They have got it.
    std::set<std::string> missed{};  ///< `ask_all` has reported not_delivered for them.
    bool has_result = false;
    bool is_undelivered = false;
  };

  const job& submit(process& home, bool is_for_all) {
    const auto content = caf::make_message(std::uint64_t{jobs_.size()});
    auto& sent = jobs_.emplace_back(job{&home, is_for_all});
    const auto failed = [this, &sent](const caf::error& why) {
      run_.require(!run_.is_calm(), "a job has failed: " + render(why));
      sent.has_result = true;
      sent.is_undelivered = code_of(why) == errc::not_delivered;
    };
    const auto one_replied = [this, &sent](const ask_reply& reply) {
      sent.has_result = true;
      run_.require(sent.workers.contains(*reply.get<std::string>()), "a job has a wrong reply");
    };
    const auto all_replied = [this, &sent](const ask_all_reply& all) {
      sent.has_result = true;
      for (const auto& [key, reply] : all.get<std::string>()) {
        run_.require(reply ? *reply == key : !run_.is_calm(), "a wrong result for " + key);
        if (!reply && code_of(reply.error()) == errc::not_delivered) sent.missed.insert(key);
      }
    };
    home.system.spawn([=, lobby = home.lobby](caf::event_based_actor* self) {
      if (is_for_all)
        send_request(self, lobby, ask_all_msg{"workers", content}, caf::infinite)
            .then(all_replied, failed);
      else
        send_request(self, lobby, ask_any_msg{"workers", content}, caf::infinite)
            .then(one_replied, failed);
    });
    return sent;
  }

  std::vector<caf::actor> workers_;
  std::deque<job> jobs_;
};

const bool has_jobs = add_workload<jobs>("jobs");

} // namespace
} // namespace runs
