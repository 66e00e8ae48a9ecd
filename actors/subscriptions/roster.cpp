#include "rollcall/roster.hpp"

#include "actors/messages/access.hpp"
#include "actors/messages/start_check.hpp"
#include "actors/callbacks/callback_gate.hpp"
#include "actors/callbacks/notices.hpp"
#include "actors/state/tracker_state.hpp"
#include "actors/subscriptions/roster_reads.hpp"
#include "actors/subscriptions/roster_subscribers.hpp"
#include "actors/subscriptions/roster_table.hpp"
#include "cluster/runtime/user_code.hpp"

#include <mutex>
#include <utility>

namespace rollcall {

namespace {

using locked_topic = actors::roster_reads::locked_topic;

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

roster_entries group(const std::vector<presence>& all) { return group_all(all); }

roster_entries group(const presence_list& all) {
  roster_entries out;
  for (const auto p : all) out[std::string(p.key())].metas.push_back(actors::roster_meta_of(p.to_presence()));
  return out;
}

struct roster::impl {
  rollcall::tracker tracker;
  std::shared_ptr<roster_handler> handler; // never null
  selector topics;
  std::shared_ptr<actors::roster_subscribers> subscribers =
      std::make_shared<actors::roster_subscribers>();
  subscription feed; // set before `start` returns, and not used by the callbacks
  actors::roster_table reported; // only the reporter changes it, with the lock of the topic
  actors::roster_reads reads;
  std::mutex mutex; // for `claim`
  std::weak_ptr<actors::subscription_claim> claim;

  std::uint64_t resyncs_of(std::size_t shard) {
    const std::lock_guard guard{mutex};
    const auto found = claim.lock();
    return found ? found->resyncs.of(shard) : 0;
  }

  /// Reads the tracker, which may be ahead of the diffs. Without a key, it reads the whole topic.
  roster_entries read(const std::string& topic, const std::optional<std::string>& key) {
    actors::await_complete_list(tracker, topic);
    const auto list = [&] { return key ? tracker.get_by_key(topic, *key) : tracker.list(topic); };
    if (!subscribers->has_topic(topic)) return fetch(topic, group(list()));
    const auto shard = tracker.shard_of(topic);
    std::optional<locked_topic> lock{std::in_place, reads, topic};
    presence_list all;
    std::uint64_t resyncs = 0;
    do {
      resyncs = resyncs_of(shard);
      all = list();
    } while (resyncs != resyncs_of(shard));
    const bool is_recorded = lock->record(key, all, reported.presences_of(topic), resyncs);
    lock.reset();
    if (!is_recorded)
      actors::notify({notice_level::warning, "slow_subscriber", errc::limit_reached,
                      tracker.node_name(), tracker.name(),
                      "a roster is so far behind that its diffs may not fit its lists: make its "
                      "handler and its subscribers faster"});
    return fetch(topic, group(all));
  }

  void report_exception(const char* who, const std::optional<std::string>& thrown) const {
    if (thrown)
      actors::notify({notice_level::warning, "callback_failed", errc::none, tracker.node_name(),
                      tracker.name(),
                      std::string{who} + " of a roster threw an exception: " + *thrown});
  }

  roster_entries fetch(const std::string& topic, roster_entries entries) const {
    if (entries.empty()) return entries;
    // The handler gets a copy, which is cheap, since metas are shared.
    report_exception("fetch", call_user_code([&] { entries = handler->fetch(topic, entries); }));
    return entries;
  }

  class reporter;
};

/// Receives the state and the diffs. The callbacks of the feed own it, so the subscribers end with
/// the feed, whether the roster or its tracker was stopped.
class roster::impl::reporter {
public:
  explicit reporter(std::shared_ptr<impl> x) : roster_(std::move(x)) {}
  ~reporter() {
    roster_->subscribers->cancel_all();
    for (const auto& topic : roster_->reported.topics()) {
      const locked_topic lock{roster_->reads, topic};
      roster_->reported.erase(topic);
    }
    roster_->reads.clear();
  }
  reporter(const reporter&) = delete;
  reporter& operator=(const reporter&) = delete;

  /// The state of one shard replaces what was reported of it.
  void report_state(std::uint32_t shard, const std::vector<presence>& all) {
    const auto& source = roster_->tracker;
    const auto covers = [&](const std::string& topic) { return source.shard_of(topic) == shard; };
    const auto resync = roster_->resyncs_of(shard);
    std::map<std::string, topic_diff> changes;
    for (auto& one : roster_->reported.diff_to(all, covers)) std::swap(changes[one.topic], one);
    std::map<std::string, topic_diff> undone;
    for (const auto& topic : roster_->reads.topics()) {
      if (!covers(topic)) continue;
      changes[topic].topic = topic;
      locked_topic lock{roster_->reads, topic};
      lock.forget(changes[topic]);
      undone[topic] = lock.take_undone(resync, source.list(topic));
    }
    for (const auto& [topic, one] : changes) report(one, undone[topic]);
  }

  void report(const diff& changes) {
    for (const auto& one : changes) report(one);
  }

private:
  static bool stopped() { return actors::callback_gate::current_call_is_cancelled(); }

  roster_diff fetch(const topic_diff& x) const {
    roster_diff changes{x.topic, group_all(x.joins), group_all(x.leaves)};
    for (auto* entries : {&changes.joins, &changes.leaves})
      if (!stopped()) *entries = roster_->fetch(x.topic, std::move(*entries));
    return changes;
  }

  void tell_subscribers(const roster_diff& changes) const {
    for (const auto& to : roster_->subscribers->of_topic(changes.topic)) {
      if (stopped()) return;
      roster_->report_exception("a subscriber", to.gate->call([&] { (*to.callback)(changes); }));
    }
  }

  static bool is_empty(const topic_diff& x) { return x.joins.empty() && x.leaves.empty(); }

  /// Adds both halves of each change that was undone. A diff's leaves precede its joins, so a visit
  /// needs two diffs, and an absence needs one.
  void tell_subscribers(topic_diff x, const topic_diff& undone) const {
    if (!undone.joins.empty()) tell_subscribers(fetch({x.topic, undone.joins, {}}));
    const auto add = [](auto& to, const auto& more) {
      for (const presence& one : more) to.push_back({one});
      std::ranges::sort(to, {}, &presence::ref);
    };
    add(x.leaves, undone.joins);
    add(x.leaves, undone.leaves);
    add(x.joins, undone.leaves);
    tell_subscribers(fetch(x));
  }

  /// Only the subscribers get the changes in `undone`, since the handler has the whole topic.
  void report(const topic_diff& x, const topic_diff& undone = {}) {
    {
      locked_topic lock{roster_->reads, x.topic};
      roster_->reported.apply(x);
      lock.forget(x);
    }
    if (!is_empty(undone)) tell_subscribers(x, undone);
    if (is_empty(x)) return;
    const auto changes = fetch(x);
    if (is_empty(undone)) tell_subscribers(changes);
    if (stopped()) return;
    const auto& now = roster_->reported.presences_of(x.topic);
    const auto handle = [&] { roster_->handler->handle_metas(x.topic, changes, now); };
    roster_->report_exception("handle_metas", call_user_code(handle));
  }

  std::shared_ptr<impl> roster_;
};

expected<roster> roster::start(rollcall::tracker t, std::shared_ptr<roster_handler> handler,
                               selector topics) {
  roster result;
  result.impl_ = std::make_shared<impl>();
  auto& x = *result.impl_;
  x.tracker = std::move(t);
  x.handler = handler ? std::move(handler) : std::make_shared<roster_handler>();
  x.topics = topics;
  if (const auto thrown = call_user_code([&] { x.handler->init(); }))
    return make_error(errc::init_failed, *thrown);
  const auto to = std::make_shared<impl::reporter>(result.impl_);
  auto feed = x.tracker.subscribe(
      std::move(topics),
      {.state = [to](std::uint32_t shard, const auto& all) { to->report_state(shard, all); },
       .diff = [to](std::uint32_t, const diff& changes) { to->report(changes); }});
  if (!feed) return feed.error();
  x.feed = *feed;
  const auto claims = actors::access::state_of(x.tracker)->subscriptions().find({}, feed->id());
  const std::lock_guard guard{x.mutex};
  if (claims && !claims->empty()) x.claim = claims->front();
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
