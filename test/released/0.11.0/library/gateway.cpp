// An embedded gateway waits for a silent seed as long as `alone_after` says.
#include "../../0.1.0/library/check.hpp"

#include <caf/all.hpp>

#include <arpa/inet.h>
#include <rollcall/gateway.hpp>
#include <rollcall/rollcall.hpp>
#include <sys/socket.h>

namespace {

/// Reserves a port that refuses connections until this program exits.
std::string silent_address() {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof address;
  auto* const generic = reinterpret_cast<sockaddr*>(&address);
  const int reserved = ::socket(AF_INET, SOCK_STREAM, 0);
  CHECK(reserved >= 0 && ::bind(reserved, generic, size) == 0
        && ::getsockname(reserved, generic, &size) == 0);
  return "127.0.0.1:" + std::to_string(ntohs(address.sin_port));
}

struct site {
  explicit site(rollcall::millis alone_after) {
    rollcall::gateway::gateway_options options;
    options.alone_after = alone_after;
    const auto lobby = must(rollcall::start_tracker(system, {}, {}, *node));
    web = must(rollcall::gateway::server::start(system, lobby, *node, options));
  }

  rollcall::config cfg;
  caf::actor_system system{cfg};
  rollcall::scoped_node node{
      must(rollcall::start_cluster(system, {.node_name = "a", .seeds = {silent_address()}}))};
  std::shared_ptr<rollcall::gateway::server> web;
};

} // namespace

int main() {
  const auto by_default = rollcall::gateway::gateway_options{}.alone_after;
  CHECK(by_default == std::chrono::seconds{5});
  const site patient{patience};
  const site usual{by_default};
  until("the later gateway serves alone", [&] { return usual.web->missing_presences().empty(); });
  CHECK(!patient.web->missing_presences().empty());

  CHECK(rollcall::code_of(usual.web->remove("room:*", "ada")) == rollcall::errc::bad_topic);
  CHECK(!usual.web->remove("room:1", "ada"));
  usual.web->stop();
  patient.web->stop();
  return failures == 0 ? 0 : 1;
}
