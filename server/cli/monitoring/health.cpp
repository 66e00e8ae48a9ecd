#include "cli/monitoring/health.hpp"

#include "cli/commands/answers.hpp"
#include "cli/monitoring/process_figures.hpp"
#include "cli/output/log.hpp"
#include "host/host.hpp"
#include "rollcall/metrics.hpp"
#include "rollcall/version.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace rollcall::tool {

namespace {

constexpr auto check_again = std::chrono::milliseconds{100};
constexpr auto report_interval = std::chrono::milliseconds{5000};

http_answer failed(const caf::error& why) {
  json_writer out;
  out.open('{').member("error", to_string(code_of(why))).member("message", text_of(why)).close('}');
  return {503, out.take()};
}

/// Returns how many seeds have no link. A seed that is this node itself is not in the list of
/// peers.
std::size_t without_link(const std::vector<std::string>& seeds,
                         const std::vector<cluster_peer>& peers) {
  return static_cast<std::size_t>(std::count_if(seeds.begin(), seeds.end(), [&](const auto& seed) {
    return std::any_of(peers.begin(), peers.end(), [&](const cluster_peer& x) {
      return x.state != peer_state::up && x.address == seed;
    });
  }));
}

} // namespace

health::health(tracker t, cluster_node n, health_setup setup)
    : tracker_(std::move(t)), node_(std::move(n)), setup_(std::move(setup)) {}

health::~health() {
  retire();
  {
    const std::lock_guard guard{mutex_};
    over_ = true;
  }
  changed_.notify_all();
  server_ = nullptr;
  if (watcher_.joinable()) watcher_.join();
}

void health::watch(std::function<void()> caught_up) {
  watcher_ = std::thread([this, tell = std::move(caught_up)] { look(tell); });
}

void health::look(const std::function<void()>& caught_up) {
  bool ready = false;
  std::unique_lock lock{mutex_};
  while (!over_) {
    lock.unlock();
    report_journal_losses();
    report_renewals();
    auto what = ready ? std::string{} : find_missing();
    lock.lock();
    if (over_) return;
    missing_ = std::move(what);
    if (!ready && missing_.empty()) {
      ready = true;
      changed_.notify_all();
      lock.unlock();
      if (!stopping_) caught_up();
      lock.lock();
    }
    changed_.wait_for(lock, ready ? report_interval : check_again, [this] { return over_; });
  }
}

std::string health::find_missing() {
  if (setup_.waits_for_dns && setup_.waits_for_dns())
    return "no seed's host name has been resolved yet: check the name and the name server";
  // The time for the seeds to respond starts when their addresses are known.
  if (!check_) check_.emplace(tracker_, node_, setup_.alone_after);
  return check_->missing();
}

/// Says once a minute that the journal lacks changes, as long as their number grows.
void health::report_journal_losses() {
  const auto lost = hosting::facts_of(tracker_, node_).lost_journal_records;
  if (std::exchange(reported_losses_, lost) == lost) return;
  log_seldom(log_level::warning, "journal_lost",
             {{"file", tracker_.options().journal_file},
              {"why", "changes could not be written, so `rollcall why` will miss them: check that "
                      "the directory exists, that the disk is neither full nor too slow, and that "
                      "no other node writes this file"}});
}

void health::report_renewals() {
  const auto files = hosting::facts_of(tracker_, node_).tls;
  const auto count = files ? files->renewals : 0;
  if (std::exchange(reported_renewals_, count) < count)
    log_line(log_level::info, "tls_reloaded", {{"name", node_.name()}});
}

void health::retire() { stopping_ = true; }

std::string health::await_peers() {
  std::unique_lock lock{mutex_};
  changed_.wait_for(lock, hosting::max_call_hold, [this] { return missing_.empty(); });
  return missing_;
}

std::string health::unready() const {
  if (!tracker_.running()) return "the tracker has stopped";
  if (auto why = setup_.more_unready ? setup_.more_unready() : ""; !why.empty()) return why;
  if (stopping_) return "the node is stopping";
  const std::lock_guard guard{mutex_};
  return tracker_.draining() ? "the node is draining" : missing_;
}

// -- answers ------------------------------------------------------------------------

std::string health::serve(http_server_factory make_server) {
  if (make_server == nullptr) return "this program has no HTTP server: use rollcall";
  auto server =
      make_server(setup_.listen,
                  http_server::answers{[this](const http_question& x) { return answer_now(x); },
                                       [this](const http_question& x) { return answer_later(x); }});
  if (server) server_ = std::move(*server);
  return server.error_or("");
}

const std::string& health::address() const noexcept { return server_->address(); }

std::optional<http_answer> health::answer_now(const http_question& x) const {
  json_writer out;
  out.open('{');
  if (x.path == "/health") {
    const bool well = tracker_.running();
    out.member("status", well ? "ok" : "ending").member("name", node_.name());
    out.member("tracker", tracker_.name()).member("version", ROLLCALL_VERSION_STRING);
    out.member("socket", x.socket_name);
    return http_answer{well ? 200u : 503u, out.close('}').take()};
  }
  if (x.path == "/ready") {
    const auto why = unready();
    out.member("ready", why.empty());
    if (!why.empty()) out.member("reason", why);
    return http_answer{why.empty() ? 200u : 503u, out.close('}').take()};
  }
  if (x.path == "/metrics") return std::nullopt;
  const bool operation = x.path == "/peers" || x.path == "/stats" || x.path == "/why";
  if (operation && x.by_socket) return std::nullopt;
  out.member("error", "not_found");
  out.member("message", "unknown path: use /health, /ready or /metrics, or this release's "
                        "`rollcall peers`, `stats` or `why`");
  return http_answer{404, out.close('}').take()};
}

http_answer health::answer_later(const http_question& x) const {
  json_writer out;
  out.open('{');
  if (x.path == "/metrics")
    return {200, metrics_text(), "text/plain; version=0.0.4; charset=utf-8"};
  if (x.path == "/peers") {
    const auto all = node_.peers();
    if (!all) return failed(all.error());
    out.member("name", node_.name()).key("peers").open('[');
    for (const auto& p : *all) append(out, p);
    return {200, out.close(']').close('}').take()};
  }
  if (x.path == "/why") {
    const auto story = tracker_.why(x.parameter("topic"), x.parameter("key"));
    if (!story) return failed(story.error());
    out.key("story").open('[');
    for (const auto& entry : *story) append(out, entry);
    return {200, out.close(']').close('}').take()};
  }
  const auto counted = tracker_.stats();
  if (!counted) return failed(counted.error());
  const auto links = node_.stats();
  if (!links) return failed(links.error());
  append_members(out, *counted);
  append_members(out, *links);
  return {200, out.close('}').take()};
}

std::string health::metrics_text() const {
  auto all = metrics_of(tracker_);
  auto links = metrics_of(node_);
  all.insert(all.end(), std::make_move_iterator(links.begin()),
             std::make_move_iterator(links.end()));
  return to_text(all) + own_metrics()
         + (setup_.more_metrics ? setup_.more_metrics() : std::string{});
}

std::string health::own_metrics() const {
  std::vector<metric> all;
  const auto add = [&](const char* name, const char* help, double value,
                       std::vector<std::pair<std::string, std::string>> labels = {}) {
    labels.insert(labels.begin(), {"node", node_.name()});
    all.push_back({name, help, metric_kind::gauge, std::move(labels), value, {}});
  };
  add("rollcall_build_info", "the version of rollcall; always 1", 1,
      {{"version", ROLLCALL_VERSION_STRING}});
  add("rollcall_ready", "1 if /ready returns 200, otherwise 0", unready().empty() ? 1 : 0);
  add("rollcall_draining", "1 if the node is draining or stopping, otherwise 0",
      stopping_ || tracker_.draining() ? 1 : 0);
  if (const auto peers = node_.peers())
    add("rollcall_seeds_without_link", "configured seeds that this node has no link to",
        static_cast<double>(without_link(setup_.seeds, *peers)));
  const auto facts = hosting::facts_of(tracker_, node_);
  if (!tracker_.options().journal_file.empty()) {
    add("rollcall_journal_lost_total", "changes that are missing from the journal file",
        static_cast<double>(facts.lost_journal_records));
    all.back().kind = metric_kind::counter;
  }
  const auto add_expiry = [&](const char* which, std::chrono::sys_seconds when) {
    add("rollcall_certificate_expiry_timestamp_seconds",
        "earliest expiry of the certificates in use, in Unix time",
        static_cast<double>(when.time_since_epoch().count()), {{"certificate", which}});
  };
  if (facts.tls) {
    add_expiry("node", facts.tls->certificate_expiry);
    add_expiry("ca", facts.tls->ca_expiry);
  }
  if (const auto when = setup_.https_expiry ? setup_.https_expiry() : std::nullopt)
    add_expiry("https", *when);
  for (const auto& x : process_figures())
    all.push_back(
        {x.name, x.help, x.is_total ? metric_kind::counter : metric_kind::gauge, {}, x.value, {}});
  return to_text(all);
}

} // namespace rollcall::tool
