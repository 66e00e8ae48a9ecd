// An Erlang term as a value, and its external format.
//
// Pure: no IO, no libei. `decode` accepts untrusted bytes: before it takes memory, it checks every
// length against the remaining bytes, and the number of terms and their depth against limits.
// Atoms are stored as text, so they are freed like other terms.
//
// A term takes some ten times the memory of its bytes. The state of a replica is a map with an
// entry for each presence, perhaps a million. So a table stays packed as bytes, and `pair_reader`
// reads one pair after the other. A table is a map that is long, or whose first key has the form
// `{{_, _}, _}` of Phoenix's tags. The limits do not apply inside a table, so no presence can make
// a whole message unreadable.
//
// `encode` writes every term that `decode` accepts as current Erlang does (atoms as UTF-8, shortest
// integers, lists of bytes as strings).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::phoenix {

struct term_limits {
  std::size_t depth = 64;
  std::size_t terms = 4'000'000; ///< in memory at a time
};

/// A map with more pairs is long.
inline constexpr std::size_t long_map = 65'536;

/// A process id; all members identify it.
struct erlang_pid {
  std::string node;
  std::uint32_t id = 0, serial = 0, creation = 0;

  friend auto operator<=>(const erlang_pid&, const erlang_pid&) = default;
};

struct term {
  enum class kind : std::uint8_t {
    integer,  ///< `number`
    real,     ///< `real`
    atom,     ///< `text`, UTF-8
    binary,   ///< `text`
    tuple,    ///< `items`
    list,     ///< `items`; proper
    improper, ///< `items`, the last of which is the tail
    map,      ///< `items`: key, value, key, value ... in the order of the input
    pid,      ///< `text` is the node, `number` serial << 32 | id, and `creation`
    other,    ///< `text` is its encoding: references, ports, functions, large integers, bits,
              ///< tables
  };
  kind type = kind::list;
  std::uint32_t creation = 0;
  std::int64_t number = 0;
  double real = 0;
  std::string text;
  std::vector<term> items;

  bool is(kind k) const noexcept { return type == k; }
  bool is_atom(std::string_view name) const noexcept { return is(kind::atom) && text == name; }
  bool is_map() const noexcept { return is(kind::map) || (is(kind::other) && text[0] == 't'); }
  bool is_tuple(std::size_t n) const noexcept { return is(kind::tuple) && items.size() == n; }
  /// Returns the value under an atom key; null if there is none, or this is not a map.
  const term* find(std::string_view atom) const noexcept;
  term* find(std::string_view atom) noexcept;
  erlang_pid as_pid() const;

  friend bool operator==(const term&, const term&) = default;
};

term integer(std::int64_t);
term real(double);
term atom(std::string_view);
term binary(std::string_view);
term tuple(std::vector<term>);
term list(std::vector<term>);
/// `items`: key, value, key, value ...
term map(std::vector<term> items);
term pid(const erlang_pid&);

/// Reads a term without version byte from the front of `bytes`, and removes it from them. Returns
/// nothing if it is malformed or beyond a limit.
std::optional<term> decode(std::string_view& bytes, const term_limits& = {});
/// Reads a whole message with its version byte.
std::optional<term> decode_message(std::string_view bytes, const term_limits& = {});
/// Appends the term without a version byte.
void encode(std::string& out, const term&);
/// Returns the same term, held as its bytes.
term packed(const term&);
/// Returns the term that was packed, with its tables decoded too. Returns the argument if it is not
/// packed, or exceeds the default limits.
term unpacked(const term&);
/// Returns the elements of a packed tuple, each still packed; none for any other term.
std::vector<term> packed_elements(const term&);

/// Reads a map pair by pair, packed or not.
class pair_reader {
public:
  pair_reader() = default; ///< of an empty map
  /// Requires a map.
  explicit pair_reader(term map);
  bool at_end() const noexcept;
  /// Returns the next key and its value. Requires that there is one.
  std::pair<term, term> next();
  /// The same, but the value stays packed.
  std::pair<term, term> next_packed();
  /// Returns the size of the packed map.
  std::size_t bytes() const noexcept { return map_.text.size(); }

  friend bool operator==(const pair_reader&, const pair_reader&) = default;

private:
  term map_;
  std::size_t at_ = 0; ///< in `map_.text`
};
/// Builds a map pair by pair. It is packed unless it is empty.
class map_builder {
public:
  explicit map_builder(std::size_t pairs);
  void add(const term& key, const term& value);
  term take() &&;

private:
  term map_;
};
/// Returns the term with the version byte.
std::string encode_message(const term&);

/// Returns true if the term takes less than about `bytes` in the external format. Complexity:
/// linear in the smaller of both.
bool is_smaller(const term&, std::size_t bytes);

/// Returns approximately the text that Erlang prints for the term, at most `most` bytes. For logs,
/// and for values without a counterpart in a meta.
std::string to_text(const term&, std::size_t most = 1024);

} // namespace rollcall::phoenix
