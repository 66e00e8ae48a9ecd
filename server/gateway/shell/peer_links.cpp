#include "gateway/shell/peer_links.hpp"

#include "gateway/peers/relay.hpp"
#include "gateway/shell/peer_inbox.hpp"
#include "host/host.hpp"

#include <algorithm>
#include <map>
#include <mutex>
#include <set>
#include <utility>

namespace rollcall::gateway {

namespace {

constexpr const char* meeting_topic = "gateways";
constexpr const char* starting_topic = "starting";
constexpr const char* bans_topic = "bans";

std::string inbox_topic(const std::string& gateway) { return "polls:" + gateway; }

/// Low limits for the users' presences must not reject those of the gateways.
limits with_room_for_gateways(limits x) {
  constexpr std::size_t enough = 128; // for each topic, key and meta in this file
  x.max_presences_per_topic = limits{}.max_presences_per_topic;
  x.max_meta_depth = limits{}.max_meta_depth;
  std::size_t largest = 1024; // A frame also has names, clocks and refs.
  for (auto* size : {&x.max_topic_bytes, &x.max_key_bytes, &x.max_meta_bytes}) {
    *size = std::max(*size, enough);
    largest += *size;
  }
  x.max_frame_bytes = std::max(x.max_frame_bytes, largest);
  return x;
}

/// The trackers of gateways in this process. One lock covers starting and stopping, so that a
/// tracker's name is free again before it is used for the next one.
class meeting_points {
public:
  static meeting_points& instance() {
    static auto* const all = new meeting_points; // never destroyed: gateways may stop at exit
    return *all;
  }

  expected<tracker> acquire(caf::actor_system& system, const tracker& beside,
                            const cluster_node& node) {
    auto options = beside.options();
    options.name += ".gateways";
    options.pool_size = 1;
    options.journal_file.clear();
    options.limits = with_room_for_gateways(options.limits);
    const std::lock_guard guard(mutex_);
    auto found = entries_.find({&system, options.name});
    if (found == entries_.end()) {
      // It holds no calls, so one peer that hangs does not delay the others' bans.
      auto started = hosting::start_own_tracker(system, options, node);
      if (!started) return started;
      found = entries_.emplace(entry_key{&system, options.name}, entry{*started}).first;
    }
    ++found->second.users;
    return found->second.gateways;
  }

  void release(caf::actor_system& system, const tracker& gateways) {
    const std::lock_guard guard(mutex_);
    const auto found = entries_.find({&system, gateways.name()});
    if (found == entries_.end() || --found->second.users != 0) return;
    static_cast<void>(gateways.graceful_permdown());
    entries_.erase(found);
  }

private:
  struct entry {
    tracker gateways;
    std::size_t users = 0;
  };
  using entry_key = std::pair<caf::actor_system*, std::string>;

  std::mutex mutex_;
  std::map<entry_key, entry> entries_;
};

/// Does not need a worker of the application, all of which may be waiting in `server::broadcast`
/// for an acknowledgement.
caf::actor spawn_peer_receiver(caf::actor_system& system, std::shared_ptr<peer_inbox> inbox) {
  const auto receive = [inbox = std::move(inbox)](const std::string& from, const std::string& what,
                                                  std::uint64_t id, const std::string& token,
                                                  const std::string& text) {
    // If the inbox is full, the sender repeats the message.
    inbox->put(text.size(), [m = peer_message{from, what, id, token, text}](engine& e) mutable {
      e.on_message(std::move(m));
    });
  };
  return hosting::spawn_receiver(system, "rollcall.gateway_peers", caf::behavior{receive});
}

} // namespace

peer_links::peer_links(caf::actor_system& system, tracker gateways, std::string name)
    : system_(system),
      gateways_(std::move(gateways)),
      name_(std::move(name)),
      max_bytes_(gateways_.options().limits.max_dispatch_bytes) {}

peer_links::~peer_links() { stop(); }

expected<std::unique_ptr<peer_links>> peer_links::start(caf::actor_system& system,
                                                        const tracker& beside,
                                                        const cluster_node& node, engine& e) {
  auto gateways = meeting_points::instance().acquire(system, beside, node);
  if (!gateways) return std::move(gateways.error());
  std::unique_ptr<peer_links> x(new peer_links(system, *gateways, e.name));
  const auto inbox = std::make_shared<peer_inbox>(e);
  x->receiver_ = spawn_peer_receiver(system, inbox);
  if (auto ref = gateways->track(x->receiver_, inbox_topic(e.name), "polls"); !ref)
    return std::move(ref.error());
  if (auto ref = gateways->track(x->receiver_, starting_topic, e.name); !ref)
    return std::move(ref.error());
  // Whoever meets this gateway must know at once that it has restored bans.
  if (!e.bans.empty())
    if (auto ref = gateways->track(x->receiver_, bans_topic, e.name); !ref)
      return std::move(ref.error());
  if (auto ref = gateways->track(x->receiver_, meeting_topic, e.name); !ref)
    return std::move(ref.error());
  const auto changed = [inbox](std::uint32_t, const auto&) {
    inbox->put(0, [](engine& to) { to.others->on_peers_changed(); });
  };
  auto members = gateways->subscribe(on_topic(meeting_topic), {changed, changed});
  if (!members) return std::move(members.error());
  x->members_ = std::move(*members);
  if (!node) return x;
  auto links = node.observe([inbox](const cluster_event& event) {
    if (event.kind == cluster_event_kind::peer_up)
      inbox->put(0, [name = event.node](engine& to) { to.on_link_restored(name); });
    if (event.kind == cluster_event_kind::peer_down)
      inbox->put(0, [name = event.node](engine& to) { to.on_link_lost(name); });
  });
  if (!links) return std::move(links.error());
  x->links_ = std::move(*links);
  return x;
}

void peer_links::stop() {
  if (std::exchange(stopped_, true)) return;
  members_.cancel();
  links_.cancel();
  if (receiver_) {
    // This waits until the shard has passed on our last messages. Once it stops, it refuses them.
    static_cast<void>(gateways_.untrack(receiver_));
    caf::anon_send_exit(receiver_, caf::exit_reason::user_shutdown);
  }
  receiver_ = nullptr;
  meeting_points::instance().release(system_, gateways_);
}

std::vector<peer_gateway> peer_links::all() const {
  std::set<ref> visible;
  for (const auto x : gateways_.list(meeting_topic)) visible.insert(x.ref());
  std::vector<peer_gateway> result;
  for (const auto x : gateways_.dirty_list(meeting_topic))
    if (x.key() != name_)
      result.push_back({std::string{x.key()}, x.replica().name, visible.contains(x.ref()),
                        x.replica().inc, gateways_.get_by_key(starting_topic, x.key()).empty(),
                        !gateways_.get_by_key(bans_topic, x.key()).empty()});
  return result;
}

std::optional<peer_gateway> peer_links::find(const std::string& name) const {
  const auto all = gateways_.list(inbox_topic(name));
  if (all.empty()) return std::nullopt;
  return peer_gateway{name, (*all.begin()).replica().name};
}

void peer_links::announce_open() {
  if (const auto shard = gateways_.shard_for(starting_topic))
    compat::anon_send(shard, untrack_msg{receiver_.address(), starting_topic, name_});
}

void peer_links::announce_bans(bool has_some) {
  const auto shard = gateways_.shard_for(bans_topic);
  if (!shard) return;
  if (has_some)
    compat::anon_send(shard, track_msg{receiver_.address(), bans_topic, name_});
  else
    compat::anon_send(shard, untrack_msg{receiver_.address(), bans_topic, name_});
}

void peer_links::send(const std::string& gateway, peer_message x) {
  auto topic = inbox_topic(gateway);
  const auto shard = gateways_.shard_for(topic);
  if (!shard) return;
  auto content = caf::make_message(std::move(x.from), std::move(x.what), x.id, std::move(x.token),
                                   std::move(x.text));
  compat::anon_send(shard, dispatch_msg{std::move(topic), std::move(content)});
}

} // namespace rollcall::gateway
