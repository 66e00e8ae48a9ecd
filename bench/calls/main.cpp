// Times each operation of a tracker through each of its interfaces: see README.md.
#include "bench/calls/gateway.hpp"
#include "bench/ignores_diffs.hpp"
#include "rollcall/rollcall.hpp"

#include <caf/io/middleman.hpp>

#include <ctime>
#include <future>
#include <regex>

namespace calls {
namespace {

using namespace rollcall;
using namespace std::chrono_literals;

const std::vector<std::size_t> sizes{20, 1000, 10'000};

template <class Result>
auto or_fail(Result result) {
  if (!result) fail(render(result.error()));
  if constexpr (requires { std::move(*result); }) return std::move(*result);
}

// -- reading a reply

void read_status(meta_view data) {
  if (data["status"].as_string().value_or("").empty()) fail("a presence has no status");
}

template <class Reply>
void read(const Reply& reply) {
  if constexpr (std::is_same_v<Reply, presence_list>) {
    if (reply.empty()) fail("a list is empty");
    for (const auto one : reply) read_status(one.meta());
  } else if constexpr (requires { reply.presences.front(); }) {
    if (reply.presences.empty()) fail("a list is empty");
    for (const auto& one : reply.presences) read_status(one.meta.view());
  } else if constexpr (std::is_same_v<Reply, ask_all_reply>) {
    for (const auto& [key, one] : reply.replies) read(one);
  } else if constexpr (requires { reply.error(); }) {
    if (!reply) fail(render(reply.error()));
    if constexpr (requires { std::move(*reply); }) read(*reply);
  }
}

// -- the tracker, and a second node that reads it

caf::behavior member(caf::event_based_actor* /*self*/) {
  return {[](std::int32_t question) { return question; }, [](const std::string& /*news*/) {}};
}

double cpu_ns(pid_t process) {
  clockid_t clock{};
  timespec used{};
  if (::clock_getcpuclockid(process, &clock) != 0 || ::clock_gettime(clock, &used) != 0) return 0;
  return static_cast<double>(used.tv_sec) * 1e9 + static_cast<double>(used.tv_nsec);
}

/// Is never destroyed, since a caller's last callback may still be returning.
struct site {
  site(millis time, const char* names, const char* program) : duration(time), chosen(names) {
    for (std::size_t i = 0; i < sizes.back(); ++i) {
      members.push_back(system.spawn(member));
      keys.push_back(key_of(i));
    }
    for (const auto size : sizes)
      for (std::size_t i = 0; i < size; ++i)
        or_fail(lobby.track(members[i], topic_of(size), keys[i], data));
    for (std::size_t i = 0; i < writable; ++i)
      leases.push_back(or_fail(lobby.track_lease("leases", keys[i], data, 1h)).lease);
    for (const auto one : lobby.list(topic_of(sizes.back()))) pids.push_back(one.who());
    if (program != nullptr) cli.emplace(program, sizes);
  }

  /// `start` begins the calls of all callers.
  void measure(std::string_view operation, std::string_view interface,
               const std::function<void(row&)>& start, std::size_t max_size = SIZE_MAX) {
    for (const auto size : sizes)
      for (const std::size_t callers : {1U, 64U}) {
        const auto name = fmt::format("{}/{}/{}/{}", operation, interface, callers, size);
        if (size > max_size || !std::regex_match(name, chosen)) continue;
        if (operation == "ask_all" && callers * size > 100'000) continue; // A shard has a limit.
        const auto cpu = [this] { return cpu_ns(0) + (cli ? cpu_ns(cli->pid()) : 0); };
        auto& now = rows.emplace_back(size, callers);
        const auto cpu_before = cpu();
        const auto began = std::chrono::steady_clock::now();
        if (operation.ends_with("_changing"))
          now.threads.emplace_back([&] { change_each_millisecond(now); });
        start(now);
        const auto count = static_cast<double>(now.end_after(duration));
        fmt::print("{0}/ns {1:.0f}\n{0}/cpu_ns {2:.0f}\n", name,
                   (std::chrono::steady_clock::now() - began) / 1.0ns / count,
                   (cpu() - cpu_before) / count);
        std::fflush(stdout);
      }
  }

  void change_each_millisecond(const row& in) const {
    for (auto due = std::chrono::steady_clock::now(); !in.is_over; due += 1ms) {
      std::this_thread::sleep_until(due);
      or_fail(lobby.update(members[0], topic_of(in.size), keys[0], data));
    }
  }

  static cluster_node join(caf::actor_system& as, const cluster_node& seed) {
    return or_fail(start_cluster(as, {.node_name = "beta", .seeds = {seed.listen()}}));
  }
  reader_actor find_reader() const {
    for (int tries = 0; tries < 1000; ++tries, std::this_thread::sleep_for(10ms))
      if (auto found = far_node.find_reader("alpha", "lobby")) return *found;
    fail("the nodes have no link");
  }

  const millis duration;
  const std::regex chosen;
  config settings, far_settings;
  caf::actor_system system{settings}, far_system{far_settings};
  const cluster_node node = or_fail(start_cluster(system, {.node_name = "alpha"}));
  const tracker lobby =
      or_fail(start_tracker(system, make_handler<bench::ignores_diffs>(), {.name = "lobby"}, node));
  const cluster_node far_node = join(far_system, node);
  const reader_actor reader = find_reader();
  const meta data{{"name", "ada"}, {"status", "online"}};
  std::vector<caf::actor> members;
  std::vector<std::string> keys;
  std::vector<lease> leases;
  std::vector<pid> pids;
  std::optional<gateway> cli;
  std::deque<row> rows;
};

// -- the interfaces. `Messages` is called with a caller and a function that sends its message.

template <class Reply, class Receiver, class Message, class Next>
void request(caf::event_based_actor* self, const Receiver& to, Message message, Next next) {
  const auto on_error = [](const caf::error& why) { fail(render(why)); };
  if constexpr (std::is_void_v<Reply>)
    send_request(self, to, std::move(message), 60s).then(next, on_error);
  else
    send_request(self, to, std::move(message), 60s)
        .then(
            [next](const Reply& reply) {
              read(reply);
              next();
            },
            on_error);
}

template <class Receiver, class Messages>
void by_message(caf::event_based_actor* self, caller& one, const Receiver& to,
                const Messages& messages) {
  messages(one, [&]<class Message>(Message message) {
    const auto next = [self, &one, &to, &messages] {
      if (one.goes_on()) by_message(self, one, to, messages);
    };
    if constexpr (std::is_integral_v<Message>)
      request<Message>(self, to, message, next);
    else
      request<reply_of<Message>>(self, to, std::move(message), next);
  });
}

template <class Receiver, class Messages>
std::function<void(row&)> in_actors(caf::actor_system& system, const Receiver& to,
                                    const Messages& messages) {
  return [&](row& all) {
    for (auto& one : all.callers)
      system.spawn(std::function<void(caf::event_based_actor*)>{
          [&](caf::event_based_actor* self) { by_message(self, one, to, messages); }});
  };
}

template <class Messages>
void by_callback(caller& one, const tracker& lobby, const Messages& messages) {
  messages(one, [&]<class Message>(Message message) {
    or_fail(lobby.async(std::move(message), [&](const expected<reply_of<Message>>& reply) {
      read(reply);
      if (one.goes_on()) by_callback(one, lobby, messages);
    }));
  });
}

/// The calls that are no message of a tracker. An empty one does not exist.
struct other_forms {
  std::function<void(caller&)> function{};
  text_call line{}, http{};
  std::size_t max_http_size = SIZE_MAX;
};
enum class reader_serves : bool { no, yes };

template <reader_serves Reader = reader_serves::no, class Messages>
void operation(site& at, std::string_view name, const Messages& messages, const other_forms& as) {
  if (as.function) at.measure(name, "function", [&](row& all) { all.in_threads(as.function); });
  at.measure(name, "message", in_actors(at.system, at.lobby, messages));
  at.measure(name, "future", [&](row& all) {
    all.in_threads([&](caller& one) {
      messages(one, [&](auto message) { read(at.lobby.async(std::move(message)).get()); });
    });
  });
  at.measure(name, "callback", [&](row& all) {
    for (auto& one : all.callers) by_callback(one, at.lobby, messages);
  });
  if constexpr (Reader == reader_serves::yes)
    at.measure(name, "reader", in_actors(at.far_system, at.reader, messages));
  if (!at.cli) return;
  if (as.line) at.measure(name, "json", [&](row& all) { at.cli->by_lines(all, as.line); });
  if (as.http)
    at.measure(name, "http", [&](row& all) { at.cli->by_http(all, as.http); }, as.max_http_size);
}

/// In the text, TOPIC, KEY, ACTOR, OWN and META stand for those of the caller.
text_call text(std::string pattern, std::size_t (caller::*member)() const = &caller::any_member) {
  return [pattern = std::move(pattern), member](const caller& c) {
    auto result = pattern;
    const auto put = [&](std::string_view name, std::string_view value) {
      if (const auto at = result.find(name); at != std::string::npos)
        result.replace(at, name.size(), value);
    };
    put("TOPIC", c.topic);
    put("KEY", key_of((c.*member)()));
    put("ACTOR", "a" + std::to_string((c.*member)()));
    put("OWN", c.own_key);
    put("META", json_meta);
    return result;
  };
}

text_call join_and_leave(const text_call& join, const text_call& leave) {
  return [=](const caller& c) { return c.joins() ? join(c) : leave(c); };
}

// -- the operations

void plain_requests(site& at) {
  const auto near = at.system.spawn(member);
  const auto port = or_fail(at.system.middleman().publish(near, 0, "127.0.0.1"));
  const auto far = or_fail(at.far_system.middleman().remote_actor("127.0.0.1", port));
  const auto number = [](caller& /*any*/, auto send) { send(std::int32_t{1}); };
  at.measure("plain", "message", in_actors(at.system, near, number));
  at.measure("plain", "reader", in_actors(at.far_system, far, number));
}

void queries(site& at) {
  constexpr auto remote = reader_serves::yes;
  const auto& lobby = at.lobby;
  const auto key = [&](const caller& c) { return at.keys[c.any_member()]; };
  const auto list = [](caller& c, auto send) { send(list_msg{c.topic}); };
  const auto read_list = [&](caller& c) { read(lobby.list(c.topic)); };
  operation<remote>(at, "list", list,
                    {read_list, text(R"({"op":"list","topic":"TOPIC"})"),
                     text("GET /api/topics/TOPIC?limit=1000 "), 1000});
  operation<remote>(at, "list_changing", list, {read_list});
  operation<remote>(at, "page", [](caller& c, auto send) { send(page_msg{c.topic, "", 20}); },
                    {.http = text("GET /api/topics/TOPIC?limit=20 ")});
  operation<remote>(at, "get_by_key",
                    [&](caller& c, auto send) { send(get_by_key_msg{c.topic, key(c)}); },
                    {[&](caller& c) { read(lobby.get_by_key(c.topic, key(c))); },
                     text(R"({"op":"get_by_key","topic":"TOPIC","key":"KEY"})"),
                     text("GET /api/topics/TOPIC?prefix=KEY ")});
  operation<remote>(
      at, "count", [](caller& c, auto send) { send(count_msg{c.topic}); },
      {[&](caller& c) { read(lobby.count(c.topic)); }, text(R"({"op":"count","topic":"TOPIC"})")});
  operation<remote>(at, "topics", [](caller& /*any*/, auto send) { send(topics_msg{}); },
                    {[&](caller& /*any*/) { read(lobby.topics()); }, text(R"({"op":"topics"})"),
                     text("GET /api/topics ")});
  operation<remote>(at, "why", [&](caller& c, auto send) { send(why_msg{c.topic, key(c)}); },
                    {[&](caller& c) { read(lobby.why(c.topic, key(c))); },
                     text(R"({"op":"why","topic":"TOPIC","key":"KEY"})")});
  operation<remote>(at, "stats", [](caller& /*any*/, auto send) { send(stats_msg{}); },
                    {[&](caller& /*any*/) { read(lobby.stats()); }, text(R"({"op":"stats"})")});
  operation(at, "resolve",
            [&](caller& c, auto send) { send(resolve_msg{{at.pids[c.any_member()]}}); },
            {[&](caller& c) { read(lobby.resolve(at.pids[c.any_member()])); }});
  at.measure("is_reachable", "function", [&](row& all) {
    all.in_threads([&](caller& c) {
      if (!lobby.is_reachable(at.pids[c.any_member()])) fail("a presence is out of reach");
    });
  });
  operation(at, "sync", [](caller& /*any*/, auto send) { send(sync_msg{}); },
            {[&](caller& /*any*/) { read(lobby.sync()); }});
  const auto subscribe = [&](caller& c) {
    std::promise<void> has_state;
    const auto state = has_state.get_future();
    const auto on_state = [&](std::uint32_t /*shard*/, const std::vector<presence>& all) {
      for (const auto& one : all) read_status(one.meta.view());
      has_state.set_value();
    };
    const scoped_subscription feed{or_fail(lobby.subscribe(on_topic(c.topic), {on_state}))};
    state.wait();
  };
  at.measure("subscribe", "function", [&](row& all) { all.in_threads(subscribe); });
}

void changes(site& at) {
  const auto& lobby = at.lobby;
  const auto who = [&](std::size_t i) { return address_of(at.members[i]); };
  operation(
      at, "track",
      [&](caller& c, auto send) {
        c.joins() ? send(track_msg{who(c.id), c.topic, c.own_key, at.data})
                  : send(untrack_msg{who(c.id), c.topic, c.own_key});
      },
      {[&](caller& c) {
         c.joins() ? read(lobby.track(who(c.id), c.topic, c.own_key, at.data))
                   : read(lobby.untrack(who(c.id), c.topic, c.own_key));
       },
       join_and_leave(text(R"({"op":"track","as":"OWN","topic":"TOPIC","key":"me",META})"),
                      text(R"({"op":"untrack","as":"OWN","topic":"TOPIC","key":"me"})")),
       join_and_leave(text(R"(POST /api/topics/TOPIC/presences {"key":"OWN",META,"ttl":"1h"})"),
                      text("DELETE /api/leases/LEASE "))});
  operation(at, "claim",
            [&](caller& c, auto send) {
              c.joins() ? send(claim_msg{who(c.id), c.topic, c.own_key, at.data})
                        : send(untrack_msg{who(c.id), c.topic, c.own_key});
            },
            {[&](caller& c) {
              c.joins() ? read(lobby.claim(who(c.id), c.topic, c.own_key, at.data))
                        : read(lobby.untrack(who(c.id), c.topic, c.own_key));
            }});
  const auto update = [&](const caller& c) {
    return update_msg{who(c.writable_member()), c.topic, at.keys[c.writable_member()], at.data};
  };
  operation(at, "update", [&](caller& c, auto send) { send(update(c)); },
            {[&](caller& c) {
               const auto x = update(c);
               read(lobby.update(x.who, x.topic, x.key, x.meta));
             },
             text(R"({"op":"update","as":"ACTOR","topic":"TOPIC","key":"KEY",META})",
                  &caller::writable_member),
             text("PUT /api/leases/LEASE {META}")});
  operation(at, "renew",
            [&](caller& c, auto send) { send(renew_msg{{at.leases[c.writable_member()]}}); },
            {.function = [&](caller& c) { read(lobby.renew(at.leases[c.writable_member()])); },
             .http = text("PUT /api/leases/LEASE {}")});
}

void services(site& at) {
  const auto number = [](caller& /*any*/, auto send) { send(std::int32_t{1}); };
  const auto measure = [&](std::string_view name, const auto& make_handle) {
    caf::actor handle;
    at.measure(name, "message", [&](row& all) {
      handle = make_handle(service<caf::actor>{topic_of(all.size)});
      in_actors(at.system, handle, number)(all);
    });
  };
  measure("any", [&](const auto& workers) { return workers.any(at.lobby); });
  measure("nearest", [&](const auto& workers) { return workers.nearest(at.lobby); });
  measure("by_key", [&](const auto& workers) { return workers.by_key(at.lobby, at.keys[0]); });
  measure("sticky", [&](const auto& workers) { return workers.sticky(at.lobby, "order:7"); });
}

void messages(site& at) {
  const auto& lobby = at.lobby;
  const auto key = [&](const caller& c) { return at.keys[c.any_member()]; };
  const auto question = caf::make_message(std::int32_t{1});
  const auto news = caf::make_message(std::string{"tea is ready"});
  operation(at, "ask", [&](caller& c, auto send) { send(ask_msg{c.topic, key(c), question}); },
            {[&](caller& c) { read(lobby.ask<std::int32_t>(c.topic, key(c), question)); }});
  operation(at, "ask_any", [&](caller& c, auto send) { send(ask_any_msg{c.topic, question}); },
            {[&](caller& c) { read(lobby.ask_any<std::int32_t>(c.topic, question)); }});
  operation(at, "ask_all", [&](caller& c, auto send) { send(ask_all_msg{c.topic, question}); },
            {[&](caller& c) { read(lobby.ask_all<std::int32_t>(c.topic, question)); }});
  operation(at, "dispatch_key",
            [&](caller& c, auto send) { send(dispatch_key_msg{c.topic, key(c), news}); },
            {[&](caller& c) { read(lobby.dispatch_key(c.topic, key(c), news)); }});
  // It is the last one, because its receivers may still be busy when it ends.
  operation(at, "dispatch", [&](caller& c, auto send) { send(dispatch_msg{c.topic, news}); },
            {[&](caller& c) { read(lobby.dispatch(c.topic, news)); },
             text(R"({"op":"dispatch","topic":"TOPIC","text":"tea is ready"})")});
}

} // namespace
} // namespace calls

int main(int argc, char** argv) {
  using namespace calls;
  if (argc < 3 || argc > 4 || std::strtol(argv[1], nullptr, 10) <= 0)
    fail("usage: rollcall_call_bench MILLISECONDS_PER_ROW REGEX_OF_ROWS [PATH_OF_ROLLCALL]");
  try {
    site at{millis{std::stoi(argv[1])}, argv[2], argv[3]};
    for (const auto& part : {plain_requests, queries, changes, services, messages}) part(at);
    at.cli.reset();
    std::_Exit(0);
  } catch (const std::exception& failure) {
    fail(failure.what());
  }
}
