#include "phoenix/term.hpp"

#include "base/text.hpp"

#include <algorithm>

namespace rollcall::phoenix {

const term* term::find(std::string_view name) const noexcept {
  if (!is(kind::map)) return nullptr;
  for (std::size_t i = 0; i + 1 < items.size(); i += 2)
    if (items[i].is_atom(name)) return &items[i + 1];
  return nullptr;
}

term* term::find(std::string_view name) noexcept {
  return const_cast<term*>(std::as_const(*this).find(name));
}

erlang_pid term::as_pid() const {
  const auto bits = static_cast<std::uint64_t>(number);
  return {text, static_cast<std::uint32_t>(bits), static_cast<std::uint32_t>(bits >> 32), creation};
}

namespace {

term of(term::kind k) {
  term x;
  x.type = k;
  return x;
}

term of(term::kind k, std::string_view text) {
  auto x = of(k);
  x.text = text;
  return x;
}

term of(term::kind k, std::vector<term> items) {
  auto x = of(k);
  x.items = std::move(items);
  return x;
}

/// Subtracts the size of a term from `left`. Returns false if too little is left.
bool takes(const term& x, std::size_t& left) {
  constexpr std::size_t tag = 2;
  if (left <= tag + x.text.size()) return false;
  left -= tag + x.text.size();
  return std::all_of(x.items.begin(), x.items.end(),
                     [&](const term& item) { return takes(item, left); });
}

/// Converts an unsigned little-endian number. Complexity: quadratic.
std::string to_decimal(std::string_view bytes) {
  constexpr std::size_t width = 16; // the digits of a group, which must fit in 56 bits
  constexpr std::uint64_t base = 10'000'000'000'000'000;
  std::vector<std::uint64_t> groups{0}; // least significant first
  for (auto byte = bytes.rbegin(); byte != bytes.rend(); ++byte) {
    std::uint64_t carry = static_cast<unsigned char>(*byte);
    for (auto& group : groups) {
      carry += group << 8;
      group = carry % base;
      carry /= base;
    }
    if (carry != 0) groups.push_back(carry);
  }
  auto text = std::to_string(groups.back());
  for (auto group = groups.rbegin() + 1; group != groups.rend(); ++group) {
    const auto digits = std::to_string(*group);
    text.append(width - digits.size(), '0').append(digits);
  }
  return text;
}

class printer {
public:
  explicit printer(std::size_t most) : most_(most) {}

  void print(const term& x) {
    if (out_.size() >= most_) return;
    switch (x.type) {
    case term::kind::integer:
      out_ += std::to_string(x.number);
      break;
    case term::kind::real:
      append_json_double(out_, x.real);
      break;
    case term::kind::atom:
      out_ += x.text;
      break;
    case term::kind::binary:
      append_json_string(out_, std::string_view{x.text}.substr(0, most_));
      break;
    case term::kind::tuple:
      items(x, "{", "}");
      break;
    case term::kind::list:
    case term::kind::improper:
      items(x, "[", "]");
      break;
    case term::kind::map:
      items(x, "#{", "}");
      break;
    case term::kind::pid: {
      const auto p = x.as_pid();
      out_ += "<" + p.node + "." + std::to_string(p.id) + "." + std::to_string(p.serial) + ">";
      break;
    }
    case term::kind::other:
      other(x.text);
      break;
    }
  }
  std::string take() {
    if (out_.size() > most_) out_.resize(most_);
    return std::move(out_);
  }

private:
  void items(const term& x, const char* open, const char* close) {
    out_ += open;
    for (std::size_t i = 0; i < x.items.size() && out_.size() < most_; ++i) {
      const bool tail = x.is(term::kind::improper) && i + 1 == x.items.size();
      if (i != 0) out_ += x.is(term::kind::map) && i % 2 == 1 ? " => " : tail ? "|" : ",";
      print(x.items[i]);
    }
    out_ += close;
  }
  /// Prints kind and bytes of a term that only Erlang can interpret.
  void other(std::string_view bytes) {
    constexpr const char* digits = "0123456789abcdef";
    const char tag = bytes.empty() ? '\0' : bytes.front();
    // Each byte makes more than two digits, so a longer integer would not fit.
    if ((tag == 'n' || tag == 'o') && bytes.size() <= most_ / 2) {
      const std::size_t sign = tag == 'n' ? 2 : 5;
      out_.append(bytes[sign] != 0 ? "-" : "").append(to_decimal(bytes.substr(sign + 1)));
      return;
    }
    // The start identifies a function. The rest is its environment, which can have any size.
    if (tag == 'p') bytes = bytes.substr(0, 512);
    out_ += tag == 'Z' || tag == 'r'   ? "#Ref<"
            : tag == 'n' || tag == 'o' ? "#Integer<"
            : tag == 'p' || tag == 'q' ? "#Fun<"
            : tag == 'M'               ? "#Bits<"
            : tag == 't'               ? "#Map<"
            : tag == 'h' || tag == 'i' ? "#Tuple<"
            : tag == 'l' || tag == 'k' ? "#List<"
                                       : "#Port<";
    for (char c : bytes.substr(0, most_ / 2)) {
      const auto u = static_cast<unsigned char>(c);
      out_ += digits[u >> 4];
      out_ += digits[u & 15];
    }
    out_ += ">";
  }

  std::size_t most_;
  std::string out_;
};

} // namespace

term integer(std::int64_t n) {
  auto x = of(term::kind::integer);
  x.number = n;
  return x;
}

term real(double n) {
  auto x = of(term::kind::real);
  x.real = n;
  return x;
}

term atom(std::string_view name) { return of(term::kind::atom, name); }
term binary(std::string_view bytes) { return of(term::kind::binary, bytes); }
term tuple(std::vector<term> items) { return of(term::kind::tuple, std::move(items)); }
term list(std::vector<term> items) { return of(term::kind::list, std::move(items)); }
term map(std::vector<term> items) { return of(term::kind::map, std::move(items)); }

term pid(const erlang_pid& p) {
  auto x = of(term::kind::pid, p.node);
  x.number = static_cast<std::int64_t>(std::uint64_t{p.serial} << 32 | p.id);
  x.creation = p.creation;
  return x;
}

bool is_smaller(const term& x, std::size_t bytes) { return takes(x, bytes); }

std::string to_text(const term& x, std::size_t most) {
  printer p(most);
  p.print(x);
  return p.take();
}

} // namespace rollcall::phoenix
