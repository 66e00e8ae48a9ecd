#include "actors/node/node_keeper.hpp"

#include "actors/callbacks/notices.hpp"
#include "actors/shard/shard.hpp"
#include "actors/state/tracker_registry.hpp"
#include "actors/state/tracker_state.hpp"
#include "cluster/caf/write_queue.hpp"
#include "cluster/runtime/end_reason.hpp"
#include "cluster/runtime/own_threads.hpp"
#include "cluster/runtime/user_code.hpp"

namespace rollcall::actors {

namespace {

constexpr auto killed_text = "the node was killed: start it again";

constexpr std::size_t max_endpoint_restarts = 3;
constexpr std::chrono::seconds endpoint_restart_window{60};
/// The port of an endpoint that has exited may not be free at once.
constexpr std::chrono::seconds longest_wait_for_port{10};
constexpr std::chrono::milliseconds port_retry_interval{100};
/// The pause before a full write queue is measured again. One window for each pause is 50 MB/s.
constexpr std::chrono::milliseconds write_queue_interval{5};

void log_cluster_event(const std::string& node, const cluster_event& event, bool has_links) {
  switch (event.kind) {
  case cluster_event_kind::peer_up:
  case cluster_event_kind::peer_down:
  case cluster_event_kind::resolved:
    return;
  case cluster_event_kind::refused: {
    const bool absent = event.code == errc::unreachable;
    auto text = (event.node.empty() ? event.address : event.node + " at " + event.address) + ": "
                + event.text;
    if (absent) text += "; this node keeps trying";
    // Nodes come and go, so an absent peer needs attention only while this node is alone.
    return notify({notice_level::warning, "refused", event.code, node, {}, std::move(text), false},
                  !absent || !has_links);
  }
  case cluster_event_kind::name_lost:
    return notify({notice_level::warning, "name_lost", event.code, node, {}, event.text, false});
  case cluster_event_kind::warning:
    return notify({notice_level::warning, "warning", event.code, node, {}, event.text, false});
  case cluster_event_kind::fatal:
    return notify(
        {notice_level::error, to_string(event.code), event.code, node, {}, event.text, true});
  }
}

} // namespace

node_keeper::node_keeper(node_impl& self, std::shared_ptr<node_state> node,
                         cluster::endpoint_config config, bool stops_with_program)
    : actor_work(self, node->name, {}, stops_with_program),
      self_(self),
      node_(std::move(node)),
      config_(std::move(config)),
      on_down_([this](const caf::actor_addr& actor, const caf::error& reason) {
        handle_endpoint_exit(actor, reason);
      }) {}

template <class Reply>
reply_to<Reply> node_keeper::responder() {
  cluster::library_turn::hold_sender(self_.current_sender());
  return shared_reply{to_promise<Reply, errc (*)()>{self_, [] { return errc::shutting_down; }}};
}

caf::behavior node_keeper::make_behavior() {
  compat::set_down_handler(&self_, on_down_);
  // CAF's own handler would print the message, and so call the application's `inspect`.
  compat::set_default_handler(&self_, [this](caf::message content) {
    cluster::library_turn::hold_sender(self_.current_sender());
    const auto element = compat::take_over(*self_.current_mailbox_element(), std::move(content));
    notify({notice_level::warning, "unexpected_message", errc::none, node_->name, "",
            "the node has ignored a message that is not in its interface: check its receiver"});
    compat::reject(*element, caf::make_error(caf::sec::unexpected_message));
  });
  return {
      [this](const cluster::endpoint_event& message) { forward_event(message.event); },
      [](const call_msg& call) { call.run(); },
      [this](const stop_msg&) -> caf::result<void> {
        node_->closed.wait([reply = responder<void>()](const caf::error& /*none*/) { reply({}); });
        stop({});
        return caf::delegated<void>{};
      },
      [this](const observe_msg& request) {
        cluster::library_turn::hold_sender(self_.current_sender());
        return result_of(add_observer(request.who ? request.who : self_.current_sender()));
      },
      [this](const find_reader_msg& query) -> caf::result<reader_reply> {
        find_reader(query, responder<reader_reply>());
        return caf::delegated<reader_reply>{};
      },
  };
}

// -- the start ----------------------------------------------------------------------

void node_keeper::publish_handle() {
  const std::lock_guard guard{node_->mutex};
  node_->keeper = caf::actor_cast<caf::actor>(self_.ctrl());
}

void node_keeper::start() {
  if (const auto wrong = open_endpoint(config_)) {
    const auto reason = make_error(wrong.code, wrong.message);
    node_->end(wrong); // Whoever learns of the failure may try again at once.
    node_->start.finish(reason);
    return stop({stop_order::kind::start_failed, reason});
  }
  node_->start.finish({});
  watch();
}

void node_keeper::watch() {
  run_after(node_watch::interval, [this] {
    if (is_stopping()) return;
    watch_.log_freezes();
    if (watch_.local_trackers().empty()) return watch();
    ask_endpoint<cluster::peer_list>(cluster::get_peers{}, [this](const auto& peers) {
      if (is_stopping()) return;
      if (peers) watch_.log_local_trackers(peers->contacts);
      watch();
    });
  });
}

problem node_keeper::open_endpoint(const cluster::endpoint_config& config) {
  cluster::own_threads::may_block(); // while the system looks up and binds the address
  cluster::started_endpoint started;
  if (const auto thrown =
          call_user_code([&] { started = cluster::start_endpoint(self_.home_system(), config); }))
    return {errc::limit_reached, "the node cannot start (" + *thrown
                                     + "): raise the limits on threads and memory of this process"};
  if (started.problem) return started.problem;
  {
    const std::lock_guard guard{node_->mutex};
    node_->tls = started.tls;
    node_->broker = caf::actor_cast<caf::actor_addr>(started.broker);
    if (node_->listen.empty()) { // other threads read both without the lock once the node runs
      node_->listen = std::move(started.listen);
      node_->advertise = std::move(started.advertise);
    }
  }
  publish_endpoint(started.endpoint);
  endpoint_ = started.endpoint.address();
  compat::monitor(&self_, started.endpoint, on_down_);
  compat::anon_send(started.endpoint,
                    cluster::observe_endpoint{caf::actor_cast<caf::actor>(self_.ctrl())});
  return {};
}

/// A shard that is not reachable yet reads the endpoint after it has become so.
void node_keeper::publish_endpoint(caf::actor endpoint) {
  std::unique_lock lock{node_->mutex};
  std::swap(node_->endpoint, endpoint); // The old one is destroyed without the lock.
  lock.unlock();
  for (const auto& home : node_->all_trackers())
    for (std::size_t i = 0; i < home->size(); ++i)
      if (const auto one = home->shards().handle(i))
        run_in<shard>(*one, [](shard& self) { self.endpoint_changed(); });
}

void node_keeper::forward_event(const cluster_event& event) {
  if (event.kind == cluster_event_kind::peer_down)
    std::erase_if(pacers_, [](const auto& entry) { return entry.second.is_idle(); });
  tell_observers(event);
  log_cluster_event(node_->name, event, node_->has_links());
  if (event.kind != cluster_event_kind::fatal) return;
  const stop_order failure{stop_order::kind::failure, make_error(event.code, event.text)};
  if (is_spawned())
    stop(failure);
  else // What the program has started runs until the program stops it.
    stop_trackers(failure, true, nullptr);
}

expected<void> node_keeper::add_observer(const caf::strong_actor_ptr& who) {
  const auto address = caf::actor_cast<caf::actor_addr>(who);
  if (const auto wrong = check_local(self_.home_system(), address); wrong != errc::none)
    return make_error(wrong);
  observer_list::handles used;
  const auto is_new = observers_.add(address, used);
  if (!is_new) return is_new.error();
  if (!*is_new) return {};
  const std::lock_guard guard{node_->mutex};
  for (auto& event : node_->take_first_events())
    compat::anon_send(caf::actor_cast<caf::actor>(who), node_event_msg{std::move(event)});
  return {};
}

void node_keeper::tell_observers(const cluster_event& event) {
  node_->tell(event);
  for (const auto& observer : observers_.live()) compat::anon_send(observer, node_event_msg{event});
}

void node_keeper::find_reader(const find_reader_msg& query, const reply_to<reader_reply>& reply) {
  const auto found = [query, reply](const reader_actor& handle) {
    if (handle) return reply(reader_reply{handle});
    reply(make_error(errc::no_such_tracker,
                     "node \"" + query.node + "\" has no tracker \"" + query.tracker + "\""));
  };
  if (query.node == node_->name) {
    const auto shards = registry::find(self_.home_system(), query.tracker);
    return found(shards ? shards->reader() : reader_actor{});
  }
  ask_endpoint<cluster::resolved>(
      cluster::resolve_remote{query.tracker, query.node, {reader_number}},
      [found, reply](const expected<cluster::resolved>& result) {
        if (!result) return reply(result.error());
        found(caf::actor_cast<reader_actor>(result->handles.at(0).get()));
      });
}

// -- the messages of readers --------------------------------------------------------

bool node_keeper::send_paced(const caf::node_id& peer, link_pacer::message message) {
  auto& pacer = pacers_[peer];
  const bool accepted = pacer.push(std::move(message));
  if (pacer.take_measurement_request()) measure_link(peer);
  return accepted;
}

void node_keeper::measure_link(const caf::node_id& peer) {
  const auto report = [actor = self_.address(), peer](std::size_t bytes) {
    run_in<node_keeper>(actor, [=](node_keeper& self) { self.handle_queue_length(peer, bytes); });
  };
  // Only this actor writes `broker`, so it needs no lock to read it.
  if (const auto broker = caf::actor_cast<caf::actor>(node_->broker))
    cluster::measure_write_queue(broker, peer, report);
  else
    report(0);
}

void node_keeper::handle_queue_length(const caf::node_id& peer, std::size_t bytes) {
  auto& pacer = pacers_.at(peer);
  pacer.set_queue_length(bytes);
  if (!pacer.take_measurement_request()) return;
  if (bytes < link_pacer::window_bytes) return measure_link(peer);
  run_after(write_queue_interval, [this, peer] { measure_link(peer); });
}

// -- an endpoint that exits by itself -----------------------------------------------

void node_keeper::handle_endpoint_exit(const caf::actor_addr& actor, const caf::error& reason) {
  if (actor != endpoint_) return;
  endpoint_ = nullptr;
  if (closes_endpoint_) return release();
  publish_endpoint(nullptr);
  std::vector<cluster_event> lost_links;
  {
    const std::lock_guard guard{node_->mutex};
    for (const auto& [name, event] : node_->up) lost_links.push_back(event);
  }
  for (auto& event : lost_links) {
    event.kind = cluster_event_kind::peer_down;
    event.text = "the endpoint of this node exited";
    tell_observers(event);
  }
  if (node_->refusal()) return; // it was no longer part of the cluster
  const auto now = cluster::steady_time();
  while (!restarts_.empty() && now - restarts_.front() > endpoint_restart_window)
    restarts_.pop_front();
  restarts_.push_back(now);
  if (restarts_.size() > max_endpoint_restarts)
    return give_up("it exited " + std::to_string(restarts_.size()) + " times within a minute ("
                   + cluster::end_reason(reason) + ")");
  cluster_event warning;
  warning.text = "the endpoint of this node exited (" + cluster::end_reason(reason)
                 + ") and is restarted: all links are lost for a moment";
  tell_observers(warning);
  notify({notice_level::error, "endpoint_restarted", errc::none, node_->name, {}, warning.text});
  restart_endpoint(now + longest_wait_for_port);
}

void node_keeper::restart_endpoint(std::chrono::steady_clock::time_point give_up_at) {
  if (is_stopping()) return;
  auto config = config_;
  config.listen = node_->listen; // the port that the peers know
  const auto wrong = open_endpoint(config);
  if (!wrong) return;
  if (cluster::steady_time() >= give_up_at) return give_up(wrong.message);
  run_after(port_retry_interval, [this, give_up_at] { restart_endpoint(give_up_at); });
}

void node_keeper::give_up(const std::string& reason) {
  cluster_event event;
  event.kind = cluster_event_kind::fatal;
  event.node = node_->name;
  event.code = errc::endpoint_failed;
  event.text = "the endpoint of this node could not be restarted: " + reason
               + "; fix that, then start the node again";
  forward_event(event);
}

// -- the shutdown -------------------------------------------------------------------

/// Trackers announce their shutdown over the links, so the links close after them.
void node_keeper::stop_children() {
  using kind = stop_order::kind;
  const auto& [how, reason] = order();
  const bool failed = how == kind::failure || how == kind::start_failed;
  problem why{errc::shutting_down, "the node has been stopped: start it again"};
  if (failed && code_of(reason) != errc::none)
    why = {code_of(reason), text_of(reason)};
  else if (failed)
    why = {errc::endpoint_failed, killed_text};
  {
    const std::lock_guard guard{node_->mutex};
    node_->stopping = why;
  }
  stop_trackers({how, how == kind::system_end ? caf::error{} : make_error(why.code, why.message)},
                how == kind::node_only, token_for(lifecycle::event::children_exited));
}

void node_keeper::stop_trackers(const stop_order& how, bool spawned_only,
                                const std::shared_ptr<void>& all_down) {
  for (const auto& shards : node_->all_trackers()) {
    if (shards->only_shard() || (spawned_only && !shards->spawned())) continue;
    shards->down().wait([all_down](const caf::error& /*none*/) {});
    if (shards->ended() == errc::none) // Otherwise it keeps its own exit reason.
      shards->stop(how);
  }
}

void node_keeper::release() {
  closes_endpoint_ = true;
  // Its exit leads here again, after all its events, and after it has closed the port.
  if (const auto endpoint = caf::actor_cast<caf::actor>(endpoint_))
    return compat::anon_send(endpoint, cluster::stop_endpoint{});
  node_->end();
  step(lifecycle::event::released);
}

void node_keeper::abandon() {
  if (!closes_endpoint_) {
    stop_trackers({stop_order::kind::failure, make_error(errc::endpoint_failed, killed_text)},
                  false, nullptr);
    compat::anon_send(caf::actor_cast<caf::actor>(endpoint_), cluster::stop_endpoint{});
  }
  node_->end();
  node_->callbacks.close();
  node_->start.finish(make_error(errc::shutting_down));
  config_.network = nullptr;
  observers_.clear();
  pacers_.clear();
}

} // namespace rollcall::actors
