// The faults and checks of the random runs that cut_storms.hpp describes.
#include "test/sim/mesh/cut_storms.hpp"

#include "rollcall/options.hpp"
#include "test/sim/mesh/world.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::cluster::mesh::test {

using namespace std::chrono_literals;

namespace {

using places = std::vector<std::size_t>;

const millis link_grace = *tracker_options{}.link_grace;

/// A cluster of which every node may be cut from any other.
class partitioned {
public:
  partitioned(std::uint64_t seed, std::ostream* story)
      : w_{seed}, n_(3 + w_.pick(5)), at_(n_), names_(n_), old_(n_) {
    w_.story = story;
    if (w_.pick(4) == 0) w_.full_percent = 30;
    if (w_.pick(3) == 0) w_.closing_percent = 100;
    // The first node always accepts connections.
    for (std::size_t i = 1; i < n_; ++i)
      if (w_.pick(5) == 0) w_.closed.insert(i);
    const bool upgraded = w_.pick(3) == 0;
    for (std::size_t i = 0; i < n_; ++i) {
      old_[i] = upgraded && w_.pick(3) == 0;
      names_[i] = std::string{static_cast<char>('a' + w_.pick(26))} + std::to_string(i);
    }
    for (std::size_t i = 0; i < n_; ++i) {
      start(i);
      tell(names_[i] + " starts" + (old_[i] ? ", without relayed links" : "")
           + (w_.closed.count(i) == 0 ? "" : ", accepts no connections"));
    }
  }

  std::string run() {
    if (auto v = settled(); !v.empty()) return report(v, "at first");
    for (auto phases = 3 + w_.pick(4); phases > 0; --phases) {
      const auto before = ways();
      clear_gaps();
      auto what = std::string{"all is healed"};
      if (phases == 1)
        w_.heal();
      else
        what = change();
      tell(what);
      auto v = settled();
      if (v.empty()) v = absent(before);
      if (!v.empty()) return report(v, "after: " + what);
    }
    return {};
  }

private:
  /// How two nodes can have a link.
  enum class way : std::uint8_t { none, around, direct };
  using table = std::vector<std::vector<way>>;

  void tell(const std::string& what) const {
    if (w_.story != nullptr) *w_.story << w_.now.count() << " ms: " << what << "\n";
  }

  std::string report(std::string violation, const std::string& when) {
    return violation.append("\n").append(when).append("\n").append(w_.describe());
  }

  void start(std::size_t i) {
    // All nodes that accept connections are seeds: no node is cut from all that it knows of.
    places seeds;
    for (std::size_t k = 0; k < n_; ++k)
      if (k != i && w_.closed.count(k) == 0) seeds.push_back(k);
    at_[i] = &w_.start(names_[i], i, seeds, [&](options& x) { x.passages = !old_[i]; });
  }
  /// Returns true if a node has relayed links off. It asks for no passage when it gets a link,
  /// so the others find the way through its peers only with a later question.
  bool upgrading() const { return std::find(old_.begin(), old_.end(), true) != old_.end(); }
  bool lives(std::size_t i) const { return at_[i]->alive; }
  bool direct(std::size_t a, std::size_t b) const {
    return lives(a) && lives(b) && w_.can_connect(*at_[a], *at_[b]);
  }
  /// Returns true if `asker` gets a passage to `far` from c.
  bool passes(std::size_t asker, std::size_t c, std::size_t far) const {
    return !old_[asker] && !old_[c] && direct(asker, c) && direct(c, far) && w_.closed.count(c) == 0
           && (!old_[far] || w_.closed.count(far) == 0);
  }
  way between(std::size_t a, std::size_t b) const {
    if (direct(a, b)) return way::direct;
    for (std::size_t c = 0; c < n_; ++c)
      if (c != a && c != b && (passes(a, c, b) || passes(b, c, a))) return way::around;
    return way::none;
  }
  table ways() const {
    table result(n_, std::vector<way>(n_, way::none));
    for (std::size_t a = 0; a < n_; ++a)
      for (std::size_t b = 0; b < n_; ++b)
        if (a != b) result[a][b] = between(a, b);
    return result;
  }
  std::string pair(std::size_t a, std::size_t b) const { return names_[a] + " and " + names_[b]; }

  void part(std::size_t a, std::size_t b) {
    if (w_.pick(4) != 0)
      w_.cut(a, b), w_.cut(b, a);
    else
      w_.cut(a, b); // one way
  }
  /// Cuts all pairs that the condition does not join.
  template <class F>
  void leave_only(F joined) {
    w_.heal();
    for (std::size_t a = 0; a < n_; ++a)
      for (std::size_t b = a + 1; b < n_; ++b)
        if (!joined(a, b)) part(a, b);
  }

  void clear_gaps() {
    for (auto* x : at_) x->gaps.clear();
  }

  /// Changes the network or the nodes, and describes how.
  std::string change() {
    const auto k = w_.pick(n_);
    switch (w_.pick(8)) {
    case 0:
      leave_only([&](auto a, auto b) { return a == k || b == k; });
      return "a star around " + names_[k];
    case 1:
      leave_only([&](auto a, auto b) { return b - a == 1 || b - a == n_ - 1; });
      return "a ring";
    case 2:
      leave_only([&](auto a, auto b) { return b - a == 1; });
      return "a chain";
    case 3:
      leave_only([&](auto a, auto b) { return a == k || b == k || (a < k) == (b < k); });
      return "two groups that share " + names_[k];
    case 4:
      leave_only([&](auto, auto) { return w_.pick(3) != 0; });
      return "some pairs are cut";
    case 5:
      w_.heal();
      return "all is healed";
    default:
      if (!lives(k)) {
        start(k);
        return names_[k] + " starts again";
      }
      if (w_.pick(3) == 0) {
        w_.power_off(*at_[k]);
        return names_[k] + " loses power";
      }
      w_.kill(*at_[k]);
      return names_[k] + " is killed";
    }
  }

  /// Returns what is still wrong with the links; empty if nothing is.
  std::string wrong() {
    for (std::size_t a = 0; a < n_; ++a) {
      if (!lives(a)) continue;
      const auto& x = *at_[a];
      for (std::size_t b = 0; b < n_; ++b) {
        if (a == b) continue;
        const auto expected = between(a, b);
        const bool linked = x.links.count(names_[b]) != 0;
        if (!linked && expected == way::direct) return "direct: no link of " + pair(a, b);
        if (!linked && expected == way::around) return "around: no link of " + pair(a, b);
        if (linked && expected == way::none) return "gone: " + pair(a, b) + " have a link";
        if (linked && expected == way::direct && x.via.count(names_[b]) != 0)
          return "direct: " + pair(a, b) + " still have a link via " + x.via.at(names_[b]);
      }
    }
    return {};
  }
  std::size_t downs() const {
    std::size_t sum = 0;
    for (const auto* x : at_) sum += x->downs.size();
    return sum;
  }
  std::string settled() {
    // At first a link that was cut seems to be up: so run for the whole time.
    // No node gets past a relay that stays full, so all relays have room for the last request.
    constexpr auto last_request = 3s;
    w_.run((upgrading() ? settled_while_upgrading : settled_within) - last_request);
    const auto full_percent = std::exchange(w_.full_percent, 0);
    w_.run(last_request);
    w_.full_percent = full_percent;
    // If direct attempts of both ends cross, both may fail. The next ones follow within 10 s.
    if (wrong().starts_with("direct")) w_.run(11s);
    if (!w_.broken.empty()) return "links: " + w_.broken;
    if (auto v = wrong(); !v.empty()) return v;
    const auto before = downs();
    w_.run(15s);
    if (!w_.broken.empty()) return "links: " + w_.broken;
    if (auto v = wrong(); !v.empty()) return "unsteady: " + v;
    return downs() == before ? std::string{} : "unsteady: links end without a fault";
  }

  /// Returns true if the pair, or its links to one go-between, were direct before a change and
  /// after it. A go-between whose own link has just become direct offers no passage yet.
  bool steady(const table& before, const table& after, std::size_t a, std::size_t b) const {
    const auto both = [&](std::size_t x, std::size_t y) {
      return before[x][y] == way::direct && after[x][y] == way::direct;
    };
    if (both(a, b)) return true;
    for (std::size_t c = 0; c < n_; ++c)
      if (c != a && c != b && both(a, c) && both(c, b) && (passes(a, c, b) || passes(b, c, a)))
        return true;
    return false;
  }

  /// Links that had a way all the time, before and after a change, must not be away for long.
  std::string absent(const table& before) const {
    if (upgrading() || w_.full_percent != 0) return {}; // it may take several questions
    const auto after = ways();
    for (std::size_t a = 0; a < n_; ++a)
      for (std::size_t b = 0; b < n_; ++b) {
        if (before[a][b] == way::none || !steady(before, after, a, b)) continue;
        // Only the closed node can make a direct link, and it may notice the loss much later.
        if (w_.closed.count(a) != 0 || w_.closed.count(b) != 0) continue;
        const auto gap = at_[a]->gaps.find(names_[b]);
        if (gap != at_[a]->gaps.end() && gap->second >= link_grace)
          return "absent: " + pair(a, b) + " had no link for " + std::to_string(gap->second.count())
                 + " ms";
      }
    return {};
  }

  world w_;
  std::size_t n_;
  std::vector<life*> at_;
  std::vector<std::string> names_;
  std::vector<bool> old_; ///< without passages
};

} // namespace

std::string storm_of_cuts(std::uint64_t seed, std::ostream* story) {
  return partitioned{seed, story}.run();
}

} // namespace rollcall::cluster::mesh::test
