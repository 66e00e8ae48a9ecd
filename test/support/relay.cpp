#include "test/support/relay.hpp"

#include <algorithm>
#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdexcept>
#include <sys/socket.h>
#include <unistd.h>

namespace rollcall::test {

namespace {

constexpr std::size_t most_recorded = 1 << 20;

sockaddr_in loopback(std::uint16_t port) {
  sockaddr_in x{};
  x.sin_family = AF_INET;
  x.sin_port = htons(port);
  x.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return x;
}

int bound(std::uint16_t port) {
  const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  const int yes = 1;
  ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
  const auto at = loopback(port);
  if (::bind(fd, reinterpret_cast<const sockaddr*>(&at), sizeof at) == 0) return fd;
  ::close(fd);
  return -1;
}

constexpr std::uint16_t ports_per_block = 250;

/// Returns the first port of a block that no other test process uses. A process holds its block by
/// binding the first port for UDP until it exits. server/test/gateway/clients/harness.mjs does the
/// same.
std::uint16_t claim_port_block() {
  const int fd = ::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  for (std::uint16_t first = 20'000; first < 32'500; first += ports_per_block) {
    const auto at = loopback(first);
    if (::bind(fd, reinterpret_cast<const sockaddr*>(&at), sizeof at) == 0) return first;
  }
  throw std::runtime_error("every block of test ports is taken: run fewer tests at once");
}

} // namespace

// The ports are below the ephemeral range, so that no outgoing connection takes one.
std::uint16_t free_port() {
  static const std::uint16_t first = claim_port_block();
  static unsigned taken = 0;
  for (;;) {
    const auto next = static_cast<std::uint16_t>(first + taken++ % ports_per_block);
    const int fd = bound(next);
    if (fd < 0) continue;
    ::close(fd);
    return next;
  }
}

relay::relay(std::uint16_t target, const relay_options& options)
    : proxy_(2, {}, 1, std::bind_front(&relay::note, this)) {
  if (!proxy_.failure().empty()) throw std::runtime_error(proxy_.failure());
  for (const auto& x : options.texts) counts_.emplace_back(x, 0);
  const faults::proxy_rule line{.delay = options.delay,
                                .bytes_per_second =
                                    static_cast<std::int64_t>(options.bytes_per_second),
                                .window = 16 << 20};
  proxy_.set_rule(client, server, line);
  proxy_.set_rule(server, client, line);
  proxy_.stop_listening(client);
  lead_to(target);
  heal();
}

void relay::heal() {
  if (!proxy_.listen(server, port_)) throw std::runtime_error("cannot listen at " + address());
}

std::size_t relay::count(const std::string& text) const {
  const std::lock_guard lock{mutex_};
  for (const auto& [known, n] : counts_)
    if (known == text) return n;
  return 0;
}

std::vector<std::string> relay::record() const {
  const std::lock_guard lock{mutex_};
  return records_;
}

void relay::note(std::size_t stream, std::string_view chunk) {
  const std::lock_guard lock{mutex_};
  records_.resize(std::max(records_.size(), stream + 1));
  tails_.resize(records_.size());
  auto& record = records_[stream];
  auto& tail = tails_[stream];
  record.append(chunk, 0, most_recorded - std::min(most_recorded, record.size()));
  // A text may begin in one chunk and end in the next one.
  std::size_t longest = 1;
  const auto all = tail + std::string{chunk};
  for (auto& [text, n] : counts_) {
    longest = std::max(longest, text.size());
    const auto known = tail.size() - std::min(tail.size(), text.size() - 1);
    for (auto i = all.find(text, known); i != all.npos; i = all.find(text, i + 1)) ++n;
  }
  tail = all.substr(all.size() - std::min(all.size(), longest - 1));
}

} // namespace rollcall::test
