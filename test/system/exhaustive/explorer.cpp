#include "test/system/exhaustive/explorer.hpp"

#include <algorithm>
#include <array>
#include <cstring>
#include <sstream>
#include <stdexcept>

namespace rollcall::exhaustive {

namespace {

constexpr std::size_t most_in_flight = 4;

/// A pull under way. `no`: its number; 0: none.
struct pull {
  number no = 0;
  number prefix = 0; ///< of the copy
  friend bool operator==(const pull&, const pull&) = default;
  friend auto operator<=>(const pull&, const pull&) = default;
};

template <class Mail>
using mailbox = std::array<Mail, most_in_flight>;

/// Plain bytes, so that it can be hashed.
struct state {
  number owner = 0;
  number copy = 0;
  number answer = 0;        ///< under way; 0: none
  mailbox<number> frames{}; ///< to the copy
  mailbox<pull> pulls{};    ///< to the owner
  std::uint16_t operations = 0;
  std::uint16_t asked = 0;
};
static_assert(sizeof(state) == 3 * 4 + most_in_flight * (4 + 8) + 4);

std::uint64_t hash_of(const state& s) {
  std::uint64_t words[sizeof(state) / 8 + 1] = {};
  std::memcpy(words, &s, sizeof s);
  std::uint64_t h = 0x9E3779B97F4A7C15ull;
  for (auto w : words) {
    h = (h ^ w) * 0xBF58476D1CE4E5B9ull;
    h ^= h >> 29;
    h *= 0x94D049BB133111EBull;
    h ^= h >> 32;
  }
  return h;
}

struct step {
  const char* what;
  std::size_t a = 0, b = 0;
};

class search {
public:
  search(const setting& x, std::size_t most)
      : set_(x), most_(most), slice_({"a", {1, 1}}, x.max_log, x.has_tabs) {}

  result run() {
    state s;
    s.owner = slice_.new_owner();
    s.copy = slice_.new_copy();
    try {
      visit(s, {"begin"});
      // Depth first, with an explicit stack. All states on it are in `seen_`.
      while (!open_.empty() && result_.complete) {
        if (open_.back().expanded) {
          open_.pop_back();
          path_.pop_back();
          continue;
        }
        open_.back().expanded = true;
        const auto at = open_.back();
        path_.push_back(at.how);
        moved_ = false;
        expand(at.now);
        if (!moved_) ++result_.leaves;
      }
    } catch (const std::exception& e) {
      throw std::runtime_error{set_.name + ": " + e.what() + "\n" + story()};
    }
    result_.states = seen_.size();
    result_.parts = slice_.parts();
    result_.computed = slice_.computed();
    return result_;
  }

private:
  struct frame {
    state now;
    step how;
    bool expanded = false;
  };

  void visit(const state& s, const step& how) {
    ++result_.transitions;
    moved_ = true;
    if (!seen_.insert(hash_of(s))) return;
    last_ = how;
    slice_.check(s.owner, s.copy);
    if (seen_.size() >= most_) result_.complete = false;
    open_.push_back({s, how, false});
  }

  /// Puts a frame or a pull on its way. If the link is full, it is lost, as frames may be.
  template <class Mail>
  void post(mailbox<Mail>& box, const Mail& x) const {
    const auto end = box.begin() + static_cast<std::ptrdiff_t>(set_.in_flight);
    const auto room = std::find(box.begin(), end, Mail{});
    if (room == end || std::find(box.begin(), room, x) != room) return;
    // They may overtake each other, so their order has no meaning: they are sorted.
    const auto place = std::upper_bound(box.begin(), room, x);
    std::move_backward(place, room, room + 1);
    *place = x;
  }
  template <class Mail>
  bool full(const mailbox<Mail>& box) const {
    return box[set_.in_flight - 1] != Mail{};
  }
  template <class Mail>
  static void take(mailbox<Mail>& box, std::size_t at) {
    std::move(box.begin() + static_cast<std::ptrdiff_t>(at) + 1, box.end(),
              box.begin() + static_cast<std::ptrdiff_t>(at));
    box.back() = {};
  }

  void expand(const state& s) {
    operate(s);
    flush(s);
    ask(s);
    cut(s);
    receive(s, &state::frames, [&](state& t, number x) {
      const auto before = std::exchange(t.copy, slice_.deliver(t.copy, x));
      slice_.check_offline(t.owner, before, t.copy);
    });
    receive(s, &state::pulls, [&](state& t, const pull& x) {
      t.answer = slice_.begin_answer(t.owner, x.prefix, x.no);
    });
  }

  void operate(const state& s) {
    if (s.operations == set_.operations) return;
    for (auto op : {operation::track, operation::update, operation::untrack})
      for (std::size_t key = 0; key < set_.keys; ++key)
        if (const auto next = slice_.operate(s.owner, op, key)) {
          auto t = s;
          t.owner = next;
          ++t.operations;
          visit(t, {"operation", static_cast<std::size_t>(op), key});
        }
  }

  void flush(const state& s) {
    const auto f = slice_.flush(s.owner);
    if (f.owner == 0) return;
    auto t = s;
    t.owner = f.owner;
    post(t.frames, f.frame);
    if (f.answer != 0) t.answer = f.answer;
    visit(t, {"flush"});
  }

  void ask(const state& s) {
    if (s.asked == set_.pulls || full(s.pulls)) return;
    auto t = s;
    ++t.asked;
    post(t.pulls, pull{t.asked, static_cast<number>(slice_.prefix(s.copy))});
    visit(t, {"ask"});
  }

  void cut(const state& s) {
    if (s.answer == 0 || full(s.frames)) return;
    const auto did = slice_.cut(s.owner, s.answer);
    auto t = s;
    t.answer = did.answer;
    if (did.frame != 0) post(t.frames, did.frame);
    visit(t, {"cut"});
  }

  /// Loses or delivers each frame or pull that is under way.
  template <class Mail, class Deliver>
  void receive(const state& s, mailbox<Mail> state::*box, Deliver deliver) {
    for (std::size_t i = 0; i < set_.in_flight && (s.*box)[i] != Mail{}; ++i) {
      const auto x = (s.*box)[i];
      auto lost = s;
      take(lost.*box, i);
      visit(lost, {"lose", i});
      for (const bool stays : {false, true}) { // what stays is delivered again
        auto t = stays ? s : lost;
        deliver(t, x);
        visit(t, {stays ? "deliver, and keep" : "deliver", i});
      }
    }
  }

  std::string story() const {
    std::ostringstream out;
    for (auto& x : path_) out << "  " << x.what << ' ' << x.a << ' ' << x.b << '\n';
    out << "  " << last_.what << ' ' << last_.a << ' ' << last_.b << '\n';
    return out.str();
  }

  const setting& set_;
  const std::size_t most_;
  cells slice_;
  hash_set seen_;
  std::vector<frame> open_;
  std::vector<step> path_;
  step last_{"begin"};
  bool moved_ = false;
  result result_;
};

} // namespace

result explore(const setting& x, std::size_t most) { return search{x, most}.run(); }

} // namespace rollcall::exhaustive
