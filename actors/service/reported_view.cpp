// The class of host/host.hpp that rosters and hosts share.
#include "actors/messages/access.hpp"
#include "actors/service/roster_reads.hpp"
#include "actors/service/roster_table.hpp"
#include "actors/state/tracker_state.hpp"
#include "actors/subscriptions/combined_diff.hpp"
#include "host/host.hpp"

#include <algorithm>
#include <list>
#include <mutex>
#include <tuple>
#include <utility>

namespace rollcall::hosting {

using locked_topic = actors::roster_reads::locked_topic;

struct reported_view::impl {
  explicit impl(tracker t) : source(std::move(t)) {}

  /// Returns the number of states that the shard has sent in place of diffs.
  std::uint64_t resyncs_of(std::size_t shard) {
    const std::lock_guard guard{mutex};
    const auto found = claim.lock();
    return found ? found->resyncs.of(shard) : 0;
  }

  const tracker source;
  actors::roster_table reported; ///< A change requires the lock of its topic in `reads`.
  actors::roster_reads reads;
  std::mutex mutex; ///< It guards `claim`.
  std::weak_ptr<actors::subscription_claim> claim;
};

reported_view::reported_view(tracker t) : impl_(std::make_unique<impl>(std::move(t))) {}
reported_view::~reported_view() = default;

void reported_view::attach(const subscription& x) {
  const auto claims = actors::access::state_of(impl_->source)->subscriptions().find({}, x.id());
  const std::lock_guard guard{impl_->mutex};
  if (claims && !claims->empty()) impl_->claim = claims->front();
}

reported_view::listing reported_view::list(const tracker& from,
                                           std::span<reported_view* const> views,
                                           const std::string& topic,
                                           const std::optional<std::string>& key) {
  const auto resyncs = [&] {
    std::vector<std::uint64_t> all;
    all.reserve(views.size());
    for (auto* x : views) all.push_back(x->impl_->resyncs_of(from.shard_of(topic)));
    return all;
  };
  std::list<locked_topic> locks;
  for (auto* x : views) locks.emplace_back(x->impl_->reads, topic);
  listing result;
  std::vector<std::uint64_t> before;
  do { // If a state was sent meanwhile, it is unknown whether that is older than the list.
    before = resyncs();
    result.presences = key ? from.get_by_key(topic, *key) : from.list(topic);
  } while (before != resyncs());
  auto lock = locks.begin();
  for (std::size_t i = 0; i < views.size(); ++i, ++lock)
    if (!lock->record(key, result.presences, views[i]->presences_of(topic), before[i]))
      result.is_recorded = false;
  return result;
}

void reported_view::apply(const topic_diff& changes, const topic_diff& undone) {
  locked_topic lock{impl_->reads, changes.topic};
  impl_->reported.apply(changes);
  lock.forget(changes);
  lock.forget(undone);
}

diff reported_view::diff_to(std::uint32_t shard, const std::vector<presence>& state) const {
  return impl_->reported.diff_to(
      state, [&](const std::string& topic) { return impl_->source.shard_of(topic) == shard; });
}

diff reported_view::undone(std::uint32_t shard, const diff& to_state) {
  const auto resync = impl_->resyncs_of(shard);
  const topic_diff none;
  diff result;
  for (const auto& topic : impl_->reads.topics()) {
    if (impl_->source.shard_of(topic) != shard) continue;
    const auto net = std::ranges::lower_bound(to_state, topic, {}, &topic_diff::topic);
    const bool has_net = net != to_state.end() && net->topic == topic;
    const locked_topic lock{impl_->reads, topic};
    result.push_back(lock.undone(resync, impl_->source.list(topic), has_net ? *net : none));
  }
  return result;
}

std::set<ref> reported_view::listed_early(const topic_diff& changes) {
  const locked_topic lock{impl_->reads, changes.topic};
  std::set<ref> result;
  const auto add = [&](const presence& x) {
    if (lock.has(x.ref)) result.insert(x.ref);
  };
  std::ranges::for_each(changes.leaves, add);
  std::ranges::for_each(changes.joins, add);
  return result;
}

std::vector<std::string> reported_view::topics() const { return impl_->reported.topics(); }

const roster_metas& reported_view::presences_of(const std::string& topic) const {
  return impl_->reported.presences_of(topic);
}

void reported_view::clear() {
  for (const auto& topic : topics()) {
    const locked_topic lock{impl_->reads, topic};
    impl_->reported.erase(topic);
  }
  impl_->reads.clear();
}

diff diff_between(std::vector<presence> before, std::vector<presence> after) {
  for (auto* state : {&before, &after})
    std::ranges::sort(*state, {},
                      [](const presence& x) { return std::tie(x.topic, x.key, x.ref); });
  return actors::diff_between(before, after,
                              [](const presence&, bool) { return leave_reason::untracked; });
}

} // namespace rollcall::hosting
