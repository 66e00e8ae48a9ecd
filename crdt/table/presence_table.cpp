#include "crdt/table/presence_table.hpp"

#include "crdt/table/core.hpp"
#include "crdt/table/tree.hpp"

#include <cassert>
#include <limits>
#include <new>
#include <utility>
#include <vector>

namespace rollcall::crdt {

/// The pending edits of `carry_out`, and buffers that it reuses.
struct presence_table::staged {
  std::vector<tree_edit> edits, spare;
  batch_memory trees;
};

namespace {

tree_edit edit(const record& r, handle h, bool hidden, bool gone) {
  return {key_head{r.key()}, h, r.topic, hidden, gone};
}

} // namespace

presence_table::presence_table() : core_(new table_core), staged_(std::make_unique<staged>()) {}

presence_table::~presence_table() {
  auto nothing_held = core_->garbage.close([this](auto&& retire) {
    const auto end = [&](handle h) {
      if (auto* s = topic_at(*core_, h).published.load(std::memory_order_relaxed)) retire(*s);
    };
    core_->topics.for_each(end);
    if (const auto names = core_->names.load(std::memory_order_relaxed)) end(names);
  });
  if (nothing_held) delete core_;
}

slice_no presence_table::open_slice(const replica_id& id, bool local) {
  return core_->slices.open(id, local);
}

void presence_table::close_slice(slice_no n) { core_->slices.close(n); }

handle presence_table::topic_for(std::string_view name) {
  auto& c = *core_;
  if (c.last_topic && topic_at(c, c.last_topic).name() == name) return c.last_topic;
  auto hash = table_core::hash_topic(name);
  auto h = c.find_topic(name, hash);
  if (!h) {
    h = make_topic(name, hash);
    c.topics.insert(hash, h);
  }
  return c.last_topic = h;
}

handle presence_table::make_topic(std::string_view name, std::uint32_t hash) {
  auto& mem = core_->memory;
  assert(name.size() <= std::numeric_limits<std::uint16_t>::max());
  const auto h = mem.allocate(sizeof(topic_state) + name.size());
  auto* t = new (mem.at<std::byte>(h)) topic_state;
  t->hash = hash;
  t->name_bytes = static_cast<std::uint16_t>(name.size());
  name.copy(reinterpret_cast<char*>(t + 1), name.size());
  return h;
}

void presence_table::touch(topic_state& t, handle h) {
  ++core_->changes;
  if (t.changed) return;
  t.changed = true;
  t.next_changed = core_->changed_topics;
  core_->changed_topics = h;
}

handle presence_table::insert(slice_no slice, const birth& b, bool visible) {
  auto& c = *core_;
  auto topic = topic_for(b.topic);
  auto& t = topic_at(c, topic);
  auto local = c.slices.local(slice);
  auto h = make_record(c.memory, slice, local, topic, b);
  if (visible) at(c, h).state = record::is_visible;
  auto& root = visible ? t.shown : t.hidden;
  auto editor = tree_editor{c.memory, c.version, t.garbage_nodes};
  handle there = 0;
  root = editor.insert(root, h, &there);
  if (there) {
    c.memory.free(h); // no reader ever saw it
    return 0;
  }
  ++(visible ? t.shown_count : t.hidden_count);
  if (visible) t.shown_twins += editor.twins();
  c.slices.add_record(slice);
  c.slices.add_cost(slice, at(c, h).cost());
  if (local) c.actors.add(h);
  ++c.records;
  touch(t, topic);
  return h;
}

bool presence_table::nearly_full() const noexcept { return core_->memory.nearly_full(); }

void presence_table::erase(handle h) {
  auto& c = *core_;
  auto& r = at(c, h);
  auto& t = topic_at(c, r.topic);
  auto& root = r.visible() ? t.shown : t.hidden;
  auto editor = tree_editor{c.memory, c.version, t.garbage_nodes};
  root = editor.erase(root, h);
  if (r.visible()) t.shown_twins += editor.twins();
  erased(h);
}

void presence_table::erased(handle h) {
  auto& c = *core_;
  auto& r = at(c, h);
  auto& t = topic_at(c, r.topic);
  --(r.visible() ? t.shown_count : t.hidden_count);
  if (!unlisted_.empty() && !r.visible()) unlisted_.erase(unlisted_entry(h));
  if (r.layout & record::has_links) c.actors.remove(h);
  c.slices.drop_cost(r.slice(), r.cost());
  add_garbage(c.memory, t.garbage_records, h);
  --c.records;
  touch(t, r.topic);
}

void presence_table::set_visible(handle h, bool visible) {
  auto& c = *core_;
  auto& r = at(c, h);
  if (r.visible() == visible) return;
  auto& t = topic_at(c, r.topic);
  auto editor = tree_editor{c.memory, c.version, t.garbage_nodes};
  auto& from = visible ? t.hidden : t.shown;
  auto& to = visible ? t.shown : t.hidden;
  from = editor.erase(from, h);
  if (!visible) t.shown_twins += editor.twins();
  auto inserter = tree_editor{c.memory, c.version, t.garbage_nodes};
  to = inserter.insert(to, h);
  if (visible) t.shown_twins += inserter.twins();
  --(visible ? t.hidden_count : t.shown_count);
  ++(visible ? t.shown_count : t.hidden_count);
  r.state ^= record::is_visible;
  touch(t, r.topic);
}

topic_state* presence_table::known_topic(std::string_view name) const {
  auto& c = *core_;
  auto* t = c.last_topic ? &topic_at(c, c.last_topic) : nullptr;
  return t && t->name() == name ? t : c.find_topic(name);
}

handle presence_table::find(slice_no slice, const identity& x) const {
  auto* t = known_topic(x.topic);
  if (!t) return 0;
  auto what = search_key{x.key, slice, x.actor};
  auto h = tree_find(core_->memory, t->shown, what);
  return h || !t->hidden ? h : tree_find(core_->memory, t->hidden, what);
}

handle presence_table::first_of_actor(std::uint64_t actor) const {
  return core_->actors.first(actor);
}

handle presence_table::next_of_actor(handle h) const { return core_->actors.next(h); }

std::size_t presence_table::count_of_actor(std::uint64_t actor) const {
  return core_->actors.count(actor);
}

presence_view presence_table::view(handle h) const { return {core_, &at(*core_, h)}; }

bool presence_table::visible(handle h) const noexcept { return at(*core_, h).visible(); }

slice_no presence_table::slice_of(handle h) const noexcept { return at(*core_, h).slice(); }

dot presence_table::dot_of(handle h) const noexcept { return at(*core_, h).dot(); }

claim_rank presence_table::rank_of(handle h) const noexcept { return at(*core_, h).rank(); }

standing presence_table::standing_of(handle h) const {
  return {rank_of(h), view(h).replica().name, view(h).actor()};
}

void presence_table::describe(handle h, birth& b) const {
  auto& r = at(*core_, h);
  b.topic = topic_at(*core_, r.topic).name();
  r.describe(b);
}

birth presence_table::as_birth(handle h) const {
  birth b;
  describe(h, b);
  return b;
}

bool presence_table::flip_a_bit(handle h) noexcept {
  auto& r = at(*core_, h);
  if (r.meta_bytes() == 0) return false;
  r.raw()[record::key_offset(r.layout) + r.key_bytes() + r.meta_bytes() - 1] ^= 1;
  return true;
}

handle presence_table::first_shown(slice_no slice, std::string_view topic, std::string_view key,
                                   std::uint64_t from_actor) const {
  auto* t = known_topic(topic);
  if (!t || !t->shown) return 0;
  auto& mem = core_->memory;
  auto p = tree_lower(mem, t->shown, search_key{key, slice, from_actor});
  if (p.index >= p.leaf->count) {
    if (p.rank >= tree_size(mem, t->shown)) return 0; // the count may be ahead of the tree
    p = tree_at(mem, t->shown, p.rank);
  }
  const auto h = p.leaf->entries()[p.index].what;
  const auto& r = at(*core_, h);
  return r.key() == key ? h : 0;
}

handle presence_table::next_shown(handle h) const {
  const auto x = view(h);
  return x.actor() == UINT64_MAX ? 0 : first_shown(slice_of(h), x.topic(), x.key(), x.actor() + 1);
}

void presence_table::visit_key(std::string_view topic, std::string_view key,
                               const std::function<void(handle)>& visit) const {
  const auto* t = known_topic(topic);
  if (!t) return;
  const auto& mem = core_->memory;
  for (const auto root : {t->shown, t->hidden}) {
    if (!root) continue;
    for (auto p = tree_lower(mem, root, search_key::before(key));; ++p.index, ++p.rank) {
      if (p.index >= p.leaf->count) {
        if (p.rank >= tree_size(mem, root)) break;
        p = tree_at(mem, root, p.rank);
      }
      const auto h = p.leaf->entries()[p.index].what;
      if (at(*core_, h).key() != key) break;
      visit(h);
    }
  }
}

void presence_table::unlist(handle h) {
  if (visible(h)) unlisted_.insert(unlisted_entry(h));
  set_visible(h, false);
}

std::vector<presence_view> presence_table::unlisted(std::string_view prefix) const {
  std::vector<presence_view> result;
  for (auto i = unlisted_.lower_bound({prefix, {}, 0});
       i != unlisted_.end() && std::get<0>(*i).starts_with(prefix); ++i)
    result.push_back(view(std::get<handle>(*i)));
  std::ranges::sort(result, {}, [](auto x) { return std::tuple{x.topic(), x.key(), x.ref()}; });
  return result;
}

void presence_table::take(handle h) {
  set_visible(h, false);
  mark_taken(h);
}

void presence_table::mark_taken(handle h) noexcept { at(*core_, h).state |= record::is_taken; }

void presence_table::untake(handle h) noexcept {
  auto& r = at(*core_, h);
  r.state = static_cast<std::uint8_t>(r.state & ~record::is_taken);
}

bool presence_table::taken(handle h) const noexcept { return at(*core_, h).taken(); }

void presence_table::publish() {
  auto& c = *core_;
  // Free first, then retire, so that what this step erased stays readable until the next one. A
  // change makes a record and a path garbage; this budget keeps up with that.
  c.garbage.collect(1024 + 8 * std::exchange(c.changes, 0));
  if (!c.changed_topics) return c.memory.settle();
  for (auto h = c.changed_topics; h;) {
    auto next = topic_at(c, h).next_changed;
    count_shown(topic_at(c, h));
    publish_topic(h);
    h = next;
  }
  c.changed_topics = 0;
  const auto names = c.names.load(std::memory_order_relaxed);
  if (names && topic_at(c, names).changed) publish_topic(names);
  ++c.version;
}

bool presence_table::has_garbage() const noexcept { return core_->garbage.has_backlog(); }

/// Call it before the topic is published.
void presence_table::count_shown(const topic_state& t) {
  const auto* old = t.published.load(std::memory_order_relaxed);
  const std::size_t before = old ? old->shown_count : 0, now = t.shown_count;
  auto& all = core_->shown;
  all.store(all.load(std::memory_order_relaxed) + now - before, std::memory_order_relaxed);
  if ((before != 0) != (now != 0)) list_name(t.name(), now != 0);
}

void presence_table::list_name(std::string_view topic, bool shown) {
  auto& c = *core_;
  auto names = c.names.load(std::memory_order_relaxed);
  if (!names) c.names.store(names = make_topic({}, 0), std::memory_order_release);
  auto& t = topic_at(c, names);
  t.changed = true;
  ++c.changes;
  auto editor = tree_editor{c.memory, c.version, t.garbage_nodes};
  if (shown) {
    const birth name{0, {}, topic, 0, {}};
    t.shown = editor.insert(t.shown, make_record(c.memory, 0, false, names, name));
    ++t.shown_count;
  } else {
    const auto h = tree_find(c.memory, t.shown, search_key::before(topic));
    t.shown = editor.erase(t.shown, h);
    --t.shown_count;
    add_garbage(c.memory, t.garbage_records, h);
  }
}

void presence_table::publish_topic(handle h) {
  auto& c = *core_;
  auto& t = topic_at(c, h);
  t.changed = false;
  t.dead = !t.shown && !t.hidden;
  auto* old = t.published.load(std::memory_order_relaxed);
  snapshot* fresh = nullptr;
  if (!t.dead) {
    auto self = c.memory.allocate(sizeof(snapshot));
    fresh = new (c.memory.at<std::byte>(self)) snapshot;
    fresh->self = self;
    fresh->version = c.version;
    fresh->core = core_;
    fresh->topic = h;
    fresh->shown = t.shown;
    fresh->hidden = t.hidden;
    fresh->shown_count = t.shown_count;
    fresh->shown_twins = t.shown_twins;
    fresh->older = t.newest;
    if (t.newest) c.memory.at<snapshot>(t.newest)->newer = self;
    t.newest = self;
  } else if (h == c.names.load(std::memory_order_relaxed)) {
    c.names.store(0, std::memory_order_release);
  } else {
    c.topics.erase(t.hash, h);
    if (c.last_topic == h) c.last_topic = 0;
  }
  t.published.store(fresh, std::memory_order_release);
  if (old) {
    old->garbage_nodes = t.garbage_nodes;
    old->garbage_records = t.garbage_records;
    c.garbage.retire_snapshot(old->self);
  } else { // never seen by readers
    assert(!t.garbage_nodes);
    handle none = 0;
    while (t.garbage_records)
      sort_garbage(c.memory, t.garbage_records, none, [&](handle r) {
        c.garbage.retire_record(r);
        return true;
      });
    if (t.dead) c.garbage.retire_topic(h);
  }
  t.garbage_nodes = 0;
  t.garbage_records = 0;
}

std::size_t presence_table::size() const noexcept { return core_->records; }

std::size_t presence_table::topic_size(std::string_view topic) const {
  auto* t = known_topic(topic);
  return t ? t->shown_count : 0;
}

std::size_t presence_table::count_of_key(std::string_view topic, std::string_view key) const {
  auto* t = known_topic(topic);
  const auto unlisted = static_cast<std::size_t>(std::distance(
      unlisted_.lower_bound({topic, key, 0}), unlisted_.upper_bound({topic, key, ~handle{0}})));
  if (!t || !t->shown) return unlisted;
  const auto& mem = core_->memory;
  const auto first = tree_lower(mem, t->shown, search_key::before(key));
  // Most keys have a few presences, which take less time to count than a second search.
  constexpr std::uint32_t few = 4;
  for (std::uint32_t n = 0; n <= few && first.index + n < first.leaf->count; ++n)
    if (at(*core_, first.leaf->entries()[first.index + n].what).key() != key) return unlisted + n;
  return unlisted + tree_lower(mem, t->shown, search_key::after(key)).rank - first.rank;
}

std::size_t presence_table::objects() const noexcept { return core_->memory.objects(); }

std::size_t presence_table::cost_of_slice(slice_no n) const noexcept {
  return core_->slices.cost(n);
}

std::size_t presence_table::cost_of(handle h) const noexcept { return at(*core_, h).cost(); }

std::size_t presence_table::slices_in_use() const noexcept { return core_->slices.in_use(); }

bool presence_table::sound() const {
  auto& c = *core_;
  auto good = true;
  std::size_t records = 0, topics = 0, shown = 0;
  const auto check = [&](handle h) {
    auto& t = topic_at(c, h);
    good = good && tree_sound(c.memory, t.shown) && tree_sound(c.memory, t.hidden)
           && tree_size(c.memory, t.shown) == t.shown_count
           && tree_size(c.memory, t.hidden) == t.hidden_count
           && tree_twins(c.memory, t.shown) == t.shown_twins;
    for (auto s = t.newest; s; s = c.memory.at<snapshot>(s)->older) {
      if (s == c.garbage.releasing()) continue;
      auto& x = *c.memory.at<snapshot>(s);
      good = good && tree_sound(c.memory, x.shown) && tree_sound(c.memory, x.hidden)
             && tree_size(c.memory, x.shown) == x.shown_count
             && tree_twins(c.memory, x.shown) == x.shown_twins;
    }
  };
  c.topics.for_each([&](handle h) {
    check(h);
    auto& t = topic_at(c, h);
    records += std::size_t{t.shown_count} + t.hidden_count;
    const auto* s = t.published.load(std::memory_order_relaxed);
    if (!s || s->shown_count == 0) return;
    ++topics;
    shown += s->shown_count;
  });
  if (const auto names = c.names.load(std::memory_order_relaxed)) check(names);
  return good && records == c.records && topics == count_topics() && shown == count();
}

std::size_t presence_table::memory_bytes() const noexcept {
  auto& c = *core_;
  return sizeof(table_core) + c.memory.bytes_held() + c.slices.bytes_held() + c.topics.bytes_held()
         + c.actors.bytes_held() + c.garbage.bytes_held();
}

// -- many changes at once -----------------------------------------------------

handle presence_table::insert_later(slice_no slice, const birth& b, bool visible) {
  auto& c = *core_;
  auto topic = topic_for(b.topic);
  auto& t = topic_at(c, topic);
  const auto local = c.slices.local(slice);
  auto h = make_record(c.memory, slice, local, topic, b);
  auto& r = at(c, h);
  if (visible) r.state = record::is_visible;
  staged_->edits.push_back({key_head{b.key}, h, topic, !visible, false});
  ++(visible ? t.shown_count : t.hidden_count);
  c.slices.add_record(slice);
  c.slices.add_cost(slice, record::cost(b.key.size(), b.meta.size()));
  if (local) c.actors.add(h);
  ++c.records;
  touch(t, topic);
  return h;
}

void presence_table::erase_later(handle h) {
  const auto& r = at(*core_, h);
  staged_->edits.push_back(edit(r, h, !r.visible(), true));
  erased(h);
}

void presence_table::set_visible_later(handle h, bool visible) {
  auto& c = *core_;
  auto& r = at(c, h);
  if (r.visible() == visible) return;
  auto& t = topic_at(c, r.topic);
  staged_->edits.push_back(edit(r, h, visible, true));
  staged_->edits.push_back(edit(r, h, !visible, false));
  --(visible ? t.hidden_count : t.shown_count);
  ++(visible ? t.shown_count : t.hidden_count);
  r.state ^= record::is_visible;
  touch(t, r.topic);
}

void presence_table::carry_out(std::vector<handle>& left_out) {
  auto& c = *core_;
  auto& edits = staged_->edits;
  const auto before = left_out.size();
  sort_edits(c.memory, edits, staged_->spare);
  for (std::size_t i = 0, end = 0; i < edits.size(); i = end) {
    auto& first = edits[i];
    while (end < edits.size() && edits[end].topic == first.topic
           && edits[end].hidden == first.hidden)
      ++end;
    auto& t = topic_at(c, first.topic);
    auto& root = first.hidden ? t.hidden : t.shown;
    auto batch = tree_batch{c.memory, c.version, t.garbage_nodes, staged_->trees};
    root = batch.apply(root, &first, end - i, left_out);
    if (!first.hidden) t.shown_twins += batch.twins();
  }
  edits.clear();
  for (auto i = before; i < left_out.size(); ++i) {
    auto& r = at(c, left_out[i]);
    auto& t = topic_at(c, r.topic);
    --(r.visible() ? t.shown_count : t.hidden_count);
    --c.records;
  }
}

void presence_table::discard(handle h) {
  auto& c = *core_;
  if (at(c, h).layout & record::has_links) c.actors.remove(h);
  c.slices.drop_cost(at(c, h).slice(), at(c, h).cost());
  c.slices.drop_record(at(c, h).slice());
  c.memory.free(h); // no reader ever saw it
}

handle presence_table::find_among(bool visible, slice_no slice, const identity& x) const {
  auto* t = known_topic(x.topic);
  auto root = !t ? handle{0} : visible ? t->shown : t->hidden;
  return root ? tree_find(core_->memory, root, search_key{x.key, slice, x.actor}) : 0;
}

void presence_table::fetch(const std::vector<std::pair<dot, handle>>& all) const noexcept {
  auto& mem = core_->memory;
  for (const auto& x : all) mem.touch(x.second);
  constexpr std::size_t next_line = 56; // a record is aligned to 8 bytes
  for (const auto& x : all) __builtin_prefetch(mem.at<char>(x.second) + next_line);
}

// -- readers: any thread, at any time -----------------------------------------

presence_list presence_table::pinned(std::string_view topic, bool with_hidden) const {
  auto pass = core_->gate.enter();
  return pinned(core_->find_topic(topic), with_hidden);
}

/// Requires that the caller is inside the gate.
presence_list presence_table::pinned(const topic_state* t, bool with_hidden) const {
  presence_list out;
  auto* s = t ? t->published.load(std::memory_order_acquire) : nullptr;
  if (!s) return out;
  s->pin();
  out.snapshot_ = s;
  out.size_ = s->shown_count + (with_hidden ? tree_size(core_->memory, s->hidden) : 0);
  out.with_hidden_ = with_hidden;
  return out;
}

presence_list presence_table::list(std::string_view topic) const { return pinned(topic, false); }

presence_list presence_table::dirty_list(std::string_view topic) const {
  return pinned(topic, true);
}

presence_list presence_table::get_by_key(std::string_view topic, std::string_view key) const {
  auto out = pinned(topic, false);
  if (!out.snapshot_) return out;
  auto& mem = core_->memory;
  auto root = out.snapshot_->shown;
  auto at = tree_lower(mem, root, search_key::before(key));
  auto has_key = [&](const tree_place& p) {
    return mem.at<record>(p.leaf->entries()[p.index].what)->key() == key;
  };
  // The position past the end of a leaf is the beginning of the next leaf.
  auto settle = [&](tree_place& p) {
    if (p.rank >= out.size_) return false;
    if (p.index >= p.leaf->count) p = tree_at(mem, root, p.rank);
    return true;
  };
  if (!settle(at) || !has_key(at)) return {};
  auto next = at;
  ++next.index;
  ++next.rank;
  std::uint32_t size = 1; // nearly always
  if (settle(next) && has_key(next))
    size = tree_lower(mem, root, search_key::after(key)).rank - at.rank;
  out.leaf_ = at.leaf;
  out.index_ = at.index;
  out.first_ = at.rank;
  out.size_ = size;
  return out;
}

std::size_t presence_table::count(std::string_view topic) const {
  auto pass = core_->gate.enter();
  auto* t = core_->find_topic(topic);
  auto* s = t ? t->published.load(std::memory_order_acquire) : nullptr;
  return s ? s->shown_count : 0;
}

std::size_t presence_table::count_keys(std::string_view topic) const {
  auto pass = core_->gate.enter();
  auto* t = core_->find_topic(topic);
  auto* s = t ? t->published.load(std::memory_order_acquire) : nullptr;
  return s ? s->shown_count - s->shown_twins : 0;
}

std::size_t presence_table::count_topics() const { return topic_names().size(); }

std::size_t presence_table::count() const noexcept {
  return core_->shown.load(std::memory_order_relaxed);
}

presence_list presence_table::topic_names() const {
  auto pass = core_->gate.enter();
  const auto h = core_->names.load(std::memory_order_acquire);
  return pinned(h ? core_->memory.at<topic_state>(h) : nullptr, false);
}

std::map<std::string, std::size_t> presence_table::topics() const {
  std::map<std::string, std::size_t> out;
  each_topic({}, [&](std::string_view topic, std::size_t n) {
    out.emplace_hint(out.end(), topic, n);
    return true;
  });
  return out;
}

} // namespace rollcall::crdt
