#include "crdt/table/tree.hpp"

#include "crdt/table/core.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <numeric>
#include <utility>

namespace rollcall::crdt {

// -- nodes --------------------------------------------------------------------

namespace {

// Sizes of nodes: what is allocated for a number of entries.
constexpr std::array<std::uint16_t, 11> steps{32, 64, 128, 192, 256, 320, 384, 448, 512, 576, 640};

constexpr std::uint32_t fits(std::uint32_t level, std::uint32_t bytes) {
  auto each = sizeof(tree_entry) + (level ? sizeof(tree_child) : 0);
  return (bytes - static_cast<std::uint32_t>(sizeof(tree_node))) / static_cast<std::uint32_t>(each);
}

static_assert(fits(0, steps.back()) >= tree_node::max_leaf);
static_assert(fits(1, steps.back()) >= tree_node::max_inner);

// The smallest step that holds a number of entries.
constexpr auto step_for = [](std::uint32_t level) {
  std::array<std::uint8_t, tree_node::max_leaf + 1> out{};
  for (std::uint32_t room = 0; room < out.size(); ++room)
    while (out[room] + 1u < steps.size() && fits(level, steps[out[room]]) < room) ++out[room];
  return out;
};
constexpr auto leaf_step = step_for(0), inner_step = step_for(1);

} // namespace

std::size_t tree_node::bytes() const noexcept {
  return steps[(level ? inner_step : leaf_step)[room]];
}

// -- look-ups -----------------------------------------------------------------

handle tree_find(const arena& mem, handle root, const search_key& s) noexcept {
  if (!root) return 0;
  auto* n = mem.at<tree_node>(root);
  while (n->level) n = mem.at<tree_node>(n->children()[child_for(mem, *n, s)].node);
  auto i = count_before(mem, *n, s, false);
  if (i == n->count) return 0;
  auto& e = n->entries()[i];
  if (e.window != s.window(n->skip)) return 0;
  return s.compare(*mem.at<record>(e.what)) == 0 ? e.what : 0;
}

tree_place tree_lower(const arena& mem, handle root, const search_key& s) noexcept {
  tree_place p;
  if (!root) return p;
  auto* n = mem.at<tree_node>(root);
  while (n->level) {
    auto* children = n->children();
    auto i = child_for(mem, *n, s);
    for (std::uint32_t j = 0; j < i; ++j) p.rank += children[j].members;
    n = mem.at<tree_node>(children[i].node);
  }
  p.leaf = n;
  p.index = count_before(mem, *n, s, false);
  p.rank += p.index;
  return p;
}

tree_place tree_at(const arena& mem, handle root, std::uint32_t rank) noexcept {
  auto left = rank;
  auto* n = mem.at<tree_node>(root);
  while (n->level) {
    auto* c = n->children();
    for (; left >= c->members; ++c) left -= c->members;
    n = mem.at<tree_node>(c->node);
  }
  assert(left < n->count);
  return {n, left, rank};
}

std::uint32_t tree_size(const arena& mem, handle root) noexcept {
  if (!root) return 0;
  auto* n = mem.at<tree_node>(root);
  if (!n->level) return n->count;
  std::uint32_t sum = 0;
  for (std::uint32_t i = 0; i < n->count; ++i) sum += n->children()[i].members;
  return sum;
}

namespace {

bool node_sound(const arena& mem, handle h, const record*& last) noexcept {
  auto& n = *mem.at<tree_node>(h);
  if (n.count == 0 || n.count > n.room || n.room > n.max()) return false;
  auto common = mem.at<record>(n.entries()[0].what)->key().substr(0, n.skip);
  if (common.size() != n.skip || n.shared() != key_head{common}.first(tree_node::max_told))
    return false;
  for (std::uint32_t i = 0; i < n.count; ++i) {
    auto& e = n.entries()[i];
    auto& r = *mem.at<record>(e.what);
    if (r.key().substr(0, n.skip) != common || e.window != window_of(r.key(), n.skip)) return false;
    if (n.level) {
      auto& child = n.children()[i];
      auto& c = *mem.at<tree_node>(child.node);
      if (c.level + 1 != n.level || c.born > n.born || c.entries()[0].what != e.what
          || child.members != tree_size(mem, child.node) || !node_sound(mem, child.node, last))
        return false;
    } else {
      if (last && search_key{*last}.compare(r) >= 0) return false;
      last = &r;
    }
  }
  return true;
}

std::uint32_t twins_below(const arena& mem, handle h, const record*& last) noexcept {
  auto& n = *mem.at<tree_node>(h);
  std::uint32_t sum = 0;
  for (std::uint32_t i = 0; i < n.count; ++i) {
    if (n.level) {
      sum += twins_below(mem, n.children()[i].node, last);
      continue;
    }
    auto& r = *mem.at<record>(n.entries()[i].what);
    sum += last && last->key() == r.key();
    last = &r;
  }
  return sum;
}

} // namespace

std::uint32_t tree_twins(const arena& mem, handle root) noexcept {
  const record* last = nullptr;
  return root ? twins_below(mem, root, last) : 0;
}

bool tree_sound(const arena& mem, handle root) noexcept {
  const record* last = nullptr;
  return !root || node_sound(mem, root, last);
}

// -- changes ------------------------------------------------------------------

handle tree_editor::make(std::uint32_t level, std::uint32_t room) {
  const auto i = (level ? inner_step : leaf_step)[room];
  auto h = mem_.allocate(steps[i]);
  auto& n = at(h);
  n.born = version_;
  n.level = static_cast<std::uint8_t>(level);
  n.set_skip(0, {0, 0});
  n.count = 0;
  n.room = static_cast<std::uint8_t>(std::min(fits(level, steps[i]), n.max()));
  return h;
}

// Copies the entries [first, last) of `from` to a node of their own.
handle tree_editor::copy(const tree_node& from, std::uint32_t first, std::uint32_t last,
                         std::uint32_t spare) {
  auto h = make(from.level, std::min(last - first + spare, from.max()));
  auto& n = at(h);
  n.set_skip(from.skip, from.shared());
  n.count = static_cast<std::uint8_t>(last - first);
  std::copy(from.entries() + first, from.entries() + last, n.entries());
  if (n.level) std::copy(from.children() + first, from.children() + last, n.children());
  return h;
}

void tree_editor::release(handle h) {
  if (ours(at(h)))
    mem_.free(h, at(h).bytes(), 0);
  else
    add_garbage(mem_, garbage_, h);
}

handle tree_editor::writable(handle h, std::uint32_t room) {
  auto& n = at(h);
  if (ours(n) && n.room >= room) return h;
  auto fresh = copy(n, 0, n.count, room > n.count ? room - n.count : 0);
  release(h);
  return fresh;
}

// Called after the entries changed. The first and the last one share what all share.
// While their first bytes differ, which is nearly always, there is nothing to do.
void tree_editor::lengthen_skip(tree_node& n) {
  if (n.count < 2) return;
  auto* e = n.entries();
  const auto first = e[0].window, differ = first ^ e[n.count - 1].window;
  // Bytes past the twelfth cost a search a look at a record, so the last window that the
  // node can tell without one is used up first.
  const auto wanted = n.skip == tree_node::max_told ? differ >> 8 : differ >> 24;
  if (wanted != 0 || first >> 24 == 0) return;
  const auto a = key_of(e[0].what), b = key_of(e[n.count - 1].what);
  auto skip = std::min<std::size_t>(shared_bytes(a, b), 255);
  if (skip > tree_node::max_told && skip <= tree_node::max_told + 2) skip = tree_node::max_told;
  if (skip <= n.skip) return;
  for (std::uint32_t i = 0; i < n.count; ++i) mem_.touch(e[i].what);
  n.set_skip(skip, key_head{a});
  for (std::uint32_t i = 0; i < n.count; ++i) e[i].window = window_of(key_of(e[i].what), skip);
}

/// How many of the bytes that the node skips begin that key, too.
std::size_t tree_editor::shared_with(const tree_node& n, std::string_view key,
                                     const key_head& head) const noexcept {
  if (n.skip == 0) return 0;
  if (!n.tells_all())
    return std::min<std::size_t>(n.skip, shared_bytes(key, key_of(n.entries()[0].what)));
  const auto told = n.shared();
  const auto hi = head.hi ^ told.hi, lo = head.lo ^ told.lo;
  const auto bits = hi != 0 ? std::countl_zero(hi) : 64 + std::countl_zero(lo);
  return std::min({std::size_t{n.skip}, key.size(), static_cast<std::size_t>(bits) / 8});
}

// The i-th entry, for a node that skips `skip` bytes and no more than this one.
tree_entry tree_editor::entry_of(const tree_node& n, std::uint32_t i,
                                 std::size_t skip) const noexcept {
  const auto& e = n.entries()[i];
  if (skip == n.skip) return e;
  if (skip > n.skip || !n.tells_all()) return {window_of(key_of(e.what), skip), e.what};
  // The last of the shared bytes move into the window.
  const auto moved = 8 * (n.skip - skip);
  return {n.shared().window(skip) | (moved < 32 ? e.window >> moved : 0), e.what};
}

void tree_editor::shorten_skip(tree_node& n, std::size_t skip) {
  if (skip >= n.skip) return;
  for (std::uint32_t i = 0; i < n.count; ++i) n.entries()[i] = entry_of(n, i, skip);
  n.set_skip(skip, n.shared());
}

void tree_editor::open_gap(tree_node& n, std::uint32_t i) {
  std::copy_backward(n.entries() + i, n.entries() + n.count, n.entries() + n.count + 1);
  if (n.level)
    std::copy_backward(n.children() + i, n.children() + n.count, n.children() + n.count + 1);
  ++n.count;
}

void tree_editor::close_gap(tree_node& n, std::uint32_t i) {
  std::copy(n.entries() + i + 1, n.entries() + n.count, n.entries() + i);
  if (n.level) std::copy(n.children() + i + 1, n.children() + n.count, n.children() + i);
  --n.count;
}

// Sets the i-th child, whose entry exists already. The caller sets its number of members.
void tree_editor::put_child(tree_node& n, std::uint32_t i, handle child) {
  n.children()[i].node = child;
  auto& first = at(child).entries()[0];
  if (n.entries()[i].what == first.what) return;
  shorten_skip(n, shared_with_first(n, at(child)));
  n.entries()[i] = entry_of(at(child), 0, n.skip);
}

// As shared_with, of the key of a child's first record.
std::size_t tree_editor::shared_with_first(const tree_node& n,
                                           const tree_node& child) const noexcept {
  if (n.skip <= child.skip && child.tells_all() && n.side(child.shared()) == 0) return n.skip;
  const auto key = key_of(child.entries()[0].what);
  return shared_with(n, key, key_head{key});
}

// Splits a node before entry `mid`.
tree_editor::halves tree_editor::split(handle h, std::uint32_t mid) {
  auto& n = at(h);
  halves out{copy(n, 0, mid, 1), copy(n, mid, n.count, 1)};
  release(h);
  lengthen_skip(at(out.left));
  lengthen_skip(at(out.right));
  return out;
}

std::uint32_t tree_editor::members(handle h) const noexcept { return tree_size(mem_, h); }

handle tree_editor::insert(handle root, handle what, handle* found) {
  if (!root) {
    root = make(0, 1);
    at(root).count = 1;
    at(root).entries()[0] = {window_of(key_of(what), 0), what};
    return root;
  }
  auto out = insert_below(root, search_key{*mem_.at<record>(what)}, what, true, found, 0);
  if (!out.right) return out.left;
  root = make(at(out.left).level + 1u, 2);
  auto& n = at(root);
  n.count = 2;
  auto i = std::uint32_t{0};
  for (auto half : {out.left, out.right}) {
    n.entries()[i] = entry_of(at(half), 0, 0);
    n.children()[i++] = {half, members(half)};
  }
  lengthen_skip(n);
  return root;
}

// `last`: h is the last node of its level. Searches on the way down, and changes nodes on the way
// back.
tree_editor::halves tree_editor::insert_below(handle h, const search_key& s, handle what, bool last,
                                              handle* found, handle next) {
  auto* n = &at(h);
  if (n->level) {
    auto i = child_for(mem_, *n, s);
    last = last && i + 1u == n->count;
    if (i + 1u < n->count) next = n->entries()[i + 1].what;
    const auto child = insert_below(n->children()[i].node, s, what, last, found, next);
    if (found && *found) return {h, 0};
    return add_child(h, i, child, last);
  }
  auto i = count_before(mem_, *n, s, false);
  halves out{h, 0};
  const auto window = s.window(n->skip);
  if (found && i < n->count && n->entries()[i].window == window) {
    const auto there = n->entries()[i].what;
    if (s.compare(*mem_.at<record>(there)) == 0) {
      *found = there;
      return out;
    }
  }
  // A record that belongs before the first entry of its leaf is the first of the tree. Most
  // neighbours have windows that tell the keys apart.
  const auto tied = [&](std::uint32_t k) {
    return n->entries()[k].window == window ? n->entries()[k].what : handle{0};
  };
  count_twins(i > 0 ? tied(i - 1) : 0, what, i < n->count ? tied(i) : next, true);
  auto target = &out.left;
  if (n->count == tree_node::max_leaf) {
    if (last && i == n->count) { // keys that only grow: leave full leaves behind
      out.right = make(0, 1);
      at(out.right).count = 1;
      at(out.right).entries()[0] = {s.window(0), what};
      return out;
    }
    auto mid = n->count / 2u;
    out = split(h, mid);
    if (i > mid) {
      i -= mid;
      target = &out.right;
    }
  } else {
    *target = writable(h, n->count + 1u);
  }
  n = &at(*target);
  shorten_skip(*n, shared_with(*n, s.key, s.head));
  open_gap(*n, i);
  n->entries()[i] = {s.window(n->skip), what};
  lengthen_skip(*n);
  return out;
}

// Replaces the i-th child of h by `child`, which holds one more presence.
tree_editor::halves tree_editor::add_child(handle h, std::uint32_t i, halves child, bool last) {
  auto* n = &at(h);
  halves out{h, 0};
  auto target = &out.left;
  if (child.right && n->count == tree_node::max_inner) {
    auto mid = last ? n->count - 1u : n->count / 2u;
    out = split(h, mid);
    if (i >= mid) {
      i -= mid;
      target = &out.right;
    }
  } else {
    *target = writable(h, n->count + (child.right ? 1u : 0u));
  }
  if (child.right) *target = writable(*target, at(*target).count + 1u);
  n = &at(*target);
  put_child(*n, i, child.left);
  if (!child.right) {
    ++n->children()[i].members;
    return out;
  }
  n->children()[i].members = members(child.left);
  const auto& right = at(child.right);
  shorten_skip(*n, shared_with_first(*n, right));
  open_gap(*n, i + 1);
  n->entries()[i + 1] = entry_of(right, 0, n->skip);
  n->children()[i + 1] = {child.right, members(child.right)};
  lengthen_skip(*n);
  return out;
}

handle tree_editor::erase(handle root, handle what) {
  root = erase_below(root, search_key{*mem_.at<record>(what)}, {});
  while (root && at(root).level && at(root).count == 1) {
    auto only = at(root).children()[0].node;
    release(root);
    root = only;
  }
  return root;
}

handle tree_editor::erase_below(handle h, const search_key& s, surroundings beside) {
  auto* n = &at(h);
  auto i = n->level ? child_for(mem_, *n, s) : count_before(mem_, *n, s, false);
  assert(i < n->count);
  handle child = 0;
  if (n->level)
    child = erase_below(n->children()[i].node, s, around(*n, i, beside));
  else {
    assert(s.compare(*mem_.at<record>(n->entries()[i].what)) == 0);
    const auto* e = n->entries();
    const auto what = e[i].what;
    const auto tied = [&](std::uint32_t k) {
      return e[k].window == e[i].window ? e[k].what : handle{0};
    };
    count_twins(i > 0 ? tied(i - 1) : last_of(beside.before), what,
                i + 1u < n->count ? tied(i + 1) : beside.next, false);
  }
  if (!child && n->count == 1) {
    release(h);
    return 0;
  }
  h = writable(h, n->count);
  n = &at(h);
  if (!child) {
    close_gap(*n, i);
    return h;
  }
  put_child(*n, i, child);
  --n->children()[i].members;
  // Join two neighbours that fit well into one node.
  auto& c = at(child);
  if (c.count < c.max() / 4) {
    auto fit = [&](std::uint32_t j) {
      return at(n->children()[j].node).count + c.count <= c.max() * 3 / 4;
    };
    if (i > 0 && fit(i - 1))
      join(*n, i - 1);
    else if (i + 1u < n->count && fit(i + 1))
      join(*n, i);
  }
  return h;
}

tree_editor::surroundings tree_editor::around(const tree_node& n, std::uint32_t child,
                                              surroundings beside) const noexcept {
  if (child + 1u < n.count) beside.next = n.entries()[child + 1].what;
  if (child > 0) {
    beside.before = n.children()[child - 1].node;
  } else if (beside.before) {
    const auto& b = at(beside.before);
    beside.before = b.children()[b.count - 1u].node;
  }
  return beside;
}

handle tree_editor::last_of(handle subtree) const noexcept {
  if (!subtree) return 0;
  const auto* n = &at(subtree);
  while (n->level) n = &at(n->children()[n->count - 1u].node);
  return n->entries()[n->count - 1u].what;
}

// Neighbours of other keys may be given as 0.
void tree_editor::count_twins(handle before, handle what, handle behind, bool comes) noexcept {
  const bool a = same_key(before, what), b = same_key(what, behind);
  if (!a && !b) return;
  // Between two presences of the key, one pair becomes two; beside one, there is a new pair.
  comes ? ++twins_ : --twins_;
  // If both neighbours have the key, both are marked already.
  for (const auto twin : {what, a ? before : behind})
    mem_.at<record>(twin)->state |= record::had_twin;
}

// Joins the children i and i + 1.
void tree_editor::join(tree_node& parent, std::uint32_t i) {
  auto* c = parent.children() + i;
  auto right = c[1].node;
  auto& b = at(right);
  auto left = writable(c[0].node, at(c[0].node).count + std::uint32_t{b.count});
  auto& a = at(left);
  const auto last = key_of(b.entries()[b.count - 1].what);
  shorten_skip(a, std::min<std::size_t>(b.skip, shared_with(a, last, key_head{last})));
  for (std::uint32_t j = 0; j < b.count; ++j) {
    auto k = a.count++;
    a.entries()[k] = entry_of(b, j, a.skip);
    if (a.level) a.children()[k] = b.children()[j];
  }
  c[0] = {left, c[0].members + c[1].members};
  release(right);
  close_gap(parent, i + 1);
}

// -- many changes at once: their order -----------------------------------------

namespace {

std::uint64_t tree_of(const tree_edit& x) noexcept {
  return std::uint64_t{x.topic} << 1 | (x.hidden ? 1 : 0);
}

// A radix sort: one stable pass for each of these bytes of a number.
template <class Number>
void sort_by(Number number, std::uint64_t bytes, std::vector<tree_edit>& edits,
             std::vector<tree_edit>& spare) {
  for (unsigned shift = 0; shift < 64; shift += 8) {
    if ((bytes >> shift & 0xFF) == 0) continue;
    const auto digit = [&](const tree_edit& x) { return number(x) >> shift & 0xFF; };
    std::array<std::uint32_t, 256> places{};
    for (const auto& x : edits) ++places[digit(x)];
    std::exclusive_scan(places.begin(), places.end(), places.begin(), 0u);
    for (const auto& x : edits) spare[places[digit(x)]++] = x;
    edits.swap(spare);
  }
}

} // namespace

// Sorts by the four highest bytes in which the edits differ, without a branch that depends on
// the data. Edits that are equal in these bytes are few, and are sorted by comparison.
void sort_edits(const arena& mem, std::vector<tree_edit>& edits, std::vector<tree_edit>& spare) {
  const auto less = [&](const tree_edit& a, const tree_edit& b) {
    if (a.topic != b.topic) return a.topic < b.topic;
    if (a.hidden != b.hidden) return b.hidden;
    if (a.whole.hi != b.whole.hi) return a.whole.hi < b.whole.hi;
    if (a.whole.lo != b.whole.lo) return a.whole.lo < b.whole.lo;
    const auto c = search_key{*mem.at<record>(a.what)}.compare(*mem.at<record>(b.what));
    return c != 0 ? c < 0 : a.gone && !b.gone;
  };
  constexpr std::size_t worth_a_radix_sort = 32;
  if (edits.size() < worth_a_radix_sort) return std::sort(edits.begin(), edits.end(), less);
  std::uint64_t tree = 0, hi = 0, lo = 0; // bits that differ, then the bytes to sort by
  for (const auto& x : edits) {
    tree |= tree_of(x) ^ tree_of(edits[0]);
    hi |= x.whole.hi ^ edits[0].whole.hi;
    lo |= x.whole.lo ^ edits[0].whole.lo;
  }
  auto passes = 4;
  for (auto* number : {&tree, &hi, &lo}) {
    const auto differ = std::exchange(*number, 0);
    for (auto byte = std::uint64_t{0xFF} << 56; byte != 0 && passes > 0; byte >>= 8)
      if ((differ & byte) != 0) {
        *number |= byte;
        --passes;
      }
  }
  spare.resize(edits.size(), edits[0]);
  sort_by([](const tree_edit& x) { return x.whole.lo; }, lo, edits, spare);
  sort_by([](const tree_edit& x) { return x.whole.hi; }, hi, edits, spare);
  sort_by(tree_of, tree, edits, spare);
  const auto ties = [&](const tree_edit& a, const tree_edit& b) {
    return (((tree_of(a) ^ tree_of(b)) & tree) | ((a.whole.hi ^ b.whole.hi) & hi)
            | ((a.whole.lo ^ b.whole.lo) & lo))
           == 0;
  };
  for (auto i = edits.begin(); i != edits.end();) {
    auto end = i + 1;
    while (end != edits.end() && ties(*i, *end)) ++end;
    if (end - i > 1) std::sort(i, end, less);
    i = end;
  }
}

// -- many changes at once: down, and up ----------------------------------------

handle tree_batch::apply(handle root, const tree_edit* edits, std::size_t count,
                         std::vector<handle>& left_out) {
  edits_ = edits;
  if (!root) root = make(0, 1);
  const std::size_t top = at(root).level;
  auto& levels = m_.levels;
  levels[top].clear();
  levels[top].push_back({root, 0, static_cast<std::uint32_t>(count), 0, 0, 0, 0, 0, true, 0, 0});
  changed_leaf_ = 0;
  for (auto l = top; l > 0; --l) {
    levels[l - 1].clear();
    fetched(levels[l], [&](touched& t) { part(t, levels[l - 1]); });
  }
  m_.made.clear();
  fetched(levels[0], [&](touched& t) { rebuild_leaf(t, left_out); });
  for (std::size_t l = 1; l <= top; ++l) {
    m_.below.swap(m_.made);
    m_.made.clear();
    for (auto& t : levels[l]) rebuild_inner(t, levels[l - 1]);
  }
  while (m_.made.size() > 1) { // the root was cut
    m_.below.swap(m_.made);
    m_.made.clear();
    m_.entries.clear();
    m_.children.clear();
    m_.shared = {0, 0};
    for (auto h : m_.below) take_child(h, 0);
    finish(at(m_.below[0]).level + 1u, 0, false);
  }
  if (m_.made.empty()) return 0;
  root = m_.made[0];
  while (at(root).level && at(root).count == 1) {
    auto only = at(root).children()[0].node;
    release(root);
    root = only;
  }
  return root;
}

// As count_before, for the record of an edit.
std::uint32_t tree_batch::place(const tree_node& n, const tree_edit& x,
                                bool or_equal) const noexcept {
  if (n.tells_all()) {
    if (const auto side = n.side(x.whole); side != 0) return side < 0 ? 0 : n.count;
    const auto w = x.whole.window(n.skip);
    const auto i = windows_before(n.entries(), n.count, w);
    if (i == n.count || n.entries()[i].window != w) return i;
    if (n.entries()[i].what == x.what) return or_equal ? i + 1 : i; // erased: need not be read
  }
  return count_before(mem_, n, search_key{*mem_.at<record>(x.what)}, or_equal);
}

// Calls f for each node of a level, and prefetches the next ones: first the head of each, then,
// once its page is in the TLB, the rest.
template <class F>
void tree_batch::fetched(std::vector<touched>& level, F&& f) const {
  constexpr std::size_t line = 64;
  constexpr std::size_t at_once = 32; // 16 KiB, half of which are looked at
  for (std::size_t i = 0; i < level.size();) {
    const auto end = std::min(level.size(), i + at_once);
    for (auto k = i; k < end; ++k) mem_.touch(level[k].node);
    for (auto k = i; k < end; ++k) {
      const auto& n = at(level[k].node);
      const auto bytes = sizeof n + n.count * sizeof(tree_entry);
      for (auto b = line; b < bytes; b += line)
        __builtin_prefetch(reinterpret_cast<const char*>(&n) + b);
    }
    for (; i < end; ++i) f(level[i]);
  }
}

// -- down ---------------------------------------------------------------------

/// Whether the edit belongs to that child or to a later one.
bool tree_batch::is_behind(const tree_node& n, std::uint32_t child,
                           const tree_edit& x) const noexcept {
  const auto next = n.entries()[child].window;
  if (n.tells_all() && n.side(x.whole) == 0)
    if (const auto w = x.whole.window(n.skip); w != next) return next < w;
  return place(n, x, true) > child;
}

void tree_batch::part(touched& t, std::vector<touched>& below) {
  const auto& n = at(t.node);
  t.kids = static_cast<std::uint32_t>(below.size());
  for (auto i = t.first; i < t.end;) {
    const auto before = place(n, edits_[i], true);
    const auto child = before ? before - 1 : 0;
    const auto first = i++;
    const auto last_child = child + 1u == n.count;
    if (last_child) i = t.end;
    while (i < t.end && !is_behind(n, child + 1, edits_[i])) ++i; // edits for the same child
    const auto node = n.children()[child].node;
    const auto beside = around(n, child, {t.before, t.next});
    below.push_back(
        {node, first, i, child, 0, 0, 0, 0, t.last && last_child, beside.before, beside.next});
  }
  t.kids_end = static_cast<std::uint32_t>(below.size());
}

// -- up: the leaves ------------------------------------------------------------

// Returns the last record before a leaf. If the previous leaf had changes, it is replaced already.
handle tree_batch::record_before(const touched& t) const noexcept {
  if (!t.before) return 0;
  return t.before == changed_leaf_ ? changed_last_ : last_of(t.before);
}

// Handles the most frequent case of a large tree: one change, after which the leaf is still one
// leaf. Returns false in other cases.
bool tree_batch::change_one(touched& t) {
  const auto& n = at(t.node);
  const auto& x = edits_[t.first];
  if (t.end - t.first != 1 || !n.tells_all()) return false;
  if (!x.gone && shared_with(n, key_of(x.what), x.whole) < n.skip) return false;
  const auto w = x.whole.window(n.skip);
  const auto i = place(n, x, false);
  const auto* from = n.entries();
  if (x.gone ? n.count == 1 : n.count == n.max() || (i < n.count && from[i].window == w))
    return false;
  const auto tied = [&](std::uint32_t k) { return from[k].window == w ? from[k].what : handle{0}; };
  const auto behind = x.gone ? i + 1u : i;
  count_twins(i > 0 ? tied(i - 1) : record_before(t), x.what,
              behind < n.count ? tied(behind) : t.next, !x.gone);
  changed_leaf_ = t.node;
  changed_last_ = behind < n.count ? from[n.count - 1u].what : x.gone ? from[i - 1].what : x.what;
  const auto count = x.gone ? n.count - 1u : n.count + 1u;
  const auto h = make(0, count);
  at(h).set_skip(n.skip, n.shared());
  at(h).count = static_cast<std::uint8_t>(count);
  auto* to = std::copy_n(from, i, at(h).entries());
  if (!x.gone) *to++ = tree_entry{w, x.what};
  std::copy(from + i + (x.gone ? 1 : 0), from + n.count, to);
  lengthen_skip(at(h));
  release(t.node);
  t.made = static_cast<std::uint32_t>(m_.made.size());
  m_.made.push_back(h);
  t.made_end = t.made + 1;
  return true;
}

void tree_batch::rebuild_leaf(touched& t, std::vector<handle>& left_out) {
  if (change_one(t)) return;
  const auto& n = at(t.node);
  std::size_t skip = n.skip;
  if (skip)
    for (auto i = t.first; i < t.end; ++i)
      if (!edits_[i].gone)
        skip = std::min(skip, shared_with(n, key_of(edits_[i].what), edits_[i].whole));
  m_.shared = n.shared();
  m_.entries.clear();
  m_.children.clear();
  const auto same = [&](handle a, handle b) {
    return search_key{*mem_.at<record>(a)}.compare(*mem_.at<record>(b)) == 0;
  };
  std::uint32_t done = 0; // old entries handled so far
  const tree_edit* came = nullptr;
  // The neighbours, unless their windows show that their keys differ.
  const auto left = [&](std::uint32_t w) {
    if (m_.entries.empty()) return record_before(t);
    return m_.entries.back().window == w ? m_.entries.back().what : handle{0};
  };
  const auto right = [&](std::uint32_t w) {
    if (done == n.count) return t.next;
    return n.entries()[done].window == w ? n.entries()[done].what : handle{0};
  };
  const auto window = [&](const tree_edit& x, std::size_t skipped) {
    return skipped <= tree_node::max_told ? x.whole.window(skipped)
                                          : window_of(key_of(x.what), skipped);
  };
  bool pack = t.last; // keys that only grow leave full leaves behind
  for (auto i = t.first; i < t.end; ++i) {
    const auto& x = edits_[i];
    const auto to = std::max(place(n, x, false), x.gone ? done : 0u);
    if (x.gone) {
      assert(to < n.count && same(n.entries()[to].what, x.what));
      take_old(n, done, to, skip);
      done = to + 1;
      count_twins(left(window(x, skip)), x.what, right(window(x, n.skip)), false);
      pack = false;
      continue;
    }
    const auto there = window(x, n.skip);
    if ((to < n.count && to >= done && n.entries()[to].window == there
         && same(n.entries()[to].what, x.what))
        || (came && came->whole == x.whole && same(came->what, x.what))) {
      left_out.push_back(x.what);
      continue;
    }
    take_old(n, done, to, skip);
    done = std::max(done, to);
    pack = pack && to == n.count;
    const auto here = window(x, skip);
    count_twins(left(here), x.what, right(there), true);
    m_.entries.push_back({here, x.what});
    came = &x;
  }
  take_old(n, done, n.count, skip);
  changed_last_ = m_.entries.empty() ? record_before(t) : m_.entries.back().what;
  changed_leaf_ = t.node;
  release(t.node);
  t.made = static_cast<std::uint32_t>(m_.made.size());
  finish(0, skip, pack);
  t.made_end = static_cast<std::uint32_t>(m_.made.size());
}

// Keeps the entries [from, to) of a node.
void tree_batch::take_old(const tree_node& n, std::uint32_t from, std::uint32_t to,
                          std::size_t skip) {
  if (from >= to) return;
  if (skip == n.skip)
    m_.entries.insert(m_.entries.end(), n.entries() + from, n.entries() + to);
  else
    for (auto i = from; i < to; ++i) m_.entries.push_back(entry_of(n, i, skip));
  if (n.level) m_.children.insert(m_.children.end(), n.children() + from, n.children() + to);
}

// Makes nodes of the collected entries. `pack`: full ones, else ones of even size.
void tree_batch::finish(std::uint32_t level, std::size_t skip, bool pack) {
  const auto total = static_cast<std::uint32_t>(m_.entries.size());
  const auto max = level ? tree_node::max_inner : tree_node::max_leaf;
  const auto parts = (total + max - 1) / max;
  std::uint32_t first = 0;
  for (auto left = parts; left > 0; --left) {
    const auto size = pack ? std::min(max, total - first) : (total - first) / left;
    const auto h = make(level, size);
    auto& n = at(h);
    n.set_skip(skip, m_.shared);
    n.count = static_cast<std::uint8_t>(size);
    std::copy_n(m_.entries.begin() + first, size, n.entries());
    if (level) std::copy_n(m_.children.begin() + first, size, n.children());
    lengthen_skip(n);
    m_.made.push_back(h);
    first += size;
  }
}

// -- up, above the leaves -----------------------------------------------------

// Handles the usual case, in which one node replaces each changed child: copies the node and sets
// the new children. Returns false in other cases.
bool tree_batch::replace_children(touched& t, const std::vector<touched>& below) {
  for (auto k = t.kids; k < t.kids_end; ++k) {
    const auto& kid = below[k];
    if (kid.made_end != kid.made + 1) return false;
    const auto& c = at(m_.below[kid.made]);
    if (c.count < c.max() / 4) return false; // thin
  }
  const auto h = writable(t.node, at(t.node).count);
  auto& n = at(h);
  for (auto k = t.kids; k < t.kids_end; ++k) {
    const auto child = m_.below[below[k].made];
    put_child(n, below[k].child, child);
    n.children()[below[k].child].members = members(child);
  }
  t.made = static_cast<std::uint32_t>(m_.made.size());
  m_.made.push_back(h);
  t.made_end = t.made + 1;
  return true;
}

void tree_batch::rebuild_inner(touched& t, const std::vector<touched>& below) {
  const auto& n = at(t.node);
  if (replace_children(t, below)) return;
  std::size_t skip = n.skip;
  if (skip)
    for (auto k = t.kids; k < t.kids_end; ++k)
      for (auto j = below[k].made; j < below[k].made_end; ++j)
        skip = std::min(skip, shared_with_first(n, at(m_.below[j])));
  m_.shared = n.shared();
  m_.entries.clear();
  m_.children.clear();
  m_.thin.clear();
  std::uint32_t done = 0;
  for (auto k = t.kids; k < t.kids_end; ++k) {
    const auto& kid = below[k];
    take_old(n, done, kid.child, skip);
    for (auto j = kid.made; j < kid.made_end; ++j) take_child(m_.below[j], skip);
    done = kid.child + 1;
  }
  take_old(n, done, n.count, skip);
  const auto pack = t.last && t.kids_end == t.kids + 1 && done == n.count;
  const auto level = std::uint32_t{n.level};
  release(t.node);
  join_thin();
  t.made = static_cast<std::uint32_t>(m_.made.size());
  finish(level, skip, pack);
  t.made_end = static_cast<std::uint32_t>(m_.made.size());
}

void tree_batch::take_child(handle child, std::size_t skip) {
  const auto& c = at(child);
  if (c.count < c.max() / 4) m_.thin.push_back(m_.children.size());
  m_.entries.push_back(entry_of(c, 0, skip));
  m_.children.push_back({child, members(child)});
}

// Joins neighbours that fit well into one node. Goes from the last to the first, so that only the
// positions already handled move.
void tree_batch::join_thin() {
  auto& c = m_.children;
  const auto count = [&](std::size_t i) { return std::uint32_t{at(c[i].node).count}; };
  const auto join = [&](std::size_t i) {
    c[i] = {joined(c[i].node, c[i + 1].node), c[i].members + c[i + 1].members};
    c.erase(c.begin() + static_cast<std::ptrdiff_t>(i) + 1);
    m_.entries.erase(m_.entries.begin() + static_cast<std::ptrdiff_t>(i) + 1);
  };
  for (auto k = m_.thin.size(); k-- > 0;) {
    const auto i = m_.thin[k];
    const auto max = at(c[i].node).max();
    if (count(i) >= max / 4) continue; // the one behind it joined it
    if (i + 1 < c.size() && count(i) + count(i + 1) <= max * 3 / 4)
      join(i);
    else if (i > 0 && count(i - 1) + count(i) <= max * 3 / 4)
      join(i - 1);
  }
}

handle tree_batch::joined(handle left, handle right) {
  const auto &a = at(left), &b = at(right);
  std::size_t skip = std::min(a.skip, b.skip);
  if (skip)
    skip = std::min(
        skip, shared_bytes(key_of(a.entries()[0].what), key_of(b.entries()[b.count - 1u].what)));
  const auto h = make(a.level, std::uint32_t{a.count} + b.count);
  auto& n = at(h);
  n.set_skip(skip, a.shared());
  for (const auto* from : {&a, &b})
    for (std::uint32_t i = 0; i < from->count; ++i) {
      n.entries()[n.count] = entry_of(*from, i, skip);
      if (n.level) n.children()[n.count] = from->children()[i];
      ++n.count;
    }
  release(left);
  release(right);
  return h;
}

} // namespace rollcall::crdt
