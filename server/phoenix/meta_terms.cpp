#include "phoenix/meta_terms.hpp"

#include "base/float_bits.hpp"
#include "phoenix/limits.hpp"

#include <algorithm>

namespace rollcall::phoenix {

namespace {

bool is_ref_field(std::string_view name) { return name == "phx_ref" || name == "phx_ref_prev"; }

/// rollcall rejects a string of this limit's size, so a truncated value is never shown.
std::string print(const term& x, std::uint64_t& printed) {
  ++printed;
  return to_text(x, limit::meta_bytes);
}

bool is_string_key(const term& x) { return x.is(term::kind::atom) || x.is(term::kind::binary); }

/// `fields` are the converted pairs of the map `x`.
void make_names_unique(const term& x, meta_value::map& fields) {
  const auto is_binary = [&](std::size_t i) { return x.items[2 * i].is(term::kind::binary); };
  std::set<std::string> taken;
  for (std::size_t i = 0; i < fields.size(); ++i)
    if (is_binary(i)) taken.insert(fields[i].first);
  for (std::size_t i = 0; i < fields.size(); ++i) {
    if (is_binary(i)) continue;
    while (!taken.insert(fields[i].first).second) fields[i].first.insert(0, 1, ':');
  }
}

/// Removes the pairs of a map whose key is an atom or binary that satisfies the predicate.
template <class Predicate>
void erase_fields(term& x, Predicate matches) {
  for (auto key = x.items.begin(); key != x.items.end();)
    key = is_string_key(*key) && matches(key->text) ? x.items.erase(key, key + 2) : key + 2;
}

meta_value read_value(const term& x, std::uint64_t& printed) {
  switch (x.type) {
  case term::kind::integer:
    return x.number;
  case term::kind::real:
    return x.real;
  case term::kind::atom:
    if (x.text == "nil") return nullptr;
    if (x.text == "true") return true;
    if (x.text == "false") return false;
    return x.text;
  case term::kind::binary:
    return x.text;
  case term::kind::list: {
    meta_value::array all;
    all.reserve(x.items.size());
    for (const auto& item : x.items) all.push_back(read_value(item, printed));
    return all;
  }
  case term::kind::map: {
    meta_value::map all;
    all.reserve(x.items.size() / 2);
    bool may_collide = false;
    for (std::size_t i = 0; i + 1 < x.items.size(); i += 2) {
      const auto& key = x.items[i];
      may_collide = may_collide || !is_string_key(key) || key.type != x.items[0].type;
      auto name = is_string_key(key) ? key.text : print(key, printed);
      all.emplace_back(std::move(name), read_value(x.items[i + 1], printed));
    }
    if (may_collide) make_names_unique(x, all);
    return all;
  }
  default:
    return print(x, printed);
  }
}

term write_value(meta_view x, const std::set<std::string>& atom_keys, std::uint64_t& printed) {
  using kind = meta_view::kind;
  switch (x.type()) {
  case kind::boolean:
    return atom(*x.as_bool() ? "true" : "false");
  case kind::integer:
    return integer(*x.as_int());
  case kind::real:
    if (float_bits::of(*x.as_double()).is_finite()) return real(*x.as_double());
    ++printed; // Erlang has no infinity
    return binary(*x.as_double() > 0 ? "inf" : "-inf");
  case kind::string:
    return binary(*x.as_string());
  case kind::array: {
    std::vector<term> all;
    all.reserve(x.size());
    for (const auto [none, element] : x)
      all.push_back(write_value(element, atom_keys, printed));
    return list(std::move(all));
  }
  case kind::map: {
    std::vector<term> all;
    all.reserve(x.size() * 2 + 4);
    for (const auto [name, value] : x) {
      all.push_back(atom_keys.contains(std::string{name}) ? atom(name) : binary(name));
      all.push_back(write_value(value, atom_keys, printed));
    }
    return map(std::move(all));
  }
  default:
    return atom("nil");
  }
}

} // namespace

std::string read_text(const term& x, std::uint64_t& printed) {
  return x.is(term::kind::binary) && !x.text.empty() ? x.text : print(x, printed);
}

meta_value::map read_meta(term x, std::uint64_t& printed) {
  if (x.is(term::kind::other)) x = unpacked(x);
  if (!x.is(term::kind::map)) return {};
  erase_fields(x, [](std::string_view name) { return is_ref_field(name) || name == origin_member; });
  auto value = read_value(x, printed);
  return std::move(std::get<meta_value::map>(value.data()));
}

term write_meta(meta_view x, const std::set<std::string>& atom_keys, std::uint64_t& printed) {
  auto result = write_value(x, atom_keys, printed);
  if (result.is(term::kind::map)) erase_fields(result, is_ref_field);
  return result;
}

} // namespace rollcall::phoenix
