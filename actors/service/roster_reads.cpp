#include "actors/service/roster_reads.hpp"

#include <algorithm>
#include <set>

namespace rollcall::actors {

roster_reads::locked_topic::locked_topic(roster_reads& owner, const std::string& topic)
    : owner_(owner) {
  std::unique_lock lock{owner_.mutex_};
  topic_ = owner_.topics_.try_emplace(topic).first;
  ++topic_->second.users;
  lock.unlock();
  topic_->second.mutex.lock();
}

roster_reads::locked_topic::~locked_topic() {
  auto& state = topic_->second;
  state.mutex.unlock();
  const std::lock_guard guard{owner_.mutex_};
  if (--state.users == 0 && state.changes.empty()) owner_.topics_.erase(topic_);
}

bool roster_reads::locked_topic::record(const std::optional<std::string>& key,
                                        const presence_list& list, const roster_metas& reported,
                                        std::uint64_t resyncs) {
  auto& changes = topic_->second.changes;
  if (changes.size() >= max_changes) return false;
  auto listed = list.begin();
  const auto position = [&] { return std::pair{(*listed).key(), (*listed).ref()}; };
  const auto note_join = [&] {
    changes[(*listed).ref()] = {(*listed).to_presence(), true, resyncs};
  };
  std::vector<const roster_meta*> by_ref;
  auto [from, to] = key ? reported.equal_range(*key) : std::pair{reported.begin(), reported.end()};
  for (; from != to; ++from) {
    by_ref.clear();
    for (const auto& x : from->second) by_ref.push_back(&x);
    std::ranges::sort(by_ref, {}, &roster_meta::ref);
    for (const auto* x : by_ref) {
      const std::pair<std::string_view, ref> known{from->first, x->ref};
      for (; listed != list.end() && position() < known; ++listed) note_join();
      if (listed != list.end() && position() == known)
        ++listed;
      else
        changes[x->ref] = {
            {topic_->first, from->first, x->who, x->meta, x->ref, x->prev_ref}, false, resyncs};
    }
  }
  for (; listed != list.end(); ++listed) note_join();
  return true;
}

void roster_reads::locked_topic::forget(const topic_diff& reported) {
  for (const auto& x : reported.leaves) topic_->second.changes.erase(x.ref);
  for (const auto& x : reported.joins) topic_->second.changes.erase(x.ref);
}

topic_diff roster_reads::locked_topic::undone(std::uint64_t resync, const presence_list& now,
                                              const topic_diff& of_resync) const {
  std::set<ref> in_diff;
  for (const auto& x : of_resync.leaves) in_diff.insert(x.ref);
  for (const auto& x : of_resync.joins) in_diff.insert(x.ref);
  std::vector<ref> listed;
  for (const auto x : now) listed.push_back(x.ref());
  std::ranges::sort(listed);
  topic_diff result{topic_->first, {}, {}};
  for (const auto& [id, x] : topic_->second.changes) {
    const bool has_diff = x.resyncs >= resync || in_diff.contains(id)
                          || std::ranges::binary_search(listed, id) == x.is_join;
    if (!has_diff) x.is_join ? result.joins.push_back({x.what}) : result.leaves.push_back({x.what});
  }
  return result;
}

std::vector<std::string> roster_reads::topics() {
  const std::lock_guard guard{mutex_};
  std::vector<std::string> result;
  result.reserve(topics_.size());
  for (const auto& [topic, state] : topics_) result.push_back(topic);
  return result;
}

void roster_reads::clear() {
  for (const auto& topic : topics()) locked_topic{*this, topic}.topic_->second.changes.clear();
}

} // namespace rollcall::actors
