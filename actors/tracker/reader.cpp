#include "actors/tracker/reader.hpp"

#include "actors/callbacks/notices.hpp"
#include "actors/messages/pages.hpp"
#include "actors/messages/remote_list.hpp"
#include "actors/node/node_keeper.hpp"
#include "actors/subscriptions/exit_watch.hpp"
#include "actors/tracker/router.hpp"
#include "actors/tracker/shard_call.hpp"
#include "cluster/runtime/end_reason.hpp"

#include <string>
#include <vector>

namespace rollcall::actors {

namespace {

/// This much may be unanswered for one subscription on a cluster link. A state that is too large
/// for one message travels in pieces of this size.
constexpr std::size_t link_window_bytes = link_pacer::window_bytes;

bool is_query(caf::mailbox_element& element) {
  const auto* const row = find_row(element.content());
  return row != nullptr && row->is_readers_query;
}

/// Returns an upper bound for a reply that can be large, and 0 for any other.
std::size_t encoded_size_of_reply(const caf::message& reply) {
  return find_message<std::size_t>(operations::published, [&]<class Message>(Message*) {
    using Reply = reply_of<Message>;
    if constexpr (has_size<Reply>)
      if (consists_of<Reply>(reply)) return size_of(reply.get_as<Reply>(0)).encoded;
    return std::size_t{0};
  });
}

caf::error reply_too_large(bool is_page, bool is_list) {
  return make_error(errc::too_large,
                    std::string{is_page ? "the presences of one key exceed" : "the reply exceeds"}
                        + " max_message_bytes of the cluster link, or half of its max_write_queue: "
                        + (is_list ? "read the topic with page_msg, " : "")
                        + "subscribe to the topic instead, or raise the limit");
}

caf::error too_many_queries() {
  return make_error(errc::limit_reached,
                    std::to_string(reader::max_open_queries)
                        + " queries are in flight: wait for some responses before you send more");
}

caf::message diff_message(std::uint64_t id, std::uint32_t shard, diff changes) {
  return caf::make_message(diff_msg{id, shard, std::make_shared<const diff>(std::move(changes))});
}

void enqueue_at(const caf::strong_actor_ptr& from, const caf::strong_actor_ptr& to,
                caf::message_id id, caf::message content) {
  to->get()->enqueue(compat::make_element(from, id, std::move(content)), nullptr);
}

} // namespace

reader::reader(caf::actor_config& cfg, const std::shared_ptr<tracker_state>& shards)
    : on_own_threads(cfg),
      home_(shards),
      ids_(std::make_shared<subscription_ids>(shards->node_name(), shards->name())) {}

bool reader::is_responsible_for(caf::mailbox_element& element, const caf::node_id& own_node) {
  if (element.sender && element.sender->node() != own_node) return true;
  if (!consists_of<subscribe_msg>(element.content())) return false;
  const auto& listener = element.content().get_as<subscribe_msg>(0).who;
  return listener && listener->node() != own_node;
}

// Messages are wrapped so that CAF's own handling never sees them: it would let an exit message or
// an error stop this actor, and it searches open requests one by one.
compat::enqueued reader::enqueue(caf::mailbox_element_ptr element, compat::executor* context) {
  if (consists_of<call_msg>(element->content()))
    return on_own_threads::enqueue(std::move(element), context);
  // A local query takes the tracker's route at once, so that no later request overtakes it.
  if (element->sender && element->sender->node() == node() && is_query(*element))
    if (const auto shards = home_.lock())
      if (const auto tracker = caf::actor_cast<caf::strong_actor_ptr>(shards->supervisor()))
        return tracker->get()->enqueue(std::move(element), context);
  return receive_later(std::move(element),
                       [this](caf::mailbox_element_ptr next) { receive(std::move(next), false); });
}

void reader::take_from_tracker(const reader_actor& handle, tracker_state& home,
                               caf::mailbox_element_ptr element) {
  auto& self = dynamic_cast<reader&>(*caf::actor_cast<caf::abstract_actor*>(handle));
  const requester from{element->sender, element->mid};
  if (from.sender && from.sender->node() != self.node()) {
    self.receive_later(std::move(element), [&self](caf::mailbox_element_ptr next) {
      self.receive(std::move(next), true);
    });
    return;
  }
  // The `unsubscribe_msg` of a local sender goes to the router, so the ID must be in its table.
  const auto request = element->content().get_as<subscribe_msg>(0);
  const auto claim = home.subscriptions().claim(
      {{}, self.caller_of(from).actor}, {request.who->node(), request.who->id()}, request.id);
  self.receive_later(std::move(element), [=, &self](const caf::mailbox_element_ptr& /*read*/) {
    self.add_subscription(from, request, claim);
  });
}

template <class Receive>
compat::enqueued reader::receive_later(caf::mailbox_element_ptr element, Receive take) {
  if (home_.expired() || getf(is_terminated_flag)) {
    compat::reject(*element, make_error(errc::shutting_down));
    return compat::enqueued(false);
  }
  // If the actor exits before it runs the call, the request still gets a response.
  struct unread_message {
    caf::mailbox_element_ptr element;
    Receive take;
    void deliver() { take(std::exchange(element, nullptr)); }
    void fail() const {
      cluster::library_turn::hold(element->sender);
      compat::reject(*element, make_error(errc::shutting_down));
    }
  };
  call_msg call{shared_reply{unread_message{std::move(element), std::move(take)}}};
  return on_own_threads::enqueue(
      compat::make_element(nullptr, caf::make_message_id(), std::move(call)), nullptr);
}

caf::behavior reader::make_behavior() {
  return {[](const call_msg& call) { call.run(); }};
}

void reader::on_exit() {
  if (const auto home = home_.lock(); home && home->ended() == errc::none)
    notify({notice_level::error, "warning", errc::none, home->node_name(), home->name(),
            "the tracker's reader has exited (" + cluster::end_reason(fail_state())
                + "), and its subscriptions have ended: find the reader again, which restarts it"});
  for (const auto& [number, open] : std::exchange(queries_, {}))
    reject(open.from, make_error(errc::shutting_down));
  deliveries_.clear();
  subscriptions_.clear();
  subscribers_.clear();
}

// -- queries ------------------------------------------------------------------------

void reader::receive(caf::mailbox_element_ptr owned, bool may_write) {
  auto& element = *owned;
  cluster::library_turn::hold_sender(element.sender);
  if (const auto number = compat::response_number(element))
    return take_response(*number, compat::take_content(element));
  const requester from{element.sender, element.mid};
  auto& content = element.content();
  const bool local = from.sender && from.sender->node() == node();
  if (consists_of<list_msg>(content) && from.id.is_request() && link_limit_of(from.sender))
    return ask_for_snapshot(from, content.get_as<list_msg>(0).topic);
  if (is_query(element)) return ask_tracker({from}, compat::take_content(element));
  if (consists_of<subscribe_msg>(content)) return subscribe(from, content.get_as<subscribe_msg>(0));
  if (consists_of<unsubscribe_msg>(content))
    return unsubscribe(from, content.get_as<unsubscribe_msg>(0).id);
  if (local && consists_of<state_msg>(content))
    return pass_on(from, std::move(content.get_mutable_as<state_msg>(0)));
  if (local && consists_of<diff_msg>(content)) return pass_on(from, content.get_as<diff_msg>(0));
  if (consists_of<ready_msg>(content))
    return ask_tracker({.from = from, .awaits_readiness = true}, compat::take_content(element));
  if (!may_write) return reject(from, caf::make_error(caf::sec::unexpected_message));
  const auto route = find_route(element);
  if (const auto shards = home_.lock()) return route(shards, *this, std::move(owned));
  reject(from, make_error(errc::shutting_down));
}

void reader::respond(const requester& to, caf::message content) {
  if (to.sender && to.id.is_request())
    enqueue_at(caf::strong_actor_ptr{ctrl()}, to.sender, to.id.response_id(), std::move(content));
}

/// On a cluster link, the response waits behind the reader's earlier messages to that node.
void reader::respond_in_turn(const requester& to, caf::message content) {
  const auto limit = link_limit_of(to.sender);
  if (!limit || !to.id.is_request()) return respond(to, std::move(content));
  if (consists_of<page_reply>(content)) shorten(content.get_mutable_as<page_reply>(0), *limit);
  const auto bytes = encoded_size_of_reply(content);
  if (bytes > *limit)
    return reject(to, reply_too_large(consists_of<page_reply>(content),
                                      consists_of<presences_reply>(content)));
  respond_over_link(to, std::move(content), bytes);
}

void reader::respond_over_link(const requester& to, caf::message content, std::size_t bytes) {
  const auto send = [self = caf::strong_actor_ptr{ctrl()}, to](caf::message response) {
    enqueue_at(self, to.sender, to.id.response_id(), std::move(response));
  };
  run_in<node_keeper>(node_actor_handle(), [send, content = std::move(content), bytes,
                                            peer = to.sender->node()](node_keeper& keeper) {
    if (keeper.send_paced(peer, {[send, content] { send(content); }, bytes, true})) return;
    send(caf::make_message(make_error(
        errc::limit_reached, std::to_string(link_pacer::max_response_bytes >> 20)
                                 + " MiB of responses are waiting for the cluster link: wait for "
                                   "some of them before you send more queries")));
  });
}

void reader::reject(const requester& to, caf::error why) {
  respond(to, caf::make_message(std::move(why)));
}

void reader::ask_tracker(query open, caf::message content) {
  const auto shards = home_.lock();
  const auto tracker = shards ? shards->supervisor() : shard_actor{};
  if (!tracker || queries_.size() >= max_open_queries) {
    if (open.subscription != 0) remove_subscription(open.subscription);
    return reject(open.from, tracker ? too_many_queries() : make_error(errc::shutting_down));
  }
  queries_.emplace(++last_request_, std::move(open));
  compat::numbered_request(this, caf::actor_cast<caf::strong_actor_ptr>(tracker), last_request_,
                           std::move(content));
}

void reader::ask_for_snapshot(const requester& from, const std::string& topic) {
  const auto shards = home_.lock();
  if (!shards) return reject(from, make_error(errc::shutting_down));
  if (const auto why = shards->ended(); why != errc::none) return reject(from, make_error(why));
  if (queries_.size() >= max_open_queries) return reject(from, too_many_queries());
  queries_.emplace(++last_request_, query{from});
  const auto result = std::make_shared<call_result<presence_list>>(
      [me = address(), number = last_request_](expected<presence_list> list) {
        run_in<reader>(me, [number, list = std::move(list)](reader& self) {
          self.take_snapshot(number, list);
        });
      });
  send_after_start(*shards, shards->shard_of(topic),
                   make_shard_call({.sender = id()}, snapshot_msg{topic, id()}, result));
}

void reader::take_snapshot(std::uint64_t number, const expected<presence_list>& list) {
  const auto entry = queries_.extract(number);
  if (entry.empty()) return;
  const auto& to = entry.mapped().from;
  if (const auto shards = home_.lock(); !list)
    return reject(to, shards ? shards->explain(list).error() : list.error());
  const auto limit = link_limit_of(to.sender);
  if (!limit) return respond(to, caf::make_message(presences_reply{list->to_vector()}));
  auto bytes = serialize_as_reply(home_system(), *list, *limit);
  if (!bytes) return reject(to, reply_too_large(/*is_page=*/false, /*is_list=*/true));
  const auto size = bytes->size();
  respond_over_link(to, caf::make_message(cluster::serialized_message{std::move(*bytes)}), size);
}

void reader::take_response(std::uint64_t number, caf::message content) {
  if (auto entry = deliveries_.extract(number); !entry.empty()) {
    const auto& sent = entry.mapped();
    auto& to = subscriptions_.at(sent.subscription);
    to.in_flight.erase(number);
    to.bytes_in_flight -= sent.bytes;
    // The shard reports a missing handler.
    respond(sent.shard, content.match_elements<caf::error>() ? std::move(content) : caf::message{});
    return send_waiting(sent.subscription, to);
  }
  auto entry = queries_.extract(number);
  if (entry.empty()) return;
  const auto& [from, key, id, reuses_id, awaits_readiness] = entry.mapped();
  if (content.match_elements<caf::error>()) {
    remove_subscription(key);
  } else if (awaits_readiness) { // The states that have waited for readiness are here by now.
    return ask_after_states(from, caf::make_message(ready_msg{}));
  } else if (key != 0) {
    content = caf::make_message(subscribe_reply{id});
    if (reuses_id) return respond_in_turn(from, std::move(content));
  } else {
    return respond_in_turn(from, std::move(content));
  }
  respond(from, std::move(content));
}

caf::actor reader::node_actor_handle() const {
  const auto shards = home_.lock();
  return shards ? shards->node()->actor() : nullptr;
}

std::optional<std::size_t> reader::link_limit_of(const caf::strong_actor_ptr& actor) const {
  const auto shards = home_.lock();
  if (!shards || !shards->node() || !actor || actor->node() == node()) return std::nullopt;
  return shards->node()->link_limit_of(actor);
}

// -- subscriptions ------------------------------------------------------------------

caller reader::caller_of(const requester& from) const {
  return from.sender ? caller{from.sender->node(), from.sender->id()} : caller{node()};
}

/// Passes the query on once all that now waits for its sender has been sent.
void reader::ask_after_states(const requester& from, const caf::message& content) {
  if (delayed_queries_ >= max_open_queries) return reject(from, too_many_queries());
  ++delayed_queries_;
  const std::shared_ptr<reader> ask{this, [from, content](reader* self) {
                                      --self->delayed_queries_;
                                      self->ask_tracker({from}, content);
                                    }};
  const auto asker = subscribers_.find(caf::actor_cast<caf::actor_addr>(from.sender.get()));
  if (asker == subscribers_.end()) return;
  for (const auto key : asker->second.subscriptions)
    if (auto& waiting = subscriptions_.at(key).waiting; !waiting.empty())
      waiting.back().ready_requests.push_back(ask);
}

void reader::subscribe(const requester& from, subscribe_msg request) {
  if (!request.who) request.who = from.sender;
  if (!request.who) return reject(from, make_error(errc::null_actor));
  const auto claim =
      ids_->claim(caller_of(from), {request.who->node(), request.who->id()}, request.id);
  add_subscription(from, std::move(request), claim);
}

void reader::add_subscription(const requester& from, subscribe_msg request,
                              const expected<subscription_ids::claim_ptr>& claim) {
  const auto shards = home_.lock();
  if (!shards) return reject(from, make_error(errc::shutting_down));
  const auto listener = request.who;
  cluster::library_turn::hold(listener);
  if (subscriptions_.size() >= max_listeners(shards->options().limits))
    return reject(from, make_error(errc::limit_reached,
                                   "the reader has " + std::to_string(subscriptions_.size())
                                       + " subscriptions: raise limits.max_subscriptions, or end "
                                         "some of them"));
  if (!claim) return reject(from, claim.error());
  const auto key = (*claim)->key;
  const auto address = caf::actor_cast<caf::actor_addr>(listener);
  subscriptions_.emplace(key, subscription{*claim, request.first_and_last, address,
                                           listener->node() == node() ? nullptr : listener,
                                           link_limit_of(listener)});
  const auto [watched, is_new] = subscribers_.try_emplace(address);
  if (is_new)
    watched->second.watch =
        watch_exit(listener, [me = this->address(), address](const caf::error&) {
          run_in<reader>(me, [address](reader& self) { self.remove_subscriber(address); });
        });
  watched->second.subscriptions.insert(key);
  request.who = caf::strong_actor_ptr{ctrl()};
  request.id = key;
  ask_tracker({from, key, (*claim)->id, !(*claim)->predecessors.empty()},
              caf::make_message(std::move(request)));
}

void reader::unsubscribe(const requester& from, std::uint64_t id) {
  const auto who = caller_of(from);
  const auto shards = home_.lock();
  auto* table = ids_.get();
  auto claims = table->find(who, id);
  if (claims && claims->empty() && shards && who.process != node()) {
    table = &shards->subscriptions(); // An actor of this process may have subscribed it.
    claims = table->find(who, id);
  }
  if (!claims) return reject(from, claims.error());
  for (const auto& claim : *claims) {
    table->cancel(*claim);
    remove_subscription(claim->key);
  }
  respond_in_turn(from, {});
}

void reader::remove_subscriber(const caf::actor_addr& listener) {
  if (const auto entry = subscribers_.extract(listener))
    for (const auto key : entry.mapped().subscriptions) remove_subscription(key);
}

void reader::remove_subscription(std::uint64_t key) {
  auto entry = subscriptions_.extract(key);
  if (entry.empty()) return;
  const auto& removed = entry.mapped();
  for (const auto number : removed.in_flight) deliveries_.erase(number);
  if (const auto watched = subscribers_.find(removed.subscriber); watched != subscribers_.end()) {
    watched->second.subscriptions.erase(key);
    if (watched->second.subscriptions.empty()) subscribers_.erase(watched);
  }
  if (const auto shards = home_.lock())
    if (const auto tracker = caf::actor_cast<caf::strong_actor_ptr>(shards->supervisor()))
      compat::numbered_request(this, tracker, ++last_request_, unsubscribe_msg{key});
}

void reader::pass_on(const requester& shard, state_msg state) {
  const auto key = state.id;
  const auto found = subscriptions_.find(key);
  if (found == subscriptions_.end()) return respond(shard, {});
  auto& to = found->second;
  state.id = to.claim->id;
  std::vector<diff> rest;
  if (to.max_message_bytes && encoded_size(state.presences) > *to.max_message_bytes)
    rest = split_state(state.presences, link_window_bytes, to.first_and_last);
  const auto number = state.shard;
  const auto bytes = encoded_size(state.presences);
  to.waiting.push_back({caf::make_message(std::move(state)), bytes, {}});
  for (auto& piece : rest) {
    const auto piece_bytes = encoded_size(piece);
    to.waiting.push_back({diff_message(to.claim->id, number, std::move(piece)), piece_bytes, {}});
  }
  to.waiting.back().shard = shard;
  send_waiting(key, to);
}

void reader::pass_on(const requester& shard, const diff_msg& change) {
  const auto found = subscriptions_.find(change.id);
  if (found == subscriptions_.end() || !change.changes) return respond(shard, {});
  auto& to = found->second;
  const auto bytes = encoded_size(*change.changes);
  if (to.max_message_bytes && bytes > *to.max_message_bytes) {
    for (auto& piece : split_diff(*change.changes, link_window_bytes)) {
      const auto piece_bytes = encoded_size(piece);
      to.waiting.push_back(
          {diff_message(to.claim->id, change.shard, std::move(piece)), piece_bytes, {}});
    }
    to.waiting.back().shard = shard;
  } else {
    to.waiting.push_back(
        {caf::make_message(diff_msg{to.claim->id, change.shard, change.changes}), bytes, shard});
  }
  send_waiting(change.id, to);
}

void reader::send_waiting(std::uint64_t key, subscription& to) {
  const auto listener = cluster::held_actor::of(to.subscriber);
  if (!listener) return; // its monitor will remove the subscription
  while (!to.waiting.empty() && (!to.max_message_bytes || to.bytes_in_flight < link_window_bytes)) {
    auto next = std::move(to.waiting.front());
    to.waiting.pop_front();
    to.bytes_in_flight += next.bytes;
    to.in_flight.insert(++last_request_);
    auto& sent = deliveries_[last_request_] = {key, next.bytes, std::move(next.shard)};
    if (!to.max_message_bytes) {
      compat::numbered_request(this, listener, last_request_, std::move(next.content));
      continue;
    }
    sent.paced = std::make_shared<caf::message>(std::move(next.content));
    // While it holds the claim, a new subscription with this ID knows that it has a predecessor.
    const auto send = [self = caf::strong_actor_ptr{ctrl()}, listener, claim = to.claim,
                       id = caf::make_message_id(compat::numbered | last_request_),
                       paced = std::weak_ptr{sent.paced}] {
      if (const auto content = paced.lock()) enqueue_at(self, listener, id, std::move(*content));
    };
    run_in<node_keeper>(node_actor_handle(),
                        [send, bytes = next.bytes, peer = listener->node()](node_keeper& keeper) {
                          static_cast<void>(keeper.send_paced(peer, {send, bytes, false}));
                        });
  }
}

} // namespace rollcall::actors
