#include "cluster/caf/guarded_broker.hpp"

#include "cluster/caf/link_scribe.hpp"
#include "cluster/caf/messages.hpp"
#include "cluster/caf/write_queue.hpp"
#include "cluster/runtime/caf_system.hpp"
#include "cluster/runtime/library_turn.hpp"
#include "cluster/wire/basp_check.hpp"
#include "rollcall/error.hpp"

#include <caf/actor_registry.hpp>
#include <caf/binary_deserializer.hpp>
#include <caf/binary_serializer.hpp>
#include <caf/callback.hpp>
#include <caf/io/middleman.hpp>
#if !ROLLCALL_CAF_0
#  include <caf/telemetry/timer.hpp>
#endif

#include <chrono>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>

namespace rollcall::cluster {

namespace {

namespace basp = caf::io::basp;

#if ROLLCALL_CAF_0
// The inspectors of CAF 0.17 ignore a failure inside a message, also inside that of an error.
template <class Inspector, class T>
bool convert_one(Inspector& inspector, T& value) {
  using type = std::remove_const_t<T>;
  if constexpr (std::is_same_v<type, caf::message> && Inspector::reads_state) {
    return !value.save(inspector);
  } else if constexpr (std::is_same_v<type, caf::message>) {
    return !value.load(inspector);
  } else if constexpr (std::is_same_v<type, caf::error>) {
    auto code = value ? value.code() : std::uint8_t{0};
    auto category = value ? value.category() : caf::atom("");
    auto context = value ? value.context() : caf::message{};
    if (inspector(code, category) || !convert_one(inspector, context)) return false;
    if constexpr (Inspector::writes_state) value = caf::error{code, category, std::move(context)};
    return true;
  } else {
    return !inspector(value);
  }
}
#else
template <class Inspector, class T>
bool convert_one(Inspector& inspector, T& value) {
  return inspector.apply(value);
}
#endif

/// Serializes or deserializes the values.
template <class Inspector, class... Ts>
std::optional<inspect_failure> convert(Inspector& inspector, Ts&... values) {
  return guard_inspect([&] { return (convert_one(inspector, values) && ...); });
}

template <class Inspector, class Stages, class Content>
std::optional<inspect_failure> convert_payload(Inspector& inspector,
                                               [[maybe_unused]] Stages& stages, Content& content) {
#if ROLLCALL_CAF_0
  return convert(inspector, stages, content);
#else
  return convert(inspector, content);
#endif
}

/// The same for a direct message, which its sender may have serialized already.
std::optional<inspect_failure> write_payload(caf::binary_serializer& sink,
                                             const caf::message& content) {
  const std::vector<caf::strong_actor_ptr> no_stages;
  if (!content.match_elements<serialized_message>())
    return convert_payload(sink, no_stages, content);
#if ROLLCALL_CAF_0
  static_cast<void>(convert(sink, no_stages));
#endif
  compat::append_bytes(sink, content.get_as<serialized_message>(0).bytes);
  return std::nullopt;
}

/// Returns what CAF's inspectors need to convert actor handles.
decltype(auto) context_for_inspectors(caf::io::basp_broker& broker) {
#if ROLLCALL_CAF_0
  return broker.context();
#else
  return broker.system();
#endif
}

caf::error cannot_travel(const char* what, const inspect_failure& failure) {
  return make_error(errc::cannot_travel, std::string{what} + ", because " + failure.describe());
}

void respond_with_error(const caf::strong_actor_ptr& caller, caf::message_id response,
                        caf::error why) {
  if (caller)
    caller->get()->enqueue(
        compat::make_element(nullptr, response, caf::make_message(std::move(why))), nullptr);
}

/// CAF's broker handles these itself.
bool is_link_request(const caf::message& content) {
  return content.match_elements<caf::link_atom, caf::strong_actor_ptr>()
         || content.match_elements<caf::unlink_atom, caf::strong_actor_ptr>();
}

/// The error that would replace a short response is no shorter, and must itself be essential.
bool is_short_response(caf::message_id id, std::size_t payload) {
  constexpr std::size_t longest_refusal = 384;
  return id.is_response() && payload <= longest_refusal;
}

bool is_essential(caf::message_id id, const caf::message& content, std::size_t payload) {
  return is_short_response(id, payload) || is_link_request(content)
         || content.match_elements<caf::exit_msg>();
}

/// Requires a cause whose string can follow "because".
caf::error not_sent(caf::message_id id, const caf::error& cause) {
  const auto* const what = id.is_request()    ? "the request was not sent"
                           : id.is_response() ? "the response was not sent"
                                              : "a message to an actor of another node was dropped";
  return make_error(code_of(cause), what + (", because " + rollcall::text_of(cause)));
}

} // namespace

guarded_broker::guarded_broker(caf::actor_config& cfg,
                               std::function<void(errc, std::string)> log_loss)
    : basp_broker(cfg),
      log_loss_(std::move(log_loss)),
      own_node_(compat::bytes_of(system(), system().node())),
      on_down_(
          [this](const caf::actor_addr& who, const caf::error& why) { report_exit(who, why); }) {}

caf::behavior guarded_broker::make_behavior() {
  // Without workers, messages are deserialized in this thread. The workers would run in the
  // scheduler of the application, whose threads may all wait for a response over a link.
  while (auto* worker = instance.hub().pop()) workers_.push_back(worker);
  of_caf_ = basp_broker::make_behavior();
  compat::set_down_handler(this, on_down_);
  const caf::message_handler guarded{
      [this](caf::io::new_data_msg& data) { read(data); },
#if ROLLCALL_CAF_0
      [this](caf::forward_atom, caf::strong_actor_ptr& from, const stage_list& stages,
             caf::strong_actor_ptr& to, caf::message_id id,
             const caf::message& content) { write_message(from, to, id, content, stages); },
#else
      [this](caf::forward_atom, caf::strong_actor_ptr& from, caf::strong_actor_ptr& to,
             caf::message_id id,
             const caf::message& content) { write_message(from, to, id, content, {}); },
#endif
  };
  return guarded.or_else(of_caf_);
}

guarded_broker::resume_result guarded_broker::resume(compat::executor* loop,
                                                     std::size_t max_messages) {
  const library_turn turn{this};
  return basp_broker::resume(loop, max_messages);
}

void guarded_broker::on_cleanup(const caf::error& reason) {
  library_turn::hold_unread_senders(*this);
  basp_broker::on_cleanup(reason);
}

void guarded_broker::on_exit() {
  library_turn::hold_unread_senders(*this);
  // The hub waits for all workers that it gave away.
  for (auto* worker : std::exchange(workers_, {})) instance.hub().push(worker);
  basp_broker::on_exit();
  of_caf_ = caf::behavior{};
}

void guarded_broker::pass_to_caf() {
  auto handlers = of_caf_; // The broker may exit meanwhile.
  handlers(current_mailbox_element()->content());
}

void guarded_broker::log(const caf::error& loss) {
  const auto text = rollcall::text_of(loss);
  if (log_loss_ && losses_.news(text, clock().now())) log_loss_(code_of(loss), text);
}

// -- writing --------------------------------------------------------------------------

void guarded_broker::write_message(const caf::strong_actor_ptr& from,
                                   const caf::strong_actor_ptr& to, caf::message_id id,
                                   const caf::message& content, const stage_list& stages) {
  library_turn::hold_sender(from);
  if (content.match_elements<caf::strong_actor_ptr>()) // It is the reply to a peer's `resolve`.
    library_turn::hold(content.get_as<caf::strong_actor_ptr>(0));
  if (!to) return;
  const auto connection = instance.tbl().lookup_direct(to->node());
  const auto from_id = from ? from->id() : caf::invalid_actor_id;
  const bool is_relayed = from && from->node() != this_node();
  const bool is_paced = from && dynamic_cast<const paced_sender*>(from->get()) != nullptr;
  caf::error why;
  if (connection && stages.empty() && !is_relayed) {
    if (from) system().registry().put(from_id, from); // The receiver may respond.
    why = append_message(
        *connection,
        {basp::message_type::direct_message, 0, 0, id.integer_value(), from_id, to->id()}, content,
        is_paced);
  } else if (content.match_elements<serialized_message>()) { // CAF can route only a real message.
    auto real = compat::load_message(system(), content.get_as<serialized_message>(0).bytes);
    if (real) to->get()->enqueue(compat::make_element(from, id, std::move(*real)), nullptr);
  } else { // These are rare, so they can be serialized twice.
    bytes payload;
    caf::binary_serializer sink{context_for_inspectors(*this), payload};
    if (const auto path = instance.tbl().lookup(to->node())) {
      const auto failed = convert_payload(sink, stages, content);
      const auto size = payload.size() + 2 * own_node_.size();
      if (failed)
        why = make_error(errc::cannot_travel, failed->describe());
      else if (!is_paced)
        why = admit(path->hdl, {from_id, size, is_essential(id, content, size), is_relayed},
                    get_buffer(path->hdl).size());
    }
    if (!why) pass_to_caf();
  }
  if (!why) return;
  if (id.is_request())
    respond_with_error(from, id.response_id(), not_sent(id, why));
  else if (id.is_response())
    respond_with_error(to, id, not_sent(id, why));
  else
    log(not_sent(id, why));
}

caf::error guarded_broker::admit(caf::io::connection_handle connection,
                                 const outgoing_message& message, std::size_t queue_length) {
  auto scribe = by_id(connection);
  return scribe ? dynamic_cast<link_scribe&>(*scribe).admit(message, queue_length) : caf::error{};
}

/// Unlike `respond_with_error`, it needs no proxy, which would count against `max_remote_actors`.
void guarded_broker::respond_over_link(const caf::node_id& node, caf::actor_id caller,
                                       caf::message_id response, caf::error why) {
  const auto connection = instance.tbl().lookup_direct(node);
  if (!connection || caller == caf::invalid_actor_id) return;
  const header head{basp::message_type::direct_message, 0, 0, response.integer_value(), 0, caller};
  static_cast<void>(append_message(*connection, head, caf::make_message(std::move(why)), true));
}

caf::error guarded_broker::append_message(caf::io::connection_handle connection, header head,
                                          const caf::message& content, bool is_paced) {
  auto& buffer = get_buffer(connection);
  const auto start = buffer.size();
  std::optional<inspect_failure> failed;
#if ROLLCALL_CAF_0
  auto payload = caf::make_callback([&](caf::serializer& sink) {
    failed = write_payload(dynamic_cast<caf::binary_serializer&>(sink), content);
    return caf::error{};
  });
  basp::instance::write(context(), buffer, head, &payload);
#else
  auto payload = caf::make_callback([&](caf::binary_serializer& sink) {
    failed = write_payload(sink, content);
    return !failed;
  });
  basp::instance::write(system(), context(), buffer, head, &payload);
#endif
  caf::error why;
  if (failed) {
    why = make_error(errc::cannot_travel, failed->describe());
  } else if (!is_paced) {
    const auto size = buffer.size() - start - basp::header_size;
    const auto id = caf::make_message_id(head.operation_data);
    why = admit(connection, {head.source_actor, size, is_essential(id, content, size)}, start);
  }
  if (why)
    buffer.resize(start);
  else
    flush(connection);
  return why;
}

// -- exit reasons ---------------------------------------------------------------------

void guarded_broker::proxy_announced(const caf::node_id& watcher, caf::actor_id id) {
  const held_actor actor{system().registry().get(id)};
  if (!actor) return send_basp_down_message(watcher, id, caf::exit_reason::unknown);
  const auto [watchers, is_new] = monitored_actors.try_emplace(actor->address());
  watchers->second.insert(watcher);
  if (is_new) compat::monitor(this, caf::actor_cast<caf::actor>(actor.get()), on_down_);
}

/// The monitors on other nodes must fire, whatever the reason contains.
void guarded_broker::report_exit(const caf::actor_addr& who, const caf::error& reason) {
  library_turn::hold_sender(current_sender()); // On CAF 0.17, that is the actor.
  const auto watchers = monitored_actors.extract(who);
  if (watchers.empty()) return;
  bytes written;
  caf::binary_serializer sink{context_for_inspectors(*this), written};
  std::string problem;
  if (const auto failed = convert(sink, reason))
    problem = failed->describe();
  else if (written.size() + 2 * own_node_.size() > basp_max_small_payload)
    problem = "it has about 4 KiB or more: exit with a shorter reason";
  auto sent = reason;
  if (!problem.empty()) {
    const auto text = "the exit reason of an actor was not sent to other nodes, because " + problem;
    sent = make_error(errc::cannot_travel, text);
    log(sent);
  }
  for (const auto& node : watchers.mapped()) send_basp_down_message(node, who.id(), sent);
}

/// Replaces a reason that this program cannot read. CAF would close the connection.
void guarded_broker::check_exit_reason(header& head, bytes& payload) {
  caf::binary_deserializer source{context_for_inspectors(*this), payload};
  caf::node_id from;
  caf::node_id to;
  if (convert(source, from, to) || to != this_node()) return;
  caf::error reason;
  const auto failed = convert(source, reason);
  if (!failed) return;
  reason = cannot_travel("the exit reason of an actor of another node cannot be read", *failed);
  log(reason);
  payload.clear();
  caf::binary_serializer sink{context_for_inspectors(*this), payload};
  static_cast<void>(convert(sink, from, to, reason));
  head.payload_len = static_cast<std::uint32_t>(payload.size());
}

// -- reading --------------------------------------------------------------------------

void guarded_broker::read(caf::io::new_data_msg& data) {
  const library_turn turn; // A scribe calls the broker without `resume`.
  set_context(data.handle);
  auto& head = this_context->hdr;
  if (this_context->cstate != basp::await_payload || data.buf.size() != head.payload_len)
    return pass_to_caf();
  if (head.operation == basp::message_type::down_message) check_exit_reason(head, data.buf);
  const bool is_message = head.operation == basp::message_type::direct_message
                          || head.operation == basp::message_type::routed_message;
  if (!is_message || !read_message(data.handle, head, data.buf)) return pass_to_caf();
  this_context->cstate = basp::await_header;
  configure_read(data.handle, caf::io::receive_policy::exactly(basp::header_size));
}

/// Returns false if CAF may pass the message on to that third node.
bool guarded_broker::refuse_to_relay(const caf::node_id& from, const caf::node_id& to,
                                     const header& head) {
  const auto path = instance.tbl().lookup(to);
  if (!path) return false;
  const auto id = caf::make_message_id(head.operation_data);
  const outgoing_message message{head.source_actor, head.payload_len,
                                 is_short_response(id, head.payload_len), true};
  const auto why = admit(path->hdl, message, get_buffer(path->hdl).size());
  if (!why) return false;
  if (id.is_request())
    respond_over_link(from, head.source_actor, id.response_id(), not_sent(id, why));
  else if (id.is_response())
    respond_over_link(to, head.dest_actor, id, not_sent(id, why));
  else
    log(not_sent(id, why));
  return true;
}

/// Returns false if CAF must handle the message. It then has no value that CAF cannot read.
bool guarded_broker::read_message(caf::io::connection_handle connection, const header& head,
                                  const bytes& payload) {
  caf::binary_deserializer source{context_for_inspectors(*this), payload};
  auto last_hop = instance.tbl().lookup_direct(connection);
  caf::node_id origin; // CAF 0.17 reads an ID in place, which would change all its copies.
  const bool is_routed = head.operation == basp::message_type::routed_message;
  const auto id = caf::make_message_id(head.operation_data);
  if (head.has(basp_dropped_request)) {
    if (convert(source, origin) || payload.size() < own_node_.size()) return true;
    const std::string_view all{reinterpret_cast<const char*>(payload.data()), payload.size()};
    respond_over_link(origin, head.source_actor, id.response_id(),
                      make_error(errc::cannot_travel, std::string{all.substr(own_node_.size())}));
    return true;
  }
  if (is_routed) {
    caf::node_id target;
    if (convert(source, origin, target)) return false;
    if (target != this_node()) return refuse_to_relay(origin, target, head);
  } else {
    origin = last_hop;
  }
  const bool is_for_server = head.has(header::named_receiver_flag);
  const held_actor receiver{is_for_server ? nullptr : system().registry().get(head.dest_actor)};
  if (!origin || (!receiver && !is_for_server)) return false;
  const auto find_sender = [&] {
    if (head.source_actor == caf::invalid_actor_id) return caf::strong_actor_ptr{};
    return origin == this_node() ? system().registry().get(head.source_actor)
                                 : proxies().get_or_put(origin, head.source_actor);
  };
  stage_list stages;
  caf::message content;
  set_last_hop(&last_hop); // It is the route to third nodes whose handles the message has.
  [[maybe_unused]] const auto start = std::chrono::steady_clock::now();
  const auto failed = convert_payload(source, stages, content);
  set_last_hop(nullptr);

  if (!failed) {
    if (is_routed || is_for_server || !stages.empty() || is_link_request(content)) return false;
#if !ROLLCALL_CAF_0
    const auto& metrics = system().middleman().metric_singletons;
    caf::telemetry::timer::observe(metrics.deserialization_time, start);
    metrics.inbound_messages_size->observe(static_cast<std::int64_t>(payload.size()));
#endif
    receiver->get()->enqueue(compat::make_element(find_sender(), id, std::move(content)),
                             context());
  } else if (id.is_request()) {
    auto why = cannot_travel("the other node cannot read the request", *failed);
#if !ROLLCALL_CAF_0
    if (!failed->thrown) why = caf::sec::malformed_message; // Programs know this error from CAF.
#endif
    respond_with_error(find_sender(), id.response_id(), std::move(why));
  } else if (id.is_response()) {
    respond_with_error(receiver, id, cannot_travel("the response cannot be read", *failed));
  } else {
    log(cannot_travel("a message from an actor of another node was dropped", *failed));
  }
  return true;
}

} // namespace rollcall::cluster
