#include "rollcall/gateway.hpp"

#include "cluster/mesh/address.hpp"
#include "gateway/rooms/backend.hpp"
#include "gateway/changed_files.hpp"
#include "gateway/api/cluster_report.hpp"
#include "gateway/core.hpp"
#include "gateway/transport/http_connection.hpp"
#include "gateway/transport/https.hpp"
#include "gateway/rooms/hub.hpp"
#include "gateway/transport/long_poll.hpp"
#include "gateway/options.hpp"
#include "gateway/rooms/relay.hpp"
#include "gateway/api/rest.hpp"
#include "gateway/rooms/rooms.hpp"
#include "gateway/channels/session.hpp"
#include "gateway/auth/tokens.hpp"
#include "gateway/transport/web_socket.hpp"
#include "rollcall/detail/caf_system.hpp"

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/write.hpp>

#include <algorithm>
#include <future>
#include <limits>
#include <mutex>
#include <set>
#include <sys/resource.h>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

namespace rollcall::gateway {

using asio::ip::tcp;
using boost::system::error_code;

namespace {

constexpr auto sweep = std::chrono::seconds{1};
constexpr int sweeps_between_looks = 3; // at the files of tokens
constexpr auto goodbye = std::chrono::milliseconds{500}; // for the last frames at the end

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

/// Tells the operator what a handler has thrown, each text once: clients can repeat it.
class thrown_texts {
public:
  explicit thrown_texts(std::function<void(const std::string&)> warned)
      : warned_(std::move(warned)) {}
  void operator()(const char* handler, const std::exception& e) {
    constexpr std::size_t most = 64;
    auto text = std::string{"`"} + handler + "` of the application has thrown: " + e.what();
    if (warned_ && told_.size() < most && told_.insert(text).second) warned_(text);
  }

private:
  std::function<void(const std::string&)> warned_;
  std::set<std::string> told_;
};

/// An exception of the application must not keep others from their service.
template <class Reply, class... Ts, class Tell>
void guard(std::function<Reply(Ts...)>& f, Reply otherwise, Tell tell) {
  if (!f) return;
  f = [f = std::move(f), otherwise = std::move(otherwise), tell](Ts... xs) -> Reply {
    try {
      return f(std::forward<Ts>(xs)...);
    } catch (const std::exception& e) {
      tell(e);
      return otherwise;
    }
  };
}

void guard(gateway_options& o) {
  if (o.warned)
    o.warned = [warned = std::move(o.warned)](const std::string& text) {
      try {
        warned(text);
      } catch (const std::exception&) { // of a warning: there is nobody to tell
      }
    };
  const std::string why = "the application could not decide";
  const auto thrown = std::make_shared<thrown_texts>(o.warned);
  const auto by = [&](const char* handler) {
    return [thrown, handler](const std::exception& e) { (*thrown)(handler, e); };
  };
  guard(o.authorize, decision{why}, by("authorize"));
  guard(o.unready, why, by("unready"));
  // It runs in another thread than `warned` may.
  guard(o.more_metrics, std::string{"# more_metrics has thrown\n"}, [](const std::exception&) {});
  if (o.fetch)
    o.fetch = [f = std::move(o.fetch), tell = by("fetch")](const auto& keys, auto done) {
      try {
        f(keys, std::move(done));
      } catch (const std::exception& e) {
        tell(e);
        throw;
      }
    };
}

} // namespace

struct server::impl {
  impl(gateway_options o, rollcall::tracker t, cluster_node n)
      : shared(std::move(o), std::move(t), std::move(n)),
        acceptor(shared.io),
        pause(shared.io),
        sweeper(shared.io),
        token_files({shared.options.jwt_secret_file, shared.options.jwt_key_file}) {}

  core shared;
  tcp_acceptor acceptor;
  loop_timer pause, sweeper;
  https tls;
  cluster::daily_texts warned;
  std::chrono::steady_clock::time_point warn_at{};
  changed_files token_files; ///< used by the thread for blocking calls
  int sweeps = 0;
  std::string address;
  std::mutex ending; ///< guards the end of `thread`
  std::thread thread;

  /// The files that can be read again while the gateway runs.
  struct files {
    https tls;
    std::unique_ptr<tokens> verifier;
  };

  static expected<files> read_files(const gateway_options& o) {
    files x;
    if (!o.jwt_secret_file.empty() || !o.jwt_key_file.empty()) {
      auto loaded = tokens::load(o.jwt_secret_file, o.jwt_key_file, o.jwt_audiences);
      if (auto* wrong = std::get_if<problem>(&loaded))
        return make_error(wrong->code, wrong->message);
      x.verifier = std::get<std::unique_ptr<tokens>>(std::move(loaded));
    }
    if (!o.http_cert.empty()) x.tls = load_https(o.http_cert, o.http_key, o.http_passphrase);
    if (x.tls.wrong) return make_error(x.tls.wrong.code, x.tls.wrong.message);
    return x;
  }

  void use(files x) {
    tls = std::move(x.tls);
    shared.verifier = std::move(x.verifier);
    warn();
  }

  /// Tells what an operator should correct, each text once a day.
  void warn() {
    warn_at = std::chrono::steady_clock::now() + std::chrono::hours{1};
    const auto now = cluster::tls_lifetime::now();
    for (const auto& text : {shared.verifier ? shared.verifier->warning() : std::string{},
                             tls.lifetime ? tls.lifetime->warning(now) : std::string{}})
      tell(text);
  }

  void tell(const std::string& text) {
    if (!text.empty() && shared.options.warned && warned.news(text, cluster::tls_lifetime::now()))
      shared.options.warned(text);
  }

  /// Keys of identity providers change, and a program or a volume writes them into the file.
  void read_changed_tokens() {
    asio::post(shared.blocking, [this] {
      if (!token_files.changed()) return;
      const auto& o = shared.options;
      using loaded = std::variant<std::unique_ptr<tokens>, problem>;
      auto x = std::make_shared<loaded>(tokens::load(o.jwt_secret_file, o.jwt_key_file, o.jwt_audiences));
      asio::post(shared.io, [this, x] {
        if (auto* fresh = std::get_if<std::unique_ptr<tokens>>(x.get())) {
          shared.verifier = std::move(*fresh);
          warn();
        } else if (shared.options.warned) {
          shared.options.warned(std::get<problem>(*x).message + ". The former keys stay in use");
        }
      });
    });
  }

  caf::error listen() {
    const auto where =
        cluster::parse_address(shared.options.http, cluster::port_zero::allowed).value;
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
    acceptor.open(endpoint.protocol(), error);
    if (!error) acceptor.set_option(tcp::acceptor::reuse_address(true), error);
    if (!error) acceptor.bind(endpoint, error);
    if (!error) acceptor.listen(4096, error);
    if (error) return failed(error);
    const auto real = acceptor.local_endpoint(error);
    if (error) return failed(error);
    const auto host = real.address().to_string();
    address =
        (real.address().is_v6() ? "[" + host + "]" : host) + ":" + std::to_string(real.port());
    return {};
  }

  void accept() {
    acceptor.async_accept([this](error_code error, tcp_socket socket) {
      if (error == asio::error::operation_aborted || shared.stopping) return;
      if (error) { // out of descriptors: try again later
        pause.expires_after(std::chrono::milliseconds{50});
        return pause.async_wait([this](error_code) {
          if (!shared.stopping) accept();
        });
      }
      take(std::move(socket));
      accept();
    });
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
    const bool full = shared.count.connections >= most;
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
      if (error || shared.stopping) return;
      check_web_sockets(shared);
      if (std::chrono::steady_clock::now() >= warn_at) warn();
      if (shared.verifier && ++sweeps % sweeps_between_looks == 0) read_changed_tokens();
      watch();
    });
  }

  void run() {
    while (true) {
      try {
        shared.io.run();
        return;
      } catch (const std::exception&) { // out of memory: this client is lost, the others are served
      }
    }
  }

  void end() {
    asio::post(shared.io, [this] {
      if (std::exchange(shared.stopping, true)) return;
      error_code ignored;
      acceptor.close(ignored);
      pause.cancel();
      sweeper.cancel();
      shared.polls->stop();
      const std::vector<session*> all(shared.sessions.begin(), shared.sessions.end());
      for (auto* x : all) x->close(1012, "the gateway is stopping");
      wait_for_sockets(std::chrono::steady_clock::now() + goodbye);
    });
    if (is_own_thread()) return; // in a handler
    const std::lock_guard one_at_a_time{ending};
    if (!thread.joinable()) return;
    thread.join();
    shared.bell->close();
    // Clients that have not answered yet, or wait for an answer that will not come.
    cut_web_sockets(shared);
    for (auto* x : shared.requests)
      if (*x) x->tcp().close();
    // An actor system does not end before its actors.
    for (const auto& x : shared.lingering.take_all()) hub::end_member(x);
    shared.actors->stop();
    shared.polls->disconnect();
    shared.others->stop();
    shared.blocking.stop();
    shared.blocking.join();
    shared.report.reset(); // no event comes any more
  }

  bool is_own_thread() { return shared.io.get_executor().running_in_this_thread(); }

  void wait_for_sockets(std::chrono::steady_clock::time_point until) {
    const bool done = shared.sockets.empty() && !shared.polls->waits();
    if (done || std::chrono::steady_clock::now() >= until) return shared.io.stop();
    sweeper.expires_after(std::chrono::milliseconds{5});
    sweeper.async_wait([this, until](error_code) { wait_for_sockets(until); });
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

const std::string& server::address() const noexcept { return impl_->address; }

caf::error server::broadcast(const std::string& topic, const std::string& event,
                             const meta& payload) {
  if (!payload.valid()) return make_error(payload.why(), "the payload of an event");
  return broadcast_json(topic, event, payload.to_json());
}

caf::error server::broadcast_json(const std::string& topic, const std::string& event,
                                  const std::string& payload) {
  auto& c = impl_->shared;
  auto x = read_event(topic, event, payload, c.others->max_bytes());
  if (const auto* why = std::get_if<problem>(&x)) return make_error(why->code, why->message);
  c.bell->post([&c, x = std::get<backend_event>(std::move(x))] { broadcast_event(c, x); });
  return {};
}

caf::error server::disconnect(const std::string& key) {
  if (key.empty() || key.size() > limits{}.max_key_bytes) return make_error(errc::bad_key);
  auto& c = impl_->shared;
  c.bell->post([&c, key] { disconnect_key(c, key); });
  return {};
}

caf::error server::reload() {
  auto files = impl::read_files(impl_->shared.options);
  if (!files) return std::move(files.error());
  // The old certificate stays in use for an expired one.
  if (const auto& x = files->tls.lifetime)
    if (const auto why = x->invalid(cluster::tls_lifetime::now()); !why.empty())
      return make_error(errc::bad_tls, x->what + " " + why + ": make a new one");
  asio::post(impl_->shared.io,
             [raw = impl_.get(), x = std::make_shared<impl::files>(std::move(*files))] {
               raw->use(std::move(*x));
             });
  return {};
}

expected<std::unique_ptr<server>> server::start(caf::actor_system& system, tracker t,
                                                cluster_node node, gateway_options options) {
  if (auto wrong = validate(options)) return make_error(wrong.code, wrong.message);
  guard(options);
  options.max_connections = std::min(options.max_connections, allow_many_files());
  auto files = impl::read_files(options);
  if (!files) return std::move(files.error());
  auto x = std::make_unique<impl>(std::move(options), t, std::move(node));
  auto& c = x->shared;
  x->use(std::move(*files));
  if (auto error = x->listen()) return error;
  c.topics = std::make_unique<rooms>(c);
  c.polls = std::make_unique<long_polls>(c);
  const auto post = [&c](std::function<void()> f) { asio::post(c.io, std::move(f)); };
  const compat::caller_thread mine;
  auto others = relay::start(
      system, t, c.cluster, post,
      {[&c](const std::string& topic, const std::string& tail) {
         c.topics->say(topic, std::make_shared<const std::string>("[null,null," + tail), nullptr);
       },
       [&c](const std::string& key) { disconnect_here(c, key); },
       [&c] { ++c.count.broadcasts_dropped; }});
  if (!others) return others.error();
  c.others = std::move(*others);
  auto report = cluster_report::start(t, c.cluster);
  if (!report) return report.error();
  c.report = std::move(*report);
  if (auto error = c.polls->connect(system, c.others->gateways())) return error;
  c.actors =
      std::make_unique<hub>(system, std::move(t), c.io,
                            hub::events{[&c](const std::string& topic) { c.topics->state(topic); },
                                        [&c](const diff& changes) {
                                          c.polls->joined(changes);
                                          c.topics->changed(changes);
                                        }});
  x->accept();
  x->watch();
  x->thread = std::thread([raw = x.get()] { raw->run(); });
  return std::unique_ptr<server>(new server(std::move(x)));
}

} // namespace rollcall::gateway
