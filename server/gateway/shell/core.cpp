#include "gateway/shell/core.hpp"

#include "gateway/auth/tokens.hpp"
#include "gateway/events/backend_queue.hpp"
#include "gateway/peers/lease_desk.hpp"
#include "gateway/shell/ban_restore.hpp"
#include "gateway/shell/cluster_report.hpp"
#include "gateway/shell/hub.hpp"
#include "gateway/shell/key_fetcher.hpp"
#include "gateway/shell/peer_links.hpp"
#include "gateway/transport/long_poll.hpp"
#include "host/host.hpp"

#include <chrono>
#include <fmt/format.h>
#include <random>
#include <utility>

namespace rollcall::gateway {

namespace {

std::string random_digits(std::size_t digits) {
  static thread_local std::random_device source; // getrandom(2) on Linux
  std::string out;
  while (out.size() < digits) out += fmt::format("{:08x}", source());
  out.resize(digits);
  return out;
}

ban_file::owner owner_of_ban_file(const core& c) {
  return {hosting::facts_of(c.tracker, c.cluster).cluster_name, c.tracker.name(), c.options.http};
}

gateway_options with_default_log(gateway_options o, const tracker& t) {
  if (!o.warned)
    o.warned = [node = t.node_name(), name = t.name()](const std::string& text) {
      hosting::notify({notice_level::warning, "warning", errc::none, node, name, text});
    };
  return o;
}

} // namespace

core::core(gateway_options o, rollcall::tracker t, cluster_node c)
    : engine(with_default_log(std::move(o), t), *this,
             make_gateway_name(t.node_name(), random_digits(16)), process_clock::now()),
      tracker(std::move(t)),
      cluster(std::move(c)),
      proxies(options.trusted_proxies),
      changes(options.client.join_rate),
      callers(options, [this](const task& x) { return call_handler("authorize", x); }),
      disk_(find_state_directory(options.state_directory), owner_of_ban_file(*this), remote_post()) {
  callers.warn = [this](const std::string& text) { warn_once(text); };
  callers.has_ban = [this](const std::string& user) {
    return !bans.topics_of(user, wall_time()).empty();
  };
  leases->set_grace_after_freeze(hosting::facts_of(tracker, cluster).grace_after_freeze);
}

core::~core() {
  bell->close();
  stopping = true;
  alarm_due_ = instant::min(); // `wake_at` does nothing any more
  // Waiting requests own connections, which must end before `io`.
  polls.reset();
  leases.reset();
}

problem core::restore_bans() { return restore_saved_bans(*this, disk_); }

std::chrono::milliseconds core::wall_time() const {
  return std::chrono::duration_cast<std::chrono::milliseconds>(
      std::chrono::system_clock::now().time_since_epoch());
}

std::string core::random_hex(std::size_t digits) { return random_digits(digits); }

void core::post(task x) { boost::asio::post(io, std::move(x)); }

std::function<void(environment::task)> core::remote_post() {
  return [to = bell](task x) { to->post(std::move(x)); };
}

void core::wake_at(instant when) {
  if (when >= alarm_due_) return;
  alarm_due_ = when;
  alarm_.expires_at(when);
  alarm_.async_wait([this](boost::system::error_code error) {
    if (error) return;
    alarm_due_ = instant::max();
    try {
      run_timers();
    } catch (...) { // out of memory: the other timers must still run
      request_wake_up();
      throw;
    }
    request_wake_up();
  });
}

std::optional<std::string> core::call_application(const task& x) {
  return hosting::call_application(x);
}

tracker_port& core::presences() { return *actors; }
peer_port& core::peers() { return *links; }

bool core::check_retiring() {
  // `tracker::drain` takes up to a second to tell the other nodes. A client that arrived there
  // earlier would not take over its presence.
  constexpr std::chrono::milliseconds announcement_time{1200};
  if (stopping || drain_timer_.pending()) return true;
  if (!tracker.draining()) {
    check_tracker();
    return stopping;
  }
  drain_timer_.set(now() + announcement_time, [this] { retire(true); });
  return true;
}

void core::watch_actors() {
  const auto on_exit = [this](const std::string& actor, const std::string& reason) {
    if (closing || has_lost_actor_.exchange(true)) return;
    warn("the actor " + actor + " has died (" + reason
         + "), so the gateway serves no more clients: stop the gateway, and start a new one");
    actors->give_up();
    retire(false);
  };
  for (const auto& [which, actor] : {std::pair{actors->actor(), "rollcall.gateway"},
                                     std::pair{links->actor(), "rollcall.gateway_peers"}})
    which->attach_functor([to = bell, on_exit, actor = actor](const caf::error& why) {
      // The context of an error may be of any type, whose `inspect` could throw.
      to->post([=, code = why.code()] { on_exit(actor, "error code " + std::to_string(code)); });
    });
}

std::chrono::seconds core::since_1970() const {
  return std::chrono::duration_cast<std::chrono::seconds>(wall_time());
}

std::string core::missing_keys() const { return provider ? provider->missing() : std::string{}; }

std::string core::missing_for_start() const {
  if (!tracker.running()) return "the tracker has exited";
  const auto keys = missing_keys();
  return keys.empty() ? missing_state() : keys;
}

std::string core::missing_state() const {
  if (has_lost_actor_) return "an actor of the gateway has died";
  if (has_state_) return {};
  const auto presences = arrival.missing();
  return presences.empty() ? "the bans of the other gateways have not arrived yet" : presences;
}

void core::report_start(start_stage stage, std::vector<std::string> nodes) {
  on_start_progress(stage, missing_keys().empty(), std::move(nodes));
  has_state_ = caught_up;
}

client_setup core::setup_for(credentials who, serializer form) {
  client_setup x;
  x.form = form;
  x.asks_joins = options.joins != nullptr;
  x.asks_events = options.events != nullptr;
  x.answer_timeout = options.answer_timeout;
  x.options = &options;
  x.rules = &callers.rules();
  if (options.authorize)
    x.check = [this, who = std::move(who)](const std::string& token) {
      auto again = who;
      again.token = token;
      return callers.authenticate(again, since_1970());
    };
  else if (const auto api_key = who.parameters.find("apikey");
           callers.rules().guest() && api_key != who.parameters.end())
    x.check = [this, key = api_key->second](const std::string& token) {
      return callers.authenticate({token, {}, {}, {{"apikey", key}}, {}}, since_1970());
    };
  else if (callers.verifier)
    x.check = [this](const std::string& token) {
      return callers.authenticate({token, {}, {}, {}, {}}, since_1970());
    };
  return x;
}

} // namespace rollcall::gateway
