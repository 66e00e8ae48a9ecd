// The macros for the table in type_ids.hpp, and the `inspect` functions that they cannot write.
#pragma once

#include "rollcall/format.hpp"
#include "rollcall/messages.hpp"
#include "rollcall/presence_list.hpp"

#if !ROLLCALL_CAF_0
#  include <caf/detail/stringification_inspector.hpp>
#endif

namespace rollcall::actors {
struct call_msg;
struct timer_msg;
} // namespace rollcall::actors

// Gives a type its number. CAF numbers the types of a block in turn, so each type is a block.
#define ROLLCALL_TYPE(number, type)                                                                \
  CAF_BEGIN_TYPE_ID_BLOCK(rollcall_##number, ROLLCALL_FIRST_TYPE_ID + (number))                    \
  CAF_ADD_TYPE_ID(rollcall_##number, (type))

// The same for a message, with its fields in the order in which CAF reads and writes them. It does
// not compile unless it names all of them.
#define ROLLCALL_MESSAGE(number, type, ...)                                                        \
  ROLLCALL_TYPE(number, rollcall::type)                                                            \
  namespace rollcall {                                                                             \
  template <class Inspector>                                                                       \
  auto inspect(Inspector& f, type& x) {                                                            \
    [[maybe_unused]] const auto& [__VA_ARGS__] = x;                                                \
    return compat::fields(f, "rollcall::" #type, x, ROLLCALL_FIELDS(__VA_ARGS__));                 \
  }                                                                                                \
  }
#define ROLLCALL_FIELDS(...)                                                                       \
  ROLLCALL_SIXTH(__VA_ARGS__, ROLLCALL_FIELDS_5, ROLLCALL_FIELDS_4, ROLLCALL_FIELDS_3,             \
                 ROLLCALL_FIELDS_2, ROLLCALL_FIELDS_1, )                                           \
  (__VA_ARGS__)
#define ROLLCALL_SIXTH(a, b, c, d, e, f, ...) f
#define ROLLCALL_FIELDS_1(a) compat::field(#a, x.a)
#define ROLLCALL_FIELDS_2(a, b) ROLLCALL_FIELDS_1(a), ROLLCALL_FIELDS_1(b)
#define ROLLCALL_FIELDS_3(a, b, c) ROLLCALL_FIELDS_1(a), ROLLCALL_FIELDS_2(b, c)
#define ROLLCALL_FIELDS_4(a, b, c, d) ROLLCALL_FIELDS_1(a), ROLLCALL_FIELDS_3(b, c, d)
#define ROLLCALL_FIELDS_5(a, b, c, d, e) ROLLCALL_FIELDS_1(a), ROLLCALL_FIELDS_4(b, c, d, e)

namespace caf::id_block {

/// Stands for all of rollcall's types in `CAF_MAIN`, and in CAF's other lists of blocks.
struct rollcall {
  static constexpr type_id_t begin = ROLLCALL_FIRST_TYPE_ID + 64;
  static constexpr type_id_t end = ROLLCALL_FIRST_TYPE_ID + 126;
};

} // namespace caf::id_block

namespace rollcall {

/// The function cannot be sent.
template <class Inspector>
auto inspect(Inspector& f, update_with_msg& x) {
  return compat::fields(f, "rollcall::update_with_msg", x, compat::field("who", x.who),
                        compat::field("topic", x.topic), compat::field("key", x.key));
}

/// 1.0.0 expects the field `code`.
template <class Inspector>
auto inspect(Inspector& f, track_many_reply& x) {
  auto code = errc::none;
  return compat::fields(f, "rollcall::track_many_reply", x, compat::field("count", x.count),
                        compat::field("code", code));
}

template <class Inspector>
auto inspect(Inspector& f, resolved_actor& x) {
  return compat::fields(f, "rollcall::resolved_actor", x, compat::field("handle", x.handle),
                        compat::field("code", x.code));
}

template <class Inspector>
auto inspect(Inspector& f, story_entry& x) {
  auto what = static_cast<std::uint8_t>(x.what);
  auto reason = static_cast<std::uint8_t>(x.reason);
  auto cause = static_cast<std::uint8_t>(x.cause);
  auto loaded = [&] {
    x.what = static_cast<story_event>(what);
    x.reason = static_cast<leave_reason>(reason);
    x.cause = static_cast<story_cause>(cause);
  };
  using compat::field;
  return compat::fields_and_then(f, "rollcall::story_entry", x, loaded, field("wall_ms", x.wall_ms),
                                 field("steady_ms", x.steady_ms), field("what", what),
                                 field("reason", reason), field("cause", cause), field("who", x.who),
                                 field("ref", x.ref), field("from", x.from),
                                 field("heard_ms", x.heard_ms), field("link_lost", x.link_lost));
}

namespace detail {

/// Returns the content of a message as it is written: a marker in place of one that cannot be.
template <class Inspector>
caf::message writable_content(Inspector& f, const caf::message& content) {
  if (!compat::fails_to_write(f, content)) return content;
  return caf::make_message(make_error(errc::cannot_travel));
}

/// Inspects the topic and the content of a message, and then its other fields.
template <class Inspector, class Message, class... Fields>
auto content_fields(Inspector& f, const char* name, Message& x, Fields... others) {
  auto content = detail::writable_content(f, x.content);
  auto loaded = [&] { x.content = std::move(content); };
  return compat::fields_and_then(f, name, x, loaded, compat::field("topic", x.topic),
                                 compat::field("content", content), others...);
}

/// Returns true if a part of the message was left out on its way from another process.
template <class Message>
bool is_incomplete([[maybe_unused]] const Message& x) {
  if constexpr (std::is_same_v<Message, update_with_msg>)
    return !x.next;
  else if constexpr (requires { x.content; })
    return x.content.template match_elements<caf::error>()
           && code_of(x.content.template get_as<caf::error>(0)) == errc::cannot_travel;
  else
    return false;
}

/// One entry of an ask_all_reply.
struct key_result {
  std::string key;
  caf::message content;
  caf::error error;
};

template <class Inspector>
auto inspect(Inspector& f, key_result& x) {
  return compat::fields(f, "rollcall::key_result", x, compat::field("key", x.key),
                        compat::field("content", x.content), compat::field("error", x.error));
}

std::vector<key_result> entries_of(const ask_all_reply&);
ask_all_reply reply_with(const std::vector<key_result>&);

/// Adds rollcall's types and its error category to a config of CAF 0.17.
void add_types(caf::actor_system_config&);

} // namespace detail

template <class Inspector>
auto inspect(Inspector& f, info_msg& x) {
  auto content = detail::writable_content(f, x.content);
  auto loaded = [&] { x.content = std::move(content); };
  return compat::fields_and_then(f, "rollcall::info_msg", x, loaded,
                                 compat::field("content", content));
}

template <class Inspector>
auto inspect(Inspector& f, dispatch_msg& x) {
  return detail::content_fields(f, "rollcall::dispatch_msg", x, compat::field("local", x.local));
}

template <class Inspector>
auto inspect(Inspector& f, dispatch_except_msg& x) {
  return detail::content_fields(f, "rollcall::dispatch_except_msg", x, compat::field("who", x.who));
}

template <class Inspector>
auto inspect(Inspector& f, dispatch_key_msg& x) {
  return detail::content_fields(f, "rollcall::dispatch_key_msg", x, compat::field("key", x.key));
}

template <class Inspector>
auto inspect(Inspector& f, ask_msg& x) {
  return detail::content_fields(f, "rollcall::ask_msg", x, compat::field("key", x.key),
                                compat::field("timeout_ms", x.timeout_ms));
}

template <class Inspector>
auto inspect(Inspector& f, ask_any_msg& x) {
  return detail::content_fields(f, "rollcall::ask_any_msg", x,
                                compat::field("timeout_ms", x.timeout_ms));
}

template <class Inspector>
auto inspect(Inspector& f, ask_all_msg& x) {
  return detail::content_fields(f, "rollcall::ask_all_msg", x,
                                compat::field("timeout_ms", x.timeout_ms));
}

template <class Inspector>
auto inspect(Inspector& f, ask_all_reply& x) {
  auto entries = detail::entries_of(x);
  auto loaded = [&] { x = detail::reply_with(entries); };
  return compat::fields_and_then(f, "rollcall::ask_all_reply", x, loaded,
                                 compat::field("replies", entries));
}

template <class Inspector>
auto inspect(Inspector& f, subscribe_msg& x) {
  auto what = static_cast<std::uint8_t>(x.what);
  auto loaded = [&] { x.what = static_cast<selection>(what); };
  return compat::fields_and_then(f, "rollcall::subscribe_msg", x, loaded, compat::field("who", x.who),
                                 compat::field("what", what), compat::field("text", x.text),
                                 compat::field("id", x.id),
                                 compat::field("first_and_last", x.first_and_last));
}

template <class Inspector>
auto inspect(Inspector& f, diff_msg& x) {
  diff received;
  // An inspector that saves only reads the shared diff.
  auto& changes = compat::is_saving<Inspector> && x.changes ? const_cast<diff&>(*x.changes) : received;
  auto loaded = [&] { x.changes = std::make_shared<const diff>(std::move(received)); };
  return compat::fields_and_then(f, "rollcall::diff_msg", x, loaded, compat::field("id", x.id),
                                 compat::field("shard", x.shard), compat::field("changes", changes));
}

template <class Inspector>
auto inspect(Inspector& f, event_msg& x) {
  auto& event = x.event;
  auto kind = static_cast<std::uint8_t>(event.kind);
  auto loaded = [&] { event.kind = static_cast<tracker_event_kind>(kind); };
  using compat::field;
  return compat::fields_and_then(f, "rollcall::event_msg", x, loaded, field("kind", kind),
                                 field("tracker", event.tracker), field("shard", event.shard),
                                 field("replica", event.replica), field("code", event.code),
                                 field("text", event.text));
}

template <class Inspector>
auto inspect(Inspector& f, node_event_msg& x) {
  auto& event = x.event;
  auto kind = static_cast<std::uint8_t>(event.kind);
  auto loaded = [&] { event.kind = static_cast<cluster_event_kind>(kind); };
  using compat::field;
  return compat::fields_and_then(f, "rollcall::node_event_msg", x, loaded, field("kind", kind),
                                 field("node", event.node), field("address", event.address),
                                 field("code", event.code), field("text", event.text),
                                 field("version", event.version));
}

#if !ROLLCALL_CAF_0
namespace detail {

/// CAF prints this without the quotes of a string.
struct plain_text {
  std::string text;

  friend std::string to_string(const plain_text& x) { return x.text; }
};

} // namespace detail

/// Lets CAF's `println` print these values.
template <detail::one_of<leave_reason, peer_state, story_event, story_cause> Enum>
bool inspect(caf::detail::stringification_inspector& f, Enum& x) {
  return f.builtin_inspect(detail::plain_text{std::string{to_string(x)}});
}
inline bool inspect(caf::detail::stringification_inspector& f, presence_list& all) {
  std::string text;
  for (const auto one : all) text += (text.empty() ? "" : ", ") + to_string(one);
  return f.builtin_inspect(detail::plain_text{'[' + text + ']'});
}
#endif

void init_types(); // config.hpp

} // namespace rollcall

// `CAF_MAIN(caf::id_block::rollcall)` must register all of rollcall's types, and some of them are
// only known inside the library.
#if ROLLCALL_CAF_0
template <>
inline caf::actor_system_config&
caf::actor_system_config::add_message_types<caf::id_block::rollcall>() {
  ::rollcall::detail::add_types(*this);
  return *this;
}
#else
template <>
inline void caf::init_global_meta_objects<caf::id_block::rollcall>() {
  ::rollcall::init_types();
}
#endif
