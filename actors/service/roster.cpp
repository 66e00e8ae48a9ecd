#include "rollcall/roster.hpp"

#include "actors/callbacks/callbacks.hpp"
#include "actors/callbacks/notices.hpp"
#include "actors/messages/access.hpp"
#include "actors/messages/call.hpp"
#include "actors/messages/start_check.hpp"
#include "actors/service/roster_subscribers.hpp"
#include "actors/service/roster_table.hpp"
#include "actors/service/unfetched_changes.hpp"
#include "cluster/runtime/own_threads.hpp"
#include "cluster/runtime/user_code.hpp"
#include "host/host.hpp"

#include <algorithm>
#include <array>
#include <mutex>
#include <utility>

namespace rollcall {

namespace {

using actors::roster_changes;

/// A database that is down gets few calls, and one that is back is soon noticed.
constexpr millis refetch_pause{500};

/// Lets a timer find the queue of a roster's callbacks, and keeps nothing of the program alive.
struct feed_link {
  std::mutex mutex;
  std::optional<subscription> feed; ///< The first callback may run before it is set.
};

/// Calls the function after that pause, as one of the callbacks of the feed.
void refetch_later(const shard_actor& supervisor, const std::shared_ptr<feed_link>& link,
                   const std::function<void()>& refetch) {
  if (!supervisor) return;
  const auto push = [address = supervisor.address(), link, refetch] {
    const std::lock_guard guard{link->mutex};
    if (!link->feed) return refetch_later(caf::actor_cast<shard_actor>(address), link, refetch);
    if (const auto gate = actors::access::gate_of(*link->feed))
      std::static_pointer_cast<actors::callback_queue>(gate)->push(refetch);
  };
  cluster::send_after(refetch_pause, caf::actor_cast<caf::actor>(supervisor),
                      caf::make_message(actors::call_msg{push}));
}

bool selected(const selector& what, std::string_view topic) {
  switch (what.what) {
  case selection::topic:
    return topic == what.text;
  case selection::prefix:
    return topic.substr(0, what.text.size()) == what.text;
  case selection::all:
    break;
  }
  return true;
}

} // namespace

roster_handler::~roster_handler() = default;
void roster_handler::init() {}
roster_entries roster_handler::fetch(const std::string&, roster_entries entries) { return entries; }
void roster_handler::handle_metas(const std::string&, const roster_diff&, const roster_metas&) {}

namespace {

template <class Presences>
roster_entries group_all(const Presences& all) {
  roster_entries out;
  for (const presence& p : all) out[p.key].metas.push_back(actors::roster_meta_of(p));
  return out;
}

} // namespace

roster_entries group(const std::vector<presence>& all) {
  auto out = group_all(all);
  for (auto& [key, entry] : out) std::ranges::sort(entry.metas, {}, &roster_meta::ref);
  return out;
}

roster_entries group(const presence_list& all) {
  roster_entries out;
  for (const auto p : all) out[std::string(p.key())].metas.push_back(actors::roster_meta_of(p.to_presence()));
  return out;
}

struct roster::impl {
  explicit impl(rollcall::tracker t) : tracker(std::move(t)) {}

  rollcall::tracker tracker;
  std::shared_ptr<roster_handler> handler; // never null
  selector topics;
  std::shared_ptr<actors::roster_subscribers> subscribers =
      std::make_shared<actors::roster_subscribers>();
  subscription feed; // set before `start` returns, and not used by the callbacks
  hosting::reported_view reported{tracker}; // only the reporter changes it

  /// Reads the tracker, which may be ahead of the diffs. Without a key, it reads the whole topic.
  roster_entries read(const std::string& topic, const std::optional<std::string>& key) {
    actors::await_complete_list(tracker, topic);
    const auto lists = actors::access::for_own_reads(tracker);
    if (!subscribers->has_topic(topic))
      return fetch(topic, group(key ? lists.get_by_key(topic, *key) : lists.list(topic)));
    const auto [all, is_recorded] =
        hosting::reported_view::list(lists, std::array{&reported}, topic, key);
    if (!is_recorded)
      actors::notify({notice_level::warning, "slow_subscriber", errc::limit_reached,
                      tracker.node_name(), tracker.name(),
                      "a roster is so far behind that its diffs may not fit its lists: make its "
                      "handler and its subscribers faster"});
    return fetch(topic, group(all));
  }

  bool call_or_log(const char* who, const std::function<void()>& callback) const {
    return actors::call_or_log(tracker.node_name(), tracker.name(), who, callback);
  }

  roster_entries fetch(const std::string& topic, roster_entries entries) const {
    return entries.empty() ? roster_entries{} : handler->fetch(topic, std::move(entries));
  }

  class reporter;
};

/// Receives the state and the diffs. The callbacks of the feed own it, so the subscribers end with
/// the feed, whether the roster or its tracker was stopped.
class roster::impl::reporter {
public:
  reporter(std::shared_ptr<impl> x, std::shared_ptr<feed_link> link)
      : roster_(std::move(x)), link_(std::move(link)) {}
  ~reporter() {
    roster_->subscribers->cancel_all();
    roster_->reported.clear();
  }
  reporter(const reporter&) = delete;
  reporter& operator=(const reporter&) = delete;

  /// The state of one shard replaces what was reported of it.
  void report_state(std::uint32_t shard, const std::vector<presence>& all) {
    const auto& source = roster_->tracker;
    const auto covers = [&](const std::string& topic) { return source.shard_of(topic) == shard; };
    unfetched_.erase_topics(covers); // The differences below include them.
    auto net = roster_->reported.diff_to(shard, all);
    std::map<std::string, roster_changes> changes;
    for (auto& one : roster_->reported.undone(shard, net)) {
      auto& to = changes[one.topic];
      to.net.topic = one.topic;
      to.undone = std::move(one);
    }
    for (auto& one : net) std::swap(changes[one.topic].net, one);
    for (const auto& [topic, one] : changes) report_or_hold(one.net, one.undone);
  }

  void report(const diff& changes) {
    for (const auto& one : changes)
      unfetched_.empty() ? report_or_hold(one) : report_or_hold(without_unfetched_keys(one));
  }

private:
  static bool stopped() { return actors::callback_gate::current_call_is_cancelled(); }
  static bool is_empty(const topic_diff& x) { return x.joins.empty() && x.leaves.empty(); }

  topic_diff without_unfetched_keys(const topic_diff& x) {
    const auto listed = roster_->reported.listed_early(x);
    return unfetched_.pass(x, [&listed](const ref& id) { return listed.contains(id); });
  }

  void report_or_hold(const topic_diff& x, const topic_diff& undone = {}) {
    if (report(x, undone)) return;
    unfetched_.add({x, undone});
    await_refetch();
  }

  void await_refetch() {
    if (unfetched_.empty() || std::exchange(awaits_refetch_, true)) return;
    // The queue runs no function after it has destroyed this object.
    refetch_later(roster_->tracker.as_actor(), link_, [this] {
      awaits_refetch_ = false;
      for (bool continues = true; continues && !unfetched_.empty() && !stopped();) {
        const auto [net, undone] = unfetched_.begin_attempt();
        continues = unfetched_.end_attempt(report(net, undone));
      }
      await_refetch();
    });
  }

  roster_diff fetch(const topic_diff& x) const {
    roster_diff changes{x.topic, group_all(x.joins), group_all(x.leaves)};
    for (auto* entries : {&changes.joins, &changes.leaves})
      if (!stopped()) *entries = roster_->fetch(x.topic, std::move(*entries));
    return changes;
  }

  /// Adds both halves of each change that was undone. A diff's leaves precede its joins, so a visit
  /// needs two diffs, and an absence needs one.
  std::vector<roster_diff> fetch(topic_diff x, const topic_diff& undone) const {
    std::vector<roster_diff> result;
    if (!undone.joins.empty()) result.push_back(fetch({x.topic, undone.joins, {}}));
    const auto add = [](auto& to, const auto& more) {
      for (const presence& one : more) to.push_back({one});
      std::ranges::sort(to, {}, &presence::ref);
    };
    add(x.leaves, undone.joins);
    add(x.leaves, undone.leaves);
    add(x.joins, undone.leaves);
    result.push_back(fetch(x));
    return result;
  }

  void tell_subscribers(const roster_diff& changes) const {
    for (const auto& to : roster_->subscribers->of_topic(changes.topic)) {
      if (stopped()) return;
      (void)to.gate->call([&] {
        roster_->call_or_log("a subscriber of a roster", [&] { (*to.callback)(changes); });
      });
    }
  }

  /// Returns false if `fetch` has thrown. Nothing is reported then.
  /// Only the subscribers get the changes in `undone`, since the handler has the whole topic.
  bool report(const topic_diff& x, const topic_diff& undone) {
    roster_diff changes;
    std::vector<roster_diff> with_undone;
    const auto fetch_all = [&] {
      if (!is_empty(undone)) with_undone = fetch(x, undone);
      changes = fetch(x);
    };
    if (!roster_->call_or_log("fetch of a roster", fetch_all)) return false;
    roster_->reported.apply(x, undone);
    for (const auto& one : with_undone) tell_subscribers(one);
    if (is_empty(x)) return true;
    if (is_empty(undone)) tell_subscribers(changes);
    const auto& now = roster_->reported.presences_of(x.topic);
    const auto handle = [&] { roster_->handler->handle_metas(x.topic, changes, now); };
    if (!stopped()) roster_->call_or_log("handle_metas of a roster", handle);
    return true;
  }

  std::shared_ptr<impl> roster_;
  std::shared_ptr<feed_link> link_;
  actors::unfetched_changes unfetched_;
  bool awaits_refetch_ = false;
};

expected<roster> roster::start(rollcall::tracker t, std::shared_ptr<roster_handler> handler,
                               selector topics) {
  roster result;
  result.impl_ = std::make_shared<impl>(std::move(t));
  auto& x = *result.impl_;
  x.handler = handler ? std::move(handler) : std::make_shared<roster_handler>();
  x.topics = topics;
  if (const auto thrown = call_user_code([&] { x.handler->init(); }))
    return make_error(errc::init_failed, *thrown);
  const auto link = std::make_shared<feed_link>();
  const auto to = std::make_shared<impl::reporter>(result.impl_, link);
  topics.first_and_last = false;
  auto feed = x.tracker.subscribe(
      std::move(topics),
      {.state = [to](std::uint32_t shard, const auto& all) { to->report_state(shard, all); },
       .diff = [to](std::uint32_t, const diff& changes) { to->report(changes); }});
  {
    const std::lock_guard guard{link->mutex};
    link->feed = feed ? *feed : subscription{};
  }
  if (!feed) return feed.error();
  x.feed = *feed;
  x.reported.attach(*feed);
  return result;
}

roster_entries roster::list(std::string_view topic) const {
  if (!impl_ || !selected(impl_->topics, topic)) return {};
  return impl_->read(std::string(topic), std::nullopt);
}

std::optional<roster_entry> roster::get_by_key(std::string_view topic, std::string_view key) const {
  if (!impl_ || !selected(impl_->topics, topic)) return std::nullopt;
  auto all = impl_->read(std::string(topic), std::string(key));
  const auto found = all.find(std::string(key));
  if (found == all.end()) return std::nullopt;
  return std::move(found->second);
}

std::uint64_t roster::subscribe(std::string topic, callback f) const {
  return impl_ ? impl_->subscribers->add(std::move(topic), std::move(f)) : 0;
}

void roster::unsubscribe(std::uint64_t id) const {
  if (const auto gate = impl_ ? impl_->subscribers->gate_of(id) : nullptr) gate->cancel();
}

void roster::stop() const {
  if (impl_) impl_->feed.cancel();
}

scoped_subscription::scoped_subscription(const roster& from, std::uint64_t id) {
  if (!from.impl_) return;
  value_.id_ = id;
  value_.gate_ = from.impl_->subscribers->gate_of(id);
}

const rollcall::tracker& roster::tracker() const noexcept {
  static const rollcall::tracker none;
  return impl_ ? impl_->tracker : none;
}

} // namespace rollcall
