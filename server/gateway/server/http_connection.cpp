#include "gateway/server/http_connection.hpp"

#include "base/platform.hpp"
#include "base/safe_text.hpp"
#include "base/text.hpp"
#include "gateway/api/page_files.hpp"
#include "gateway/api/routes.hpp"
#include "gateway/auth/json_web_key.hpp"
#include "gateway/auth/origin.hpp"
#include "gateway/auth/tokens.hpp"
#include "gateway/basics/url.hpp"
#include "gateway/follow/followers.hpp"
#include "gateway/server/event_stream.hpp"
#include "gateway/server/web_socket.hpp"
#include "gateway/shell/key_fetcher.hpp"
#include "gateway/transport/long_poll.hpp"

#include <boost/asio/write.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/read.hpp>
#include <boost/beast/http/write.hpp>
#include <boost/beast/websocket/rfc6455.hpp>

#include <algorithm>
#include <cctype>
#include <ctime>
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <optional>
#include <poll.h>
#include <sys/socket.h>
#include <utility>

namespace rollcall::gateway {

namespace http = beast::http;
using boost::system::error_code;

namespace {

constexpr std::string_view token_prefix = "base64url.bearer.phx.";
constexpr std::size_t most_of_a_key = 64; // 24 in RFC 6455
constexpr std::string_view page_policy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; "
    "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

std::string_view view(beast::string_view x) { return {x.data(), x.size()}; }

bool plain_host(std::string_view x) {
  return x.find_first_of(" \t/\\@?#,") == std::string_view::npos;
}

/// Parses Sec-WebSocket-Protocol: "phoenix, base64url.bearer.phx.<token>".
struct protocols {
  bool phoenix = false;
  std::string token;
};

protocols read_protocols(std::string_view header) {
  protocols result;
  while (!header.empty()) {
    const auto comma = header.find(',');
    const auto one = trim(header.substr(0, comma), " \t");
    header.remove_prefix(comma == std::string_view::npos ? header.size() : comma + 1);
    if (one == "phoenix") result.phoenix = true;
    if (one.starts_with(token_prefix))
      result.token = decode_base64(one.substr(token_prefix.size())).value_or(std::string{"?"});
  }
  return result;
}

std::string bad_version(const std::string& given) {
  return "vsn \"" + truncate_utf8(given, 32) + "\" is not supported: use 2.0.0 or 1.0.0";
}

constexpr std::string_view stopping = "the gateway is stopping: connect again";
constexpr std::string_view too_many_clients =
    "too many clients for --max-connections: try again later";

/// How long a connection may be idle between two requests. Load balancers keep theirs for up to
/// 600 s, and a request fails if the gateway closes the connection at the moment it is sent.
constexpr std::chrono::seconds keep_alive_time{620};

/// Returns the value of the header Date, which does not depend on the locale.
std::string http_date() {
  return fmt::format("{:%a, %d %b %Y %H:%M:%S} GMT", fmt::gmtime(std::time(nullptr)));
}

} // namespace

class http_connection : public std::enable_shared_from_this<http_connection> {
public:
  http_connection(core& c, net_stream stream, clients who)
      : core_(c), stream_(std::move(stream)), who_(who) {
    ++core_.count.connections;
    core_.requests.insert(&stream_);
  }
  ~http_connection() {
    end_idle();
    core_.reading.erase(&stream_);
    core_.requests.erase(&stream_);
    --core_.count.connections;
  }

  void reject_at_stop() { refuse(503, "shutting_down", stopping); }

  void start() {
    core_.reading.insert(&stream_);
    if (!stream_.encrypted()) return read();
    cut_after(core_.options.handshake_timeout);
    stream_.tls().async_handshake(asio::ssl::stream_base::server,
                                  [self = shared_from_this()](error_code error) {
                                    if (error)
                                      ++self->core_.count.refused_requests;
                                    else
                                      self->read();
                                  });
  }

private:
  /// Beast's own time limits would count a freeze of this process against the client.
  void cut_after(millis time) {
    time_limit_.set(core_.env.now() + time, [this] {
      if (core_.reading.contains(&stream_)) stream_.send_close_notify();
      stream_.cut();
    });
  }

  /// The time limit for a request begins with its first byte.
  void wait_for_request() {
    core_.reading.insert(&stream_);
    if (buffer_.size() != 0) return read();
    cut_after(keep_alive_time);
    auto& idle = core_.idle_requests;
    idle_number_ = idle.empty() ? 1 : idle.rbegin()->first + 1;
    idle.emplace(idle_number_, &stream_);
    stream_.async_read_some(buffer_.prepare(512),
                            [self = shared_from_this()](error_code error, std::size_t n) {
                              self->end_idle();
                              if (error) return self->stream_.close();
                              self->buffer_.commit(n);
                              self->read();
                            });
  }

  void end_idle() {
    const auto found = core_.idle_requests.find(idle_number_);
    if (found != core_.idle_requests.end() && found->second == &stream_)
      core_.idle_requests.erase(found);
  }

  /// Reads and drops what the client still sends. Closing with unread data would reset the
  /// connection, and the client would lose the response.
  void discard_input() {
    buffer_.clear();
    stream_.async_read_some(buffer_.prepare(16'384),
                            [self = shared_from_this()](error_code error, std::size_t) {
                              if (!error) self->discard_input();
                            });
  }

  void read() {
    parser_.emplace();
    parser_->header_limit(static_cast<std::uint32_t>(core_.options.max_header_bytes));
    parser_->body_limit(core_.options.max_body_bytes);
    cut_after(core_.options.handshake_timeout);
    http::async_read_header(
        stream_, buffer_, *parser_,
        [self = shared_from_this()](error_code error, std::size_t) { self->on_header(error); });
  }

  void on_header(error_code error) {
    if (error || parser_->is_done()) return on_read(error);
    if (!beast::iequals(parser_->get()[http::field::expect], "100-continue")) return read_body();
    // The client waits for this before it sends the body.
    static constexpr std::string_view go_on = "HTTP/1.1 100 Continue\r\n\r\n";
    asio::async_write(stream_, asio::buffer(go_on),
                      [self = shared_from_this()](error_code failed, std::size_t) {
                        if (!failed) self->read_body();
                      });
  }

  void read_body() {
    http::async_read(
        stream_, buffer_, *parser_,
        [self = shared_from_this()](error_code error, std::size_t) { self->on_read(error); });
  }

  void on_read(error_code error) {
    const bool has_timed_out = !time_limit_.pending();
    time_limit_.cancel();
    core_.reading.erase(&stream_);
    if (error == http::error::partial_message && core_.closing) return reject_at_stop();
    if (error == http::error::end_of_stream) return stream_.close();
    if (error) {
      if (!parser_->got_some() && has_timed_out) return; // an idle connection
      ++core_.count.refused_requests;
      const auto& o = core_.options;
      unread_input_ = error == http::error::body_limit || error == http::error::header_limit;
      if (error == http::error::body_limit)
        return refuse(413, "too_large",
                      fmt::format("the request body must have at most {} bytes", o.max_body_bytes));
      if (error == http::error::header_limit)
        return refuse(431, "too_large",
                      fmt::format("the header must have at most {} bytes", o.max_header_bytes));
      if (error.category() == http::make_error_code(http::error::bad_method).category())
        return refuse(400, "bad_request", "this is not HTTP/1.1: " + error.message());
      return; // the client is gone or too slow
    }
    ++core_.count.requests;
    const auto& header = parser_->get();
    // Two lengths of the body: an intermediary may have used the other one.
    if (header.count(http::field::transfer_encoding) != 0
        && (header.count(http::field::content_length) != 0 || !parser_->chunked())) {
      ++core_.count.refused_requests;
      return refuse(400, "bad_request", "the length of the body is ambiguous");
    }
    const auto hosts = header.count(http::field::host);
    if (hosts > 1 || (hosts == 0 && header.version() == 11)) {
      ++core_.count.refused_requests;
      return refuse(400, "bad_request", "a request must have exactly one Host header");
    }
    if (!plain_host(view(header[http::field::host]))) {
      ++core_.count.refused_requests;
      return refuse(400, "bad_request", "the Host header must be HOST or HOST:PORT");
    }
    request_ = parser_->release();
    arrived_at_ = core_.real_now();
    serve();
  }

  void serve() {
    auto target = parse_url(view(request_.target()));
    if (!target)
      return refuse(400, "bad_request", "the request target is not a valid path and query");
    const auto& path = target->path;
    const auto found = find_route(view(request_.method_string()), path);
    const auto kind = found.of_path != nullptr ? found.of_path->kind : route_kind::request;
    const bool monitors = found.of_path != nullptr && is_for_monitoring(*found.of_path);
    const bool polls = kind == route_kind::long_poll;
    if (who_ == clients::operators && !monitors) {
      ++core_.count.refused_connections;
      return polls ? refuse_poll(503, 500, "limit_reached", too_many_clients)
                   : refuse(503, "limit_reached", too_many_clients);
    }
    keep_ = request_.keep_alive() && who_ == clients::all;
    origin_allowed_ = allowed_origin();
    const auto* file = page_file_at(path);
    // Browsers send an origin with a module script. Behind a proxy that ends TLS it is not the own one.
    if (!origin_allowed_ && file == nullptr) {
      ++core_.count.refused_unauthorized;
      const auto origin = truncate_utf8(view(request_[http::field::origin]), 200);
      const auto why = "pages from " + origin
                       + " may not use the gateway: if they are yours, start the gateway with "
                       + "--origin " + origin;
      core_.report_refusal("bad_origin", why);
      return polls ? refuse_poll(403, 403, "bad_origin", why)
                   : reply(error_reply(403, "bad_origin", why));
    }
    // Only a browser's preflight has an origin. Health checks use OPTIONS, too.
    const bool is_check = monitors && request_[http::field::origin].empty();
    if (request_.method() == http::verb::options && !is_check) return preflight();
    if (found.of_path == nullptr) return page(file, *target);
    if (!found.method_allowed) return not_allowed(found.allow);
    if (monitors) return api(*target, found);
    if (is_exposed_by_proxy()) {
      ++core_.count.refused_unauthorized;
      const std::string why =
          "a proxy has forwarded this request, but the gateway has no tokens: add --jwt-secret-file, "
          "--jwt-key-file or --jwt-key-url, or give every client all permissions with --no-tokens";
      core_.report_refusal("unauthorized", why);
      return polls ? refuse_poll(403, 403, "unauthorized", why)
                   : reply(error_reply(403, "unauthorized", why));
    }
    if (polls) return long_poll(*target, found);
    pass_gate(*target, found);
  }

  void pass_gate(const url& target, const route_match& found) {
    if (core_.gate.is_open()) return carry_out(target, found);
    gated_request asked{gate_kind_of(*found.of_path), is_proxied()};
    // realtime-js may show the token of its user only in a join.
    if (asked.what == gated_request::kind::session && !target.parameter("apikey").empty()
        && !core_.missing_keys().empty()) {
      core_.provider->on_unknown_key();
      asked.keys = core_.callers.depends_on_provider() ? gated_request::key_need::certain
                                                       : gated_request::key_need::possible;
    }
    wait_at_gate(asked, found.of_path->kind, [this, target, found] { carry_out(target, found); });
  }

  void wait_at_gate(gated_request asked, route_kind kind, std::function<void()> go_on) {
    core_.answering.insert(shared_from_this());
    core_.gate.enter(asked, [weak = weak_from_this(), kind, go_on = std::move(go_on)](bool admitted) {
      const auto self = weak.lock();
      if (!self || self->core_.answering.erase(self) == 0) return;
      admitted ? go_on() : self->not_ready(kind);
    });
  }

  void not_ready(route_kind kind) {
    const auto missing = core_.missing_for_start();
    const auto why = "the gateway is not ready" + (missing.empty() ? "" : " (" + missing + ")")
                     + ": try again, or use another gateway";
    if (kind == route_kind::long_poll) return refuse_poll(503, 500, "unavailable", why);
    refuse(503, "unavailable", why);
  }

  void carry_out(const url& target, const route_match& found) {
    const auto kind = found.of_path->kind;
    if (kind == route_kind::long_poll) return begin_polls(target);
    if (kind != route_kind::web_socket) return api(target, found);
    if (core_.check_retiring()) return refuse(503, "shutting_down", stopping);
    upgrade(target);
  }

  void not_allowed(const std::string& allow) {
    auto x = error_reply(405, "method_not_allowed", "use one of: " + allow);
    x.allow = allow;
    reply(std::move(x));
  }

  static const page_file* page_file_at(const std::vector<std::string>& parts) {
    std::string path;
    for (const auto& part : parts) path += "/" + part;
    return find_page_file(path.empty() ? "/" : path);
  }

  bool allowed_origin() const {
    return origin_allowed(view(request_[http::field::origin]), view(request_[http::field::host]),
                          stream_.encrypted(), core_.options.origins);
  }

  std::string remote_address() const {
    error_code error;
    const auto remote = const_cast<net_stream&>(stream_).tcp().remote_endpoint(error);
    return error ? std::string{} : remote.address().to_string();
  }

  bool is_proxied() const {
    return request_.count("X-Forwarded-For") != 0 && core_.proxies.includes(remote_address());
  }

  bool is_exposed_by_proxy() const {
    static constexpr const char* added_by_proxies[] = {
        "Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-IP"};
    return core_.callers.admits_everybody() && !core_.options.no_tokens
           && std::ranges::any_of(added_by_proxies,
                                  [this](const char* x) { return request_.count(x) != 0; });
  }

  std::string client_address() const {
    std::string forwarded;
    const auto [begin, end] = request_.equal_range("X-Forwarded-For");
    for (auto it = begin; it != end; ++it)
      forwarded.append(forwarded.empty() ? "" : ",").append(view(it->value()));
    return core_.proxies.client(remote_address(), forwarded);
  }

  credentials show(const url& target, std::string token) const {
    credentials x;
    x.token = std::move(token);
    if (x.token.empty()) x.token = target.parameter("token");
    if (x.token.empty()) x.token = target.parameter("apikey"); // of realtime-js
    x.origin = std::string(view(request_[http::field::origin]));
    x.remote = client_address();
    for (const auto& [name, value] : target.query) x.parameters.emplace(name, value);
    return x;
  }

  std::string bearer() const {
    const auto header = view(request_[http::field::authorization]);
    const auto end = header.find(' ');
    if (end == std::string_view::npos || !beast::iequals({header.data(), end}, "bearer"))
      return {};
    return std::string(trim(header.substr(end), " \t"));
  }

  /// Returns null unless the gateway cannot tell yet whether the token is valid, which it logs.
  const awaits_keys* undecided(const admission& x) {
    const auto* result = std::get_if<awaits_keys>(&x);
    if (result != nullptr) core_.report_refusal("unavailable", std::string{result->why});
    return result;
  }

  // -- WebSocket
  void upgrade(const url& target) {
    if (!beast::websocket::is_upgrade(request_))
      return refuse(400, "bad_request",
                    "this path only accepts WebSocket connections: send an upgrade request");
    if (buffer_.size() != 0)
      return refuse(400, "bad_request",
                    "wait for the response to the upgrade request before you send more data");
    if (request_[http::field::sec_websocket_version] != "13")
      return refuse(426, "bad_request", "only version 13 of WebSockets is supported");
    const auto key = request_[http::field::sec_websocket_key];
    if (key.empty() || key.size() > most_of_a_key)
      return refuse(400, "bad_request", "the header Sec-WebSocket-Key is missing or too long");
    const auto version = target.parameter("vsn");
    const auto form = serializer_of(version);
    if (!form) {
      core_.report_refusal("bad_version", bad_version(version));
      return refuse(400, "bad_version", bad_version(version));
    }
    auto offered = read_protocols(view(request_[http::field::sec_websocket_protocol]));
    auto token = offered.token.empty() ? bearer() : std::move(offered.token);
    auto who = show(target, std::move(token));
    auto setup = core_.setup_for(who, *form);
    auto decided = core_.callers.authenticate_socket(who, core_.since_1970(), &setup.lacks_token);
    if (const auto* x = undecided(decided)) return refuse(503, "unavailable", x->why);
    if (auto* why = std::get_if<std::string>(&decided)) {
      ++core_.count.refused_unauthorized;
      core_.report_refusal("unauthorized", *why);
      return refuse(403, "unauthorized", *why);
    }
    serve_web_socket(core_, std::move(stream_), std::move(request_),
                     {std::get<grant>(std::move(decided)), std::move(setup)}, offered.phoenix);
  }

  // -- long poll
  /// A session has passed the gate of its own gateway, so its requests are forwarded at any time.
  void long_poll(const url& target, const route_match& found) {
    const auto header = view(request_["x-phoenix-longpoll-token"]);
    // The parameter for a JWT has the same name, and comes first.
    const auto session = header.empty() ? target.last_parameter("token") : std::string(header);
    if (request_.method() == http::verb::post)
      return core_.polls->post(session, request_.body(),
                               [self = shared_from_this()](std::optional<std::string> json) {
                                 self->answer_poll(json ? *std::move(json) : R"({"status":410})");
                               });
    if (!long_polls::is_token(session) || core_.gate.is_cut_off()) return pass_gate(target, found);
    const auto poll =
        core_.polls->poll(session, [self = shared_from_this()](std::optional<std::string> json) {
          if (json) return self->answer_poll(*std::move(json));
          // The client drops this connection in any case, and must not lose time before it rejoins.
          if (!self->core_.gate.is_open()) return self->answer_poll(R"({"status":500})");
          if (const auto again = parse_url(view(self->request_.target())))
            self->begin_polls(*again);
        });
    watch_poll(session, poll);
  }

  void answer_poll(std::string json, unsigned status = 200) {
    http_reply x{status, std::move(json)};
    x.type = "application/json; charset=utf-8";
    reply(std::move(x));
  }

  /// `status` is for proxies, `for_client` for phoenix.js: at 500 it tries again, at 403 it reports
  /// an error. It cannot handle a body without a status.
  void refuse_poll(unsigned status, unsigned for_client, std::string_view code,
                   std::string_view why) {
    auto json = error_reply(status, code, why).body;
    answer_poll(R"({"status":)" + std::to_string(for_client) + "," + json.substr(1), status);
  }

  void begin_polls(const url& target) {
    if (core_.check_retiring()) return refuse_poll(503, 500, "shutting_down", stopping);
    const auto version = target.parameter("vsn");
    const auto form = serializer_of(version);
    if (!form) {
      core_.report_refusal("bad_version", bad_version(version));
      return refuse_poll(400, 403, "bad_version", bad_version(version));
    }
    if (core_.count.long_polls >= core_.options.max_connections) {
      ++core_.count.refused_connections;
      return refuse_poll(503, 500, "limit_reached", too_many_clients);
    }
    auto token = std::string(view(request_["x-phoenix-authtoken"]));
    if (token.empty()) token = bearer();
    if (token.empty())
      token = read_protocols(view(request_[http::field::sec_websocket_protocol])).token;
    auto who = show(target, std::move(token));
    auto decided = core_.callers.authenticate(who, core_.since_1970());
    if (const auto* x = undecided(decided)) return refuse_poll(503, 500, "unavailable", x->why);
    if (const auto* why = std::get_if<std::string>(&decided)) {
      ++core_.count.refused_unauthorized;
      core_.report_refusal("unauthorized", *why);
      return refuse_poll(200, 403, "unauthorized", *why);
    }
    core_.polls->begin({std::get<grant>(std::move(decided)), core_.setup_for(std::move(who), *form)},
                       [this](std::string json) { answer_poll(std::move(json)); });
  }

  /// Notices that the client closes the connection instead of waiting for the answer. Over TLS
  /// its last record comes first, and the session ends later.
  void watch_poll(const std::string& session, std::uint64_t poll) {
    auto& socket = stream_.tcp();
    socket.async_wait(asio::ip::tcp::socket::wait_read,
                      [self = shared_from_this(), session, poll](error_code error) {
                        // The next request may have made a WebSocket of the connection.
                        if (error || !self->stream_) return;
                        char first{};
                        const auto fd = self->stream_.tcp().native_handle();
                        if (::recv(fd, &first, 1, MSG_PEEK | MSG_DONTWAIT) == 0)
                          self->core_.polls->abandoned(session, poll);
                      });
  }

  // -- other requests
  void api(const url& target, const route_match& found) {
    admission decided = grant{};
    const bool streams = found.of_path->kind == route_kind::stream;
    if (found.of_path->action == access_to::scrape && core_.callers.admits_everybody()) {
      decided = grant::all(); // Prometheus may use any host name.
    } else if (found.of_path->action != access_to::monitor) {
      // Browsers send no origin when a page reads from its own host.
      const auto& o = core_.options;
      if (core_.callers.admits_everybody() && !stream_.encrypted() && !o.insecure_http
          && !host_allowed(view(request_[http::field::host]), o.origins)) {
        ++core_.count.refused_unauthorized;
        return reply(error_reply(403, "bad_origin",
                                 "the Host header is not allowed: use an IP address or localhost, "
                                 "or give --origin http://HOST:PORT"));
      }
      auto token = bearer();
      if (token.empty()) token = std::string(view(request_["apikey"])); // of realtime-js
      decided = core_.callers.authenticate(show(target, std::move(token)), core_.since_1970());
      if (const auto* x = undecided(decided)) return reply(error_reply(503, "unavailable", x->why));
      if (auto* why = std::get_if<std::string>(&decided)) {
        ++core_.count.refused_unauthorized;
        core_.report_refusal("unauthorized", *why);
        return reply(error_reply(401, "unauthorized", *why));
      }
      // A stream copies a whole state, so it counts as a write does.
      const bool changes = found.of_path->method != "GET" || streams;
      const auto& user = std::get<grant>(decided).subject;
      // Behind a proxy, guests may have the address of the backend.
      const auto* kind = std::get<grant>(decided).guest ? "guest " : "address ";
      if (changes
          && !core_.changes.take(user ? "user " + *user : kind + client_address(), arrived_at_)) {
        ++core_.count.refused_rate;
        return reply(error_reply(429, "limit_reached", "too many requests for --join-rate: wait a second"));
      }
    }
    const auto& rights = std::get<grant>(decided);
    if (!core_.gate.lacks_bans() || !depends_on_bans(*found.of_path, rights))
      return serve_api(target, found, rights);
    const auto waited = std::chrono::floor<millis>(core_.real_now() - arrived_at_);
    wait_at_gate({.what = gated_request::kind::checked, .waited = waited}, found.of_path->kind,
                 [this, target, found, rights] { serve_api(target, found, rights); });
  }

  void serve_api(const url& target, const route_match& found, const grant& rights) {
    api_request asked{target, found.parameters, request_.body(), rights};
    asked.is_waiting = [weak = weak_from_this()] {
      const auto self = weak.lock();
      return self && !self->has_client_closed();
    };
    if (auto denied = check_route(*found.of_path, asked)) {
      ++core_.count.refused_unauthorized;
      return reply(*std::move(denied));
    }
    core_.answering.insert(shared_from_this());
    const respond to = [&c = core_, weak = weak_from_this()](http_reply x) {
      const auto self = weak.lock();
      if (!self || c.answering.erase(self) == 0) return;
      self->reply(std::move(x));
    };
    const auto admitted = [weak = weak_from_this(), row = found.of_path, to](const api_request& x) {
      const auto self = weak.lock();
      if (!self || !self->core_.answering.contains(self)) return;
      if (row->kind != route_kind::stream) return row->handler(self->core_, x, to);
      self->core_.answering.erase(self);
      self->follow(x.target, x.rights);
    };
    admit_route(core_, *found.of_path, asked, admitted, to);
  }

  bool has_client_closed() {
    pollfd socket{stream_.tcp().native_handle(), platform::peer_closed_event(), 0};
    return ::poll(&socket, 1, 0) == 1;
  }

  void follow(const url& target, const grant& rights) {
    if (core_.check_retiring()) return refuse(503, "shutting_down", stopping);
    auto read = read_follow_request(target, rights, client_address());
    if (!read) return reply(std::move(read.error()));
    auto& wanted = *read;
    if (const auto why = core_.access.ban_rejection(rights, wanted.topics.is_prefix ? "" : wanted.topics.text))
      return reply(*why);
    core_.apply_bans(wanted);
    if (!wanted.topics.resume(view(request_["Last-Event-ID"])) || !core_.apply_removals(wanted))
      return reply(error_reply(403, "unauthorized", recent_removals::denial));
    if (auto refusal = core_.streams->check_room(wanted)) return reply(*std::move(refusal));
    http::response<http::string_body> header{http::status::ok, request_.version()};
    keep_ = false;
    set_common(header);
    serve_event_stream(core_, std::move(stream_), header.base(), std::move(wanted), rights);
  }

  void preflight() {
    auto r = std::make_shared<http::response<http::string_body>>(http::status::no_content,
                                                                 request_.version());
    set_common(*r);
    r->set(http::field::access_control_allow_methods, "GET, POST, PUT, DELETE, OPTIONS");
    r->set(http::field::access_control_allow_headers,
           "content-type, authorization, apikey, x-phoenix-longpoll-token, x-phoenix-authtoken, "
           "cache-control, last-event-id, x-client-info, traceparent, tracestate, baggage");
    r->set(http::field::access_control_max_age, "3600");
    write(r);
  }

  /// What the page asks for first (page/start.js), so that the browser asks before it has the scripts.
  static std::string first_people(const url& target) {
    const auto token = target.parameter("token");
    const bool is_jwt = std::all_of(token.begin(), token.end(), [](unsigned char c) {
      return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_';
    });
    constexpr std::size_t max_repeated_bytes = 2048; // nginx has 4 KiB for all headers of a response
    if (!is_jwt || token.size() > max_repeated_bytes) return {};
    return "<api/fullest?limit=30&prefix=&people=60" + (token.empty() ? "" : "&token=" + token)
           + ">; rel=preload; as=fetch; crossorigin";
  }

  void page(const page_file* file, const url& target) {
    if (file == nullptr)
      return reply(error_reply(404, "not_found", "there is no such route: check the path"));
    if (request_.method() != http::verb::get && request_.method() != http::verb::head)
      return not_allowed("GET");
    http_reply x{200, std::string(file->bytes), std::string(file->type)};
    if (target.path.empty()) x.preload = first_people(target);
    reply(std::move(x), true);
  }

  template <class Response>
  void set_common(Response& r) {
    r.set(http::field::server, "rollcall");
    r.set(http::field::date, http_date());
    r.set("X-Content-Type-Options", "nosniff");
    r.set("Referrer-Policy", "no-referrer");
    r.set(http::field::cache_control, "no-store");
    if (const auto origin = request_[http::field::origin]; !origin.empty() && origin_allowed_) {
      r.set(http::field::access_control_allow_origin, origin);
      r.set(http::field::vary, "Origin");
    }
    // A client that is not told would send its next request on a connection that is being closed.
    if (core_.stopping) keep_ = false;
    r.keep_alive(keep_);
  }

  void reply(http_reply x, bool is_page = false) {
    if (request_[http::field::accept] == "text/event-stream" && request_.method() == http::verb::get)
      x = for_event_source(std::move(x), core_.env.wall_time());
    auto r = std::make_shared<http::response<http::string_body>>(
        static_cast<http::status>(x.status), request_.version() == 0 ? 11 : request_.version());
    set_common(*r);
    r->set(http::field::content_type, x.type);
    r->set("Content-Security-Policy", is_page ? page_policy : "default-src 'none'");
    if (!x.allow.empty()) r->set(http::field::allow, x.allow);
    if (x.status == 401) r->set(http::field::www_authenticate, "Bearer");
    if (x.retry_after.count() != 0 || x.status == 429 || x.status == 503) {
      r->set(http::field::retry_after, std::to_string(std::max(x.retry_after, std::chrono::seconds{1}).count()));
      r->set(http::field::access_control_expose_headers, "Retry-After");
    }
    if (x.status == 426) r->set(http::field::sec_websocket_version, "13");
    if (!x.preload.empty()) r->set(http::field::link, x.preload);
    if (request_.method() == http::verb::head) {
      r->content_length(x.body.size());
    } else {
      r->body() = std::move(x.body);
      r->prepare_payload();
    }
    write(r);
  }

  /// Responds and ends the connection.
  void refuse(unsigned status, std::string_view code, std::string_view why) {
    keep_ = false;
    reply(error_reply(status, code, why));
  }

  void write(const std::shared_ptr<http::response<http::string_body>>& r) {
    cut_after(core_.options.send_timeout);
    auto& out = *r;
    http::async_write(stream_, out, [self = shared_from_this(), r](error_code error, std::size_t) {
      if (error) return;
      if (self->unread_input_) {
        self->stream_.end_of_writing();
        self->cut_after(self->core_.options.handshake_timeout);
        return self->discard_input();
      }
      if (!self->keep_) return self->stream_.close();
      self->request_ = {};
      self->wait_for_request();
    });
  }

  core& core_;
  net_stream stream_;
  timer time_limit_{core_.timers}; ///< It is pending while the client must send or read.
  const clients who_;
  beast::flat_buffer buffer_{64 * 1024};
  std::optional<http::request_parser<http::string_body>> parser_;
  http_request request_;
  instant arrived_at_{}; ///< for the rate limit: requests that wait at the gate leave it together
  std::uint64_t idle_number_ = 0; ///< its key in `idle_requests`
  bool keep_ = false;
  bool unread_input_ = false; ///< the request was rejected before its end
  bool origin_allowed_ = false;
};

void reject_waiting_requests(core& c) {
  for (const auto& x : std::exchange(c.answering, {})) x->reject_at_stop();
}

void serve_http(core& c, net_stream stream, clients who) {
  std::make_shared<http_connection>(c, std::move(stream), who)->start();
}

} // namespace rollcall::gateway
