// The actors of the device hub. They use no sockets, so a virtual cluster can test them.
#pragma once

#include <deque>
#include <map>
#include <rollcall/service.hpp>
#include <set>

/// One connection of a device. README.md describes the lines that the two exchange.
class device_session : public caf::event_based_actor {
public:
  device_session(caf::actor_config& cfg, rollcall::tracker hub, std::string device,
                 caf::timespan heartbeat)
      : event_based_actor(cfg),
        hub_(std::move(hub)),
        device_(std::move(device)),
        heartbeat_(heartbeat) {}

  caf::behavior make_behavior() override {
    write("hello");
    tick();
    return {[this](const std::string& command) { return run(command); },
            [this](const rollcall::replaced_msg&) { quit(); }, // The device has a newer session.
            [this](caf::tick_atom) { tick(); }};
  }
  void on_exit() override { running_.clear(); } // A promise would keep this actor in memory.

protected:
  static constexpr std::size_t max_commands = 32; ///< More would time out behind the others.
  virtual void write(const std::string& line) = 0;

  void read(std::string_view line) {
    silent_ticks_ = 0;
    // A node that was frozen accepts connections that their devices have given up. So claim only
    // after the device has answered, or a dead connection would evict the live one.
    if (phase_ == phase::greeting && line.starts_with("hello ")) {
      me_.claim("devices", device_, describe(line.substr(6)), greeted_at_);
      phase_ = phase::online;
    } else if (phase_ == phase::online && line.starts_with("status ")) {
      me_.set("devices", device_, describe(line.substr(7)));
    }
    if (phase_ == phase::online && line == "bye") sign_off();
    if (!running_.empty() && line.starts_with("done ")) {
      running_.front().deliver(std::string{line.substr(5)});
      running_.pop_front();
      if (phase_ == phase::unlisted && running_.empty()) quit();
    }
  }

private:
  rollcall::meta describe(std::string_view status) const {
    return {{"device", device_}, {"node", hub_.node_name()}, {"status", std::string{status}}};
  }

  caf::result<std::string> run(const std::string& command) {
    if (running_.size() == max_commands)
      return caf::make_error(caf::sec::runtime_error, "the device is busy");
    auto result = running_.emplace_back(make_response_promise<std::string>());
    write("run " + command);
    return result;
  }

  /// Commands arrive until the tracker has confirmed the leave. To quit earlier would fail them.
  void sign_off() {
    phase_ = phase::leaving;
    me_.untrack();
    rollcall::send_request(this, hub_, rollcall::untrack_msg{address(), "devices", device_})
        .then([this] {
          phase_ = phase::unlisted;
          if (running_.empty()) quit();
        });
  }

  /// CAF's idle timeout would miss a silent device, because each command resets it. Ticks are
  /// counted in place of time, so that a node that was frozen does not blame its devices.
  void tick() {
    if (++silent_ticks_ > 3) return quit();
#if CAF_MAJOR_VERSION >= 1
    mail(caf::tick_atom_v).delay(heartbeat_).send(this);
#else
    delayed_send(this, heartbeat_, caf::tick_atom_v);
#endif
  }

  rollcall::tracker hub_;
  std::string device_;
  caf::timespan heartbeat_;
  /// The claim dates from the greeting. So an answer that is read late cannot win.
  caf::timestamp greeted_at_ = hub_.now();
  rollcall::own_presence me_{this, hub_};
  enum class phase { greeting, online, leaving, unlisted } phase_ = phase::greeting;
  int silent_ticks_ = 0;
  std::deque<caf::typed_response_promise<std::string>> running_;
};

/// Calls `report(device, status)` for the changes on all nodes.
inline caf::behavior status_board(caf::event_based_actor* self, const rollcall::tracker& hub,
                                  const std::function<void(std::string, std::string)>& report) {
  rollcall::follow(self, hub, rollcall::on_topic("devices"));
  // After a partition, the losing session may join last. So keep a status for each ref, not key.
  std::map<std::string, std::map<rollcall::ref, std::string>> sessions;
  return {[=](const rollcall::diff_msg& diff) mutable {
    std::set<std::string> changed;
    for (const auto& change : *diff.changes) {
      for (const auto& p : change.leaves) changed.insert(p.key), sessions[p.key].erase(p.ref);
      for (const auto& p : change.joins) {
        changed.insert(p.key);
        sessions[p.key][p.ref] = p.meta.view()["status"].as_string().value_or("");
      }
    }
    for (const auto& device : changed) {
      if (sessions[device].size() == 1) report(device, sessions[device].begin()->second);
      if (sessions[device].empty()) report(device, "offline"), sessions.erase(device);
    }
  }};
}
