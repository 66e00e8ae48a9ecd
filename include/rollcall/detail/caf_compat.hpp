// The differences between CAF 0.17 and CAF 1.x that the public headers must bridge: interfaces as
// `result<Out>(In)`, one struct per message, no atoms, and `inspect` by field name.
//
//     struct ping { std::uint32_t n = 0; };
//     template <class Inspector> auto inspect(Inspector& f, ping& x) {
//       return compat::fields(f, "ping", x, compat::field("n", x.n));
//     }
//     using ping_actor = compat::typed_actor<caf::result<pong>(ping)>;
//
// Installed because messages.hpp and error.hpp need parts of it; not an interface for
// users.
#pragma once

#include "rollcall/detail/caf_includes.hpp"

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

// CAF_VERSION is 1706 on 0.17.6 but 0100 on 1.1.0.
#if CAF_MAJOR_VERSION < 1
#  define ROLLCALL_CAF_0 1
#else
#  define ROLLCALL_CAF_0 0
#endif

// -- type ids -------------------------------------------------------------------
// The numbers under which CAF knows rollcall's types. Programs with other blocks of type ids can
// move these: define ROLLCALL_FIRST_TYPE_ID as one number for the whole program and the library
// (`cmake -DROLLCALL_FIRST_TYPE_ID=...`). rollcall uses 128 numbers from there, which type_ids.hpp
// lists.
#ifndef ROLLCALL_FIRST_TYPE_ID
#  define ROLLCALL_FIRST_TYPE_ID (caf::first_custom_type_id + 1000)
#endif

// -- an error category of our own ---------------------------------------------
// Use it in the global namespace, once for each enum. `category_text`: at most 10
// characters.
#if ROLLCALL_CAF_0
#  define ROLLCALL_CAF_ERROR_ENUM(type, category_text)                                             \
    template <>                                                                                    \
    struct rollcall::compat::error_category<type> {                                                \
      static constexpr caf::atom_value value = caf::atom(category_text);                           \
    };
#else
#  define ROLLCALL_CAF_ERROR_ENUM(type, category_text) CAF_ERROR_CODE_ENUM(type)
#endif

namespace rollcall::compat {

// -- errors ----------------------------------------------------------------------
template <class Enum>
struct error_category;

template <class Enum>
caf::error make_error(Enum code, std::string text) {
#if ROLLCALL_CAF_0
  return caf::error{static_cast<std::uint8_t>(code), error_category<Enum>::value,
                    text.empty() ? caf::message{} : caf::make_message(std::move(text))};
#else
  return text.empty() ? caf::error{code} : caf::error{code, std::move(text)};
#endif
}

/// Returns true if the error has a code of that enum. Requires an error, not none.
template <class Enum>
bool is_of(const caf::error& x) {
#if ROLLCALL_CAF_0
  return x.category() == error_category<Enum>::value;
#else
  return x.category() == caf::type_id_v<Enum>;
#endif
}

/// Returns true for that error of CAF itself. `code`: a caf::sec or a caf::exit_reason.
template <class Enum>
bool is_caf_error(const caf::error& x, Enum code) {
#if ROLLCALL_CAF_0
  return x == make_error(code);
#else
  return x == code;
#endif
}

/// Returns true if no answer will come because the actor has ended.
inline bool is_receiver_down(const caf::error& x) {
#if ROLLCALL_CAF_0
  return is_caf_error(x, caf::sec::request_receiver_down);
#else
  return is_caf_error(x, caf::sec::request_receiver_down)
         || is_caf_error(x, caf::sec::broken_promise);
#endif
}

/// Lets the actor system render errors of that enum.
template <class Enum>
void add_error_category([[maybe_unused]] caf::actor_system_config& cfg,
                        [[maybe_unused]] std::string (*render)(Enum, const std::string&)) {
#if ROLLCALL_CAF_0
  cfg.add_error_category(error_category<Enum>::value, [render](std::uint8_t code, caf::atom_value,
                                                               const caf::message& text) {
    return render(static_cast<Enum>(code),
                  text.match_elements<std::string>() ? text.get_as<std::string>(0) : std::string{});
  });
#endif
}

/// Returns true if `add_error_category` was called and the middleman loaded. CAF 0.17 cannot tell
/// the latter, 1.x has no categories.
template <class Enum>
bool is_prepared(caf::actor_system_config& cfg) {
#if ROLLCALL_CAF_0
  return cfg.error_renderers.count(error_category<Enum>::value) != 0;
#else
  return cfg.custom_options().qualified_name_lookup("caf.middleman.heartbeat-interval") != nullptr;
#endif
}

// -- interfaces ------------------------------------------------------------------
#if ROLLCALL_CAF_0
template <class Signature>
struct signature;
template <class... Out, class... In>
struct signature<caf::result<Out...>(In...)> {
  using type = typename caf::replies_to<In...>::template with<Out...>;
};
template <class... Signatures>
using typed_actor = caf::typed_actor<typename signature<Signatures>::type...>;
template <class Base, class... Signatures>
using extended = typename Base::template extend<typename signature<Signatures>::type...>;
#else
template <class... Signatures>
using typed_actor = caf::typed_actor<Signatures...>;
template <class Base, class... Signatures>
using extended = typename Base::template extend<Signatures...>;
#endif

// -- type ids --------------------------------------------------------------------
/// Requires that no actor_system_config has been constructed yet.
template <class Block>
void init_types() {
#if !ROLLCALL_CAF_0
  caf::init_global_meta_objects<Block>();
#endif
}

/// Registers CAF's own types and those of its modules (`caf::io::middleman`). Requires that
/// no actor_system_config has been constructed yet, and comes before `init_types` of
/// blocks that use CAF's types.
template <class... Modules>
void init_core_types() {
#if !ROLLCALL_CAF_0
  caf::core::init_global_meta_objects();
  (Modules::init_global_meta_objects(), ...);
#endif
}

/// Returns true if messages of that type can be made. CAF 0.17 needs no registration for that.
template <class T>
bool is_registered() {
#if ROLLCALL_CAF_0
  return true;
#else
  const auto all = caf::detail::global_meta_objects();
  return caf::type_id_v<T> < all.size() && !all[caf::type_id_v<T>].type_name.empty();
#endif
}

/// Call it for each actor_system_config.
template <class Block>
void add_types([[maybe_unused]] caf::actor_system_config& cfg) {
#if ROLLCALL_CAF_0
  cfg.add_message_types<Block>();
#endif
}

// -- inspect ---------------------------------------------------------------------
/// True if the inspector reads the value, and false if it fills it.
template <class Inspector>
#if ROLLCALL_CAF_0
inline constexpr bool is_saving = Inspector::reads_state;
#else
inline constexpr bool is_saving = !Inspector::is_loading;
#endif

template <class T>
struct field_ref {
  const char* name;
  T* value;
};
template <class T>
field_ref<T> field(const char* name, T& value) {
  return {name, &value};
}

template <class Inspector, class T, class... Fields>
auto fields(Inspector& f, [[maybe_unused]] const char* type_name, [[maybe_unused]] T& x,
            field_ref<Fields>... xs) {
#if ROLLCALL_CAF_0
  return f(caf::meta::type_name(type_name), *xs.value...);
#else
  return f.object(x).fields(f.field(xs.name, *xs.value)...);
#endif
}

/// The same, and calls `loaded` after the fields were read.
template <class Inspector, class T, class Loaded, class... Fields>
auto fields_and_then(Inspector& f, [[maybe_unused]] const char* type_name, [[maybe_unused]] T& x,
                     Loaded loaded, field_ref<Fields>... xs) {
#if ROLLCALL_CAF_0
  auto load = [&]() -> caf::error {
    loaded();
    return caf::none;
  };
  return f(caf::meta::type_name(type_name), *xs.value..., caf::meta::load_callback(load));
#else
  return f.object(x)
      .on_load([loaded] {
        loaded();
        return true;
      })
      .fields(f.field(xs.name, *xs.value)...);
#endif
}

/// For values with an encoding of their own. Specialize it with
/// `static std::string pack(const T&)` and `static bool unpack(std::string_view, T&)`.
template <class T>
struct packer;

template <class Inspector, class T>
auto packed(Inspector& f, [[maybe_unused]] const char* type_name, T& x) {
#if ROLLCALL_CAF_0
  std::string bytes;
  if constexpr (Inspector::reads_state) bytes = packer<T>::pack(x);
  auto load = [&]() -> caf::error {
    if (packer<T>::unpack(bytes, x)) return caf::none;
    return caf::sec::invalid_argument;
  };
  return f(caf::meta::type_name(type_name), bytes, caf::meta::load_callback(load));
#else
  auto get = [&x] { return packer<T>::pack(x); };
  auto set = [&x](std::string bytes) { return packer<T>::unpack(bytes, x); };
  return f.object(x).fields(f.field("bytes", get, set));
#endif
}

// -- sending ---------------------------------------------------------------------
// `self`: a pointer to an actor, or a scoped_actor.
template <class Self, class Handle, class Message>
void send(Self&& self, const Handle& to, Message&& x) {
#if ROLLCALL_CAF_0
  self->send(to, std::forward<Message>(x));
#else
  self->mail(std::forward<Message>(x)).send(to);
#endif
}

template <class Handle, class Message>
void anon_send(const Handle& to, Message&& x) {
#if ROLLCALL_CAF_0
  caf::anon_send(to, std::forward<Message>(x));
#else
  caf::anon_mail(std::forward<Message>(x)).send(to);
#endif
}

#if !ROLLCALL_CAF_0
/// Uses rollcall's own timers while it has an actor in that system, because each timer of CAF 1.1
/// costs time in proportion to the number of pending ones.
caf::disposable set_request_timeout(caf::local_actor&, caf::timespan, caf::message_id response);

/// The base class of all actors with response handlers. An `actor_shell` is no `scheduled_actor`.
#  if __has_include(<caf/abstract_scheduled_actor.hpp>)
using requesting_actor = caf::abstract_scheduled_actor;
#  else
using requesting_actor = caf::scheduled_actor;
#  endif
#endif

/// `timeout`: a duration, or caf::infinite. Continue with `.then(ok, failed)` in an actor,
/// with `.receive(ok, failed)` in a scoped_actor.
template <class Self, class Handle, class Timeout, class Message>
auto request(Self&& self, const Handle& to, const Timeout& timeout, Message&& x) {
#if ROLLCALL_CAF_0
  return self->request(to, timeout, std::forward<Message>(x));
#else
  using response = decltype(self->mail(std::forward<Message>(x)).request(to, timeout));
  // A blocking actor has another kind of handle, and needs no timer.
  if constexpr (std::is_constructible_v<response, requesting_actor*, caf::message_id,
                                        caf::disposable>) {
    if (const caf::timespan limit = timeout; to && limit != caf::infinite) {
      auto* const sender = static_cast<requesting_actor*>(self->ctrl()->get());
      const auto id = sender->new_request_id(caf::message_priority::normal);
      auto timer = set_request_timeout(*sender, limit, id.response_id());
      caf::actor_cast<caf::abstract_actor*>(to)->enqueue(
          caf::make_mailbox_element(sender->ctrl(), id, std::forward<Message>(x)),
          sender->context());
      return response{sender, id.response_id(), std::move(timer)};
    }
  }
  return self->mail(std::forward<Message>(x)).request(to, timeout);
#endif
}

// -- the bytes of a message ----------------------------------------------------------
/// Returns nothing if the message contains a value that cannot be sent to another node.
std::optional<std::string> message_bytes(caf::actor_system&, const caf::message&);

/// Returns true if the inspector writes to the network, and would fail within that message. CAF 1.x
/// leaves the half-written bytes in its buffer then, which breaks the connection.
template <class Inspector>
bool fails_to_write([[maybe_unused]] Inspector& f, [[maybe_unused]] const caf::message& x) {
#if ROLLCALL_CAF_0
  if constexpr (std::is_base_of_v<caf::serializer, Inspector>)
    return f.context() != nullptr && !message_bytes(f.context()->system(), x);
#else
  if constexpr (std::is_same_v<Inspector, caf::binary_serializer>)
    return f.context() != nullptr && !message_bytes(*f.context(), x);
#endif
  return false;
}

// -- executors ---------------------------------------------------------------------
#if ROLLCALL_CAF_0
using executor = caf::execution_unit;
using enqueued = void; ///< result of an actor's `enqueue`
#else
using executor = caf::scheduler;
using enqueued = bool;
#endif

// -- the messages of a typed actor, and their replies --------------------------------
//
//     using shard_interface = compat::interface_of<tracker_actor>;
//     shard_interface::reply<track_msg>                            // is track_reply

template <class Signature>
struct one_reply;
template <class Reply, class Message>
struct one_reply<caf::result<Reply>(Message)> {
  static std::type_identity<Reply> find(std::type_identity<Message>);
};

/// `Signatures`: caf::result<Reply>(Message).
template <class... Signatures>
struct interface : one_reply<Signatures>... {
  using one_reply<Signatures>::find...;
  template <class Message>
  using reply = typename decltype(find(std::type_identity<Message>{}))::type;
};

#if ROLLCALL_CAF_0
template <class>
struct plain_signature;
template <class Message, class Reply>
struct plain_signature<caf::typed_mpi<caf::detail::type_list<Message>, caf::output_tuple<Reply>>> {
  using type = caf::result<Reply>(Message);
};
#else
template <class Signature>
struct plain_signature {
  using type = Signature;
};
#endif

template <class... Signatures>
interface<typename plain_signature<Signatures>::type...>
    find_interface(std::type_identity<caf::typed_actor<Signatures...>>);

template <class Actor>
using interface_of = decltype(find_interface(std::type_identity<Actor>{}));

} // namespace rollcall::compat
