#include "rollcall/roster.hpp"

#include "actors/basics/callback_gate.hpp"
#include "actors/basics/notices.hpp"
#include "actors/subscriptions/roster_subscribers.hpp"
#include "actors/subscriptions/roster_table.hpp"
#include "runtime/user_code.hpp"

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
  explicit reporter(std::shared_ptr<const impl> x) : roster_(std::move(x)) {}
  ~reporter() { roster_->subscribers->cancel_all(); }
  reporter(const reporter&) = delete;
  reporter& operator=(const reporter&) = delete;

  /// The state of one shard replaces what was reported of it.
  void report_state(std::uint32_t shard, const std::vector<presence>& all) {
    report(reported_.diff_to(
        all, [&](const std::string& topic) { return roster_->tracker.shard_of(topic) == shard; }));
  }

  void report(const diff& changes) {
    for (const auto& one : changes) report(one);
  }

private:
  static bool stopped() { return actors::callback_gate::current_call_is_cancelled(); }

  void report(const topic_diff& x) {
    reported_.apply(x);
    roster_diff changes{x.topic, group_all(x.joins), group_all(x.leaves)};
    for (auto* entries : {&changes.joins, &changes.leaves}) {
      if (stopped()) return;
      *entries = roster_->fetch(x.topic, std::move(*entries));
    }
    for (const auto& to : roster_->subscribers->of_topic(x.topic)) {
      if (stopped()) return;
      roster_->report_exception("a subscriber", to.gate->call([&] { (*to.callback)(changes); }));
    }
    if (stopped()) return;
    const auto& now = reported_.presences_of(x.topic);
    const auto handle = [&] { roster_->handler->handle_metas(x.topic, changes, now); };
    roster_->report_exception("handle_metas", call_user_code(handle));
  }

  std::shared_ptr<const impl> roster_;
  actors::roster_table reported_;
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
  return impl_->fetch(std::string(topic), group(impl_->tracker.list(topic)));
}

std::optional<roster_entry> roster::get_by_key(std::string_view topic, std::string_view key) const {
  if (!impl_ || !selected(impl_->topics, topic)) return std::nullopt;
  auto all = impl_->fetch(std::string(topic), group(impl_->tracker.get_by_key(topic, key)));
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
