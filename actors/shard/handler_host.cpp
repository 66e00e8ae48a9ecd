#include "actors/shard/handler_host.hpp"

#include "actors/messages/access.hpp"
#include "actors/callbacks/notices.hpp"
#include "actors/state/tracker_state.hpp"
#include "cluster/runtime/user_code.hpp"

#include <utility>

namespace rollcall {

using detail::handler_check;

void handler_check::log_if_marked(const tracker_handler& handler, callback which,
                                  const char* signature) {
  if ((handler.mistyped_callbacks_ & (1U << which)) == 0) return;
  handler.mistyped_callbacks_ &= ~(1U << which);
  const auto& where = handler.context();
  actors::notify_misuse(where.node_name, where.tracker != nullptr ? where.tracker->name() : "",
                        "a callback of the handler has a wrong signature, so it is never called: "
                        "declare it as "
                            + std::string{signature} + " override");
}

tracker_handler::~tracker_handler() = default;

init_result tracker_handler::init() {
  handler_check::log_if_marked(*this, handler_check::on_init, "init_result init()");
  return init_result::ok();
}

void tracker_handler::handle_diff(const diff&) {
  handler_check::log_if_marked(*this, handler_check::on_diff, "void handle_diff(const diff&)");
}

void tracker_handler::handle_info(const info&) {
  handler_check::log_if_marked(*this, handler_check::on_info, "void handle_info(const info&)");
}

bool tracker_handler::wants_first_and_last() const {
  handler_check::log_if_marked(*this, handler_check::on_wants, "bool wants_first_and_last() const");
  return true;
}

void tracker_handler::handle_event(const tracker_event&) {
  handler_check::log_if_marked(*this, handler_check::on_event,
                               "void handle_event(const tracker_event&)");
}

const caf::message& info::message() const {
  static const caf::message none;
  return content_ ? *content_ : none;
}

namespace actors {

namespace {

template <class F>
handler_host::failure guarded(const caf::actor_system& system, F f) {
  const handler_scope here{&system};
  return call_user_code(f);
}

} // namespace

handler_host::handler_host(std::shared_ptr<tracker_state> x)
    : home_(std::move(x)), tracker_(access::make_tracker(home_)) {}

init_result handler_host::start(std::size_t shard, caf::actor_addr self) {
  auto result = init_result::ok();
  const auto failed = guarded(home_->system(), [&] {
    if (home_->handler()) handler_ = home_->handler()(shard);
    if (!handler_) return;
    handler_->bind({&tracker_, shard, name_for_number(home_->name(), shard), home_->node_name(),
                    &home_->system(), std::move(self)});
    result = handler_->init();
  });
  if (failed) return init_result::stop(make_error(errc::init_failed, *failed));
  if (result.what() == init_result::kind::stop && !result.why())
    return init_result::stop(make_error(errc::init_failed));
  return result;
}

handler_host::failure handler_host::ask_first_and_last() {
  if (!handler_) return std::nullopt;
  return guarded(home_->system(), [&] { first_and_last_ = handler_->wants_first_and_last(); });
}

handler_host::failure handler_host::handle_diff(const diff& x) {
  const cluster::own_threads::blocking_section section;
  return guarded(home_->system(), [&] { handler_->handle_diff(x); });
}

handler_host::failure handler_host::handle_info(const info& x) {
  return guarded(home_->system(), [&] { handler_->handle_info(x); });
}

handler_host::failure handler_host::handle_event(const tracker_event& x) {
  return guarded(home_->system(), [&] { handler_->handle_event(x); });
}

handler_host::failure handler_host::run(const std::function<void()>& f) {
  return guarded(home_->system(), f);
}

void handler_host::end() noexcept {
  if (!home_) return;
  const handler_scope here{&home_->system()};
  handler_.reset();
  tracker_ = {};
  home_ = nullptr; // the shard may live on for a while
}

} // namespace actors
} // namespace rollcall
