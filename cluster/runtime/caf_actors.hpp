// How rollcall's own actors send, monitor and respond, on CAF 0.17 and 1.x. The public headers need
// none of this: their part is in rollcall/detail/caf_compat.hpp.
#pragma once

#include "rollcall/detail/caf_compat.hpp"

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

// -- messages that stay in the process ---------------------------------------------
// Use it in the global namespace, after the type and before its first use. CAF 1.x
// refuses to send or receive an unsafe type. CAF 0.17 writes it as nothing and reads it
// as a default value, so any host that can connect could send one; there the type gets
// an `inspect` that refuses (see `refuse_travel`).
#if ROLLCALL_CAF_0
#  define ROLLCALL_LOCAL_MESSAGE(type)                                                             \
    template <>                                                                                    \
    struct rollcall::compat::is_local_message<type> : std::true_type {                             \
      static constexpr const char* name = #type;                                                   \
    };
#else
#  define ROLLCALL_LOCAL_MESSAGE(type) CAF_ALLOW_UNSAFE_MESSAGE_TYPE(type)
#endif

namespace rollcall::compat {

/// Returns "0.17", for messages. The version of BASP decides whether two middlemen can link.
inline std::string caf_release() {
  return std::to_string(CAF_MAJOR_VERSION) + "." + std::to_string(CAF_MINOR_VERSION);
}

template <class T>
struct is_local_message : std::false_type {
  static constexpr const char* name = "local";
};

/// The `inspect` of a local message, for 0.17:
///     template <class Inspector, class T>
///       requires compat::is_local_message<T>::value
///     auto inspect(Inspector& f, T&) { return compat::refuse_travel<T>(f); }
template <class T = void, class Inspector>
auto refuse_travel([[maybe_unused]] Inspector& f) {
#if ROLLCALL_CAF_0
  const auto name = caf::meta::type_name(is_local_message<T>::name);
  using result = decltype(f(name));
  if constexpr (std::is_same_v<result, caf::error>)
    return caf::error{caf::sec::unknown_type};
  else
    return f(name); // text for a log
#else
  return false;
#endif
}

// -- sending ---------------------------------------------------------------------
/// A delayed message cannot be cancelled: number the messages, and ignore old numbers.
template <class Self, class Handle, class Rep, class Period, class Message>
void delayed_send(Self&& self, const Handle& to, std::chrono::duration<Rep, Period> delay,
                  Message&& x) {
#if ROLLCALL_CAF_0
  self->delayed_send(to, delay, std::forward<Message>(x));
#else
  self->mail(std::forward<Message>(x)).delay(delay).send(to);
#endif
}

template <class Rep, class Period, class Message>
void delayed_anon_send(const caf::actor& to, std::chrono::duration<Rep, Period> delay,
                       Message&& x) {
#if ROLLCALL_CAF_0
  caf::delayed_anon_send(to, delay, std::forward<Message>(x));
#else
  caf::anon_mail(std::forward<Message>(x)).delay(delay).send(to);
#endif
}

/// Lets a request that is never sent time out. Unlike a delayed message, this timer needs no
/// handler in the actor's behavior.
template <class Self>
void expect_timeout(Self& self, caf::message_id request, std::chrono::milliseconds delay,
                    const caf::behavior& on_error) {
#if ROLLCALL_CAF_0
  self.request_response_timeout(caf::duration{delay}, request);
  self.add_multiplexed_response_handler(request.response_id(), on_error);
#else
  self.add_multiplexed_response_handler(request.response_id(), on_error,
                                        set_request_timeout(self, delay, request.response_id()));
#endif
}

/// `to` answers the present request.
template <class Self, class Handle, class Message>
auto delegate(Self&& self, const Handle& to, Message&& x) {
#if ROLLCALL_CAF_0
  return self->delegate(to, std::forward<Message>(x));
#else
  return self->mail(std::forward<Message>(x)).delegate(to);
#endif
}

/// Answers a request whose interface has `result<void>`.
template <class Promise>
void deliver_done(Promise& x) {
#if ROLLCALL_CAF_0
  x.deliver(caf::message{});
#else
  x.deliver();
#endif
}

/// Makes the response promise for a `result<Out>`.
template <class Out, class Self>
auto make_promise(Self* self) {
#if ROLLCALL_CAF_0
  if constexpr (std::is_void_v<Out>)
    return self->make_response_promise();
  else
    return self->template make_response_promise<Out>();
#else
  return self->template make_response_promise<Out>();
#endif
}

/// Returns true if the actor runs in this actor system. False for proxies of remote
/// actors, and for actors of another actor system in this process.
inline bool lives_in(const caf::actor_system& system, const caf::actor_addr& who) {
  const auto* block = caf::actor_cast<caf::actor_control_block*>(who);
  return block != nullptr && block->home_system == &system && who.node() == system.node();
}

// -- the bytes of a message ----------------------------------------------------------
/// Returns true if the bytes of a message contain the handle of an actor of this system. Other nodes
/// cannot read it from bytes.
bool has_actor_handle(caf::actor_system&, std::string bytes);
/// Returns nothing if the bytes are not a message, or one with types that this program does
/// not know.
std::optional<caf::message> message_of_bytes(caf::actor_system&, std::string_view);

// -- monitors --------------------------------------------------------------------
/// Called when a monitored actor has ended. An actor has one down handler, since CAF 0.17
/// allows no more.
using down_handler = std::function<void(const caf::actor_addr&, const caf::error&)>;

template <class Self>
void set_down_handler([[maybe_unused]] Self* self, [[maybe_unused]] const down_handler& handler) {
#if ROLLCALL_CAF_0
  self->set_down_handler([handler](caf::down_msg& x) { handler(x.source, x.reason); });
#endif
}

/// Cancels a monitor. Must not be used in the handler of that monitor: CAF 1.x deadlocks.
class monitor_token {
public:
#if ROLLCALL_CAF_0
  monitor_token() = default;
  monitor_token(caf::local_actor* self, caf::actor_addr who) : self_(self), who_(std::move(who)) {}
  void dispose() {
    if (self_ != nullptr) std::exchange(self_, nullptr)->demonitor(who_);
  }

private:
  caf::local_actor* self_ = nullptr;
  caf::actor_addr who_;
#else
  monitor_token() = default;
  explicit monitor_token(caf::disposable x) : impl_(std::move(x)) {}
  void dispose() {
    if (impl_) std::exchange(impl_, caf::disposable{}).dispose();
  }

private:
  caf::disposable impl_;
#endif
};

/// Requires the handler that was given to `set_down_handler`, and a strong handle `who`. If
/// that actor has ended already, the handler is called at once.
template <class Self, class Handle>
monitor_token monitor(Self* self, const Handle& who, [[maybe_unused]] const down_handler& handler) {
  auto address = caf::actor_cast<caf::actor_addr>(who);
#if ROLLCALL_CAF_0
  self->monitor(who);
  return monitor_token{self, std::move(address)};
#else
  return monitor_token{self->monitor(
      who, [handler, address](const caf::error& reason) { handler(address, reason); })};
#endif
}

/// Sets the handler for messages outside the interface of a typed actor. Requests among
/// them are answered with an empty message.
template <class Self> // NOLINTNEXTLINE(performance-unnecessary-value-param): copied once
void set_default_handler(Self* self, std::function<void(caf::message)> handler) {
#if ROLLCALL_CAF_0
  self->set_default_handler(
      [handler](caf::scheduled_actor*, caf::message_view& x) -> caf::result<caf::message> {
        handler(x.copy_content_to_message());
        return caf::message{};
      });
#else
  // CAF 1.x recommends a handler for `message` instead, which a typed interface cannot
  // have.
#  pragma GCC diagnostic push
#  pragma GCC diagnostic ignored "-Wdeprecated-declarations"
  self->set_default_handler(
      [handler](caf::scheduled_actor*, caf::message& x) -> caf::skippable_result {
        handler(x);
        return caf::message{};
      });
#  pragma GCC diagnostic pop
#endif
}

/// Sets the handler for exit messages; the reason `kill` ends an actor in any case. CAF 1.x
/// recommends a handler in the behavior instead, which 0.17 does not support.
template <class Self> // NOLINTNEXTLINE(performance-unnecessary-value-param): copied once
void set_exit_handler(Self* self, std::function<void(const caf::exit_msg&)> handler) {
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
  self->set_exit_handler([handler](caf::exit_msg& x) { handler(x); });
#pragma GCC diagnostic pop
}

/// Sets the handler for errors that are received as messages. CAF's own handler ends the actor.
template <class Self> // NOLINTNEXTLINE(performance-unnecessary-value-param): copied once
void set_error_handler(Self* self, std::function<void(const caf::error&)> handler) {
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
  self->set_error_handler([handler](caf::error& x) { handler(x); });
#pragma GCC diagnostic pop
}

/// An error that is received as a message does not end the actor.
template <class Self>
void ignore_error_messages(Self* self) {
  compat::set_error_handler(self, [](const caf::error&) {});
}

// -- numbered requests -------------------------------------------------------------
// Requests whose responses the sender recognises itself.
//
// CAF searches the open requests of an actor one by one for each response. An actor with many
// of them sends numbered requests, and overrides `enqueue`, which gets the responses.

/// CAF counts its own requests from 1.
constexpr std::uint64_t numbered = std::uint64_t{1} << 59;

template <class Message>
caf::mailbox_element_ptr make_element(caf::strong_actor_ptr from, caf::message_id id, Message&& x) {
#if ROLLCALL_CAF_0
  return caf::make_mailbox_element(std::move(from), id, {}, std::forward<Message>(x));
#else
  return caf::make_mailbox_element(std::move(from), id, std::forward<Message>(x));
#endif
}

inline caf::message take_content(caf::mailbox_element& x) {
#if ROLLCALL_CAF_0
  return x.move_content_to_message();
#else
  return std::move(x.payload);
#endif
}

/// Answers a request with that error, in place of its receiver. Ignores other messages.
inline void reject(const caf::mailbox_element& x, caf::error why) {
  if (x.sender && x.mid.is_request())
    x.sender->get()->enqueue(
        make_element(nullptr, x.mid.response_id(), caf::make_message(std::move(why))), nullptr);
}

/// Returns a copy of the element, and leaves it to the copy's receiver to respond.
inline caf::mailbox_element_ptr take_over(caf::mailbox_element& x, caf::message content) {
  auto result = make_element(x.sender, x.mid, std::move(content));
#if ROLLCALL_CAF_0
  result->stages = std::exchange(x.stages, {});
#endif
  x.mid.mark_as_answered();
  return result;
}

/// Does what CAF does with the result of a handler for that element. Any thread may call it.
/// `context` schedules the sender, in place of its actor system.
inline void respond(caf::strong_actor_ptr self, caf::mailbox_element& x, caf::message result,
                    executor* context = nullptr) {
#if ROLLCALL_CAF_0
  if (!x.stages.empty()) { // of a composed actor
    const auto next = std::move(x.stages.back());
    x.stages.pop_back();
    return next->enqueue(take_over(x, std::move(result)), nullptr);
  }
#endif
  if (x.sender && !x.mid.is_answered() && (x.mid.is_request() || !result.empty()))
    x.sender->get()->enqueue(make_element(std::move(self), x.mid.response_id(), std::move(result)),
                             context);
}

/// Requires a number below `numbered`.
template <class Self, class Message>
void numbered_request(Self* self, const caf::strong_actor_ptr& to, std::uint64_t number,
                      Message&& x) {
  to->get()->enqueue(make_element(caf::strong_actor_ptr{self->ctrl()},
                                  caf::make_message_id(numbered | number),
                                  std::forward<Message>(x)),
                     self->context());
}

/// Returns the number of the request if that message is the response to one, or an error in
/// its place.
inline std::optional<std::uint64_t> response_number(const caf::mailbox_element& x) {
  const auto id = x.mid.request_id().integer_value();
  if (!x.mid.is_response() || (id & numbered) == 0) return std::nullopt;
  return id & ~numbered;
}

} // namespace rollcall::compat
