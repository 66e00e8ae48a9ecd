// Options and calls of an embedded gateway that the CLI's tests do not reach.
#include "rollcall/gateway.hpp"
#include "rollcall/rollcall.hpp"
#include "test/gateway/server/page.hpp"
#include "test/support/catch.hpp"
#include "test/support/certificates.hpp"

namespace {

struct optioned_gateway {
  optioned_gateway() { options.origins = {"https://example.org"}; } // of `page`

  rollcall::errc start() {
    auto started = rollcall::gateway::server::start(system, *guests, {}, options);
    if (!started) return rollcall::code_of(started.error());
    server = std::move(*started);
    return rollcall::errc::none;
  }

  /// Returns the status line's code, such as "200".
  std::string status_of(const std::string& request_line, const std::string& rest) const {
    connection to{server->address()};
    to.send(request_line + " HTTP/1.1\r\nHost: " + server->address() + "\r\n" + rest);
    return to.read(12).substr(9);
  }

  rollcall::config cfg;
  caf::actor_system system{cfg};
  rollcall::scoped_tracker guests{*rollcall::start_tracker(system, {}, {.name = "guests"})};
  rollcall::gateway::gateway_options options;
  std::unique_ptr<rollcall::gateway::server> server;
};

} // namespace

TEST_CASE_METHOD(optioned_gateway,
                 "options: a request over max_header_bytes or max_body_bytes fails", "[options]") {
  options.max_header_bytes = 2000;
  options.max_body_bytes = 3000;
  REQUIRE(start() == rollcall::errc::none);
  const auto padding = [](std::size_t n) { return "X: " + std::string(n, 'x') + "\r\n\r\n"; };
  CHECK(status_of("GET /health", padding(1500)) == "200");
  CHECK(status_of("GET /health", padding(2500)) == "431");
  const auto* const length = "Content-Length: 3000\r\n\r\n";
  CHECK(status_of("POST /api/nothing", length + std::string(3000, ' ')) == "404");
  CHECK(status_of("POST /api/nothing", "Content-Length: 3001\r\n\r\n") == "413");
  CHECK(get(server->address(), "/api/nothing").contains(R"("error":"not_found")"));
}

TEST_CASE_METHOD(optioned_gateway, "options: the window of diffs must begin before it ends",
                 "[options]") {
  using rollcall::millis;
  options.window = rollcall::gateway::window_limits{.least = millis{20}, .most = millis{10}};
  CHECK(start() == rollcall::errc::bad_option);
  options.window = {.least = millis{5}, .most = millis{10}, .settle = millis{-1}};
  CHECK(start() == rollcall::errc::bad_option);
  options.window.settle = millis{1};
  CHECK(start() == rollcall::errc::none);
}

TEST_CASE_METHOD(optioned_gateway, "options: http_passphrase opens an encrypted key", "[options]") {
  const rollcall::test::certificates files{"web"};
  const auto encrypt = "openssl pkey -aes256 -passout pass:tea -in '" + files.path("web.key")
                       + "' -out '" + files.path("locked.key") + "'";
  REQUIRE(std::system(encrypt.c_str()) == 0); // NOLINT(concurrency-mt-unsafe,cert-env33-c)
  options.http_cert = files.path("web.pem");
  options.http_key = files.path("locked.key");
  options.http_passphrase = "coffee";
  CHECK(start() == rollcall::errc::bad_tls);
  options.http_passphrase = "tea";
  REQUIRE(start() == rollcall::errc::none);
  CHECK(server->certificate_expiry() > std::chrono::system_clock::now());
}

TEST_CASE_METHOD(optioned_gateway, "options: a client that authorize admits gets JSON events",
                 "[options]") {
  options.authorize = [](const rollcall::gateway::credentials& who) {
    rollcall::gateway::grant result;
    result.everything = who.origin == "https://example.org";
    return result;
  };
  REQUIRE(start() == rollcall::errc::none);
  page ada{server->address(), ""};
  ada.push("hall", "phx_join", "{}");
  REQUIRE(ada.hears({"phx_reply", R"("status":"ok")"}));
  REQUIRE_FALSE(server->broadcast_json("hall", "news", R"({"text":"cake"})"));
  CHECK(ada.hears({R"("news")", R"({"text":"cake"})"}));
  CHECK(rollcall::code_of(server->broadcast_json("hall", "news", "{"))
        == rollcall::errc::bad_frame);
}
