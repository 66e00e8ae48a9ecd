#include "actors/tracker/router.hpp"

#include "actors/messages/clock.hpp"
#include "actors/messages/repeatable_request.hpp"
#include "actors/tracker/reader.hpp"
#include "actors/tracker/supervisor.hpp"

#include <algorithm>
#include <map>
#include <mutex>
#include <tuple>

namespace rollcall::actors {

// -- the replies of several shards ----------------------------------------------------

namespace {

/// Returns a function that takes `count` replies, from any threads, and then replies with their sum
/// or with one of their errors. Requires a count above 0.
template <class Reply>
reply_to<Reply> sum_of_replies(std::size_t count, const reply_to<Reply>& reply) {
  if (count == 1) return reply;
  struct state {
    std::mutex mutex;
    std::size_t arrived = 0;
    std::optional<expected<Reply>> sum;
  };
  return [count, reply, all = std::make_shared<state>()](expected<Reply> part) {
    std::unique_lock lock{all->mutex};
    if (!all->sum || !part) {
      all->sum.emplace(std::move(part));
    } else if constexpr (!std::is_void_v<Reply>) {
      if (*all->sum) add_reply(**all->sum, *part);
    }
    if (++all->arrived != count) return;
    lock.unlock();
    if constexpr (requires(Reply* sum) { sort_reply(*sum); })
      if (*all->sum) sort_reply(**all->sum);
    reply(std::move(*all->sum));
  };
}

} // namespace

/// Leaves out shards whose handler returned ignore.
std::vector<std::size_t> tracker_request::shards(std::optional<std::size_t> only) const {
  if (only_shard_) return {*only_shard_};
  if (const auto single = home_->only_shard()) return {*single};
  if (only) return {*only};
  std::vector<std::size_t> result;
  for (std::size_t i = 0; i < home_->size(); ++i)
    if (home_->shards().handle(i).error_or(errc::none) != errc::ignored) result.push_back(i);
  if (result.empty()) result.push_back(0); // It replies with `ignored`.
  return result;
}

template <class Reply>
std::shared_ptr<call_result<Reply>> tracker_request::result_for(reply_to<Reply> reply) const {
  return std::make_shared<call_result<Reply>>(
      [home = home_, reply = std::move(reply)](expected<Reply> outcome) {
        reply(home->explain(std::move(outcome)));
      });
}

template <class Reply, class Message>
void tracker_request::ask(std::size_t shard, Message message, reply_to<Reply> reply) const {
  bool is_follow = false; // Its caller gets no reply, and so cannot repeat it in time.
  if constexpr (std::is_same_v<Message, add_subscription>)
    is_follow = message.claim->follower != nullptr;
  auto operation = make_shard_call(origin_, std::move(message), result_for(std::move(reply)));
  if (only_handle_)
    call_shard(only_handle_, std::move(operation));
  else if (is_follow)
    call_shard_or_successor(home_, shard, std::move(operation));
  else
    call_shard(*home_, shard, std::move(operation));
}

template <class Message, class Reply>
void tracker_request::ask_all(const Message& message, const reply_to<Reply>& reply,
                              std::optional<std::size_t> only) const {
  const auto numbers = shards(only);
  const auto add = sum_of_replies(numbers.size(), reply);
  for (const auto number : numbers) ask(number, message, add);
}

template <class Reply, class Message>
void tracker_request::route(const Message& message, const reply_to<Reply>& reply) const {
  if constexpr (row_of<Message>.route == routing::all_shards)
    ask_all(message, reply);
  else if constexpr (row_of<Message>.route == routing::any_shard)
    ask(home_->shards().first_running(), message, reply);
  else
    send(message, reply);
}

// -- requests to all shards -----------------------------------------------------------

/// A group of syncs waits for its turn in one shard, so it grows with the tracker's backlog.
void tracker_request::send(const sync_msg& request, const reply_to<sync_reply>& reply) const {
  // This prevents a loan, which would save no wake-up, since the shard asks the endpoint next.
  std::optional<cluster::library_turn> turn;
  if (home_->node() && cluster::library_turn::current() == nullptr) turn.emplace();
  auto& groups = home_->shards().syncs();
  const auto group = groups.join(request, reply, steady_now());
  if (!group) return;
  const auto begin = [*this, request, &groups, group](const expected<void>& /*turn*/) {
    ask_all(request, groups.close(group));
  };
  if (group->is_alone || !home_->node()) return begin({});
  ask<void>(home_->shards().first_running(), await_turn_msg{}, begin);
}

/// Many leases in one message save messages, but other messages must not wait long.
void tracker_request::send(const renew_msg& request, const reply_to<renew_reply>& reply) const {
  constexpr std::size_t max_leases = 4096;
  if (request.leases.empty() || home_->only_shard())
    return ask(home_->shards().first_running(), request, reply);
  std::map<std::size_t, std::vector<renew_msg>> by_shard;
  std::size_t count = 0;
  for (const auto& one : request.leases) {
    auto& parts = by_shard[home_->shard_of(one)];
    if (parts.empty() || parts.back().leases.size() == max_leases) {
      parts.push_back({{}, request.ttl_ms});
      ++count;
    }
    parts.back().leases.push_back(one);
  }
  const auto add = sum_of_replies(count, reply);
  for (auto& [number, parts] : by_shard)
    for (auto& part : parts) ask(number, std::move(part), add);
}

// -- subscriptions --------------------------------------------------------------------

void tracker_request::send(const subscribe_msg& request,
                           const reply_to<subscribe_reply>& reply) const {
  subscribe(request, nullptr, reply);
}

/// Each shard takes the subscription and holds back its messages. They are released after the
/// reply, or dropped if any shard has rejected it.
void tracker_request::subscribe(subscribe_msg request, std::shared_ptr<follower_handle> follower,
                                const reply_to<subscribe_reply>& reply, millis interval) const {
  if (!request.who) request.who = sender_;
  // A shard drops its call after the reply, when that other actor system may be gone.
  if (request.who && request.who->home_system != &home_->system())
    return reply(make_error(errc::other_system));
  auto only = only_shard_;
  if (!only && request.what == selection::topic) only = home_->shard_of(request.text);
  if (!only && home_->size() == 1) only = 0;
  const caller subscriber{{}, request.who ? request.who->id() : 0};
  const auto claimed = home_->subscriptions().claim(sender(), subscriber, request.id, only);
  if (!claimed) return reply(claimed.error());
  (*claimed)->follower = std::move(follower);
  (*claimed)->interval = interval;
  if (!(*claimed)->follower && known_stage(*home_) == held_calls::stage::starting)
    home_->readiness().has_early_subscriber = true;
  const auto& predecessors = (*claimed)->predecessors;
  const auto add = sum_of_replies<void>(
      predecessors.size() + 1, [*this, claim = *claimed, reply](const expected<void>& taken) {
        decide(*claim, taken, reply);
      });
  // No message of an earlier subscription with this ID may follow the reply.
  for (const auto& [key, where] : predecessors)
    tracker_request{home_}.ask_all<remove_subscription, void>(
        {key}, [add](const expected<void>& /*removed*/) { add({}); }, where);
  ask_all(add_subscription{request.who, std::move(request), *claimed}, add, only);
}

void tracker_request::decide(subscription_claim& claim, const expected<void>& taken,
                             const reply_to<subscribe_reply>& reply) const {
  const auto tell_shards = [&] {
    // A single shard is running this function, and looks at the claim afterwards.
    if (claim.shard && claim.predecessors.empty()) return;
    ask_all<activate_subscription, void>(
        {claim.key}, [](const expected<void>& /*done*/) {}, claim.shard);
  };
  if (!taken) {
    home_->subscriptions().cancel(claim);
    tell_shards();
    return reply(taken.error());
  }
  // An actor gets its reply before the state, and each shard sends the state before it serves a
  // request that follows the reply. A function returns with the state in flight.
  std::unique_lock lock{claim.confirming};
  tell_shards();
  auto pending = subscription_claim::status::pending;
  claim.state.compare_exchange_strong(pending, subscription_claim::status::confirmed);
  if (!sender_) lock.unlock();
  reply(subscribe_reply{claim.id});
}

void tracker_request::send(const unsubscribe_msg& request, const reply_to<void>& reply) const {
  auto claims = home_->subscriptions().find(sender(), request.id);
  if (!claims) return reply(claims.error());
  std::erase_if(*claims, [this](const auto& claim) {
    return only_shard_ && claim->shard && claim->shard != only_shard_;
  });
  if (claims->empty()) return reply({});
  const auto add = sum_of_replies(claims->size(), reply);
  for (const auto& claim : *claims) {
    const bool is_remote = claim->subscriber.process != caf::node_id{};
    if (!only_shard_ || claim->shard || is_remote) home_->subscriptions().cancel(*claim);
    if (is_remote)
      run_in<reader>(home_->reader(), [key = claim->key, add](reader& relay) {
        relay.remove_subscription(key);
        add({});
      });
    else
      ask_all(remove_subscription{claim->key}, add, claim->shard);
  }
}

// -- requests to the tracker itself ---------------------------------------------------

void tracker_request::send(const observe_msg& request, const reply_to<void>& reply) const {
  reply(home_->observe(request.who ? request.who : sender_.get()));
}

void tracker_request::send(const ready_msg& request, const reply_to<void>& reply) const {
  const auto done = [home = home_, reply](const expected<void>& ready) {
    if (!ready || !home->readiness().has_early_subscriber) return reply(ready);
    tracker_request{home}.await_first_states(reply);
  };
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the lambda owns its copy of `done`
  run_in<supervisor>(home_->supervisor(),
                     [request, done](supervisor& self) { self.await_readiness(request, done); });
}

/// In the first round, the shards take the subscriptions that they have held, and the last shard
/// confirms each. In the second round, all have sent their states.
void tracker_request::await_first_states(const reply_to<void>& reply) const {
  ask_all<await_turn_msg, void>({}, [*this, reply](const expected<void>& /*taken*/) {
    ask_all<await_states_msg, void>({}, [reply](const expected<void>& /*sent*/) { reply({}); });
  });
}

void tracker_request::stop(bool permdown, const reply_to<void>& reply) const {
  const auto how = permdown ? stop_order::kind::permdown : stop_order::kind::graceful;
  // The actor exits after the callbacks, so none of them may wait for that, nor may `async`.
  const bool follows_callbacks = sender_ && !callback_gate::this_thread_is_in_call();
  const auto done = [reply](const caf::error& /*why*/) { reply({}); };
  // CAF runs the latest monitor first, so the reply precedes a message that would end its receiver.
  const auto actor = follows_callbacks ? home_->supervisor() : shard_actor{};
  if (actor) actor->attach_functor(done);
  home_->stop({how}, caf::actor_cast<caf::actor_addr>(sender_.get()));
  if (!actor) (follows_callbacks ? home_->down() : home_->closed()).wait(done);
}

// -- messages -------------------------------------------------------------------------

namespace {

/// The receiver of a pending reply to a message that has been in no mailbox.
template <class Reply>
struct to_sender {
  caf::strong_actor_ptr from;
  cluster::held_actor sender; ///< It outlives the message.
  caf::mailbox_element_ptr request;

  void deliver(expected<Reply>&& reply) {
    const auto open = std::move(*this); // Copies of the reply must not keep the sender.
    hold_handles(reply);
    caf::message response;
    if (!reply)
      response = caf::make_message(std::move(reply.error()));
    else if constexpr (!std::is_void_v<Reply>)
      response = caf::make_message(std::move(*reply));
    auto* const context =
        open.sender ? cluster::wake_batch::present(*open.sender->home_system) : nullptr;
    compat::respond(open.from, *open.request, std::move(response), context);
  }
  void fail() { deliver(make_error(errc::shutting_down)); }
};

template <class Message, class Reply = reply_of<Message>>
void send_and_respond(const tracker_request& request, caf::abstract_actor& self,
                      caf::mailbox_element_ptr element) {
  const auto content = compat::take_content(*element);
  const shared_reply respond{to_sender<Reply>{self.ctrl(), element->sender, std::move(element)}};
  const auto& message = content.get_as<Message>(0);
  if (detail::is_incomplete(message)) return respond(make_error(errc::cannot_travel));
  request.route<Reply>(message, respond);
}

void pass_to_shard(const tracker_state& home, std::size_t number,
                   caf::mailbox_element_ptr element) {
  home.shards().with_shard(
      number, [&home, held = std::move(element)](const expected<inner_shard>& to) mutable {
        cluster::library_turn::hold(held->sender);
        if (to) {
          caf::actor_cast<caf::abstract_actor*>(*to)->enqueue(std::move(held), nullptr);
        } else if (code_of(to.error()) == errc::limit_reached && !held->mid.is_request()) {
          notify({notice_level::warning, "message_lost", errc::limit_reached, home.node_name(),
                  home.name(), text_of(to.error())});
        } else {
          compat::respond(caf::actor_cast<caf::strong_actor_ptr>(home.supervisor()), *held,
                          caf::make_message(temporary_refusal(held->mid, to.error())));
        }
      });
}

template <class Message>
concept is_for_readers = requires { typename compat::interface_of<reader_actor>::reply<Message>; };
template <class T>
concept has_type_id = std::is_void_v<T> || requires { caf::type_id<T>::value; };

template <class Message>
void route_message(const std::shared_ptr<tracker_state>& shards, caf::abstract_actor& self,
                   caf::mailbox_element_ptr element) {
  constexpr auto row = row_of<Message>;
  using Reply = reply_of<Message>; // If this fails, add the message to tracker_actor.
  static_assert(is_for_readers<Message> == (row.by_reader == readers::served));
  static_assert(detail::names_one_shard<Message> == (row.route == routing::its_shard));
  static_assert(has_type_id<Message> && has_type_id<Reply>);
  static_assert(has_size<Reply> || !row.is_readers_query, "add its size_of");

  const auto why = shards->ended();
  if (why != errc::none && !detail::one_of<Message, stop_msg, permdown_msg>)
    return compat::reject(*element, make_error(why));
  if constexpr (row.route == routing::its_shard) {
    const auto number = shards->shard_of(detail::shard_key(element->content().get_as<Message>(0)));
    pass_to_shard(*shards, number, std::move(element));
  } else {
    const tracker_request request{shards, element->sender};
    send_and_respond<Message>(request, self, std::move(element));
  }
}

/// Naming each `route` instantiates it for the functions of `tracker`.
template <class Message>
constexpr auto instance_of_route() {
  if constexpr (row_of<Message>.route == routing::its_shard)
    return nullptr;
  else
    return &tracker_request::route<reply_of<Message>, Message>;
}
template <class... Message>
constexpr auto instances_of_route(const row_table<row_for<Message>...>& /*all*/) {
  return std::tuple{instance_of_route<Message>()...};
}
[[gnu::used]] constexpr auto all_routes = instances_of_route(operations::published);

} // namespace

message_route find_route(caf::mailbox_element& element) {
  if (element.mid.is_response()) return nullptr;
  return find_message<message_route>(operations::published, [&]<class Message>(Message*) {
    return consists_of<Message>(element.content()) ? &route_message<Message> : nullptr;
  });
}

void route_subscription(const std::shared_ptr<tracker_state>& shards, std::size_t number,
                        const inner_shard& self, caf::mailbox_element_ptr element) {
  tracker_request request{shards, element->sender};
  request.confine_to(number, self);
  auto& actor = *caf::actor_cast<caf::abstract_actor*>(self);
  if (element->content().match_elements<subscribe_msg>())
    send_and_respond<subscribe_msg>(request, actor, std::move(element));
  else
    send_and_respond<unsubscribe_msg>(request, actor, std::move(element));
}

} // namespace rollcall::actors
