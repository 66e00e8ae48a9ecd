// Visitors join a room, dispatch to its listeners, and exit. Each listener also subscribes to the
// room, and is judged.
#include "test/system/virtual/runs/observer.hpp"

namespace runs {
namespace {

class visits : public workload {
public:
  using workload::workload;

  void started(process& home) override {
    auto& judged = observers_.emplace_back(run_, owners_, home, "room", "a subscriber");
    const auto listen = [this, &home, &judged,
                         &heard = heard_[&home]](caf::event_based_actor* self) {
      subscribe(self, home);
      return caf::behavior{
          [&judged, alive = caf::actor{self}](const state_msg& x) { judged.see(x.presences); },
          [&judged](const diff_msg& x) { judged.see(*x.changes); },
          [this, &judged, &heard](meta_number visitor, std::int32_t line) {
            auto& last = heard[visitor];
            run_.require(line > last, "a dispatch has arrived twice, or out of order");
            run_.require(line == last + 1 || !run_.is_calm(), "a dispatch was skipped");
            last = line;
            if (run_.is_calm()) judged.check_present(visitor);
          }};
    };
    const auto listener = home.system.spawn(listen);
    const auto number = join(home);
    run_.succeeds(home.lobby.track(listener, "room", std::to_string(number), meta{{"n", number}}));
  }
  void begins_to_drain(process& home) override { owners_.drain(home.name); }
  void ends(process& home) override { owners_.stop(home.name); }

  void act(process& home) override {
    const auto number = join(home);
    if (run_.is_calm() || is_at_rest_) must_arrive_.push_back(number);
    home.system.spawn([this, &home, number](caf::event_based_actor* self) {
      const auto leave = [this, self, number] {
        if (owners_.live().contains(number)) owners_.leave(number, leave_reason::ended);
        self->quit();
      };
      const auto failed = [this, leave](const caf::error& why) {
        run_.require(!run_.is_calm(), "a visitor's request has failed: " + render(why));
        leave();
      };
      const track_msg arrival{self->address(), "room", std::to_string(number), meta{{"n", number}}};
      send_request(self, home.lobby, arrival).then([](const track_reply&) {}, failed);
      for (std::int32_t line = 1; line <= lines; ++line)
        send_request(self, home.lobby, dispatch_msg{"room", caf::make_message(number, line)})
            .then(
                [=](const dispatch_reply&) {
                  if (line == lines) leave();
                },
                failed);
      return caf::behavior{[](meta_number, std::int32_t) {}};
    });
  }

  void check_at_rest() override {
    is_at_rest_ = true;
    for (auto* const home : run_.live()) act(*home);
    run_.await([this] { return has_all_arrived(); }, 200ms,
               "a dispatch on a healthy link was lost");
    run_.await([this] { return have_all_left(); }, 200ms, "a visitor is still listed");
    for (auto& one : observers_) one.check_at_rest();
  }

private:
  /// The subscription waits until the node is ready, and its shard may be killed meanwhile.
  void subscribe(caf::event_based_actor* self, const process& home) {
    const auto again = [this, self, &home](const caf::error& why) {
      run_.require(home.has_ended || home.killed_actors != 0,
                   "a subscription has failed: " + render(why));
      if (!home.has_ended && home.killed_actors != 0) subscribe(self, home);
    };
    send_request(self, home.lobby, subscribe_msg{{}, selection::topic, "room", 0, true},
                 caf::infinite)
        .then([](const subscribe_reply&) {}, again);
  }

  static constexpr std::int32_t lines = 2;

  bool has_all_arrived() {
    for (const auto* const home : run_.live())
      for (const auto visitor : must_arrive_)
        if (heard_[home][visitor] != lines) return false;
    return true;
  }

  bool have_all_left() const {
    for (const auto& one : observers_)
      for (const auto visitor : must_arrive_)
        if (one.lists(visitor)) return false;
    return true;
  }

  meta_number join(const process& home) {
    ++last_number_;
    owners_.join(last_number_, home.name, "room", std::to_string(last_number_));
    return last_number_;
  }

  owner_log owners_;
  std::deque<observer> observers_;
  std::map<const process*, std::map<meta_number, std::int32_t>> heard_; ///< The latest lines.
  std::vector<meta_number> must_arrive_;
  meta_number last_number_ = 0;
  bool is_at_rest_ = false;
};

const bool has_visits = add_workload<visits>("visits");

} // namespace
} // namespace runs
