// An application with connections of its own (CAF's publish and remote_actor) between the same
// processes as the links of rollcall. Each works as if it were alone, whichever was first.
#include "test/support/catch.hpp"
#include "test/support/certificates.hpp"
#include "test/support/piped_process.hpp"
#include "test/support/relay.hpp"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <thread>
#include <unistd.h>

using namespace rollcall::test;
using namespace std::chrono_literals;

namespace {

class application {
public:
  explicit application(const std::string& name, const std::string& certificates = "")
      : name_(name), process_({BESIDE_APPLICATION, name, certificates}) {}

  /// Returns the answer after "ok ", or else the whole answer.
  std::string ask(const std::string& command) {
    if (!process_.write_line(command)) return "no answer";
    const auto answer = process_.read_line(1200s).value_or("no answer");
    return answer.rfind("ok ", 0) == 0 ? answer.substr(3) : answer;
  }
  void tell(const std::string& command) {
    INFO("process " << name_ << ", command " << ++told_ << ": " << command);
    REQUIRE(ask(command) == ""); // each later command could wait for minutes
  }
  bool sees(unsigned presences) {
    for (int i = 0; i < 600; ++i, std::this_thread::sleep_for(100ms))
      if (ask("count") == std::to_string(presences)) return true;
    return false;
  }

private:
  std::string name_;
  unsigned told_ = 0;
  piped_process process_;
};

/// Returns the port of "PORT" or "HOST:PORT"; 0 for another answer.
std::uint16_t port_of(const std::string& answer) {
  const auto at = answer.rfind(':') + 1;
  return static_cast<std::uint16_t>(std::strtoul(answer.c_str() + at, nullptr, 10));
}

/// Two applications. Every connection between them goes over a proxy of its own.
struct pair {
  explicit pair(std::chrono::milliseconds delay = {}, const std::string& certificates = "",
                const std::vector<std::string>& texts = {})
      : a("a", certificates), b("b", certificates) {
    for (auto* x : {&a, &b}) {
      services.push_back(std::make_unique<relay>(std::uint16_t{0}, relay_options{delay, 0, texts}));
      services.back()->lead_to(port_of(x->ask("serve")));
      links.push_back(std::make_unique<relay>(std::uint16_t{0}, relay_options{delay, 0, texts}));
    }
  }

  void connect() {
    b.tell("meet " + std::to_string(services[0]->port()));
    // If a connects before b's handshake has arrived, CAF closes a connection that is in use.
    b.tell("use");
    a.tell("meet " + std::to_string(services[1]->port()));
  }
  void join() {
    links[0]->lead_to(port_of(a.ask("join " + links[0]->address())));
    links[1]->lead_to(port_of(b.ask("join " + links[1]->address() + " " + links[0]->address())));
    a.tell("track key-of-a");
    b.tell("track key-of-b");
  }
  void use_application() {
    a.tell("use");
    b.tell("use");
  }
  void send_large() { b.tell("use " + std::to_string(64 << 20)); }
  void use_rollcall(unsigned presences = 2) {
    CHECK(a.sees(presences));
    CHECK(b.sees(presences));
    a.tell("ask key-of-b 1000000");
    b.tell("ask key-of-a 1000000");
  }

  application a, b;
  std::vector<std::unique_ptr<relay>> services, links;
};

void cut(const std::vector<std::unique_ptr<relay>>& all) {
  for (const auto& x : all) x->reset();
}

/// Returns true if the bytes of one direction begin with records of TLS, as far as they are whole.
bool is_tls(std::string_view x) {
  while (x.size() >= 5) {
    const auto type = static_cast<unsigned char>(x[0]);
    const auto size = static_cast<unsigned char>(x[3]) * 256u + static_cast<unsigned char>(x[4]);
    if (type < 20 || type > 23 || x[1] != 3) return false;
    x.remove_prefix(std::min<std::size_t>(x.size(), 5 + size));
  }
  return true;
}

} // namespace

TEST_CASE("an application uses its own connections beside rollcall, in either order") {
  const auto delay = GENERATE(0ms, 100ms);
  const bool application_first = GENERATE(true, false);
  CAPTURE(delay.count(), application_first);
  pair x{delay};
  if (application_first) {
    x.connect();
    x.use_application();
    x.join();
  } else {
    x.join();
    x.use_rollcall();
    x.connect();
  }
  x.use_application();
  x.send_large();
  x.use_rollcall();

  // Each side loses its connections, and the other one does not notice.
  cut(x.links);
  x.use_application();
  x.a.tell("track more");
  x.use_rollcall(3);
  cut(x.services);
  x.a.tell("lost"); // until CAF has noticed, it connects by returning the old handle
  x.b.tell("lost");
  x.use_rollcall(3);
  x.connect();
  x.use_application();
  x.a.tell("leave");
  x.use_application();
  CHECK(x.b.sees(1));
}

TEST_CASE("with TLS, nothing of rollcall travels over the application's connections") {
  const certificates made{"a b"};
  // What only rollcall sends: a key, a meta, the name of its tracker, its type ids.
  const std::vector<std::string> ours{"key-of-a", "key-of-b", "meta-of", "services", "rollcall"};
  const bool application_first = GENERATE(true, false);
  CAPTURE(application_first);
  pair x{50ms, made.directory(), ours};
  if (application_first) x.connect();
  x.join();
  x.use_rollcall();
  if (!application_first) x.connect();
  x.use_application();
  x.send_large();
  cut(x.links);
  x.a.tell("track more");
  x.use_rollcall(3);
  for (const auto& text : ours) {
    CAPTURE(text);
    for (const auto& w : x.services) CHECK(w->count(text) == 0);
    for (const auto& w : x.links) CHECK(w->count(text) == 0);
  }
  std::size_t bytes = 0;
  for (const auto& w : x.links) {
    bytes += w->bytes();
    for (const auto& record : w->record()) CHECK(is_tls(record));
  }
  CHECK(bytes > 2'000'000); // the proxies did record
  CHECK(x.services[0]->bytes() > 100'000'000);
}

TEST_CASE("links live while all threads of the application's scheduler are blocked") {
  pair x;
  x.join();
  x.use_rollcall();
  x.a.tell("block");
  cut(x.links); // it needs a new link, too
  x.b.tell("track more");
  CHECK(x.a.sees(3));
  x.a.tell("unblock");
  x.use_rollcall(3);
}
