// Two real nodes, a value whose `inspect` misbehaves on request, and a bystander on each node.
#pragma once

#include "rollcall/service.hpp"
#include "test/support/fixture.hpp"

#include <caf/actor_registry.hpp>

#include <atomic>
#include <optional>
#include <stdexcept>

namespace application_code {

/// The code of the application. It runs `action` if a test has armed it, and counts that.
class trap {
public:
  static void arm(std::function<bool()> action) {
    const std::lock_guard guard{mutex};
    armed = std::move(action);
    runs = 0;
  }
  /// Returns false if the code fails.
  static bool run() {
    std::unique_lock lock{mutex};
    const auto action = armed;
    lock.unlock();
    ++runs;
    return !action || action();
  }

  static inline std::atomic<int> runs{0};

private:
  static inline std::mutex mutex;
  static inline std::function<bool()> armed;
};

/// Runs the trap when it is serialized or printed, or when it is deserialized.
struct reading {
  static constexpr std::int32_t harmless = 0, bad_to_write = 1, bad_to_read = 2;
  std::int32_t kind = harmless;
};

template <class Inspector>
auto inspect(Inspector& f, reading& x) {
  const auto passes = [&x](std::int32_t kind) { return x.kind != kind || trap::run(); };
#if ROLLCALL_CAF_0
  if constexpr (std::is_void_v<decltype(f(x.kind))>) {
    passes(reading::bad_to_write);
    f(x.kind);
  } else {
    const auto verdict = [&](std::int32_t kind) {
      return passes(kind) ? caf::error{} : caf::error{caf::sec::invalid_argument};
    };
    return f(caf::meta::save_callback([&] { return verdict(reading::bad_to_write); }), x.kind,
             caf::meta::load_callback([&] { return verdict(reading::bad_to_read); }));
  }
#else
  if (!Inspector::is_loading && !passes(reading::bad_to_write)) return false;
  return f.object(x).fields(f.field("kind", x.kind))
         && (!Inspector::is_loading || passes(reading::bad_to_read));
#endif
}

/// Its content stays in this process.
struct parcel {
  std::shared_ptr<void> content;
};

template <class Inspector>
auto inspect(Inspector& f, parcel& x) {
  return rollcall::compat::fields(f, "parcel", x);
}

} // namespace application_code

CAF_BEGIN_TYPE_ID_BLOCK(readings, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(readings, (application_code::reading))
CAF_ADD_TYPE_ID(readings, (application_code::parcel))
CAF_END_TYPE_ID_BLOCK(readings)

namespace application_code {

using namespace fixture;
using namespace rollcall;

/// Calls the function when its last copy is destroyed.
inline std::shared_ptr<void> at_destruction(std::function<void()> f) {
  return {nullptr, [f = std::move(f)](void* /*none*/) { f(); }};
}

template <class Handle>
void wait_for_exit(const Handle& actor) {
  static_cast<void>(exit_reason_of(actor));
}

struct registered_types {
  registered_types() {
    init_types();
    compat::init_types<caf::id_block::readings>();
  }
};

struct scene_config : registered_types, config {
  scene_config() { compat::add_types<caf::id_block::readings>(*this); }
};

/// Echoes readings. A number is the kind of the reading to respond with. A 64-bit number is the
/// kind of the reading to exit with, and a string is the text to exit with. An unsigned number is
/// the size of the error to respond with.
inline caf::behavior echo(caf::event_based_actor* self) {
  return {
      [](const reading& /*any*/) { return reading{}; },
      [](const parcel& /*any*/) {},
      [](const parcel& /*any*/, const caf::actor& /*who*/) {},
      [](std::int32_t kind) { return reading{kind}; },
      [](std::uint32_t size) -> caf::result<reading> {
        return caf::make_error(caf::sec::runtime_error, std::string(size, 'x'));
      },
      [self](std::int64_t kind) {
        self->quit(
            caf::make_error(caf::sec::runtime_error, reading{static_cast<std::int32_t>(kind)}));
      },
      [self](const std::string& text) {
        self->quit(caf::make_error(caf::sec::runtime_error, text));
      },
  };
}

struct host {
  host(const std::string& name, const host* seed, const handler_factory& handler = {},
       remote_actors reachable = remote_actors::handed_out) {
    cluster_options options{.node_name = name};
    options.reachable = reachable;
    if (seed != nullptr) options.seeds = {seed->node.listen()};
    options.timeouts.silence = patience;
    node = *find_node(system.spawn<node_impl>(options));
    lobby = find_tracker(system.spawn<tracker_impl>(handler, patient(2), node))
                ->with_timeout(millis{patience});
    REQUIRE(wait_until_ready(lobby, node, patience));
  }
  ~host() {
    for (const auto& actor : actors) caf::anon_send_exit(actor, caf::exit_reason::kill);
  }
  host(const host&) = delete;
  host& operator=(const host&) = delete;

  caf::actor keep(caf::actor actor) { return actors.emplace_back(std::move(actor)); }
  /// Returns a handle of the actor that has this key, which may be on another node.
  caf::actor resolve(const std::string& topic, const std::string& key) {
    REQUIRE(eventually([&] { return !lobby.get_by_key(topic, key).empty(); }));
    const auto handle = lobby.resolve(lobby.get_by_key(topic, key).to_vector().at(0).who);
    REQUIRE(handle);
    return caf::actor_cast<caf::actor>(*handle);
  }

  scene_config settings;
  caf::actor_system system{settings};
  cluster_node node;
  tracker lobby;
  std::vector<caf::actor> actors;
};

/// Records the notices as lines.
struct logged_lines : notes {
  logged_lines() {
    send_notices_to([this](const notice& one) { add(to_string(one)); });
  }
  ~logged_lines() { send_notices_to(nullptr); }
  logged_lines(const logged_lines&) = delete;
  logged_lines& operator=(const logged_lines&) = delete;

  bool has(std::string_view part, std::string_view other = {}) const {
    return std::ranges::any_of(get(), [&](const std::string& line) {
      return line.contains(part) && line.contains(other);
    });
  }
};

/// Ann on node a and Ben on node b take no part in a test. They share the topic "room", and so the
/// shard and the link, with the target on b.
struct scene {
  explicit scene(const handler_factory& of_a = {}) : a("a", nullptr, of_a), b("b", &a) {
    ann = a.keep(a.system.spawn(echo));
    const auto ben = b.keep(b.system.spawn([this]() -> caf::behavior {
      return {[](const reading& /*any*/) { return reading{}; }, [](const parcel& /*any*/) {},
              [this](double /*chat*/) { ++heard; }};
    }));
    REQUIRE(a.lobby.track(ann, "room", "ann"));
    REQUIRE(b.lobby.track(ben, "room", "ben"));
    REQUIRE(b.lobby.track(b.keep(b.system.spawn(echo)), "room", "target"));
    target = a.keep(a.resolve("room", "target"));
    remote_ben = a.resolve("room", "ben");
    REQUIRE(eventually([&] { return b.lobby.count("room") == 3; }));
    remote_ben->attach_functor([log = harm] { log->add("the handle of Ben has died"); });
    for (const auto* const one : {&a, &b}) watch(*one);
  }
  ~scene() { trap::arm(nullptr); }
  scene(const scene&) = delete;
  scene& operator=(const scene&) = delete;

  /// Checks the bystanders' messages, requests and presences.
  void judge() {
    const auto before = heard.load();
    CHECK(a.lobby.dispatch_key("room", "ben", caf::make_message(1.0)));
    compat::anon_send(remote_ben, 1.0);
    CHECK(eventually([&] { return heard == before + 2; }));
    CHECK(ask<reading>(a.system, remote_ben, reading{}));
    CHECK(b.lobby.ask<reading>("room", "ann", caf::make_message(reading{})));
    CHECK(a.lobby.update(ann, "room", "ann", {{"status", "unharmed"}}));
    CHECK(a.lobby.sync());
    CHECK(b.lobby.get_by_key("room", "ann").size() == 1);
    CHECK(a.lobby.get_by_key("room", "ben").size() == 1);
    CHECK(a.lobby.stats()->restarts + b.lobby.stats()->restarts == expected_restarts);
    CHECK(harm->get() == std::vector<std::string>{});
  }

  std::atomic<int> heard{0};
  std::uint64_t expected_restarts = 0;
  std::shared_ptr<notes> harm = std::make_shared<notes>();
  logged_lines log;
  host a, b;
  caf::actor ann, target, remote_ben;

private:
  void watch(const host& one) const {
    const auto note_leaves = [log = harm](std::uint32_t /*shard*/, const diff& changes) {
      for (const auto& topic : changes)
        for (const auto& gone : topic.leaves)
          if (gone.last && (gone.key == "ann" || gone.key == "ben")) log->add(gone.key + " left");
    };
    REQUIRE(one.lobby.subscribe({selection::topic, "room", true}, {.diff = note_leaves}));
  }
};

} // namespace application_code
