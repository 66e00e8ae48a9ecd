// An application that uses CAF's own network, with rollcall in the same process: the subject of
// beside.test.cpp. Reads one command a line, and answers each with one line: "ok …", or why it
// failed.
//
//     beside_application NAME [CERTIFICATES]
//     serve          publishes the service of the application         -> ok PORT
//     join ADVERTISE [SEED]
//                    starts a node of rollcall and a tracker          -> ok HOST:PORT
//     meet PORT      connects to the service of another process       -> ok
//     use [BYTES]    everything that CAF offers between two processes,
//                    and a text of that size, there and back          -> ok
//     track KEY      tracks the own service                           -> ok
//     count          the presences that this node sees                -> ok N
//     ask KEY BYTES  sends a text to the tracked actor                -> ok
//     block          occupies all threads of CAF's scheduler        -> ok
//     unblock                                                         -> ok
//     leave          stops tracker and node
#include "cluster/runtime/caf_system.hpp"

#include <caf/all.hpp>
#include <caf/io/all.hpp>

#include <chrono>
#include <cstdint>
#include <future>
#include <iostream>
#include <memory>
#include <rollcall/rollcall.hpp>
#include <sstream>
#include <stdexcept>
#include <string>
#include <utility>

using namespace std::chrono_literals;
namespace compat = rollcall::compat;

namespace {

constexpr auto patience = 300s; // a busy machine takes long for large texts

template <class T>
T value(caf::expected<T> x, const char* what) {
  if (!x) throw std::runtime_error(what + (": " + rollcall::render(x.error())));
  return std::move(*x);
}

void check(bool holds, const char* what) {
  if (!holds) throw std::runtime_error(what);
}

/// Returns each text. Ends on "end".
caf::behavior worker(caf::event_based_actor* self) {
  return {[self](const std::string& text) {
    if (text == "end") self->quit(caf::exit_reason::user_shutdown);
    return text;
  }};
}

/// A worker that makes other workers.
caf::behavior service(caf::event_based_actor* self) {
  return {
      [](const std::string& text) { return text; },
      [self](std::int32_t) { return self->spawn(worker); },
  };
}

/// Tells when an actor has ended.
class observer : public caf::event_based_actor {
public:
  observer(caf::actor_config& cfg, caf::actor whom, std::shared_ptr<std::promise<void>> ended)
      : caf::event_based_actor(cfg),
        whom_(std::move(whom)),
        down_([this, ended = std::move(ended)](const caf::actor_addr&, const caf::error&) {
          ended->set_value();
          quit();
        }) {}

  caf::behavior make_behavior() override {
    compat::set_down_handler(this, down_);
    compat::monitor(this, std::exchange(whom_, nullptr), down_);
    return {[](std::int32_t) {}};
  }

private:
  caf::actor whom_;
  compat::down_handler down_;
};

class application {
public:
  application(std::string name, const std::string& certificates)
      : name_(std::move(name)), tls_(!certificates.empty()) {
    cfg_.add_actor_type("worker", worker);
    rollcall::tls_options tls;
    if (tls_) {
      const auto at = certificates + "/" + name_;
      tls = {.certificate = at + ".pem", .key = at + ".key", .ca = certificates + "/ca.pem"};
    }
    if (auto why = rollcall::load(cfg_, tls)) throw std::runtime_error(rollcall::render(why));
    // CAF's timeout closes a connection while a busy machine still sends a large text. It also
    // closes a new one before its handshake, because CAF counts its silence from the host's boot.
    // A value of 0 does not turn the timeout off on CAF 1.x.
    compat::set_config(cfg_, compat::config_key("middleman.connection-timeout"),
                       caf::timespan{std::chrono::years{100}});
    system_ = std::make_unique<caf::actor_system>(cfg_);
    service_ = system_->spawn(service);
  }

  ~application() {
    leave();
    caf::anon_send_exit(service_, caf::exit_reason::kill);
    service_ = nullptr;
    other_ = nullptr;
  }

  std::string run(std::istream& in) {
    std::string command, argument;
    in >> command >> argument;
    if (command == "serve")
      return std::to_string(
          value(system_->middleman().publish(service_, 0, "127.0.0.1", true), "publish"));
    if (command == "join") {
      rollcall::cluster_options options;
      options.advertise = argument;
      if (std::string seed; in >> seed) options.seeds = {seed};
      join(std::move(options));
      return node_.listen();
    }
    if (command == "meet") {
      const auto port = static_cast<std::uint16_t>(std::stoul(argument));
      other_ = value(system_->middleman().remote_actor("127.0.0.1", port), "remote_actor");
      return {};
    }
    if (command == "lost") return check(is_soon(end_of(other_)), "still connected"), "";
    if (command == "use") return use(argument.empty() ? 1 : std::stoul(argument)), "";
    if (command == "track") {
      value(tracker_.track(service_, "services", argument, {{"place", "meta-of-" + argument}}),
            "track");
      return {};
    }
    if (command == "count") return std::to_string(tracker_.count("services"));
    if (command == "ask") {
      std::size_t bytes = 1;
      in >> bytes;
      const auto all = tracker_.get_by_key("services", argument);
      check(all.size() == 1, "no such presence");
      const auto who = value(tracker_.resolve((*all.begin()).who()), "resolve");
      echoes("a tracked actor", caf::actor_cast<caf::actor>(who), bytes);
      return {};
    }
    if (command == "block") {
      blocked_ = {};
      const std::shared_future<void> end{blocked_.get_future()};
      for (int i = 0; i < 64; ++i) system_->spawn([end] { end.wait(); });
      return {};
    }
    if (command == "unblock") return blocked_.set_value(), "";
    if (command == "leave") return leave(), "";
    throw std::runtime_error("unknown command");
  }

private:
  void join(rollcall::cluster_options options) {
    options.node_name = name_;
    options.tls = tls_;
    node_ = value(rollcall::start_cluster(*system_, std::move(options)), "start_cluster");
    tracker_ = value(rollcall::start_tracker(*system_, {}, {.name = "services"}, node_), "tracker");
  }

  void leave() {
    if (tracker_) static_cast<void>(tracker_.graceful_permdown());
    if (node_) static_cast<void>(node_.stop());
    tracker_ = {};
    node_ = {};
  }

  /// What an application does with the actors of another process.
  void use(std::size_t bytes) {
    echoes("the service", other_, 1);
    echoes("the service", other_, bytes);

    auto one = make_worker();
    auto end_of_one = end_of(one);
    caf::anon_send_exit(one, caf::exit_reason::user_shutdown);
    check(is_soon(end_of_one), "monitor: an exit message did not end a remote actor");

    // Links, in both directions.
    auto there = make_worker();
    auto here = system_->spawn([there](caf::event_based_actor* self) {
      self->link_to(there);
      return worker(self);
    });
    echoes("the first linked actor", here, 1); // it runs, and the link exists
    auto end_of_here = end_of(here);
    compat::anon_send(there, std::string{"end"});
    check(is_soon(end_of_here), "link: the end of a remote actor did not end the local one");
    there = make_worker();
    here = system_->spawn([there](caf::event_based_actor* self) {
      self->link_to(there);
      return worker(self);
    });
    echoes("the second linked actor", here, 1);
    auto end_of_there = end_of(there);
    compat::anon_send(here, std::string{"end"});
    check(is_soon(end_of_there), "link: the end of a local actor did not end the remote one");

    auto spawned = value(
        system_->middleman().remote_spawn<caf::actor>(other_.node(), "worker", caf::make_message()),
        "remote_spawn");
    echoes("an actor of remote_spawn", spawned, 1);
    compat::anon_send(spawned, std::string{"end"});
  }

  caf::actor make_worker() {
    caf::scoped_actor self{*system_};
    caf::actor result;
    compat::request(self, other_, patience, std::int32_t{0})
        .receive([&](caf::actor& x) { result = std::move(x); },
                 [](const caf::error& why) {
                   throw std::runtime_error("a handle in a message: " + rollcall::render(why));
                 });
    return result;
  }

  void echoes(const std::string& what, const caf::actor& who, std::size_t bytes) {
    caf::scoped_actor self{*system_};
    const std::string text(bytes, 'x');
    compat::request(self, who, patience, text)
        .receive([&](const std::string& x) { check(x == text, "another text came back"); },
                 [&](const caf::error& why) {
                   // CAF 0.17 drops a request to a lost actor, so that it only times out.
                   const bool lost = end_of(who).wait_for(5s) == std::future_status::ready;
                   throw std::runtime_error("a text of " + std::to_string(bytes) + " bytes to "
                                            + what + (lost ? ", which is down: " : ": ")
                                            + rollcall::render(why));
                 });
  }

  std::future<void> end_of(const caf::actor& who) {
    auto ended = std::make_shared<std::promise<void>>();
    auto result = ended->get_future();
    system_->spawn<observer>(who, std::move(ended));
    return result;
  }

  static bool is_soon(const std::future<void>& x) {
    return x.wait_for(patience) == std::future_status::ready;
  }

  std::string name_;
  bool tls_;
  caf::actor_system_config cfg_;
  std::unique_ptr<caf::actor_system> system_;
  rollcall::cluster_node node_;
  rollcall::tracker tracker_;
  caf::actor service_, other_;
  std::promise<void> blocked_;
};

} // namespace

int main(int argc, char** argv) {
  if (argc < 2) return 2;
  rollcall::init_types();
  application x{argv[1], argc > 2 ? argv[2] : ""};
  for (std::string line; std::getline(std::cin, line);) {
    try {
      std::istringstream in{line};
      const auto answer = x.run(in);
      std::cout << "ok " << answer << std::endl;
    } catch (const std::exception& why) {
      std::cout << why.what() << std::endl;
    }
  }
  return 0;
}
