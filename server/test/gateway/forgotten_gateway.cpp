// A gateway that is declared before its actor system keeps that from ending, and a notice says so.
// Once the gateway is stopped, the program ends.
#include <future>
#include <rollcall/gateway.hpp>
#include <rollcall/rollcall.hpp>
#include <thread>

int main() {
  namespace rc = rollcall;
  std::promise<std::string> said;
  rc::send_notices_to([&said](const rc::notice& x) {
    if (x.what == "forgotten") said.set_value(x.text);
  });
  std::unique_ptr<rc::gateway::server> web;
  std::string text;
  std::thread rescuer{[&, notice = said.get_future()]() mutable {
    text = notice.get();
    web = nullptr;
  }};
  {
    rc::config cfg;
    caf::actor_system system{cfg};
    const auto lobby = rc::find_tracker(system.spawn<rc::tracker_impl>(rc::tracker_options{}));
    web = std::move(*rc::gateway::server::start(system, *lobby, {}, {}));
  }
  rescuer.join();
  rc::send_notices_to(nullptr);
  return text.starts_with("this gateway is still running") ? 0 : 1;
}
