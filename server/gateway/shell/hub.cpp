#include "gateway/shell/hub.hpp"

#include "gateway/basics/token_bucket.hpp"
#include "gateway/net/loop_timer.hpp"
#include "host/host.hpp"

#include <boost/asio/post.hpp>

#include <chrono>
#include <deque>
#include <map>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

namespace rollcall::gateway {

namespace {

tracker_answer failed(const caf::error& why) {
  const auto code = code_of(why);
  return {{}, code == errc::none ? "internal" : to_string(code), code};
}

/// CAF keeps the open requests of an actor in a flat container, so each one costs in proportion to
/// their number. Further commands wait in the hub.
constexpr std::size_t max_open_requests = 256;

/// Waking a shard costs more than an update. So above this rate of updates, the actor runs at these
/// intervals. Listeners wait longer for their window anyway. It does not wait while a large batch
/// is ready or at the tracker, or the limit on updates in flight would become a limit on their
/// rate.
constexpr double batching_update_rate = 1000;
constexpr std::chrono::milliseconds update_batch_interval{5};
constexpr std::size_t full_update_batch = max_open_requests / 2;

} // namespace

/// Shared by the hub and its actor, which ends after the hub. Executes the actor in the thread of
/// the event loop; when that has ended, the application's scheduler does.
struct hub::shared final : std::enable_shared_from_this<shared> {
  explicit shared(boost::asio::io_context& loop) : io(&loop) { batch_due.emplace(loop); }

  // -- any thread
  void execute(hosting::loop_actor* x) {
    {
      const std::lock_guard guard{mutex};
      if (io != nullptr) {
        waiting = x; // the actor never waits twice
        return boost::asio::post(*io, [self = shared_from_this()] { self->run_when_due(); });
      }
    }
    x->run_in_scheduler();
  }

  // -- gateway's thread; after the end of the event loop, that of the actor

  /// `x` runs after the actor, which would end if a callback threw.
  void deliver(std::function<void()> x) {
    if (!stopped) results.push_back(std::move(x));
  }

  void run_when_due() {
    const auto due = last_run + update_batch_interval;
    if (stopped || last_run >= batching_until
        || commands.size() + open_requests >= full_update_batch
        || due <= process_clock::now())
      return run();
    batch_due->expires_at(due);
    batch_due->async_wait([self = shared_from_this()](boost::system::error_code error) {
      if (!error) self->run();
    });
  }

  void run() {
    last_run = process_clock::now();
    hosting::loop_actor* x = nullptr;
    {
      const std::lock_guard guard{mutex};
      x = std::exchange(waiting, nullptr);
    }
    // Clients are served between two such parts of a long mailbox.
    constexpr std::size_t most_in_a_row = 512;
    if (x != nullptr) x->run_here(most_in_a_row);
    for (auto& one : std::exchange(results, {})) one();
  }

  void close() {
    stopped = true;
    commands.clear();
    results.clear();
    batch_due.reset();
    hosting::loop_actor* left = nullptr;
    {
      const std::lock_guard guard{mutex};
      io = nullptr;
      left = std::exchange(waiting, nullptr);
    }
    if (left != nullptr) left->run_in_scheduler();
  }

  std::mutex mutex; ///< guards `io` and `waiting`
  boost::asio::io_context* io;
  hosting::loop_actor* waiting = nullptr;

  std::deque<command> commands;
  std::size_t open_requests = 0;
  std::vector<std::function<void()>> results;
  std::optional<loop_timer> batch_due; ///< until `stopped`
  instant last_run{};
  instant batching_until{};
  token_bucket updates{batching_update_rate};
  bool stopped = false;
  events told;
  rollcall::tracker tracker;
};

/// The gateway itself keeps incomplete lists from its clients (`request_gate`).
class hub_actor : public hosting::loop_actor {
public:
  hub_actor(caf::actor_config& cfg, std::shared_ptr<hub::shared> home)
      : loop_actor(cfg), home_(std::move(home)) {}

  const char* name() const override { return "rollcall.gateway"; }

  caf::behavior make_behavior() override {
    return {
        [this](caf::unit_t) { run_commands(); },
        [this](state_msg& x) {
          const auto found = topics_.find(x.id);
          if (found == topics_.end()) return;
          home_->deliver(
              [home = home_, topic = found->second, id = x.id, all = std::move(x.presences)]() mutable {
                home->told.state(topic, id, std::move(all));
              });
        },
        [this](const diff_msg& x) {
          home_->deliver([home = home_, all = x.changes] { home->told.changed(*all); });
        },
    };
  }

  template <class Message, class Ok>
  void ask(std::string_view topic, Message x, Ok ok, hub::answer to) {
    ask(home_->tracker.shard_for(topic), std::move(x), std::move(ok), std::move(to));
  }

  template <class Message, class Ok>
  void ask(const lease& which, Message x, Ok ok, hub::answer to) {
    ask(home_->tracker.shard(which.shard), std::move(x), std::move(ok), std::move(to));
  }

  template <class Message, class Ok>
  void ask(const shard_actor& shard, Message x, Ok ok, hub::answer to) {
    if (!shard) {
      if (to) home_->deliver([to] { to({{}, to_string(errc::shutting_down), errc::shutting_down}); });
      return;
    }
    ++home_->open_requests;
    compat::request(this, shard, caf::infinite, std::move(x))
        .then(counted(std::move(ok), &Ok::operator()), [this, to = std::move(to)](caf::error& why) {
          if (to) home_->deliver([to, a = failed(why)] { to(a); });
          request_done();
        });
  }

  /// Without an answer, which would only wake this actor. An anonymous message could be held until
  /// the tracker is ready, and this actor's later requests would overtake it.
  template <class Message>
  void tell(std::string_view topic, Message x) {
    if (const auto shard = home_->tracker.shard_for(topic)) compat::send(this, shard, std::move(x));
  }

  const std::shared_ptr<hub::shared>& home() const { return home_; }
  std::map<std::uint64_t, std::string>& topics() { return topics_; }

private:
  void on_runnable() override { home_->execute(this); }

  /// Returns a handler of the same signature that also counts the request as done.
  template <class Ok, class... Reply>
  auto counted(Ok ok, void (Ok::*)(Reply...) const) {
    return [this, ok = std::move(ok)](Reply... reply) {
      ok(reply...);
      request_done();
    };
  }
  // In bursts, so that a shard is not woken for each command.
  void request_done() {
    if (--home_->open_requests <= max_open_requests / 2) run_commands();
  }
  void run_commands() {
    auto& all = home_->commands;
    while (!home_->stopped && !all.empty() && home_->open_requests < max_open_requests) {
      auto next = std::move(all.front());
      all.pop_front();
      next(this);
    }
  }

  const std::shared_ptr<hub::shared> home_;
  std::map<std::uint64_t, std::string> topics_; // by subscription
};

hub::hub(caf::actor_system& system, tracker t, boost::asio::io_context& io, events told)
    : system_(system), node_name_(t.node_name()), shared_(std::make_shared<shared>(io)) {
  shared_->told = std::move(told);
  shared_->tracker = std::move(t);
  // All actors of a gateway are hidden, so that it learns when the actor system begins to end.
  actor_ = system.spawn<hub_actor, caf::hidden>(shared_);
}

hub::~hub() { stop(); }

void hub::stop() {
  if (shared_->stopped) return;
  shared_->close();
  caf::anon_send_exit(actor_, caf::exit_reason::user_shutdown);
  actor_ = nullptr;
  while (!members_.empty()) end_member(members_.begin()->first);
}

std::size_t hub::waiting_operations() const noexcept { return shared_->commands.size(); }

bool hub::is_running() const noexcept { return !has_given_up_ && shared_->tracker.running(); }

presence_list hub::list(const std::string& topic) const { return shared_->tracker.list(topic); }

void hub::push(command x) {
  if (shared_->stopped) return;
  shared_->commands.push_back(std::move(x));
  // It runs after this turn of the event loop, so that a shard is woken once for all clients that
  // were read.
  if (shared_->commands.size() == 1) compat::anon_send(actor_, caf::unit);
}

member_id hub::add_member() {
  auto x = hosting::spawn_browser(system_);
  const auto id = x.id();
  members_.emplace(id, std::move(x));
  return id;
}

caf::actor hub::actor_of(member_id id) const {
  const auto found = members_.find(id);
  return found == members_.end() ? caf::actor{} : found->second;
}

void hub::end_member(member_id id) {
  if (const auto x = members_.extract(id))
    caf::anon_send_exit(x.mapped(), caf::exit_reason::user_shutdown);
}

template <class Reply, class Message>
void hub::change(member_id id, Message x, answer to) {
  push([who = actor_of(id), x = std::move(x),
        to = std::make_shared<const answer>(std::move(to))](hub_actor* self) mutable {
    x.who = who.address();
    const auto shard = self->home()->tracker.shard_for(x.topic);
    self->ask(
        shard, std::move(x),
        [to, self](const Reply& r) {
          self->home()->deliver([to, ref = r.ref] { (*to)({to_string(ref), {}}); });
        },
        [to](const tracker_answer& why) { (*to)(why); });
  });
}

void hub::track(member_id id, std::string topic, std::string key, meta data, answer to) {
  change<track_reply>(id, track_msg{{}, std::move(topic), std::move(key), std::move(data)},
                      std::move(to));
}

void hub::update(member_id id, std::string topic, std::string key, meta data, answer to) {
  if (const auto now = process_clock::now(); !shared_->updates.take(now))
    shared_->batching_until = now + 10 * update_batch_interval;
  change<update_reply>(id, update_msg{{}, std::move(topic), std::move(key), std::move(data)},
                       std::move(to));
}

void hub::untrack(member_id id, std::string topic, std::string key) {
  const auto who = actor_of(id);
  if (!who) return;
  push([who, topic = std::move(topic), key = std::move(key)](hub_actor* self) {
    self->tell(topic, untrack_msg{who.address(), topic, key});
  });
}

void hub::track_lease(std::string topic, std::string key, meta data, millis ttl, lease_answer to) {
  push([topic = std::move(topic), key = std::move(key), data = std::move(data), ttl,
        to = std::move(to)](hub_actor* self) {
    self->ask(
        topic, track_lease_msg{topic, key, data, static_cast<std::uint64_t>(ttl.count())},
        [to, home = self->home()](const lease_reply& r) {
          home->deliver([to, r] { to(r.lease, {to_string(r.ref), {}}); });
        },
        [to](const tracker_answer& why) { to({}, why); });
  });
}

void hub::find_lease(const lease& which, lease_lookup to) {
  push([which, to = std::move(to)](hub_actor* self) {
    const auto missing = [to](const tracker_answer& why) { to({}, why); };
    // The lease may be of a gateway with more shards.
    if (which.shard >= self->home()->tracker.pool_size())
      return self->home()->deliver([missing] { missing(failed(make_error(errc::no_such_lease))); });
    self->ask(
        which, find_lease_msg{which},
        [to, home = self->home()](const presences_reply& r) {
          home->deliver([to, x = r.presences.at(0)] { to(x, {}); });
        },
        missing);
  });
}

void hub::renew_lease(const lease& which, std::optional<millis> ttl, answer to) {
  push([which, ttl, to = std::move(to)](hub_actor* self) {
    const auto ms = static_cast<std::uint64_t>(ttl.value_or(millis{0}).count());
    self->ask(
        which, renew_msg{{which}, ms},
        [to, home = self->home()](const renew_reply& r) {
          home->deliver([to, ended = !r.missing.empty()] {
            to(ended ? failed(make_error(errc::no_such_lease)) : tracker_answer{});
          });
        },
        to);
  });
}

void hub::update_lease(const lease& which, meta data, answer to) {
  push([which, data = std::move(data), to = std::move(to)](hub_actor* self) {
    self->ask(
        which, update_lease_msg{which, data},
        [to, home = self->home()](const update_reply& r) {
          home->deliver([to, text = to_string(r.ref)] { to({text, {}}); });
        },
        to);
  });
}

void hub::untrack_lease(const lease& which, answer to) {
  push([which, to = std::move(to)](hub_actor* self) {
    self->ask(
        which, untrack_lease_msg{which},
        [to, home = self->home()] { home->deliver([to] { to({}); }); }, to);
  });
}

void hub::subscribe(std::string topic, std::uint64_t id) {
  push([topic = std::move(topic), id](hub_actor* self) {
    self->topics()[id] = topic;
    subscribe_msg x;
    x.who = caf::actor_cast<caf::strong_actor_ptr>(self);
    x.what = selection::topic;
    x.text = topic;
    x.id = id;
    self->ask(
        topic, std::move(x), [](const subscribe_reply&) {},
        [home = self->home(), topic, id](const tracker_answer& why) {
          home->told.refused(topic, id, why);
        });
  });
}

void hub::unsubscribe(std::string topic, std::uint64_t id) {
  push([topic = std::move(topic), id](hub_actor* self) {
    self->topics().erase(id);
    // The ID is this actor's own, so the request needs a sender.
    self->ask(
        topic, unsubscribe_msg{id}, [] {}, [](const tracker_answer&) {});
  });
}

} // namespace rollcall::gateway
