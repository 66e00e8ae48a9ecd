#include "cluster/gossip/diff_builder.hpp"

#include "base/free_memory.hpp"

#include <algorithm>
#include <bit>
#include <cstddef>
#include <memory>
#include <span>
#include <string_view>
#include <tuple>
#include <utility>

namespace rollcall::actors {

namespace {

// Larger buffers are not kept.
constexpr std::size_t kept_capacity = 64;

void assign(presence& to, const presence_view& from, const meta* known) {
  to.topic.assign(from.topic());
  to.key.assign(from.key());
  to.who.replica = from.replica();
  to.who.actor = from.actor();
  const auto data = from.meta().bytes();
  to.meta = known != nullptr && known->bytes() == data ? *known : meta::from_trusted_bytes(data);
  to.ref = from.ref();
  to.prev_ref = from.prev_ref();
}

template <class T>
T& next_of(std::vector<T>& list, std::size_t& used) {
  if (used++ == list.size()) list.emplace_back();
  return list[used - 1];
}

/// Makes room for the entries that have the topic of the first one.
template <class Entry>
void reserve_for(topic_diff& topic, std::span<const Entry> entries) {
  std::size_t joins = 0, leaves = 0;
  for (const auto& x : entries) {
    if (x.topic.data() != entries.front().topic.data()) break;
    ++(x.join ? joins : leaves);
  }
  topic.joins.reserve(joins);
  topic.leaves.reserve(leaves);
}

/// Rule "chain": if updates were combined, the join names the presence that the reader knew.
void link_updates(topic_diff& topic) {
  const auto identity = [](const presence* x) {
    return std::tie(x->key, x->who.actor, x->who.replica);
  };
  std::vector<presence*> joins;
  for (auto& left : topic.leaves) {
    if (joins.empty()) {
      for (auto& joined : topic.joins) joins.push_back(&joined);
      std::ranges::sort(joins, {}, identity);
    }
    const auto same = std::ranges::lower_bound(joins, identity(&left), {}, identity);
    if (same != joins.end() && identity(*same) == identity(&left)
        && (left.reason == leave_reason::updated || (*same)->prev_ref))
      (*same)->prev_ref = left.ref;
    else if (left.reason == leave_reason::updated) // Its successor has left before it arrived.
      left.reason = leave_reason::untracked;
  }
}

} // namespace

bool diff_builder::before(const entry& a, const entry& b) {
  if (a.topic.data() != b.topic.data()) // usually the same: the table stores each topic once
    if (const auto c = a.topic.compare(b.topic); c != 0) return c < 0;
  if (const auto c = a.key.compare(b.key); c != 0) return c < 0;
  return a.view.ref() < b.view.ref();
}

const diff& diff_builder::build(const crdt::presence_table& table, const crdt::changes& changes,
                                const meta* known) {
  if (entries_.capacity() > kept_capacity) {
    free_elements(entries_);
    free_elements(diff_);
  }
  entries_.clear();
  entries_.reserve(changes.size());
  for (const auto& x : changes) {
    const auto p = table.view(x.what);
    entries_.push_back({p, p.topic(), p.key(), x.join, x.why});
  }
  if (entries_.size() > 1) std::sort(entries_.begin(), entries_.end(), before);

  std::size_t topics = 0, joins = 0, leaves = 0;
  const auto end_topic = [&] {
    if (topics == 0) return;
    diff_[topics - 1].joins.resize(joins);
    diff_[topics - 1].leaves.resize(leaves);
    link_updates(diff_[topics - 1]);
    joins = leaves = 0;
  };
  for (const auto& x : entries_) {
    if (topics == 0 || diff_[topics - 1].topic != x.topic) {
      end_topic();
      if (topics++ == diff_.size()) diff_.emplace_back();
      diff_[topics - 1].topic = x.topic;
      reserve_for(diff_[topics - 1], std::span{&x, std::to_address(entries_.cend())});
    }
    auto& in = diff_[topics - 1];
    if (x.join) {
      auto& came = next_of(in.joins, joins);
      assign(came, x.view, known);
      came.first = false;
    } else {
      auto& left = next_of(in.leaves, leaves);
      assign(left, x.view, nullptr);
      left.reason = x.why;
      left.last = false;
    }
  }
  end_topic();
  diff_.resize(topics);
  return diff_;
}

// -- first and last -----------------------------------------------------------------

namespace {

/// Returns the end of the entries with the key of the one at `from`.
template <class List>
std::size_t end_of_key(const List& list, std::size_t from, std::string_view key) {
  while (from < list.size() && list[from].key == key) ++from;
  return from;
}

} // namespace

void first_and_last::expect(const crdt::changes& all) {
  for (const auto& x : all) {
    expected_.push_back(x);
    has_leaves_ = has_leaves_ || !x.join;
  }
}

/// Returns the slot that has the key, or else a free one.
first_and_last::key_count& first_and_last::slot_of(const place& where) {
  constexpr std::hash<std::string_view> hash;
  for (auto i = hash(where.first) + 33 * hash(where.second);; ++i) {
    auto& slot = slots_[i & (slots_.size() - 1)];
    if (slot.where.first.empty() || slot.where == where) return slot;
  }
}

std::int64_t first_and_last::coming(const crdt::presence_table& table, const place& where) {
  const auto left = expected_.size() - passed_;
  if (left == 0) return 0;
  if (slots_.empty()) {
    slots_.resize(std::bit_ceil(2 * left));
    counted_.reserve(left);
    for (auto x = expected_.rbegin(); counted_.size() < left; ++x) {
      auto& slot = counted_.emplace_back();
      const auto p = table.view(x->what);
      if (!needs_count(table, p)) continue;
      const place its{p.key(), p.topic()};
      slot = &slot_of(its);
      *slot = {its, slot->coming + (x->join ? 1 : -1)};
    }
  }
  for (; counted_.size() > left; counted_.pop_back())
    if (auto* const slot = counted_.back())
      slot->coming -= expected_[expected_.size() - counted_.size()].join ? 1 : -1;
  return slot_of(where).coming;
}

void first_and_last::fill_in(const crdt::presence_table& table, diff_builder& built) {
  std::size_t done = 0; // The entries have the order of the diff.
  for (auto& topic : built.last()) {
    auto& joins = topic.joins;
    auto& leaves = topic.leaves;
    for (std::size_t j = 0, l = 0; j < joins.size() || l < leaves.size();) {
      if (!needs_count(table, built.entries_[done + j + l].view)) {
        joins[j++].first = true;
        continue;
      }
      // Both are in order of key: take the smaller next key.
      const bool of_join =
          l == leaves.size() || (j < joins.size() && joins[j].key <= leaves[l].key);
      const std::string_view key = of_join ? joins[j].key : leaves[l].key;
      const auto j_end = end_of_key(joins, j, key), l_end = end_of_key(leaves, l, key);
      // An update changes no count, so it needs no search.
      if (j_end == j + 1 && l_end == l + 1 && joins[j].prev_ref == leaves[l].ref) {
        j = j_end;
        l = l_end;
        continue;
      }
      const auto after = static_cast<std::int64_t>(table.count_of_key(topic.topic, key))
                         - coming(table, {key, topic.topic});
      const auto before =
          after - static_cast<std::int64_t>(j_end - j) + static_cast<std::int64_t>(l_end - l);
      for (auto first = before == 0; j < j_end; ++j) joins[j].first = std::exchange(first, false);
      for (; l < l_end; ++l) leaves[l].last = after == 0 && l + 1 == l_end;
    }
    done += joins.size() + leaves.size();
  }
}

// -- two lives of a node ------------------------------------------------------------

std::vector<cluster::report> reports_by_node(std::vector<cluster::report> all) {
  if (all.size() < 2) return all;
  std::vector<cluster::report> result;
  for (auto& x : all) {
    const auto same = std::find_if(result.begin(), result.end(), [&](const cluster::report& y) {
      return y.whose.name == x.whose.name;
    });
    if (same == result.end())
      result.push_back(std::move(x));
    else
      same->changes.insert(same->changes.end(), x.changes.begin(), x.changes.end());
  }
  return result;
}

} // namespace rollcall::actors
