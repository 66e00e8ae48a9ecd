// What an actor system has around its actors, on CAF 0.17 and 1.x: config, log, threads, and the
// bytes of messages.
#pragma once

#include "cluster/runtime/caf_actors.hpp"

#include <cstddef>
#include <cstring>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <type_traits>
#include <utility>
#include <vector>

namespace rollcall::compat {

// -- config ------------------------------------------------------------------------
/// Returns the key "middleman.heartbeat-interval" as this series of CAF spells it.
inline std::string config_key(std::string_view key) {
#if ROLLCALL_CAF_0
  return std::string{key};
#else
  return "caf." + std::string{key};
#endif
}

/// Returns the value if the config has one of that type.
template <class T>
std::optional<T> config_value(const caf::actor_system_config& cfg, const std::string& key) {
#if ROLLCALL_CAF_0
  if (auto x = caf::get_if<T>(&cfg, key)) return *x;
#else
  // CAF 1.x converts a number to a text, and a text that is not a list to some list.
  if constexpr (std::is_same_v<T, std::string>)
    if (const auto* x = caf::get_if(&cfg.content, key); x && !caf::get_if<std::string>(x))
      return std::nullopt;
  if constexpr (std::is_same_v<T, std::vector<std::string>>)
    if (const auto* x = caf::get_if(&cfg.content, key); x && caf::get_if<std::string>(x))
      return std::nullopt;
  if (auto x = caf::get_as<T>(cfg, key)) return *x;
#endif
  return std::nullopt;
}

/// Returns true if the config has a value of any type.
inline bool config_has(const caf::actor_system_config& cfg, const std::string& key) {
  return caf::get_if(&cfg.content, key) != nullptr;
}

template <class T>
void set_config(caf::actor_system_config& cfg, const std::string& key, T value) {
  cfg.set(key, std::move(value));
}

/// Chooses workers that wake at once, and poll little. The command line and the config file
/// override it.
void prefer_quick_workers(caf::actor_system_config&);

#if !ROLLCALL_CAF_0
/// The same as CAF's own function, but a text that is not a list remains a text, so that the
/// reader of the value can refuse it: CAF 1.x makes ["127", …] of 127.0.0.1:4001, and silently
/// drops a value for which an error is returned.
inline caf::error sync_list(void*, caf::config_value& x) {
  if (const auto* text = caf::get_if<std::string>(&x))
    if (const auto at = text->find_first_not_of(' '); at == text->npos || (*text)[at] != '[')
      return {};
  auto list = caf::get_as<std::vector<std::string>>(x);
  return list ? x.assign(*list) : caf::error{};
}

/// The same for a value of another type. A text stays one (CAF 1.x makes "4001" of 4001), and
/// what cannot be converted remains as it is, so that the reader of the value refuses it.
template <class T>
caf::error sync_value(void*, caf::config_value& x) {
  if constexpr (!std::is_same_v<T, std::string>)
    if (auto converted = caf::get_as<T>(x)) return x.assign(*converted);
  return {};
}
#endif

/// Declares an option for the command line and the help. If an option is declared with a
/// type, CAF 0.17 silently drops a value of another type from a section of a file. So
/// there it is declared with any type, and the reader of the value checks the type.
template <class T>
void declare_option(caf::config_option_set& to, const char* category, const char* name,
                    const char* text) {
#if ROLLCALL_CAF_0
  static const auto any_kind = [] {
    auto x = *caf::detail::option_meta_state_instance<T>();
    x.check = [](const caf::config_value&) -> caf::error { return caf::none; };
    x.store = [](void*, const caf::config_value&) {};
    return x;
  }();
  // Not by its conversion of a const char*: clang does not find it.
  const auto view = [](const char* x) { return caf::string_view{x, std::strlen(x)}; };
  to.add(caf::config_option{view(category), view(name), view(text), &any_kind});
#else
  static const auto lenient = [] {
    auto x = *caf::detail::option_meta_state_instance<T>();
    if constexpr (std::is_same_v<T, std::vector<std::string>>)
      x.sync = sync_list;
    else
      x.sync = sync_value<T>;
    return x;
  }();
  to.add(caf::config_option{category, name, text, &lenient});
#endif
}

/// Returns the names in that section of the config; nothing if the key is not a section.
inline std::optional<std::vector<std::string>> config_names(const caf::actor_system_config& cfg,
                                                            const std::string& key) {
  std::vector<std::string> result;
  const auto* section = caf::get_if(&cfg.content, key);
  if (section == nullptr) return result;
  const auto* names = caf::get_if<caf::config_value::dictionary>(section);
  if (names == nullptr) return std::nullopt;
  for (const auto& x : *names) result.push_back(x.first);
  return result;
}

// -- CAF's log ---------------------------------------------------------------------
/// `level`: one of CAF_LOG_LEVEL_*. Called inside an actor, it writes to the log of the
/// actor's system.
inline void log_to_caf([[maybe_unused]] unsigned level, [[maybe_unused]] const std::string& text) {
#if ROLLCALL_CAF_0
  CAF_LOG_IMPL("rollcall", static_cast<int>(level), text);
#else
  caf::logger::log(level, "rollcall", "{}", text);
#endif
}

/// The thread of an application that calls a function of rollcall.
///
///     const compat::caller_thread mine;    // before `system.spawn`, or a scoped_actor
///
/// On CAF 0.17 a thread that spawns an actor holds the log of that actor system until the thread
/// ends, and the destructor of the system waits for this. So our functions give the log back: a
/// thread that reads input, or one of a pool, may call them and live longer than the system.
class caller_thread {
public:
#if ROLLCALL_CAF_0
  caller_thread() noexcept : before_(caf::logger::current_logger()) {}
  ~caller_thread() {
    if (caf::logger::current_logger() != before_) caf::logger::set_current_actor_system(nullptr);
  }
#else
  // NOLINTNEXTLINE(modernize-use-equals-default): else it would be an unused variable
  caller_thread() noexcept {}
#endif
  caller_thread(const caller_thread&) = delete;
  caller_thread& operator=(const caller_thread&) = delete;

#if ROLLCALL_CAF_0
private:
  const caf::logger* before_; // of an actor, or of the thread that has made a system
#endif
};

/// Lends the system's log to a thread that has none. `caf::make_actor` needs one if CAF was built
/// with the log level DEBUG or TRACE. Unlike `spawn`, it does not set the log itself.
class borrowed_log {
public:
  explicit borrowed_log(caf::actor_system& system) {
    if (is_borrowed_) CAF_SET_LOGGER_SYS(&system);
  }
  ~borrowed_log() {
    if (is_borrowed_) CAF_SET_LOGGER_SYS(static_cast<caf::actor_system*>(nullptr));
  }
  borrowed_log(const borrowed_log&) = delete;
  borrowed_log& operator=(const borrowed_log&) = delete;

private:
  const bool is_borrowed_ = caf::logger::current_logger() == nullptr;
};

// -- executors -------------------------------------------------------------------
/// An executor of our own. CAF calls `execute`, from any thread, for an actor that has
/// messages; the callee then owns a reference to it.
class own_executor : public executor {
public:
  virtual void execute(caf::resumable*) = 0;
#if ROLLCALL_CAF_0
  void exec_later(caf::resumable* x) final { execute(x); }
#else
  void schedule(caf::resumable* x) final { execute(x); }
  void delay(caf::resumable* x) final { execute(x); }
  void start() final {}
  void stop() final {}
#endif
};

/// Returns true inside an actor that occupies a worker of the application's scheduler.
bool is_scheduled_actor();

/// Lets the application's scheduler execute the actor.
inline void execute_elsewhere(caf::actor_system& system, caf::resumable* x) {
#if ROLLCALL_CAF_0
  system.scheduler().enqueue(x);
#else
  system.scheduler().schedule(x);
#endif
}

/// Executes actors in the present thread. Those to which they send messages are executed by
/// the application's scheduler, unless they have an executor of their own.
class present_thread {
public:
#if ROLLCALL_CAF_0
  explicit present_thread(caf::actor_system& system) : others_(&system) {}
#else
  explicit present_thread(caf::actor_system& system) : others_(system.scheduler()) {}
#endif

  /// Handles up to `most` messages. Returns false if more are left: then the caller must
  /// call it again. Else it has released the reference.
  bool run(caf::resumable* x, std::size_t most) {
    if (x->resume(&others_, most) == caf::resumable::resume_later) return false;
    intrusive_ptr_release(x);
    return true;
  }

private:
#if ROLLCALL_CAF_0
  caf::scoped_execution_unit others_;
#else
  caf::scheduler& others_;
#endif
};

/// Spawns a hidden actor with a thread of its own, derived from caf::blocking_actor. Returns false
/// if the process can start no thread.
template <class Actor, class... Args>
bool spawn_thread(caf::actor_system& system, Args&&... args) {
  try {
    system.spawn<Actor, caf::detached + caf::hidden>(std::forward<Args>(args)...);
    return true;
  } catch (const std::system_error&) {
#if ROLLCALL_CAF_0
    system.dec_detached_threads(); // CAF has counted it, and would wait for it at the end
#endif
    return false;
  }
}

// -- test fixtures ---------------------------------------------------------------------
/// Returns true if a test fixture of CAF decides when the actors of that system run.
bool is_deterministic(caf::actor_system&);

/// Calls `f` when that fixture shuts its actor system down.
void at_fixture_teardown(caf::actor_system&, std::function<void()> f);

/// The deterministic fixture of CAF 1.x keeps the messages of all actors in one queue. An actor
/// that is made with the returned config has a mailbox of its own there, too.
inline caf::actor_config& with_default_mailbox(caf::actor_config& cfg) {
#if !ROLLCALL_CAF_0
  cfg.mbox_factory = nullptr;
#endif
  return cfg;
}

// -- CAF's registry ----------------------------------------------------------------------
/// Registers the actor, unless another one has that name. CAF 0.17 takes only names that fit an
/// atom. Returns false if the actor was not registered.
bool register_name(caf::actor_system&, const std::string& name, const caf::strong_actor_ptr&);
/// Returns CAF's config server and spawn server. They may be null once the system is ending.
std::vector<caf::strong_actor_ptr> system_servers(caf::actor_system&);
/// Removes the name if that actor has it.
void unregister_name(caf::actor_system&, const std::string& name, const caf::strong_actor_ptr&);

// -- the bytes of a message ----------------------------------------------------------
/// Returns the bytes that CAF writes for these values, in this order.
template <class... Ts>
std::string bytes_of(caf::actor_system& system, Ts... xs) {
#if ROLLCALL_CAF_0
  std::vector<char> to;
  caf::binary_serializer sink{system, to};
  static_cast<void>(sink(xs...));
  return {to.begin(), to.end()};
#else
  caf::byte_buffer to;
  caf::binary_serializer sink{system, to};
  static_cast<void>((sink.apply(xs) && ...));
  return {reinterpret_cast<const char*>(to.data()), to.size()};
#endif
}

/// CAF's own function for bytes copies them one by one, unless CAF is fully optimized.
inline void append_bytes(caf::binary_serializer& sink, std::string_view bytes) {
  const auto start = sink.write_pos();
  if (sink.buf().size() < start + bytes.size()) sink.buf().resize(start + bytes.size());
  std::memcpy(sink.buf().data() + start, bytes.data(), bytes.size());
  sink.seek(start + bytes.size());
}

inline std::optional<std::string> save_message(caf::actor_system& system, const caf::message& x) {
  constexpr std::size_t usual_bytes = 256; // An empty buffer would grow several times.
#if ROLLCALL_CAF_0
  std::vector<char> bytes;
  bytes.reserve(usual_bytes);
  caf::binary_serializer sink{system, bytes};
  if (x.save(sink)) return std::nullopt;
  return std::string{bytes.begin(), bytes.end()};
#else
  caf::byte_buffer bytes;
  bytes.reserve(usual_bytes);
  caf::binary_serializer sink{system, bytes};
  if (!sink.apply(x)) return std::nullopt;
  return std::string{reinterpret_cast<const char*>(bytes.data()), bytes.size()};
#endif
}

inline std::optional<caf::message> load_message(caf::actor_system& system, std::string_view bytes) {
  caf::message x;
#if ROLLCALL_CAF_0
  caf::binary_deserializer source{system, bytes.data(), bytes.size()};
  if (x.load(source)) return std::nullopt;
#else
  caf::binary_deserializer source{
      system, caf::const_byte_span{reinterpret_cast<const std::byte*>(bytes.data()), bytes.size()}};
  if (!source.apply(x)) return std::nullopt;
#endif
  if (source.remaining() != 0) return std::nullopt;
  return x;
}

} // namespace rollcall::compat
