#include "rollcall/roster.hpp"

#include "actors/basics/callback_gate.hpp"
#include "actors/basics/notices.hpp"
#include "actors/subscriptions/roster_reads.hpp"
#include "actors/subscriptions/roster_subscribers.hpp"
#include "actors/subscriptions/roster_table.hpp"
#include "runtime/user_code.hpp"

#include <mutex>
#include <utility>

namespace rollcall {

namespace {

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
  std::mutex mutex;  // for the next two; only the reporter changes the first one
  actors::roster_table reported;
  actors::roster_reads reads;

  /// Reads the tracker, which may be ahead of the diffs. Without a key, it reads the whole topic.
  roster_entries read(const std::string& topic, const std::optional<std::string>& key) {
    std::unique_lock lock{mutex, std::defer_lock};
    if (subscribers->has_topic(topic)) lock.lock();
    const auto all = key ? tracker.get_by_key(topic, *key) : tracker.list(topic);
    const bool is_recorded = !lock || reads.record(topic, key, all, reported.presences_of(topic));
    lock = {};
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
    const std::lock_guard guard{roster_->mutex};
    roster_->reported = {};
    roster_->reads = {};
  }
  reporter(const reporter&) = delete;
  reporter& operator=(const reporter&) = delete;

  /// The state of one shard replaces what was reported of it.
  void report_state(std::uint32_t shard, const std::vector<presence>& all) {
    const auto& source = roster_->tracker;
    const auto covers = [&](const std::string& topic) { return source.shard_of(topic) == shard; };
    const auto changes = roster_->reported.diff_to(all, covers);
    std::unique_lock lock{roster_->mutex};
    for (const auto& one : changes) roster_->reads.forget(one);
    auto undone =
        roster_->reads.take_undone(covers, [&](auto& topic) { return source.list(topic); });
    lock.unlock();
    for (const auto& one : changes) report(one, std::exchange(undone[one.topic], {}));
    for (const auto& [topic, one] : undone)
      if (!one.topic.empty()) tell_subscribers(fetch(one));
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

  /// Only the subscribers get the changes in `undone`, since the handler has not seen their cause.
  void report(const topic_diff& x, topic_diff undone = {}) {
    std::unique_lock lock{roster_->mutex};
    roster_->reported.apply(x);
    roster_->reads.forget(x);
    lock.unlock();
    const auto changes = fetch(x);
    const auto add = [](auto& to, const auto& more) {
      to.insert(to.end(), more.begin(), more.end());
      std::ranges::sort(to, {}, &presence::ref);
    };
    if (undone.topic.empty()) {
      tell_subscribers(changes);
    } else {
      add(undone.joins, x.joins);
      add(undone.leaves, x.leaves);
      tell_subscribers(fetch(undone));
    }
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
