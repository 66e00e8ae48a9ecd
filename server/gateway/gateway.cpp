#include "rollcall/gateway.hpp"

#include "base/address.hpp"
#include "base/file_watch.hpp"
#include "base/platform.hpp"
#include "gateway/api/rest.hpp"
#include "gateway/api/rest_bans.hpp"
#include "gateway/api/rest_events.hpp"
#include "gateway/auth/tokens.hpp"
#include "gateway/events/backend.hpp"
#include "gateway/load/stop_sequence.hpp"
#include "gateway/net/https.hpp"
#include "gateway/peers/lease_desk.hpp"
#include "gateway/rooms/rooms.hpp"
#include "gateway/server/http_connection.hpp"
#include "gateway/server/web_socket.hpp"
#include "gateway/server_access.hpp"
#include "gateway/shell/cluster_report.hpp"
#include "gateway/shell/core.hpp"
#include "gateway/shell/exit_guard.hpp"
#include "gateway/shell/hub.hpp"
#include "gateway/shell/key_fetcher.hpp"
#include "gateway/shell/options.hpp"
#include "gateway/shell/peer_links.hpp"
#include "gateway/shell/publisher_credit.hpp"
#include "gateway/transport/long_poll.hpp"
#include "host/host.hpp"

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/write.hpp>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <future>
#include <limits>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <sys/resource.h>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

namespace rollcall::gateway {

using asio::ip::tcp;
using boost::system::error_code;

namespace {

caf::error stopped_error() {
  return make_error(errc::shutting_down, "the gateway has stopped: start a new one");
}

constexpr auto sweep = std::chrono::seconds{1};
constexpr int sweeps_between_looks = 3; // at the files of tokens and HTTPS
constexpr int listen_backlog = 4096;
/// Connections beyond the limit, for /health, /ready and /metrics.
constexpr std::size_t for_operators = 32;

/// Raises the limit of descriptors, since each connection needs one. Returns how many connections
/// can be served: links, files and operators need descriptors, too.
std::size_t allow_many_files() {
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return std::numeric_limits<std::size_t>::max();
  files.rlim_cur = files.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &files);
  const std::size_t all = files.rlim_cur;
  return all - std::min<std::size_t>(all / 2, 256 + for_operators);
}

} // namespace

struct server::impl {
  impl(gateway_options o, rollcall::tracker t, cluster_node n)
      : shared(std::move(o), std::move(t), std::move(n)),
        acceptor(shared.io),
        pause(shared.io),
        sweeper(shared.io),
        catching_up(shared.io),
        token_files({shared.options.jwt_secret_file, shared.options.jwt_key_file}),
        https_files({shared.options.http_cert, shared.options.http_key}) {}

  core shared;
  tcp_acceptor acceptor;
  real_timer pause, sweeper, catching_up;
  https tls;
  cluster::log_throttle warned{std::chrono::hours{24}};
  std::chrono::steady_clock::time_point warn_at{};
  file_watch token_files, https_files;
  std::mutex reading_files; ///< guards those two, and keeps what was read in order
  int sweeps = 0;
  std::string address;
  std::mutex ending; ///< guards `thread` and `ended`
  bool ended = false;
  std::thread thread;
  std::promise<void> loop_ended;
  std::atomic<bool> stop_called{false};
  std::atomic<std::int64_t> certificate_ends{0}; ///< seconds since 1970; 0: no HTTPS
  publisher_credit credit;
  std::optional<exit_guard> at_exit;
  std::shared_ptr<std::atomic<bool>> system_ends = std::make_shared<std::atomic<bool>>(false);
  std::shared_ptr<void> system_end_watch;

  /// The files that can be read again while the gateway runs.
  struct files {
    https tls;
    std::unique_ptr<tokens> verifier;
  };

  static expected<files> read_files(const gateway_options& o) {
    files x;
    if (verifies_tokens(o)) {
      auto loaded = tokens::load(o.jwt_secret_file, o.jwt_key_file, o.jwt_audiences, o.jwt_issuers);
      if (auto* wrong = std::get_if<problem>(&loaded))
        return make_error(wrong->code, wrong->message);
      x.verifier = std::get<std::unique_ptr<tokens>>(std::move(loaded));
    }
    auto tls = o.http_cert.empty() ? https{} : load_https(o.http_cert, o.http_key, o.http_passphrase);
    if (!tls) return make_error(errc::bad_tls, tls.error());
    x.tls = std::move(*tls);
    return x;
  }

  void use(files x) {
    shared.callers.verifier = std::move(x.verifier);
    use(std::move(x.tls));
  }

  void use(https x) {
    tls = std::move(x);
    if (tls.lifetime) certificate_ends = tls.lifetime->ends.time_since_epoch().count();
    warn();
  }

  /// Returns why a certificate must not replace the one in use; empty if it may.
  static std::string unusable(const https& x) {
    if (!x.lifetime) return {};
    const auto why = x.lifetime->invalid(tls_lifetime::now());
    return why.empty() ? why : x.lifetime->what + " " + why + ": make a new one";
  }

  /// Tells what an operator should correct, each text once a day.
  void warn() {
    warn_at = std::chrono::steady_clock::now() + std::chrono::hours{1};
    const auto now = tls_lifetime::now();
    const auto& verifier = shared.callers.verifier;
    for (const auto& text : {verifier ? verifier->warning() : std::string{},
                             tls.lifetime ? tls.lifetime->warning(now) : std::string{}})
      tell(text);
  }

  void tell(const std::string& text) {
    if (!text.empty() && warned.news(text, tls_lifetime::now())) shared.warn(text);
  }

  /// Keys of identity providers change, and a program or a volume writes them into the file.
  /// Runs in the thread for blocking calls.
  void read_changed_tokens() {
    if (!token_files.poll()) return;
    const auto& o = shared.options;
    auto x = tokens::load(o.jwt_secret_file, o.jwt_key_file, o.jwt_audiences, o.jwt_issuers);
    if (const auto* wrong = std::get_if<problem>(&x)) {
      if (token_files.reject()) warn_later(wrong->message + ". The previous keys stay in use");
      return;
    }
    token_files.accept();
    asio::post(shared.io, [this, fresh = std::get<0>(std::move(x))]() mutable {
      shared.callers.verifier = std::move(fresh);
      warn();
    });
  }

  /// Runs in the thread for blocking calls.
  void read_changed_certificate() {
    if (!https_files.poll()) return;
    const auto& o = shared.options;
    auto x = load_https(o.http_cert, o.http_key, o.http_passphrase);
    if (const auto why = x ? unusable(*x) : x.error(); !why.empty()) {
      if (https_files.reject()) warn_later(why + ". The previous certificate stays in use");
      return;
    }
    https_files.accept();
    asio::post(shared.io, [this, x = std::move(*x)]() mutable { use(std::move(x)); });
  }

  void warn_later(std::string text) {
    asio::post(shared.io, [this, text = std::move(text)] { shared.warn(text); });
  }

  /// Tells the engine what has arrived, until it has the other nodes' presences and the keys.
  void catch_up() {
    asio::post(shared.blocking, [this] {
      const auto stage = shared.arrival.poll(shared.links->gateways());
      asio::post(shared.io, [this, stage, nodes = shared.arrival.nodes()] {
        shared.report_start(stage, nodes);
        if (shared.gate.is_open() || !shared.actors->is_running()) return;
        catching_up.expires_after(std::chrono::milliseconds{20});
        catching_up.async_wait([this](error_code error) {
          if (!error) catch_up();
        });
      });
    });
  }

  caf::error listen() {
    const auto where = parse_address(shared.options.http, port_zero::allowed).value();
    const auto failed = [&](const error_code& error) {
      return make_error(errc::cannot_listen,
                        "--http " + shared.options.http + ": " + error.message()
                            + ": choose another address or port, or port 0 for any free one");
    };
    error_code error;
    tcp::resolver resolver(shared.io);
    const auto found =
        resolver.resolve(where.host, std::to_string(where.port), tcp::resolver::passive, error);
    if (error) return failed(error);
    const auto endpoint = found.begin()->endpoint();
    // Not by Asio, whose sockets are inherited by children of the process.
    auto socket = platform::open_socket(endpoint.protocol().family(), 0);
    if (!socket) return failed({errno, boost::system::system_category()});
    acceptor.assign(endpoint.protocol(), socket.get(), error);
    if (!error) socket.release();
    if (!error) acceptor.set_option(tcp::acceptor::reuse_address(true), error);
    if (!error) acceptor.bind(endpoint, error);
    if (!error) acceptor.listen(listen_backlog, error);
    if (error) return failed(error);
    const auto real = acceptor.local_endpoint(error);
    if (error) return failed(error);
    const auto host = real.address().to_string();
    address =
        (real.address().is_v6() ? "[" + host + "]" : host) + ":" + std::to_string(real.port());
    return {};
  }

  /// Returns `errno` if it has got fewer connections than `most`, and otherwise 0.
  int accept_waiting(int most, std::vector<tcp_socket>& accepted) {
    for (int i = 0; i < most; ++i) {
      sockaddr_storage from{};
      socklen_t size = sizeof from;
      auto connection = platform::accept_connection(acceptor.native_handle(), from, size);
      if (!connection) return errno;
      tcp_socket socket(shared.io);
      error_code error;
      socket.assign(from.ss_family == AF_INET6 ? tcp::v6() : tcp::v4(), connection.get(), error);
      if (error) continue;
      connection.release();
      accepted.push_back(std::move(socket));
    }
    return 0;
  }

  /// Closing the port resets the connections that wait there, so it directly follows the last accept.
  void close_port() {
    std::vector<tcp_socket> accepted;
    accept_waiting(listen_backlog, accepted);
    error_code ignored;
    acceptor.close(ignored);
    for (auto& x : accepted) take(std::move(x));
  }

  void accept() {
    constexpr int max_in_a_turn = 16; // a turn of a busy gateway takes milliseconds
    if (shared.closing) return;
    const auto again = [this](error_code = {}) { accept(); };
    std::vector<tcp_socket> accepted;
    const int why = accept_waiting(max_in_a_turn, accepted);
    if (why == 0) {
      asio::post(shared.io, again);
    } else if (why == EAGAIN || why == ECONNABORTED || why == EINTR) {
      acceptor.async_wait(tcp_acceptor::wait_read, again);
    } else { // out of descriptors: try again later
      pause.expires_after(std::chrono::milliseconds{50});
      pause.async_wait(again);
    }
    for (auto& x : accepted) take(std::move(x));
  }

  void take(tcp_socket socket) {
    ++shared.count.accepted;
    const auto most = shared.options.max_connections;
    if (shared.count.connections >= most + for_operators) {
      ++shared.count.refused_connections;
      if (tls.context) return;
      constexpr std::string_view text = "HTTP/1.1 503 Service Unavailable\r\nRetry-After: 5\r\n"
                                        "Content-Length: 0\r\nConnection: close\r\n\r\n";
      error_code ignored;
      socket.non_blocking(true, ignored);
      socket.write_some(asio::buffer(text), ignored);
      socket.shutdown(tcp::socket::shutdown_send, ignored);
      return;
    }
    error_code ignored;
    socket.set_option(tcp::no_delay(true), ignored);
    bool full = shared.count.connections >= most;
    if (full && !shared.idle_requests.empty()) { // the connection that has been idle longest gives way
      shared.idle_requests.extract(shared.idle_requests.begin()).mapped()->close();
      full = false;
    }
    if (full)
      tell("no more than " + std::to_string(most)
           + " clients can connect: raise "
             "--max-connections, and the limit of file descriptors (LimitNOFILE, ulimit -n)");
    serve_http(shared, net_stream(std::move(socket), tls.context.get()),
               full ? clients::operators : clients::all);
  }

  void watch() {
    sweeper.expires_after(sweep);
    sweeper.async_wait([this](error_code error) {
      if (error || shared.closing) return;
      const auto now = std::chrono::steady_clock::now();
      shared.load.record_lag(now - sweeper.expiry(), process_clock::now());
      watch(); // first, in case one of the checks throws
      check_web_sockets(shared);
      if (now >= warn_at) warn();
      shared.check_retiring();
      if (system_ends->exchange(false)) // It waits for the actor of `peer_links`.
        hosting::notify({notice_level::warning, "forgotten", errc::none, shared.tracker.node_name(),
                         shared.tracker.name(),
                         "this gateway is still running, so the actor system cannot shut down: "
                         "call stop() first, or declare the gateway after the actor system",
                         true});
      if ((shared.callers.verifier || tls.context) && ++sweeps % sweeps_between_looks == 0)
        asio::post(shared.blocking, [this] {
          const std::lock_guard one_at_a_time{reading_files};
          read_changed_tokens();
          read_changed_certificate();
          shared.reload_failed = token_files.is_rejected() || https_files.is_rejected();
        });
    });
  }

  void run() {
    while (true) {
      try {
        shared.io.run();
        return loop_ended.set_value();
      } catch (const std::exception& x) { // this client is lost, the others are served
        shared.report_exception(x);
      }
    }
  }

  /// The process exits. A handler may be waiting for the thread that called `exit`.
  void halt() {
    if (is_own_thread()) return;
    shared.io.stop();
    if (loop_ended.get_future().wait_for(std::chrono::seconds{2}) != std::future_status::ready) return;
    const std::lock_guard one_at_a_time{ending};
    if (thread.joinable()) thread.join();
    shared.blocking.stop();
    shared.blocking.join();
  }

  void end() {
    stop_called = true;
    credit.close();
    asio::post(shared.io, [this] {
      if (std::exchange(shared.closing, true)) return;
      close_port();
      pause.cancel();
      sweeper.cancel();
      shared.retire(shared.tracker.draining());
      shared.banning.store().retry();
      const auto now = shared.real_now(); // This notices a freeze.
      const stop_sequence steps{now, shared.options.answer_timeout, process_clock::frozen_time()};
      shared.handlers.set_deadline(steps.answer_deadline() - process_clock::frozen_time());
      continue_stop(steps);
    });
    if (is_own_thread()) return; // in a handler
    const std::lock_guard one_at_a_time{ending};
    if (std::exchange(ended, true)) return;
    if (thread.joinable()) thread.join();
    shared.bell->close();
    shared.retire(false); // if the loop was halted before it came to that
    // Clients that have not answered yet, or wait for an answer that will not come.
    cut_web_sockets(shared);
    for (auto* x : shared.requests)
      if (*x) x->cut();
    shared.say_bye();
    shared.actors->stop();
    shared.links->stop();
    shared.blocking.stop();
    shared.blocking.join();
    shared.report.reset(); // no event comes any more
  }

  bool is_own_thread() { return shared.io.get_executor().running_in_this_thread(); }

  stop_sequence::status stop_status() {
    const bool serves_proxy =
        !shared.options.trusted_proxies.empty() && !shared.env.peers().all().empty();
    const auto dispensable = serves_proxy ? 0 : shared.idle_requests.size();
    return {.proxy_requests = serves_proxy ? shared.count.requests : 0,
            .has_clients = !shared.sockets.empty() || shared.polls->forwarder().waits()
                           || shared.requests.size() > dispensable,
            .is_reading = !shared.reading.empty(),
            .owes_responses = !shared.answering.empty(),
            .awaits_application = shared.handlers.delays_stop(),
            .awaits_cluster =
                shared.waits_for_peers() || shared.actors->waiting_operations() != 0
                || !std::ranges::all_of(shared.backend_queues(), &backend_queue::empty),
            .max_cluster_wait = shared.max_stop_time(),
            .hands_over_leases = shared.leases->is_handing_over(),
            .frozen_time = process_clock::frozen_time()};
  }

  /// Ends the loop when clients, tracker and other gateways have the last messages.
  void continue_stop(stop_sequence steps) {
    using phase = stop_sequence::phase;
    const auto now = shared.real_now(); // This notices a freeze.
    const auto next = steps.step(stop_status(), now);
    if (next == phase::done) return shared.io.stop();
    sweeper.expires_after(std::chrono::milliseconds{5});
    sweeper.async_wait([this, steps](error_code) { continue_stop(steps); });
    if (next == phase::reading) return;
    for (auto* x : shared.reading) x->end_of_reading();
    if (next == phase::answering) return;
    // A proxy repeats a rejected request, so none may have events that are still to be sent.
    for (auto* x : shared.backend_queues()) x->flush();
    reject_waiting_requests(shared);
  }
};

server::server(std::unique_ptr<impl> x) : impl_(std::move(x)) {}

server::~server() { stop(); }

void server::stop() { impl_->end(); }

std::string server::metrics() const {
  if (impl_->is_own_thread()) return counters_text(impl_->shared);
  auto text = std::make_shared<std::promise<std::string>>();
  auto made = text->get_future();
  asio::post(impl_->shared.io, [text, &c = impl_->shared] { text->set_value(counters_text(c)); });
  if (made.wait_for(std::chrono::seconds{1}) != std::future_status::ready) return {};
  return made.get();
}

std::optional<std::chrono::sys_seconds> server::certificate_expiry() const noexcept {
  const std::chrono::seconds ends{impl_->certificate_ends.load()};
  return ends.count() == 0 ? std::nullopt : std::optional{std::chrono::sys_seconds{ends}};
}

std::string server::missing_keys() const { return impl_->shared.missing_keys(); }

std::string server::missing_presences() const { return impl_->shared.missing_state(); }

const std::string& server::address() const noexcept { return impl_->address; }

caf::error server::broadcast(const std::string& topic, const std::string& event,
                             const meta& payload) {
  if (!payload.valid()) return make_error(payload.why(), "the payload of an event");
  return broadcast_json(topic, event, payload.to_json());
}

caf::error server::broadcast_json(const std::string& topic, const std::string& event,
                                  const std::string& payload) {
  auto& c = impl_->shared;
  if (impl_->stop_called) return stopped_error();
  auto x = read_event(c.options, topic, event, payload, c.links->max_bytes());
  if (!x) return make_error(x.error().code, x.error().message);
  auto& checked = *x;
  const auto bytes = backend_queue::memory_of(checked);
  if (!impl_->credit.take(bytes, !impl_->is_own_thread())) {
    if (impl_->stop_called) return stopped_error();
    return make_error(errc::limit_reached, backend_queue::full_text);
  }
  c.bell->post([&c, &credit = impl_->credit, bytes,
                events = std::vector{std::move(checked)}]() mutable {
    c.application_events->publish(std::move(events), [&credit, bytes] { credit.give_back(bytes); });
  });
  return {};
}

caf::error server_access::expel(server& from, const std::optional<std::string>& topic,
                                const std::string& key, const std::function<task()>& on_accepted) {
  if (const auto wrong = check_names(topic, key)) return make_error(wrong.code);
  if (from.impl_->stop_called) return stopped_error();
  auto& c = from.impl_->shared;
  const bool is_pattern = topic && looks_like_pattern(c.tracker, *topic);
  relay::confirmation done;
  if (on_accepted && !is_pattern)
    done = [reply = on_accepted()](const auto& unconfirmed) { reply(unconfirmed, false); };
  const auto begin = [&c, topic, key, done, is_from_json = on_accepted != nullptr] {
    if (is_from_json) return expel_spelled(c, topic.value_or(""), key, grant::all(), done);
    topic ? c.remove_key(*topic, key, done) : c.disconnect_key(key, done);
  };
  c.bell->post([&c, begin] { c.application_events->after_accepted(begin); });
  return is_pattern ? make_error(errc::bad_topic, removal_by_pattern) : caf::error{};
}

caf::error server_access::ban(server& from, const std::optional<std::string>& topic,
                              const std::string& key, std::optional<millis> ttl,
                              const std::function<task()>& on_accepted) {
  if (from.impl_->stop_called) return stopped_error();
  auto& c = from.impl_->shared;
  if (const auto wrong = check_ban(c, topic, key, ttl)) return make_error(wrong.code, wrong.message);
  const auto begin = [&c, topic, key, ttl, done = on_accepted ? on_accepted() : nullptr] {
    if (ttl) warn_of_missing_prefix(c, topic);
    c.banning.submit(topic.value_or(""), key, ttl.value_or(millis{0}), done);
  };
  c.bell->post([&c, begin] { c.application_events->after_accepted(begin); });
  return {};
}

std::vector<caf::actor> server_access::actors_of(const server& x) {
  return {x.impl_->shared.actors->actor(), x.impl_->shared.links->actor()};
}

// These do not block, because the caller may hold a lock that a handler takes.
caf::error server::disconnect(const std::string& key) {
  return server_access::expel(*this, std::nullopt, key);
}

caf::error server::remove(const std::string& topic, const std::string& key) {
  return server_access::expel(*this, topic, key);
}

caf::error server::ban(const std::string& key, millis ttl) {
  return server_access::ban(*this, std::nullopt, key, ttl);
}

caf::error server::ban(const std::string& topic, const std::string& key, millis ttl) {
  return server_access::ban(*this, topic, key, ttl);
}

caf::error server::unban(const std::string& key) {
  return server_access::ban(*this, std::nullopt, key, std::nullopt);
}

caf::error server::unban(const std::string& topic, const std::string& key) {
  return server_access::ban(*this, topic, key, std::nullopt);
}

caf::error server::reload() {
  asio::post(impl_->shared.io, [&c = impl_->shared] {
    if (c.provider) c.provider->reload();
  });
  // The watches must know what is in use, or they would miss a return to the previous contents.
  const std::lock_guard one_at_a_time{impl_->reading_files};
  impl_->token_files.refresh();
  impl_->https_files.refresh();
  auto files = impl::read_files(impl_->shared.options);
  if (!files) return std::move(files.error());
  // The old certificate stays in use for an expired one.
  if (const auto why = impl::unusable(files->tls); !why.empty())
    return make_error(errc::bad_tls, why);
  impl_->token_files.accept();
  impl_->https_files.accept();
  asio::post(impl_->shared.io,
             [raw = impl_.get(), x = std::make_shared<impl::files>(std::move(*files))] {
               raw->use(std::move(*x));
             });
  return {};
}

expected<std::unique_ptr<server>> server::start(caf::actor_system& system, tracker t,
                                                cluster_node node, gateway_options options) try {
  if (auto wrong = validate(options)) return make_error(wrong.code, wrong.message);
  if (const auto owner = t ? t.as_actor() : shard_actor{};
      owner && &caf::actor_cast<caf::abstract_actor*>(owner)->home_system() != &system)
    return make_error(errc::other_system, "start the gateway in the actor system of its tracker");
  options.max_connections = std::min(options.max_connections, allow_many_files());
  auto files = impl::read_files(options);
  if (!files) return std::move(files.error());
  t = hosting::borrow(t); // A gateway stops neither its tracker nor its node.
  node = hosting::borrow(node);
  auto x = std::make_unique<impl>(std::move(options), t, std::move(node));
  auto& c = x->shared;
  x->use(std::move(*files));
  for (const auto& rule : c.options.allow) x->tell(rule_warning(rule));
  if (!c.options.jwt_key_url.empty()) {
    auto started = key_fetcher::start(c, c.io);
    if (!started)
      return make_error(started.error().code, started.error().message);
    c.provider = std::move(*started);
    c.callers.published = &c.provider->published();
  }
  if (const auto wrong = c.restore_bans()) return make_error(wrong.code, wrong.message);
  if (auto error = x->listen()) return error;
  const hosting::spawn_scope spawning{system};
  x->system_end_watch = spawning.at_system_end([ends = x->system_ends] { *ends = true; });
  auto links = peer_links::start(system, t, c.cluster, c);
  if (!links) return links.error();
  c.links = std::move(*links);
  auto report = cluster_report::start(t, c.cluster);
  if (!report) return report.error();
  c.report = std::move(*report);
  c.actors = std::make_unique<hub>(
      system, std::move(t), c.io,
      hub::events{[&c](const std::string& topic, std::uint64_t id, std::vector<presence> all) {
                    c.topics->on_state(topic, id, std::move(all));
                  },
                  [&c](const diff& changes) { c.on_diff(changes); },
                  [&c](const std::string& topic, std::uint64_t id, const tracker_answer& why) {
                    c.topics->on_refused(topic, id, why);
                  }});
  c.watch_actors();
  c.others->on_peers_changed();
  // A gateway without peers is ready when this function returns. Any other must not wait for its
  // peers here, because its port is open and nobody responds yet.
  const auto has_peers = [&c] {
    const auto peers = c.cluster.peers();
    return peers && !peers->empty();
  };
  if (!c.cluster || !has_peers()) c.report_start(c.arrival.poll(c.links->gateways()));
  asio::post(c.io, [raw = x.get()] { raw->catch_up(); });
  asio::post(c.io, [raw = x.get()] { raw->accept(); });
  x->watch();
  x->thread = std::thread([raw = x.get()] { raw->run(); });
  x->at_exit.emplace([raw = x.get()] { raw->halt(); });
  return std::unique_ptr<server>(new server(std::move(x)));
} catch (const std::runtime_error& x) { // std::thread and Asio each have their own system_error
  return make_error(errc::limit_reached,
                    std::string{"the gateway cannot start: "} + x.what()
                        + ": raise the limits on threads and file descriptors (ulimit -u and -n, "
                          "TasksMax of systemd, or the container's PID limit)");
}

} // namespace rollcall::gateway
