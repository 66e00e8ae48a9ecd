#include "sim/gateway/freeze.hpp"

#include "sim/gateway/page.hpp"

#include <memory>
#include <string>

namespace rollcall::sim::gateways {

using namespace std::chrono_literals;

namespace {

class freeze_scenario {
public:
  freeze_scenario(std::uint64_t seed, const run_options& how)
      : stage_(seed, settings::calm(1), {.bug = how.bug, .story = how.story}) {
    stage_.calm = stage_.orderly = false;
    stage_.stalled = true;
    stage_.kernel_buffer = 2000;
    stage_.max_delay_ms = 5;
    options_.idle_timeout = 6s;
    options_.leave_grace = reloads_ ? 2s : 0s;
    host_ = std::make_shared<gateway_host>(stage_, 0, options_, gateway::load_limits{});
    stage_.hosts = {host_};
  }
  // Sessions must end while their gateway exists, and that while the cluster does.
  ~freeze_scenario() { // NOLINT(bugprone-exception-escape): std::bad_alloc only
    host_->crash();
    stage_.nodes.forget_scripts();
    user_.reset();
    stage_.nodes.forget_scripts();
  }
  freeze_scenario(const freeze_scenario&) = delete;
  freeze_scenario& operator=(const freeze_scenario&) = delete;

  void play() {
    host_->start(0ms);
    wait(3s);
    user_ = std::make_unique<page>(stage_, "ada", options_);
    while (!user_->is_present(topic_)) user_->mount(topic_);
    wait(3s + stage_.up_to(3000));
    if (reloads_) {
      user_->reconnect();
      // After 10 s, the client would give up its join.
      return freeze(options_.leave_grace, 9s);
    }
    user_->update(topic_); // A long poll gets its response, and the next one is on its way.
    // After 20 s, the client would give up its poll.
    freeze(stage_.chance.pick({options_.idle_timeout, options_.poll_window * 3 / 2}), 19s);
  }

private:
  void wait(instant time) { stage_.nodes.run_until(stage_.now() + time); }

  /// Most freezes end just before or just after the deadline.
  void freeze(instant deadline, instant longest) {
    wait(stage_.up_to(40));
    const auto spread = stage_.chance.pick({40ms, 1000ms});
    const auto length = stage_.chance.chance(.7)
                            ? deadline - spread + stage_.up_to(2 * spread.count())
                            : stage_.up_to(longest.count());
    host_->suspend(length);
    const auto is_offline = [this] { return !stage_.nodes.sees(0, topic_, user_->key()); };
    if (stage_.nodes.run_until(stage_.now() + length + 20s, is_offline))
      stage_.fail("G20: a freeze of " + std::to_string(length.count()) + " ms"
                  + (reloads_ ? " during a reload" : "") + " has taken a user offline");
  }

  stage stage_;
  const bool reloads_ = stage_.chance.chance(.5);
  const std::string topic_ = room_names[0];
  gateway::gateway_options options_;
  std::shared_ptr<gateway_host> host_;
  std::unique_ptr<page> user_;
};

} // namespace

void play_freeze(std::uint64_t seed, const run_options& how) { freeze_scenario{seed, how}.play(); }

} // namespace rollcall::sim::gateways
