// The rates of rates.hpp for rollcall, and for plain CAF messages between the same two processes.
// A join spawns an actor that tracks itself, and a leave ends that actor.
// With a number of sessions as its argument, it measures only their joins and leaves.
#include "rollcall/rollcall.hpp"

#include "rates.hpp"

#include <caf/io/middleman.hpp>

namespace {

constexpr std::size_t max_sessions = 1'000'000;

template <class Result>
auto or_fail(Result result) {
  if (!result) rates::fail(rollcall::render(result.error()));
  return std::move(*result);
}

class arrival_counter : public rollcall::tracker_handler {
public:
  explicit arrival_counter(rates::arrivals* shared) : shared_(shared) {}
  void handle_diff(const rollcall::diff& changes) override {
    for (const auto& topic : changes) {
      shared_->joins += topic.joins.size();
      shared_->leaves += topic.leaves.size();
    }
  }

private:
  rates::arrivals* shared_;
};

caf::behavior count_messages(caf::event_based_actor* /*self*/, rates::arrivals* counts) {
  return {[counts](const std::string&) { ++counts->messages; }};
}

std::vector<std::string> chat_topics() {
  std::vector<std::string> all(rates::topics);
  for (std::size_t i = 0; i < all.size(); ++i) all[i] = "chat:" + std::to_string(i);
  return all;
}

/// Does the least that any tracker must do for a session: it replies, and monitors the actor.
caf::behavior reply_and_monitor(caf::event_based_actor* self, rates::arrivals* counts) {
  return {[self, counts](const rollcall::track_msg& call) {
            caf::actor_cast<caf::actor>(call.who)->attach_functor(
                [me = caf::actor{self}] { rollcall::compat::anon_send(me, true); });
            ++counts->joins;
            return rollcall::track_reply{};
          },
          [counts](bool /*has_exited*/) { ++counts->leaves; }};
}

void receive_with_rollcall(rates::arrivals& shared) {
  rollcall::config cfg;
  caf::actor_system system{cfg};
  const auto node = or_fail(rollcall::start_cluster(system, {.node_name = "receiver"}));
  const auto tracker = or_fail(
      rollcall::start_tracker(system, rollcall::make_handler<arrival_counter>(&shared), {}, node));
  const auto reader = system.spawn(count_messages, &shared);
  or_fail(tracker.track(reader, "chat", "reader"));
  for (const auto& topic : chat_topics()) or_fail(tracker.track(reader, topic, "reader"));
  rates::wait_for(shared.joins, 1 + rates::topics);
  shared.port =
      static_cast<std::uint16_t>(std::stoi(node.listen().substr(node.listen().find(':') + 1)));
  shared.second_port = or_fail(system.middleman().publish(reader, 0, "127.0.0.1", true));
  rates::serve(shared);
}

/// Tries again if the shard is overloaded, which the tracker logs.
/// `caf_timer`: uses CAF's own `request` in place of `send_request`.
void track_self(caf::event_based_actor* self, const rollcall::tracker_actor& tracker,
                std::size_t number, bool caf_timer) {
  rollcall::track_msg track{self->address(), "room:" + std::to_string(number / rates::room_size),
                            std::to_string(number)};
  const auto send = [&] {
#if !ROLLCALL_CAF_0
    if (caf_timer) return self->mail(std::move(track)).request(tracker, std::chrono::minutes{1});
#endif
    return rollcall::send_request(self, tracker, std::move(track));
  };
  send().then([](const rollcall::track_reply&) {},
              [=](const caf::error& why) {
                const auto code = rollcall::code_of(why);
                if (code == rollcall::errc::already_tracked) return; // after a timeout
                if (code != rollcall::errc::limit_reached
                    && !rollcall::compat::is_caf_error(why, caf::sec::request_timeout))
                  rates::fail(rollcall::render(why));
                track_self(self, tracker, number, caf_timer);
              });
}

caf::behavior session(caf::event_based_actor* self, const rollcall::tracker_actor& tracker,
                      std::size_t number, bool caf_timer) {
  track_self(self, tracker, number, caf_timer);
  return {[](const std::string&) {}};
}

} // namespace

int main(int argc, char** argv) {
  const std::size_t count = argc > 1 ? std::strtoul(argv[1], nullptr, 10) : rates::default_sessions;
  if (argc > 2 || count == 0 || count > max_sessions)
    rates::fail("the only argument is the number of sessions, from 1 to a million");
  const auto& shared = rates::start_receiver(receive_with_rollcall);
  rollcall::config cfg;
  caf::actor_system system{cfg};
  const auto seed = "127.0.0.1:" + std::to_string(shared.port);
  const auto node =
      or_fail(rollcall::start_cluster(system, {.node_name = "sender", .seeds = {seed}}));
  const auto tracker = or_fail(rollcall::start_tracker(system, {}, {}, node));
  if (!rollcall::wait_until_ready(tracker, node, std::chrono::minutes{1}))
    rates::fail("the nodes have no link");
  const auto reader = or_fail(system.middleman().remote_actor("127.0.0.1", shared.second_port));
  const auto handle = tracker.as_actor();

  std::vector<caf::actor> sessions(count);
  const auto join = [&](std::size_t i) { sessions[i] = system.spawn(session, handle, i, false); };
  const auto join_with_caf_timer = [&](std::size_t i) {
    sessions[i] = system.spawn(session, handle, i, true);
  };
  const auto leave = [&](std::size_t i) {
    caf::anon_send_exit(sessions[i], caf::exit_reason::user_shutdown);
  };
  const std::string text(rates::message_bytes, 'x');
  const auto dispatch = [&](std::size_t) {
    rollcall::compat::anon_send(handle, rollcall::dispatch_msg{"chat", caf::make_message(text)});
  };
  const auto dispatch_to_many = [&, topics = chat_topics()](std::size_t i) {
    rollcall::compat::anon_send(
        handle, rollcall::dispatch_msg{topics[i % topics.size()], caf::make_message(text)});
  };
  const auto dispatch_with_reply = [&](std::size_t) {
    const auto check = [](const rollcall::expected<rollcall::dispatch_reply>& x) { or_fail(x); };
    if (!tracker.async(rollcall::dispatch_msg{"chat", caf::make_message(text)}, check))
      rates::fail("too many dispatches wait for their replies");
  };
  const auto send = [&](std::size_t) { rollcall::compat::anon_send(reader, text); };
  // The two mailboxes that any dispatch passes, without a tracker and without a network.
  rates::arrivals local{};
  const auto local_reader = system.spawn(count_messages, &local);
  const auto relay = system.spawn<caf::detached>([local_reader]() -> caf::behavior {
    return {[local_reader](const rollcall::dispatch_msg& x) {
      rollcall::compat::anon_send(local_reader, x.content);
    }};
  });
  const auto send_locally = [&](std::size_t) {
    rollcall::compat::anon_send(relay, rollcall::dispatch_msg{"chat", caf::make_message(text)});
  };
  const auto no_tracker = caf::actor_cast<rollcall::tracker_actor>(
      system.spawn<caf::detached>(reply_and_monitor, &local));
  const auto join_alone = [&](std::size_t i) {
    sessions[i] = system.spawn(session, no_tracker, i, false);
  };
  std::vector<rates::row> rows{{"join", &shared.joins, join, count},
                               {"leave", &shared.leaves, leave, count}};
  if (argc == 1)
    rows.insert(rows.end(), {{"bare_join", &local.joins, join_alone, count},
                             {"bare_leave", &local.leaves, leave, count},
                             {"caf_timer_join", &shared.joins, join_with_caf_timer, count},
                             rows.back(),
                             rates::message_row("message", shared, dispatch),
                             rates::message_row("awaited_message", shared, dispatch_with_reply),
                             rates::message_row("topics_message", shared, dispatch_to_many),
                             rates::message_row("plain_message", shared, send),
                             rates::message_row("local_message", local, send_locally)});
  rates::measure(std::move(rows));
}
