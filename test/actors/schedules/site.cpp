#include "test/actors/schedules/site.hpp"

#include "cluster/runtime/caf_system.hpp"

#include <future>
#include <stdexcept>
#include <thread>

namespace schedules {

using namespace rollcall;
using namespace std::chrono_literals;

namespace {

/// It is slow for an `info_msg`, and throws for changes in one room.
class troubled_handler : public tracker_handler {
public:
  explicit troubled_handler(std::shared_ptr<tracker_record> record) : record_(std::move(record)) {
    ++record_->handlers;
    require(!record_->down, "no handler starts after its tracker is down");
  }
  ~troubled_handler() override { --record_->handlers; }

  void handle_info(const info& /*message*/) override { std::this_thread::sleep_for(10ms); }
  void handle_diff(const diff& changes) override {
    if (changes.front().topic == rooms.back()) throw std::runtime_error{"as scheduled"};
  }

private:
  std::shared_ptr<tracker_record> record_;
};

config& with_two_workers(config& cfg) {
  compat::set_config(cfg, compat::config_key("scheduler.max-threads"), 2);
#if !ROLLCALL_CAF_0
  cfg.set("caf.scheduler.policy", "sharing"); // Idle workers of the default policy use the CPU.
#endif
  return cfg;
}

template <class Handle>
caf::actor untyped(const Handle& handle) {
  return caf::actor_cast<caf::actor>(handle);
}

caf::error await_exit(const caf::actor& actor, const std::string& promise) {
  const auto reason = std::make_shared<std::promise<caf::error>>();
  auto result = reason->get_future();
  actor->attach_functor([reason](const caf::error& why) { reason->set_value(why); });
  require(result.wait_for(patience) == std::future_status::ready, promise);
  return result.get();
}

void check_exit_reason(const caf::error& reason, stop_by how) {
  const auto sent = how == stop_by::kill ? caf::exit_reason::kill : caf::exit_reason::user_shutdown;
  require(how == stop_by::request ? !reason : compat::is_caf_error(reason, sent),
          "the exit reason is the one that was sent: " + render(reason));
}

} // namespace

site::site(std::string node_name, tracker_options options)
    : name(std::move(node_name)), system(with_two_workers(config_)), options_(std::move(options)) {}

site::~site() {
  lobby.record->told_to_stop = true;
  for (const auto* all : {&clients, &former_clients_})
    for (const auto& actor : *all) caf::anon_send_exit(actor, caf::exit_reason::kill);
}

void site::spawn_node() {
  // The checks allow only for the link drops of the schedule, so a busy machine must cause none.
  node = system.spawn<node_impl>(cluster_options{.node_name = name,
                                                 .listen = fmt::format("127.0.0.1:{}", port),
                                                 .advertise = relay->address(),
                                                 .seeds = seeds,
                                                 .passages = false,
                                                 .timeouts = {.silence = patience}});
}

void site::spawn_tracker() {
  const auto record = std::make_shared<tracker_record>();
  const auto actor =
      system.spawn<tracker_impl>(make_handler<troubled_handler>(record), options_, node);
  actor->attach_functor([record](const caf::error& reason) {
    require(record->told_to_stop, "a tracker starts, and keeps running: " + render(reason));
    require(record->handlers == 0, "the shards are gone when the tracker is down");
    require(record->callbacks == 0, "no callback runs when the tracker is down");
    record->down = true;
  });
  const auto value = find_tracker(actor);
  require(static_cast<bool>(value), "a successor starts: " + (value ? "" : render(value.error())));
  lobby = {actor, value->with_timeout(patience), record};
  former_clients_.insert(former_clients_.end(), clients.begin(), clients.end());
  clients = {spawn_client(), spawn_client()};
  callback_subscriptions.clear();
}

caf::actor site::spawn_client() {
  return system.spawn<client>(name + std::to_string(++client_count_), lobby);
}

void site::stop(const caf::actor& actor, stop_by how) {
  switch (how) {
  case stop_by::exit:
    return caf::anon_send_exit(actor, caf::exit_reason::user_shutdown);
  case stop_by::kill:
    return caf::anon_send_exit(actor, caf::exit_reason::kill);
  case stop_by::request:
    return compat::anon_send(actor, stop_msg{});
  case stop_by::link:
    // Without an argument, spawn of CAF 0.17 dereferences a null pointer, which sanitizers report.
    system.spawn(
        [](caf::event_based_actor* self, const caf::actor& linked) {
          self->link_to(linked);
          self->quit(caf::exit_reason::user_shutdown);
        },
        actor);
  }
}

caf::error site::replace(const caf::actor& actor, const std::function<void()>& cause,
                         const std::function<void()>& successor) {
  std::atomic<bool> replaced{false};
  actor->attach_functor([&] {
    successor();
    replaced = true;
  });
  cause();
  await("the monitor fires", [&] { return replaced.load(); });
  return await_exit(actor, "the monitor fires");
}

void site::restart_tracker(stop_by how) {
  const auto old = untyped(lobby.actor);
  lobby.record->told_to_stop = true;
  const auto cause = [&] { stop(old, how); };
  check_exit_reason(replace(old, cause, [this] { spawn_tracker(); }), how);
}

void site::restart_node(stop_by how) {
  const auto old_node = node;
  const auto old = lobby;
  old.record->told_to_stop = true;
  const auto cause = [&] {
    stop(untyped(old_node), how);
    require(static_cast<bool>(await_exit(untyped(old.actor), "a tracker ends with its node")),
            "a tracker that ends with its node has an exit reason");
    const auto late = system.spawn<tracker_impl>(tracker_options{.name = "late"}, old_node);
    require(!find_tracker(late), "a node that is stopping accepts no tracker");
  };
  const auto successor = [&] {
    require(old.record->down, "a node is down after its trackers");
    spawn_node();
    spawn_tracker();
  };
  check_exit_reason(replace(untyped(old_node), cause, successor), how);
}

void site::crash_shards_until_tracker_fails() {
  const auto old = lobby;
  old.record->told_to_stop = true;
  const auto cause = [&] {
    for (; !old.record->down; std::this_thread::sleep_for(1ms))
      for (std::size_t i = 0; i < old.value.pool_size(); ++i)
        caf::anon_send_exit(old.value.shard(i), caf::exit_reason::kill);
  };
  const auto reason = replace(untyped(old.actor), cause, [this] { spawn_tracker(); });
  require(code_of(reason) == errc::too_many_restarts,
          "a tracker whose shards crash says so: " + render(reason));
}

void site::kill_shard(std::size_t number) {
  if (lobby.record->shard_kills >= 2) return; // More may be too many restarts.
  ++lobby.record->shard_kills;
  caf::anon_send_exit(lobby.value.shard(number), caf::exit_reason::kill);
}

void site::replace_client(std::size_t number) {
  check_requests(); // An actor that has exited gets no replies.
  caf::anon_send_exit(std::exchange(clients[number], spawn_client()), caf::exit_reason::kill);
}

void site::subscribe_callbacks() {
  const auto record = std::make_shared<subscription_record>(
      subscription_record{lobby.record, {}, 0, subscription_record::phase::active});
  const auto on_state = [record](std::uint32_t shard, const std::vector<presence>& all) {
    ++record->source->callbacks;
    require(!record->source->down, "no callback begins after its tracker is down");
    std::this_thread::sleep_for(3ms);
    record->take_state(shard, all);
    --record->source->callbacks;
  };
  const auto on_diff = [record](std::uint32_t shard, const diff& changes) {
    record->take_diff(shard, changes);
  };
  if (lobby.value.subscribe(on_all(), {on_state, on_diff}))
    callback_subscriptions.push_back(record);
}

void site::note_link_events() const {
  const auto observer = find_node(node)->observe([name = name](const cluster_event& event) {
    note(fmt::format("  {}: {} {} {}", name, to_string(event.kind), event.node, event.text));
  });
  require(static_cast<bool>(observer), "a healthy node accepts an observer");
}

void site::claim_name_elsewhere() const {
  config cfg;
  caf::actor_system other{with_two_workers(cfg)};
  const auto rival =
      other.spawn<node_impl>(cluster_options{.node_name = name, .seeds = {relay->address()}});
  const auto tracker = other.spawn<tracker_impl>(options_, rival);
  for (const auto& actor : {untyped(rival), untyped(tracker)})
    require(code_of(await_exit(actor, "a node without its name exits")) == errc::name_in_use,
            "a node without its name and its tracker say so");
}

void site::check_requests() {
  for (const auto* all : {&former_clients_, &clients})
    for (const auto& actor : *all) {
      const auto& sender = client::of(actor);
      const auto& tracker = *sender.lobby.record;
      await("each request gets a reply or an error", [&] { return tracker.open_requests == 0; });
      const auto lock = lock_records();
      for (const auto& room : rooms)
        if (const auto present = is_present_after(sender.requests, room, tracker))
          require(all != &clients || *present != lobby.value.get_by_key(room, sender.key).empty(),
                  "one sender's requests take effect in order: " + sender.key + " in " + room);
    }
  for (const auto& actor : std::exchange(former_clients_, {}))
    caf::anon_send_exit(actor, caf::exit_reason::kill);
}

} // namespace schedules
