// A chat for browsers, in a CAF application that keeps the history itself: an actor stores what is
// said, and gives each line its number. Pages use phoenix.js:
//
//     const room = socket.channel("chat:tea", { key: "ada" })
//     let lines = [] // Each rejoin brings the whole history again.
//     room.on("said", line => show(lines = [...lines, line]))
//     room.on("phx_missed", () => location.reload())
//     room.join().receive("ok", ({ history = [] }) => show(lines = history))
//     const say = text => room.push("say", { text })
//
//     example_web_chat [HOST:PORT]     prints "http://HOST:PORT"
//
// Each line of input is news for the room chat:tea; the end of input ends the program.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <cstdio>
#include <deque>
#include <functional>
#include <iostream>
#include <map>
#include <memory>
#include <mutex>
#include <rollcall/gateway.hpp>
#include <rollcall/rollcall.hpp>
#include <rollcall/type_ids.hpp>
#include <string>
#include <vector>

using rollcall::meta;
namespace gateway = rollcall::gateway;

namespace {

constexpr std::size_t most_rooms = 1000; // that are remembered
constexpr std::size_t most_lines = 100;  // of a room

/// A room's name gets its lines; a name with a line stores it.
caf::behavior history(caf::event_based_actor*) {
  auto rooms = std::make_shared<std::map<std::string, std::vector<rollcall::meta_value>>>();
  auto number = std::make_shared<std::int64_t>(0);
  return {
      [rooms](const std::string& room) {
        const auto found = rooms->find(room);
        if (found == rooms->end()) return meta{{"history", std::vector<rollcall::meta_value>{}}};
        return meta{{"history", found->second}};
      },
      [rooms, number](const std::string& room, const meta& line) {
        // Anybody can name a new room, so another one is forgotten for it.
        if (rooms->count(room) == 0 && rooms->size() == most_rooms) rooms->erase(rooms->begin());
        auto& lines = (*rooms)[room];
        if (lines.size() == most_lines) lines.erase(lines.begin());
        lines.push_back(line.to_value());
        while (!meta{{"history", lines}}.valid()) lines.erase(lines.begin()); // a meta has a limit
        return meta{{"number", ++*number}};
      },
  };
}

/// Asks an actor, and hears its answers in the order of the questions, so that all see what is said
/// in the order in which it is stored.
class conversation {
public:
  using listener = std::function<void(const meta&)>;

  conversation(caf::actor_system& system, const caf::actor& whom) {
    me_ = system.spawn([waits = waits_, whom](caf::event_based_actor* self) -> caf::behavior {
      return {
          [=](const std::string& room) { send(self, whom, room); },
          [=](const std::string& room, const meta& line) { send(self, whom, room, line); },
          [waits](const meta& reply) { waits->next()(reply); },
      };
    });
  }
  ~conversation() { caf::anon_send_exit(me_, caf::exit_reason::user_shutdown); }
  conversation(const conversation&) = delete;
  conversation& operator=(const conversation&) = delete;

  /// Thread-safety: one thread, here that of the gateway.
  template <class... Ts>
  void ask(listener then, const Ts&... what) {
    waits_->add(std::move(then));
    anon_send(me_, what...);
  }

private:
#if CAF_MAJOR_VERSION >= 1
  static void send(caf::event_based_actor* self, const caf::actor& to, const auto&... what) {
    self->mail(what...).send(to);
  }
  static void anon_send(const caf::actor& to, const auto&... what) {
    caf::anon_mail(what...).send(to);
  }
#else
  static void send(caf::event_based_actor* self, const caf::actor& to, const auto&... what) {
    self->send(to, what...);
  }
  static void anon_send(const caf::actor& to, const auto&... what) { caf::anon_send(to, what...); }
#endif

  struct queue {
    void add(listener x) {
      const std::lock_guard guard(mutex);
      all.push_back(std::move(x));
    }
    listener next() {
      const std::lock_guard guard(mutex);
      auto x = std::move(all.front());
      all.pop_front();
      return x;
    }
    std::mutex mutex;
    std::deque<listener> all;
  };
  std::shared_ptr<queue> waits_ = std::make_shared<queue>();
  caf::actor me_;
};

int fail(const caf::error& why) {
  fmt::print(stderr, "{}\n", rollcall::render(why));
  return 1;
}

} // namespace

int main(int argc, char** argv) {
  rollcall::config cfg;
  caf::actor_system system(cfg);
  auto node = rollcall::find_node(
      system.spawn<rollcall::node_impl>(rollcall::cluster_options{.node_name = "chat"}));
  if (!node) return fail(node.error());
  const rollcall::scoped_node leave{*node}; // stops it at the end, also after an error
  auto guests = rollcall::find_tracker(system.spawn<rollcall::tracker_impl>(
      rollcall::tracker_options{.name = "guests"}, node->as_actor()));
  if (!guests) return fail(guests.error());
  const rollcall::scoped_tracker stop{*guests};
  const auto lines = system.spawn(history);
  conversation with(system, lines);

  gateway::gateway_options o;
  if (argc > 1) o.http = argv[1];
  o.joins = [&](const gateway::request& who, const gateway::answer& to) {
    if (!who.topic.starts_with("chat:")) return to.refuse("no_such_room", "rooms begin with chat:");
    // The history is for those who may read, and HTTP has no use for it.
    if (!to.allows(gateway::right::read) || to.by_http()) return to.pass();
    with.ask([to](const meta& all) { to.ok(all); }, who.topic);
  };
  o.events = [&](const gateway::request& x, const gateway::answer& to) {
    const auto text = x.payload.view()["text"].as_string();
    if (x.event != "say" || !text) return to.refuse("unknown_event", R"(push "say" with a text)");
    const meta line{{"from", x.key}, {"text", *text}};
    const auto stored = [to, line](const meta& number) {
      to.broadcast("said", line);
      to.ok(number);
    };
    with.ask(stored, x.topic, line);
  };
  o.fetch = [](const std::vector<std::string>& keys, const auto& done) { // from a database, say
    gateway::profiles found;
    for (const auto& key : keys) found[key] = {{"avatar", "/avatars/" + key + ".png"}};
    done(std::move(found));
  };
  auto web = gateway::server::start(system, *guests, *node, o);
  if (!web) return fail(web.error());
  fmt::print("http://{}\n", (*web)->address());
  std::fflush(stdout);

  for (std::string text; std::getline(std::cin, text);)
    if (auto why = (*web)->broadcast("chat:tea", "said", {{"from", "news"}, {"text", text}}))
      fail(why);
  (*web)->stop();
  caf::anon_send_exit(lines, caf::exit_reason::user_shutdown);
  return 0;
}
