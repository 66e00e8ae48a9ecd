// Devices claim their keys on any node, and are asked from any node. It checks docs/cpp/keys.md.
#include "test/system/virtual/runs/run.hpp"

namespace runs {
namespace {

class devices : public workload {
public:
  using workload::workload;

  void act(process& home) override {
    const auto key = fmt::format("pump{}", random_.below(2));
    random_.chance(0.35) ? claim(home, key) : ask(home, key);
  }

  void check_at_rest() override {
    for (const auto& one : requests_) {
      run_.require(one.result || one.from->has_ended, "an ask has got no response");
      run_.require(one.result != errc::not_delivered || one.deliveries == 0,
                   "a request was delivered despite not_delivered");
    }
    std::map<std::string, const session*> owners;
    for (const auto& one : sessions_)
      if (!one.is_replaced && !one.home->has_ended)
        run_.require(owners.emplace(one.key, &one).second, "two sessions own " + one.key);
    for (const auto& one : sessions_)
      run_.require(owners.contains(one.key) || !run_.is_calm(), "all claims of a key have lost");
    for (auto* const home : run_.live()) {
      run_.require(home->lobby.count("devices") == owners.size(), "a list differs from the owners");
      for (const auto& [key, owner] : owners) {
        ask(*home, key);
        const auto& last = requests_.back();
        run_.await([&] { return last.result == errc::none && last.receiver == owner; }, 1s,
                   "at rest, the owner of a key does not reply");
      }
    }
  }

private:
  struct session {
    const process* home;
    std::string key;
    caf::actor actor{};
    bool is_replaced = false;
  };
  struct request {
    const process* from;
    std::string key;
    int deliveries = 0;
    const session* receiver = nullptr;
    std::optional<errc> result{};
  };

  void claim(process& home, const std::string& key) {
    auto& fresh = sessions_.emplace_back(session{&home, key});
    fresh.actor = home.system.spawn([this, &fresh](caf::event_based_actor*) {
      return caf::behavior{
          [this, &fresh](const replaced_msg&) {
            run_.require(!std::exchange(fresh.is_replaced, true), "a claim was replaced twice");
          },
          [this, &fresh](std::uint64_t number) {
            auto& asked = requests_.at(number);
            run_.require(++asked.deliveries == 1, "a request was delivered twice");
            run_.require(asked.key == fresh.key, "a request was delivered to another key");
            asked.receiver = &fresh;
            return number;
          }};
    });
    run_.succeeds(home.lobby.claim(fresh.actor, "devices", key));
  }

  void ask(process& home, const std::string& key) {
    const std::uint64_t number = requests_.size();
    auto& asked = requests_.emplace_back(request{&home, key});
    home.system.spawn([this, &asked, number](caf::event_based_actor* self) {
      const ask_msg message{"devices", asked.key, caf::make_message(number)};
      send_request(self, asked.from->lobby, message, caf::infinite)
          .then(
              [this, &asked, number](const ask_reply& reply) {
                const auto echo = reply.get<std::uint64_t>();
                run_.require(echo && *echo == number, "an ask has got the reply to another one");
                asked.result = errc::none;
              },
              [this, &asked](const caf::error& why) {
                const bool is_safe = code_of(why) == errc::not_delivered;
                run_.require(is_safe || !run_.is_calm(), "an ask has failed: " + render(why));
                asked.result = is_safe ? errc::not_delivered : errc::outcome_unknown;
              });
    });
  }

  std::deque<session> sessions_;
  std::deque<request> requests_;
};

const bool has_devices = add_workload<devices>("devices");

} // namespace
} // namespace runs
