// The tracker as a CAF actor, and the functions that start and find trackers. `supervisor` does the
// work of that actor.
#include "actors/callbacks/notices.hpp"
#include "actors/messages/access.hpp"
#include "actors/messages/repeatable_request.hpp"
#include "actors/messages/type_registration.hpp"
#include "actors/messages/unread_options.hpp"
#include "actors/node/node_keeper.hpp"
#include "actors/shard/handler_host.hpp"
#include "actors/state/tracker_registry.hpp"
#include "actors/tracker/reader.hpp"
#include "actors/tracker/router.hpp"
#include "actors/tracker/supervisor.hpp"
#include "base/down_period.hpp"
#include "cluster/runtime/caf_system.hpp"
#include "cluster/runtime/system_end.hpp"
#include "rollcall/spawn.hpp"

#include <chrono>
#include <fcntl.h>
#include <optional>
#include <unistd.h>
#include <utility>

namespace rollcall {

using namespace actors;

namespace {

/// The `init` of a handler may take a while. A start that takes longer than this is assumed to
/// hang, and the caller gets timed_out.
constexpr auto longest_start = std::chrono::minutes{2};

caf::error check_node(const caf::actor_system& system, const tracker_options& options,
                      const node_state& node) {
  if (auto failure = node.start.failure()) return failure;
  if (node.system != &system)
    return make_error(errc::other_system, "the node was started in another actor system");
  if (const auto why = node.refusal()) return make_error(why.code, why.message);
  if (options.limits.max_frame_bytes <= node.max_message_bytes / 2) return {};
  return make_error(errc::bad_option, "the node's max_message_bytes ("
                                          + std::to_string(node.max_message_bytes)
                                          + ") must be at least twice limits.max_frame_bytes ("
                                          + std::to_string(options.limits.max_frame_bytes)
                                          + "): raise max_message_bytes, or lower max_frame_bytes");
}

/// A node refuses trackers a moment before it publishes the failure of its start.
bool has_failed_to_start(const node_state& node) {
  return node.start.failure() || (!node.start.is_open() && node.refusal());
}

caf::error check_journal_file(const std::string& path) {
  if (path.empty()) return {};
  // This creates the file, which names users and topics.
  const int file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  if (file < 0)
    return make_error(
        errc::bad_option,
        "journal_file \"" + path
            + "\" cannot be written: choose a directory in which this process may create files");
  ::close(file);
  return {};
}

caf::error name_is_taken(const caf::actor_system& system, const std::string& name) {
  auto text = "\"" + name + "\" is already running in this actor system";
  if (compat::config_value<std::string>(system.config(), "rollcall.name") == name)
    text += ": the option rollcall.name gives that name to every result of read_tracker_options, "
            "so set the name of a second tracker after you have read its options";
  return make_error(errc::tracker_exists, text);
}

/// Checks the spec, and reserves the name.
expected<std::shared_ptr<tracker_state>> make_state(caf::actor_system& system,
                                                    const tracker_spec& spec,
                                                    const cluster_node& node,
                                                    const tracker_state::setup& how) {
  if (auto wrong = check_can_start(system)) return wrong;
  const auto& options = spec.options;
  const auto& single_shard = how.only_shard;
  if (const auto wrong = validate(options)) return make_error(wrong.code, wrong.message);
  if (single_shard && *single_shard >= options.pool_size)
    return make_error(errc::bad_option, "there is no shard " + std::to_string(*single_shard)
                                            + " in a pool of " + std::to_string(options.pool_size));
  const auto& host = access::state_of(node);
  if (host)
    if (auto wrong = check_node(system, options, *host)) return wrong;
  if (auto wrong = check_journal_file(options.journal_file)) return wrong;
  auto result = std::make_shared<tracker_state>(system, spec, node, how);
  warn_of_unread_options(system.config(), options, result->node_name());
  if (auto text = describe_capped_grace(options); !text.empty())
    notify({notice_level::warning, "warning", errc::bad_option, result->node_name(), options.name,
            std::move(text)});
  if (!host) {
    if (registry::add(result) != errc::none) return name_is_taken(system, options.name);
    return result;
  }
  // Under one lock, so that a node either waits for the tracker, or the tracker never has the name.
  const std::lock_guard guard{host->mutex};
  if (const auto& why = host->stopping) return make_error(why.code, why.message);
  if (registry::add(result) != errc::none) return name_is_taken(system, options.name);
  std::erase_if(host->trackers, [](const auto& other) { return other.expired(); });
  host->trackers.push_back(result);
  return result;
}

bool is_graceful_exit(caf::mailbox_element& element) {
  const auto& content = element.content();
  return content.match_elements<caf::exit_msg>()
         && !compat::is_caf_error(content.get_as<caf::exit_msg>(0).reason, caf::exit_reason::kill);
}

reader_actor spawn_reader(const std::shared_ptr<tracker_state>& home) {
  const compat::caller_thread caller;
  return caf::actor_cast<reader_actor>(home->system().spawn<reader>(home));
}

expected<std::shared_ptr<tracker_state>> spawn_and_wait(caf::actor_system& system,
                                                        const tracker_spec& spec,
                                                        const cluster_node& node,
                                                        const tracker_state::setup& how) {
  if (handler_scope::inside(&system)) return make_error(errc::would_deadlock);
  auto postponed_end = cluster::postpone_system_end(system);
  auto shards = make_state(system, spec, node, how);
  if (!shards) return shards;
  const compat::caller_thread caller;
  const auto actor = system.spawn<tracker_impl>(*shards);
  postponed_end = nullptr;
  const auto started = wait_for_gate(*(*shards)->start(), deadline_after(longest_start));
  if (started) return shards;
  if (code_of(started.error()) == errc::timed_out) // It exits when `init` returns.
    (*shards)->stop({stop_order::kind::start_failed, started.error()});
  return started.error();
}

} // namespace

// -- the actor ----------------------------------------------------------------------

tracker_impl::any_node::any_node() : node_(cluster_node{}) {}

tracker_impl::any_node::any_node(cluster_node node) : node_(std::move(node)) {}

tracker_impl::any_node::any_node(const node_actor& node) : any_node() {
  if (auto found = node_keeper::state_of(node))
    node_ = access::make_node(std::move(*found));
  else
    node_ = std::move(found.error());
}

tracker_impl::tracker_impl(caf::actor_config& cfg, const tracker_spec& spec, const any_node& node)
    : hosting_actor(cfg, true) {
  take_state(node.node_ ? make_state(home_system(), spec, *node.node_, {true, {}, spawn_reader})
                        : node.node_.error());
  const auto its_node = node.node_ ? *node.node_ : cluster_node{};
  start_->wait([host = std::weak_ptr{access::state_of(its_node)}, node_name = its_node.name(),
                tracker = spec.options.name](const caf::error& failure) {
    const auto failed_first = host.lock();
    if (!failed_first || !has_failed_to_start(*failed_first))
      report_failed_start(node_name, tracker, failure);
  });
}

tracker_impl::tracker_impl(caf::actor_config& cfg, tracker_options options, const any_node& node)
    : tracker_impl(cfg, tracker_spec{{}, std::move(options)}, node) {}

tracker_impl::tracker_impl(caf::actor_config& cfg, handler_factory handler, tracker_options options,
                           const any_node& node)
    : tracker_impl(cfg, tracker_spec{std::move(handler), std::move(options)}, node) {}

tracker_impl::tracker_impl(caf::actor_config& cfg, std::shared_ptr<actors::tracker_state> shards)
    : hosting_actor(cfg, false) {
  take_state(std::move(shards));
}

void tracker_impl::take_state(expected<std::shared_ptr<actors::tracker_state>> shards) {
  if (!shards) {
    start_ = std::make_shared<start_gate>();
    start_->finish(shards.error());
    return set_failure(std::move(shards.error()));
  }
  shards_ = *shards;
  start_ = (*shards)->start();
  set_work(std::make_unique<supervisor>(*this, std::move(*shards)));
}

tracker_impl::~tracker_impl() = default;

const char* tracker_impl::name() const { return "rollcall.tracker"; }

compat::enqueued tracker_impl::enqueue(caf::mailbox_element_ptr element, compat::executor* caller) {
  if (cluster::rejects_blocking_sender(*element)) return compat::enqueued(false);
  const auto route = find_route(*element);
  // As each other way to stop does, an exit message follows the requests that wait for the start.
  if (route == nullptr && !is_graceful_exit(*element))
    return put_in_mailbox(std::move(element), caller);
  const auto deliver = [this, route](caf::mailbox_element_ptr next, compat::executor* from) {
    const auto shards = shards_.lock();
    if (route == nullptr || !shards || getf(is_terminated_flag))
      return put_in_mailbox(std::move(next), from);
    if (shards->deterministic()) {
      ++shards->held_by_fixture;
      return put_in_mailbox(std::move(next), from);
    }
    if (const auto relay =
            reader::is_responsible_for(*next, node()) ? shards->reader() : reader_actor{})
      reader::take_from_tracker(relay, *shards, std::move(next));
    else
      route(shards, *this, std::move(next));
    return compat::enqueued(true);
  };
  if (start_->is_open()) return deliver(std::move(element), caller);
  start_->hold([this, route, deliver, alive = caf::strong_actor_ptr{ctrl()},
                held = std::move(element)](const caf::error& failure) mutable {
    cluster::library_turn::hold(held->sender);
    if (!failure || route == nullptr)
      deliver(std::move(held), nullptr);
    else if (held->mid.is_request())
      compat::reject(*held, temporary_refusal(held->mid, failure));
    else if (const auto shards = shards_.lock(); shards && !start_->failure())
      notify({notice_level::warning, "message_lost", code_of(failure), shards->node_name(),
              shards->name(), text_of(failure)});
  });
  return compat::enqueued(true);
}

supervisor& supervisor::of(caf::abstract_actor& actor) {
  return static_cast<supervisor&>(*dynamic_cast<tracker_impl&>(actor).work());
}

// -- starting and finding -----------------------------------------------------------

expected<tracker> start_tracker(caf::actor_system& system, const tracker_spec& spec,
                                const cluster_node& node) {
  const auto shards = spawn_and_wait(system, spec, node, {false, {}, spawn_reader});
  if (!shards) return shards.error();
  return access::make_tracker((*shards)->value());
}

expected<tracker> start_tracker(caf::actor_system& system, handler_factory handler,
                                tracker_options options, const cluster_node& node) {
  return start_tracker(system, tracker_spec{std::move(handler), std::move(options)}, node);
}

expected<tracker> actors::start_own_tracker(caf::actor_system& system, const tracker_spec& spec,
                                            const cluster_node& node) {
  const auto shards = spawn_and_wait(system, spec, node, {false, {}, spawn_reader, true});
  if (!shards) return shards.error();
  return access::make_tracker((*shards)->value());
}

expected<tracker> find_tracker(caf::actor_system& system, std::string_view name) {
  const auto shards = registry::find(system, name);
  if (!shards || shards->ended() != errc::none)
    return make_error(errc::no_such_tracker, "\"" + std::string{name} + "\"");
  return access::make_tracker(shards->value());
}

expected<tracker> find_tracker(const tracker_actor& handle) {
  const auto* actor =
      handle ? dynamic_cast<tracker_impl*>(caf::actor_cast<caf::abstract_actor*>(handle)) : nullptr;
  if (actor == nullptr)
    return make_error(errc::no_such_tracker, "the handle is not a tracker of this process");
  if (auto failure = actor->start_->failure()) return failure;
  const auto shards = actor->shards_.lock();
  if (!shards || shards->ended() != errc::none)
    return make_error(errc::no_such_tracker, "the tracker has stopped");
  return access::make_tracker(shards->value());
}

expected<shard_actor> spawn_shard(caf::actor_system& system, const tracker_spec& spec,
                                  std::size_t number, const cluster_node& node) {
  const auto shards = spawn_and_wait(system, spec, node, {false, number});
  if (!shards) return shards.error();
  const auto handle = (*shards)->shards().handle(number);
  if (!handle) return make_error(handle.error()); // Its handler has stopped it already.
  return shard_actor{*handle};
}

} // namespace rollcall
