// Actors broadcast in a tracker whose links fill quickly. A call that succeeds must reach each
// listener that its node listed, unless their link or a process fails. One that fails with
// `not_delivered` must reach nobody.
#include "test/system/virtual/runs/run.hpp"

namespace runs {
namespace {

class broadcasts : public workload {
public:
  using workload::workload;

  void started(process& home) override {
    if (!is_active_) return;
    tracker_options options{.name = "news"};
    options.limits.max_dispatch_backlog = 8 * text_bytes;
    auto& mine = stations_[&home];
    mine.news = *find_tracker(home.system.spawn<tracker_impl>(options, home.node.as_actor()));
    const auto listener = home.system.spawn([this, &home]() -> caf::behavior {
      return {[this, &home](std::uint64_t number, const std::string& /*text*/) {
        run_.require(calls_[number].heard_by.insert(&home).second, "a broadcast has arrived twice");
      }};
    });
    home.system.registry().put(listener.id(), listener);
    // A process may still list the listener of its peer's predecessor.
    mine.key = std::to_string(stations_.size());
    run_.succeeds(mine.news.track(listener, "all", mine.key));
    run_.succeeds(home.node.observe([&mine](const cluster_event& event) {
      if (event.kind == cluster_event_kind::peer_up) mine.links[event.node] = ++mine.links_so_far;
      if (event.kind == cluster_event_kind::peer_down) mine.links.erase(event.node);
    }));
  }

  void act(process& home) override {
    if (!is_active_) return;
    const auto at_once = random_.pick({1, 1, 20});
    run::note(fmt::format("{} broadcasts {} at a time", home.name, at_once));
    stations_.at(&home).senders += at_once;
    home.system.spawn([=, this, &home](caf::event_based_actor* self) {
      for (int i = 0; i < at_once; ++i) send(self, home, at_once == 1 ? 20 : 1);
    });
  }

  void check_at_rest() override {
    std::vector<std::pair<const call*, const process*>> due;
    for (const auto& one : calls_) {
      run_.require(one.result != errc::not_delivered || one.heard_by.empty(),
                   "a broadcast has arrived after not_delivered");
      for (const auto& [peer, link] : one.owed)
        if (one.result == errc::none && link_between(*one.from, *peer) == link)
          due.emplace_back(&one, peer);
    }
    const auto has_arrived = [](const auto& x) { return x.first->heard_by.contains(x.second); };
    // With jitter, a sender may still be at work.
    run_.await([&] { return std::ranges::all_of(due, has_arrived); }, 200ms,
               "a broadcast has succeeded, and missed a linked node");
  }

private:
  static constexpr std::size_t text_bytes = 500;

  struct station {
    tracker news;
    std::string key;
    std::map<std::string, int> links; ///< Numbers each link that is up.
    int links_so_far = 0;
    int senders = 0; ///< The most that can have been active at once.
  };
  using link_id = std::pair<int, int>;
  struct call {
    const process* from = nullptr;
    std::map<const process*, link_id> owed{};
    std::set<const process*> heard_by{};
    std::optional<errc> result{};
  };

  std::optional<link_id> link_between(const process& one, const process& other) const {
    if (one.has_ended || other.has_ended) return std::nullopt;
    if (&one == &other) return link_id{};
    const auto& ours = stations_.at(&one).links;
    const auto& theirs = stations_.at(&other).links;
    if (!ours.contains(other.name) || !theirs.contains(one.name)) return std::nullopt;
    return link_id{ours.at(other.name), theirs.at(one.name)};
  }

  void send(caf::event_based_actor* self, const process& home, int left) {
    auto& mine = stations_.at(&home);
    auto& sent = calls_.emplace_back(&home);
    for (const auto& [peer, theirs] : stations_)
      if (const auto link = link_between(home, *peer);
          link && !mine.news.get_by_key("all", theirs.key).empty())
        sent.owed[peer] = *link;
    const auto done = [=, this, &home, &mine, &sent](errc code) {
      sent.result = code;
      run_.require(code == errc::none || !run_.is_calm() || mine.senders > 3,
                   "a sender that awaits its replies has got " + to_string(code));
      if (left > 1) send(self, home, left - 1);
    };
    const auto content =
        caf::make_message(std::uint64_t{calls_.size() - 1}, std::string(text_bytes, 'x'));
    send_request(self, mine.news, dispatch_msg{"all", content})
        .then([done](const dispatch_reply&) { done(errc::none); },
              [done](const caf::error& why) {
                done(code_of(why) == errc::none ? errc::timed_out : code_of(why));
              });
  }

  const bool is_active_ = random_.chance(0.5);
  std::map<const process*, station> stations_;
  std::deque<call> calls_;
};

const bool has_broadcasts = add_workload<broadcasts>("broadcasts");

} // namespace
} // namespace runs
