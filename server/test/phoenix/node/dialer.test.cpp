// Connections to Erlang nodes that do not answer, and the check of the options.
#include "phoenix/dialer.hpp"

#include "phoenix/options.hpp"
#include "test/support/catch.hpp"

#include <arpa/inet.h>
#include <condition_variable>
#include <cstdlib>
#include <future>
#include <mutex>
#include <string>
#include <string_view>
#include <sys/socket.h>
#include <unistd.h>
#include <vector>

using namespace rollcall::phoenix;

namespace {

/// An epmd on 127.0.0.1 that accepts connections, and answers only by `answer`.
class fake_epmd {
  inline static in_port_t port = 0; // libei reads the port once in a process

public:
  fake_epmd() : fd_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    const int yes = 1;
    ::setsockopt(fd_, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = port;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    REQUIRE(::bind(fd_, reinterpret_cast<sockaddr*>(&address), size) == 0);
    REQUIRE(::listen(fd_, 16) == 0);
    REQUIRE(::getsockname(fd_, reinterpret_cast<sockaddr*>(&address), &size) == 0);
    port = address.sin_port;
    ::setenv("ERL_EPMD_PORT", std::to_string(ntohs(port)).c_str(), 1);
  }
  ~fake_epmd() { end(); }
  /// Waits for a question, and answers it.
  void answer(std::string_view bytes) const {
    const int asked = ::accept(fd_, nullptr, nullptr);
    char question[64];
    CHECK(::recv(asked, question, sizeof question, 0) > 0);
    CHECK(::send(asked, bytes.data(), bytes.size(), 0) == static_cast<ssize_t>(bytes.size()));
    ::close(asked);
  }
  /// Resets all connections.
  void end() {
    if (fd_ >= 0) ::close(fd_);
    fd_ = -1;
  }

private:
  int fd_;
};

} // namespace

TEST_CASE("a node that does not answer does not delay the others", "[phoenix]") {
  fake_epmd epmd;
  std::mutex mutex;
  std::condition_variable changed;
  std::vector<std::string> done;
  dialer d({"bridge@127.0.0.1", "cookie", 4, false}, [&](std::string node, int, std::string) {
    std::lock_guard guard(mutex);
    done.push_back(std::move(node));
    changed.notify_one();
  });
  d.dial("silent@127.0.0.1");
  d.dial("refused@127.0.0.2"); // no epmd has this address
  std::unique_lock guard(mutex);
  changed.wait(guard, [&] { return !done.empty(); });
  CHECK(done.front() == "refused@127.0.0.2");
  epmd.end();
  changed.wait(guard, [&] { return done.size() == 2; });
}

TEST_CASE("a node that epmd does not know is named as such", "[phoenix]") {
  fake_epmd epmd;
  std::promise<std::string> why;
  dialer d({"bridge@127.0.0.1", "cookie", 4, false},
           [&](const std::string&, int, std::string text) { why.set_value(std::move(text)); });
  d.dial("wrong@127.0.0.1");
  epmd.answer("\x77\x01"); // PORT2_RESP without a port
  const auto text = why.get_future().get();
  CHECK(text.find("has no node named \"wrong\"") != text.npos);
  CHECK(text.find("cookie") == text.npos);
}

TEST_CASE("a dialer that was stopped starts no more dials", "[phoenix]") {
  const fake_epmd epmd;
  std::promise<void> dialed;
  dialer d({"bridge@127.0.0.1", "cookie", 4, false},
           [&](const std::string&, int, const std::string&) { dialed.set_value(); });
  d.stop();
  d.dial("refused@127.0.0.2");
  CHECK(dialed.get_future().wait_for(std::chrono::milliseconds{200}) == std::future_status::timeout);
}

TEST_CASE("patterns name topics, or the begin of topics", "[phoenix]") {
  phoenix_options o;
  o.erlang_name = "bridge@127.0.0.1";
  o.cookie_file = "cookie";
  o.erlang_nodes = {"app@127.0.0.1"};
  o.pubsub = ":ps";
  o.tracker = ":tr";
  o.to_phoenix = {"room:*", "news", "*"};
  CHECK(validate(o).empty());
  o.from_phoenix = {"room:*:x"};
  CHECK(validate(o).find("--from-phoenix") == 0);
}

TEST_CASE("members that Phoenix adds to a meta cannot be chosen as atom keys", "[phoenix]") {
  phoenix_options o;
  o.erlang_name = "bridge@127.0.0.1";
  o.cookie_file = "cookie";
  o.erlang_nodes = {"app@127.0.0.1"};
  o.pubsub = "PS";
  o.tracker = "TR";
  o.atom_keys = {"status"};
  CHECK(validate(o).empty());
  // A map with a duplicate key is no valid term: Erlang would close the connection.
  o.atom_keys = {"status", "phx_ref"};
  CHECK_FALSE(validate(o).empty());
  o.atom_keys = {std::string(256, 'x')};
  CHECK_FALSE(validate(o).empty());
}
