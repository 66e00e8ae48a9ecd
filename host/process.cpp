// What a host shares with the library in one process: the clock, the log, TLS and CAF.
#include "actors/callbacks/notices.hpp"
#include "base/presence_rules.hpp"
#include "cluster/caf/tls.hpp"
#include "cluster/caf/tls_identity.hpp"
#include "cluster/runtime/own_threads.hpp"
#include "cluster/runtime/process_clock.hpp"
#include "cluster/runtime/system_end.hpp"
#include "cluster/runtime/user_code.hpp"
#include "host/host.hpp"

#include <atomic>
#include <utility>

namespace rollcall::hosting {

process_clock::time_point process_clock::now() noexcept { return cluster::process_clock::now(); }

process_clock::duration process_clock::frozen_time() noexcept {
  return cluster::process_clock::frozen_time();
}

cluster::running_clock process_clock::snapshot() noexcept {
  return cluster::process_clock::snapshot();
}

void notify(notice x) { actors::notify(std::move(x)); }

std::optional<std::string> call_application(const std::function<void()>& f) {
  return call_user_code(f);
}

std::expected<tls_lifetime, std::string> use_certificate(ssl_ctx_st* context,
                                                         const std::string& file,
                                                         const std::string& key_file,
                                                         const std::string& passphrase) try {
  const auto own = cluster::read_identity(file, key_file, passphrase);
  cluster::use(context, own);
  return cluster::lifetime_of({}, own.chain.front().get());
} catch (const cluster::tls_refusal& why) {
  return std::unexpected{why.text};
}

std::string caf_option(std::string_view key) { return compat::config_key(key); }

struct spawn_scope::impl {
  explicit impl(caf::actor_system& x) : system(x) {}

  caf::actor_system& system;
  compat::caller_thread caller;
  std::shared_ptr<void> postponed_end = cluster::postpone_system_end(system);
};

spawn_scope::spawn_scope(caf::actor_system& system) : impl_(std::make_unique<impl>(system)) {}
spawn_scope::~spawn_scope() = default;

std::shared_ptr<void> spawn_scope::at_system_end(std::function<void()> f) const {
  return impl_->postponed_end ? cluster::at_system_end(impl_->system, std::move(f)) : nullptr;
}

void on_unexpected_message(caf::scheduled_actor& self, std::function<void()> f) {
  compat::set_default_handler(&self, [f = std::move(f)](const caf::message&) { f(); });
}

namespace {

/// CAF's own handlers would print a stray message, and may end the actor.
void ignore_stray_messages(caf::scheduled_actor& self) {
  on_unexpected_message(self, [] {});
  compat::ignore_error_messages(&self);
}

class browser_actor : public caf::event_based_actor {
public:
  using caf::event_based_actor::event_based_actor;
  const char* name() const override { return "rollcall.browser"; }
  caf::behavior make_behavior() override {
    return {[](caf::unit_t) {}};
  }
};

class receiver_actor : public cluster::on_own_threads<caf::event_based_actor> {
public:
  receiver_actor(caf::actor_config& cfg, const char* own_name, caf::behavior handlers)
      : on_own_threads(cfg), own_name_(own_name), handlers_(std::move(handlers)) {
    ignore_stray_messages(*this);
  }
  const char* name() const override { return own_name_; }
  caf::behavior make_behavior() override { return std::move(handlers_); }

private:
  const char* own_name_;
  caf::behavior handlers_;
};

} // namespace

caf::actor spawn_browser(caf::actor_system& system) {
  static std::atomic<std::uint64_t> next{first_browser_number};
  const compat::borrowed_log log{system};
  caf::actor_config cfg;
#if ROLLCALL_CAF_0
  auto*& runs_in = cfg.host;
  runs_in = system.dummy_execution_unit();
#else
  auto*& runs_in = cfg.sched;
  runs_in = &system.scheduler();
#endif
  const auto x = caf::make_actor<browser_actor, caf::actor>(next++, system.node(), &system, cfg);
  static_cast<browser_actor*>(caf::actor_cast<caf::abstract_actor*>(x))
      ->launch(runs_in, true, true);
  return x;
}

caf::actor spawn_receiver(caf::actor_system& system, const char* name, caf::behavior handlers) {
  return system.spawn<receiver_actor>(name, std::move(handlers));
}

/// CAF passes this executor no other actor than its owner.
class loop_actor::relay final : public compat::own_executor {
public:
  explicit relay(loop_actor& owner) : owner_(owner) {}
  void execute(caf::resumable*) override { owner_.on_runnable(); }

private:
  loop_actor& owner_;
};

loop_actor::loop_actor(caf::actor_config& cfg)
    : event_based_actor(cfg), relay_(std::make_unique<relay>(*this)) {
  ignore_stray_messages(*this);
}

loop_actor::~loop_actor() = default;

compat::enqueued loop_actor::enqueue(caf::mailbox_element_ptr x, compat::executor*) {
  return event_based_actor::enqueue(std::move(x), relay_.get());
}

void loop_actor::launch(compat::executor*, bool lazy, bool hide) {
  event_based_actor::launch(relay_.get(), lazy, hide);
}

void loop_actor::run_here(std::size_t count) {
  if (!compat::present_thread{home_system()}.run(this, count)) on_runnable();
}

void loop_actor::run_in_scheduler() { compat::execute_elsewhere(home_system(), this); }

} // namespace rollcall::hosting
