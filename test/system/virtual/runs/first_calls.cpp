#include "test/system/virtual/runs/first_calls.hpp"

#include "test/system/virtual/runs/run.hpp"

#include <set>
#include <utility>

namespace runs {
namespace {

/// The node `a` starts. Each other node has a resident, who is in the topics "room" and "desk".
class first_calls_run {
public:
  explicit first_calls_run(std::uint64_t seed) : random_(seed, "first calls") {
    const auto size = 2 + random_.below(2) + (situation_ == situation::hung_peer ? 1 : 0);
    net_.emplace(seed, size, [this](caf::actor_system& system, cluster_options options) {
      node_main(system, std::move(options));
    });
    for (std::size_t i = 1; i != size; ++i) peers_.emplace(1, static_cast<char>('a' + i));
  }

  freeze_result play() {
    net_->advance(6s);
    random_.chance(0.5) ? net_->stop("a") : net_->crash("a");
    arrange();
    is_watched_ = true;
    net_->start("a");
    const auto back_at = net_->now() + millis{random_.below(7000)};
    for (auto more = random_.below(4); more != 0; --more) {
      net_->advance(millis{random_.below(random_.pick({2U, 200U, 1000U}))});
      add_caller(net_->system("a"), *find_tracker(net_->system("a"), "lobby"));
    }
    net_->advance(std::max(back_at - net_->now(), 0ms));
    if (situation_ == situation::hung_peer) net_->resume("c");
    net_->advance(9s);
    check_end();
    is_watched_ = false;
    return {failure_, net_->trace()};
  }

private:
  enum class situation : std::uint8_t { restart, first_node, no_seeds, hung_peer, rejected };
  using actor = caf::event_based_actor;
  using names = std::set<std::string>;

  struct caller {
    std::string key;
    tracker lobby;
    std::int64_t version = 0; ///< That of the meta that it has sent last, or 0 after an untrack.
    std::int64_t versions = 0;
    bool has_called = false;
  };
  struct letter {
    std::string author;
    bool is_author_listed = false;
    bool must_arrive = false;
    bool is_refused = false;
    names readers{};
  };

  void arrange() {
    for (const auto& peer : peers_) net_->delay("a", peer, millis{random_.below(150)});
    if (situation_ == situation::first_node || situation_ == situation::no_seeds)
      for (const auto& peer : std::exchange(peers_, {})) net_->crash(peer);
    net_->advance(millis{random_.below(1000)});
    if (situation_ == situation::hung_peer) net_->pause("c");
    net_->jitter(jitter_);
  }

  void node_main(caf::actor_system& system, cluster_options options) {
    const auto name = options.node_name;
    if (is_watched_ && situation_ == situation::no_seeds) options.seeds.clear();
    if (is_watched_ && situation_ == situation::rejected) options.cluster_name = "other";
    const tracker_options chosen{.name = "lobby", .pool_size = pool_size_};
    const auto lobby =
        *find_tracker(system.spawn<tracker_impl>(chosen, system.spawn<node_impl>(options)));
    if (is_watched_) add_caller(system, lobby);
    if (name != "a") keep(system, [=, this](actor* self) { return resident(self, lobby, name); });
  }

  template <class Function>
  static void keep(caf::actor_system& system, Function function) {
    const auto spawned = system.spawn(std::move(function));
    system.registry().put(spawned.id(), spawned);
  }

  // -- the other nodes

  caf::behavior resident(actor* self, const tracker& lobby, const std::string& name) {
    for (const auto* const topic : {"room", "desk"}) own_presence{self, lobby}.set(topic, name);
    follow(self, lobby, on_topic("room"));
    const auto listed = std::make_shared<names>();
    const auto latest = std::make_shared<std::map<std::string, std::uint64_t>>();
    return {[listed](const diff_msg& news) {
              for (const auto& topic : *news.changes) {
                for (const auto& one : topic.leaves) listed->erase(one.key);
                for (const auto& one : topic.joins) listed->insert(one.key);
              }
            },
            [=, this](std::uint64_t number) {
              auto& one = letters_.at(number);
              require(one.readers.insert(name).second, "a message has arrived twice");
              require(std::exchange((*latest)[one.author], number) <= number,
                      "a message has overtaken an earlier one");
              require(!one.is_author_listed || may_stall() || listed->contains(one.author),
                      "a message has arrived while its author was not listed");
            },
            [name](std::int32_t /*question*/) { return name; }};
  }

  // -- the callers

  void add_caller(caf::actor_system& system, const tracker& lobby) {
    auto& me = callers_.emplace_back(caller{fmt::format("user{}", callers_.size()), lobby});
    keep(system, [this, &me](actor* self) -> caf::behavior {
      if (random_.chance(0.2))
        visit(self, me);
      else
        for (auto calls = 1 + random_.below(10); calls != 0; --calls) call_any(self, me);
      return {[this](const state_msg& state) {
                if (!may_stall()) require_residents(state.presences, "a first state");
              },
              [](const diff_msg&) {}, [](std::uint64_t /*letter*/) {}};
    });
  }

  /// Sends a message that is no request, and exits.
  void visit(actor* self, caller& me) {
    call(self, me, track_msg{self->address(), "room", me.key}, [=, this, &me](const track_reply&) {
      me.version = 1;
      compat::anon_send(me.lobby.as_actor(), dispatch_msg{"room", write_letter(me)});
      letters_.back().must_arrive = !may_stall();
      self->quit();
    });
  }

  void call_any(actor* self, caller& me) {
    constexpr std::uint64_t timeout_ms = 4600;
    const auto question = caf::make_message(std::int32_t{0});
    const auto version = me.version;
    const auto check_list = [=, this, &me](const auto& reply) {
      require_residents(reply.presences, "a list");
      std::int64_t listed = 0;
      for (const auto& one : reply.presences)
        if (one.key == me.key) listed = number_in(one.meta.view());
      require(listed == version, "a list does not follow the earlier calls of its sender");
    };
    switch (random_.below(peers_.empty() ? 9 : 11)) {
    case 0:
      return call(self, me, list_msg{"room"}, [=](const presences_reply& x) { check_list(x); });
    case 1:
      return call(self, me, page_msg{"room"}, [=](const page_reply& x) { check_list(x); });
    case 2:
      return call(self, me, count_msg{"desk"}, [this](const count_reply& reply) {
        require(reply.count == peers_.size(), "a count is incomplete");
      });
    case 3:
      return call(self, me, topics_msg{}, [this](const topics_reply& reply) {
        const std::map<std::string, std::uint64_t> all{reply.topics.begin(), reply.topics.end()};
        require((all.contains("desk") ? all.at("desk") : 0) == peers_.size(), "a topic is missing");
      });
    case 4:
      return call(self, me, subscribe_msg{self->ctrl(), selection::topic, "desk"},
                  [](const subscribe_reply&) {});
    case 5:
      return dispatch(self, me);
    case 9:
      return call(self, me, ask_msg{"desk", *peers_.begin(), question, timeout_ms},
                  [this](const ask_reply& reply) {
                    require(*reply.get<std::string>() == *peers_.begin(), "a wrong key replied");
                  });
    case 10:
      return call(self, me, ask_all_msg{"desk", question, timeout_ms},
                  [this](const ask_all_reply& all) {
                    require(all.replies.size() == peers_.size(), "ask_all has missed a key");
                  });
    default:
      return change(self, me);
    }
  }

  void change(actor* self, caller& me) {
    const auto who = self->address();
    const bool was_listed = me.version != 0;
    me.version = was_listed && random_.chance(0.5) ? 0 : ++me.versions;
    const meta data{{"n", me.version}};
    if (me.version == 0) return call(self, me, untrack_msg{who, "room", me.key}, [] {});
    if (was_listed)
      return call(self, me, update_msg{who, "room", me.key, data}, [](const update_reply&) {});
    const auto limit = me.has_called ? millis::max() : net_->now() + 6 * jitter_;
    call(self, me, track_msg{who, "room", me.key, data}, [this, limit](const track_reply&) {
      require(net_->now() <= limit, "a track has waited, although it follows no other call");
    });
  }

  caf::message write_letter(const caller& me) {
    letters_.push_back({me.key, me.version != 0});
    return caf::make_message(std::uint64_t{letters_.size() - 1});
  }

  void dispatch(actor* self, caller& me) {
    const auto content = write_letter(me);
    auto& sent = letters_.back();
    sent.is_refused = true;
    call(self, me, dispatch_msg{"room", content}, [&sent](const dispatch_reply&) {
      sent.is_refused = false;
      sent.must_arrive = true;
    });
  }

  template <class Message, class Then>
  void call(actor* self, caller& me, Message message, Then then) {
    constexpr bool may_fail =
        !detail::one_of<Message, track_msg, update_msg, untrack_msg, subscribe_msg>;
    const auto failed = [this](const caf::error& why) {
      // The asked actor has only what is left of the timeout.
      const bool is_late =
          detail::one_of<Message, ask_msg> && code_of(why) == errc::outcome_unknown;
      require(may_fail && may_stall() && (code_of(why) == errc::not_delivered || is_late),
              "a call has failed: " + render(why));
    };
    me.has_called = true;
    send_request(self, me.lobby, std::move(message), 5s + 6 * jitter_).then(then, failed);
  }

  // -- verdicts

  bool may_stall() const {
    return situation_ == situation::hung_peer || situation_ == situation::rejected;
  }

  void require_residents(const std::vector<presence>& all, const std::string& what) {
    names keys;
    for (const auto& one : all) keys.insert(one.key);
    require(std::ranges::includes(keys, peers_), what + " lacks the user of another node");
  }

  void check_end() {
    // A dispatch is lost with its link, and a peer that resumes may replace a relayed one.
    auto receivers = peers_;
    if (net_->trace().contains("a direct link replaces the relayed one")
        && situation_ == situation::hung_peer)
      receivers.erase("c");
    for (const auto& one : letters_) {
      require(!one.must_arrive || std::ranges::includes(one.readers, receivers),
              "a dispatch has missed a receiver");
      require(!one.is_refused || one.readers.empty(), "a refused dispatch has arrived");
    }
  }

  void require(bool holds, const std::string& otherwise) {
    if (holds || !is_watched_ || !failure_.empty()) return;
    failure_ = "first calls: " + otherwise;
    run::note("FAILED: " + failure_);
  }

  sim::random random_;
  const situation situation_ = random_.pick(
      {situation::restart, situation::restart, situation::restart, situation::first_node,
       situation::no_seeds, situation::hung_peer, situation::hung_peer, situation::rejected});
  const std::size_t pool_size_ = 1 + random_.below(3);
  const millis jitter_ = random_.pick({0ms, 0ms, 5ms, 20ms});
  names peers_; ///< The other nodes that run.
  bool is_watched_ = false;
  std::deque<caller> callers_;
  std::deque<letter> letters_;
  std::string failure_;
  std::optional<testing::cluster> net_;
};

} // namespace

freeze_result run_first_calls(std::uint64_t seed) { return first_calls_run{seed}.play(); }

} // namespace runs
