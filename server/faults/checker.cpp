#include "faults/checker.hpp"

#include <algorithm>
#include <set>

namespace rollcall::faults {

namespace {

bool shows(const read& r, element_id id) {
  return std::binary_search(r.seen.begin(), r.seen.end(), id);
}

const element* find(const history& h, element_id id) {
  auto at = std::lower_bound(h.elements.begin(), h.elements.end(), id,
                             [](const element& e, element_id x) { return e.id < x; });
  return at != h.elements.end() && at->id == id ? &*at : nullptr;
}

/// Returns true if the element lived during the whole read, as known at `settled`.
bool must_show(const element& e, const read& r, instant settled) {
  return e.acked <= settled && e.end_invoked > r.completed;
}
bool must_not_show(const element& e, instant settled) { return e.end_acked <= settled; }

/// A node hides presences before it reports why, so a read may be earlier than the report.
constexpr instant word_behind = 2'000'000;

/// The same, or had no link to it: then its presences may have been taken over.
bool held_down(const history& h, const read& r, int owner) {
  const auto now = [&](const down_time& d) {
    return d.reader == r.reader && d.owner == owner && d.from <= r.completed + word_behind
           && (d.until == never || d.until + word_behind >= r.invoked);
  };
  return std::any_of(h.downs.begin(), h.downs.end(), now)
         || std::any_of(h.unlinked.begin(), h.unlinked.end(), now);
}

/// Returns the errors of a read, among settled elements. Includes missing elements whose owner
/// is held down; the caller decides about these.
std::vector<finding> wrong_with(const history& h, const read& r, instant settled) {
  using kind = finding::kind;
  std::vector<finding> out;
  for (const auto& e : h.elements)
    if (e.topic == r.topic && must_show(e, r, settled) && !shows(r, e.id))
      out.push_back({kind::lost, r.reader, e.owner, r.topic, e.id, r.completed});
  for (const auto id : r.seen) {
    const auto* e = find(h, id);
    if (!e || e->topic != r.topic || e->invoked > r.completed || must_not_show(*e, settled))
      out.push_back({kind::ghost, r.reader, e ? e->owner : -1, r.topic, id, r.completed});
  }
  return out;
}

void check_own(const history& h, const read& r, std::vector<finding>& out) {
  using kind = finding::kind;
  for (const auto& e : h.elements) {
    if (e.owner != r.reader || e.topic != r.topic) continue;
    if (must_show(e, r, r.invoked) && !shows(r, e.id))
      out.push_back({kind::own_missing, r.reader, e.owner, r.topic, e.id, r.completed});
    else if (must_not_show(e, r.invoked) && shows(r, e.id))
      out.push_back({kind::own_ghost, r.reader, e.owner, r.topic, e.id, r.completed});
  }
}

/// All reads of one topic by one node.
struct row {
  // of the reads after the healing
  bool was_right = false;
  std::vector<finding> last_wrong;
  // of all reads
  std::vector<element_id> shown; ///< by the last read
  std::set<element_id> gone;     ///< were shown, and then not
};

/// Elements that a node ceased to show although it did not hold the owner down.
void note_gone(const history& h, const read& r, row& to) {
  for (const auto id : to.shown)
    if (const auto* e = find(h, id); e && !shows(r, id) && !held_down(h, r, e->owner))
      to.gone.insert(id);
  to.shown = r.seen;
}

/// A copy that lags shows a join and then its end, however late, and may be right by chance
/// before. The only error is an element that returns after its end was shown.
bool comes_late(const history& h, const read& r, const finding& f, const row& to) {
  const auto* e = find(h, f.id);
  return f.what == finding::kind::ghost && e && e->topic == r.topic && e->invoked <= r.completed
         && to.gone.count(f.id) == 0;
}

void take(const history& h, const read& r, row& to, std::vector<finding>& out) {
  auto wrong = wrong_with(h, r, h.healed);
  if (wrong.empty()) {
    to.was_right = true;
  } else {
    if (to.was_right)
      for (auto f : wrong)
        if (!comes_late(h, r, f, to)
            && (f.what == finding::kind::ghost || !held_down(h, r, f.owner))) {
          f.what = finding::kind::flicker;
          out.push_back(f);
        }
  }
  to.last_wrong = std::move(wrong);
}

} // namespace

bool agrees(const history& h, const read& r) { return wrong_with(h, r, h.healed).empty(); }

verdict judge(const history& h, int nodes, int topics) {
  verdict out;
  const auto row_of = [&](int reader, int topic) {
    return static_cast<std::size_t>(reader) * static_cast<std::size_t>(topics)
           + static_cast<std::size_t>(topic);
  };
  std::vector<row> rows(row_of(nodes, 0));
  std::vector<bool> asked(rows.size(), false);
  for (const auto& r : h.reads) {
    check_own(h, r, out.findings);
    const auto at = row_of(r.reader, r.topic);
    if (r.invoked >= h.healed) {
      asked[at] = true;
      take(h, r, rows[at], out.findings);
    }
    note_gone(h, r, rows[at]);
  }
  for (int n = 0; n < nodes; ++n) {
    for (int t = 0; t < topics; ++t) {
      const auto at = row_of(n, t);
      if (!asked[at]) out.findings.push_back({finding::kind::unread, n, -1, t, 0, h.healed});
      out.findings.insert(out.findings.end(), rows[at].last_wrong.begin(),
                          rows[at].last_wrong.end());
    }
  }
  return out;
}

bool all_equal(const history& h, int nodes, int topics) {
  for (int t = 0; t < topics; ++t) {
    std::vector<const read*> last(static_cast<std::size_t>(nodes), nullptr);
    for (const auto& r : h.reads)
      if (r.topic == t) last[static_cast<std::size_t>(r.reader)] = &r;
    for (const auto* r : last)
      if (!r || r->seen != last.front()->seen) return false;
  }
  return true;
}

std::string to_string(finding::kind what) {
  switch (what) {
  case finding::kind::lost:
    return "lost";
  case finding::kind::ghost:
    return "ghost";
  case finding::kind::flicker:
    return "flicker";
  case finding::kind::own_missing:
    return "own missing";
  case finding::kind::own_ghost:
    return "own ghost";
  case finding::kind::unread:
    return "unread";
  }
  return "?";
}

std::string to_string(const finding& f) {
  auto text = to_string(f.what) + ": node " + std::to_string(f.reader) + ", topic "
              + std::to_string(f.topic);
  if (f.what == finding::kind::unread) return text + ": no read was answered";
  return text + ", element " + std::to_string(f.id) + " of node "
         + (f.owner < 0 ? std::string{"?"} : std::to_string(f.owner)) + ", at "
         + std::to_string(f.at / 1000) + " ms";
}

} // namespace rollcall::faults
