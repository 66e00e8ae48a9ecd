#include "test/actors/schedules/client.hpp"

#include "cluster/runtime/caf_actors.hpp"

namespace schedules {

using namespace rollcall;
using phase = subscription_record::phase;

caf::behavior client::make_behavior() {
  compat::ignore_error_messages(this);
  return {
      [this](std::int32_t /*wake_up*/) {
        auto lock = lock_records();
        const auto task = std::move(tasks_.front());
        tasks_.pop_front();
        lock.unlock();
        task(*this);
        --lobby.record->open_requests;
      },
      [this](const state_msg& state) {
        subscription_with(state.id).take_state(state.shard, state.presences);
      },
      [this](const diff_msg& change) {
        subscription_with(change.id).take_diff(change.shard, *change.changes);
      },
      [this](const std::string& topic, const std::string& lease_key) {
        require(!lobby.value.get_by_key(topic, lease_key).empty(),
                "a dispatch does not overtake its sender's track");
        ++dispatches;
      },
  };
}

void client::post(std::function<void(client&)> task) {
  ++lobby.record->open_requests;
  {
    const auto lock = lock_records();
    tasks_.push_back(std::move(task));
  }
  compat::anon_send(caf::actor{this}, std::int32_t{0});
}

template <class Message>
void client::ask(route way, Message message, const std::function<void(const caf::error&)>& done) {
  using reply = reply_of<Message>;
  ++lobby.record->open_requests;
  const auto finish = [done, tracker = lobby.record](const caf::error& result) {
    const auto lock = lock_records();
    if (done) done(result);
    --tracker->open_requests;
  };
  if (way == route::async) {
    const auto accepted = lobby.value.async(std::move(message), [finish](const expected<reply>& x) {
      finish(x ? caf::error{} : x.error());
    });
    if (!accepted) finish(accepted.error());
    return;
  }
  const auto receiver = way == route::actor ? lobby.actor : lobby.value.actor_for(message);
  if constexpr (std::is_void_v<reply>)
    send_request(this, receiver, std::move(message), caf::infinite)
        .then([finish] { finish({}); }, finish);
  else
    send_request(this, receiver, std::move(message), caf::infinite)
        .then([finish](const reply&) { finish({}); }, finish);
}

void client::change(operation what, const std::string& topic, route way) {
  const auto request = std::make_shared<request_record>(request_record{what, topic});
  {
    const auto lock = lock_records();
    requests.push_back(request);
  }
  const auto done = [request](const caf::error& result) { request->result = result; };
  switch (what) {
  case operation::track:
    return ask(way, track_msg{address(), topic, key}, done);
  case operation::update:
    return ask(way, update_msg{address(), topic, key, {{"updated", true}}}, done);
  case operation::untrack:
    return ask(way, untrack_msg{address(), topic, key}, done);
  case operation::untrack_all:
    return ask(way, untrack_actor_msg{address()}, done);
  }
}

void client::query(route way) {
  const auto done = [tracker = lobby.record](const caf::error& result) {
    require(!result || tracker->is_disturbed(), "a healthy tracker answers each query");
  };
  ask(way, list_msg{"room:0"}, done);
  ask(way, stats_msg{}, done);
  ask(way, renew_msg{}, done);
  ask(way, resolve_msg{}, done);
  ask(way, sync_msg{20}, done);
  ask(way, ready_msg{20}, nullptr);
}

void client::subscribe(const caf::actor& source,
                       const std::shared_ptr<subscription_record>& record) {
  {
    const auto lock = lock_records();
    for (const auto& [from, earlier] : subscriptions)
      if (earlier->id == record->id) record->id = 0; // It could not tell the two apart.
    subscriptions.emplace_back(source, record);
  }
  source->attach_functor([record] {
    const auto lock = lock_records();
    record->now = phase::source_down;
  });
  const subscribe_msg request{.what = record->topic.empty() ? selection::all : selection::topic,
                              .text = record->topic,
                              .id = record->id};
  send_request(this, source, request, caf::infinite)
      .then(
          [record](const subscribe_reply& reply) {
            const auto lock = lock_records();
            record->id = reply.id;
            if (record->now == phase::requested) record->now = phase::active;
          },
          [record, is_local = source->node() == node()](const caf::error& why) {
            const auto lock = lock_records();
            require(code_of(why) == errc::limit_reached || record->source->is_disturbed()
                        || (!is_local && code_of(why) != errc::bad_option),
                    "only a limit or a lost link rejects a subscription: " + render(why));
            record->now = phase::rejected;
          });
}

void client::unsubscribe(std::uint64_t id) {
  auto source = caf::actor_cast<caf::actor>(lobby.actor);
  auto lock = lock_records();
  for (const auto& [from, record] : subscriptions) {
    if (record->id != id) continue;
    if (record->now != phase::active) return;
    record->now = phase::cancelled;
    source = from;
  }
  lock.unlock();
  send_request(this, source, unsubscribe_msg{id}, caf::infinite)
      .then([] {}, [](const caf::error&) {});
}

subscription_record& client::subscription_with(std::uint64_t id) {
  const auto lock = lock_records();
  const auto found = std::find_if(subscriptions.begin(), subscriptions.end(),
                                  [id](const auto& entry) { return entry.second->id == id; });
  require(found != subscriptions.end() && found->second->now != phase::requested,
          "the reply comes before the state");
  require(found->second->now != phase::rejected, "a rejected subscription gets nothing");
  return *found->second;
}

void client::track_and_dispatch(const std::string& topic, const std::string& lease_key) {
  const auto succeeds = [](const caf::error& result) {
    require(!result, "a healthy tracker serves each request: " + render(result));
  };
  send_request(this, lobby.actor, track_lease_msg{topic, lease_key, {}, 3'600'000}, caf::infinite)
      .then(
          [=, this](const lease_reply&) {
            ask(route::actor, dispatch_msg{"inbox", caf::make_message(topic, lease_key)}, succeeds);
          },
          succeeds);
}

} // namespace schedules
