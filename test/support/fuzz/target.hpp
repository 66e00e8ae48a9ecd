// A fuzz target is a function that takes bytes and asserts invariants, and a list of first inputs,
// made by the real encoders:
//
//     static const target me{"wire", run, seeds};
//
// libfuzzer.cpp passes both to libFuzzer (preset `fuzz`); replay.cpp runs the stored corpus and
// mutations of it in every build.
#pragma once

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::fuzz {

/// Each is in `all` of its program: one in a program for libFuzzer, else many.
struct target {
  target(const char* name_, void (*run_)(std::string_view), std::vector<std::string> (*seeds_)())
      : name(name_), run(run_), seeds(seeds_) {
    all().push_back(this);
  }
  static std::vector<const target*>& all() {
    static std::vector<const target*> x;
    return x;
  }

  const char* name;
  void (*run)(std::string_view input);
  std::vector<std::string> (*seeds)();
};

/// An assertion that is also checked in release builds.
inline void must(bool ok, const char* what) {
  if (ok) return;
  std::fprintf(stderr, "fuzz: this does not hold: %s\n", what);
  std::abort();
}

/// Reads values from an input. After its end all values are zero and empty.
class source {
public:
  explicit source(std::string_view bytes) : rest_(bytes) {}

  bool empty() const noexcept { return rest_.empty(); }
  std::uint8_t byte() noexcept {
    if (rest_.empty()) return 0;
    auto x = static_cast<std::uint8_t>(rest_.front());
    rest_.remove_prefix(1);
    return x;
  }
  /// Returns a number from 0 to n - 1.
  std::size_t below(std::size_t n) noexcept { return byte() % n; }
  bool flag() noexcept { return (byte() & 1) != 0; }
  /// Returns a number, usually small: a byte, or eight bytes after 0xff.
  std::uint64_t number() noexcept {
    auto x = byte();
    if (x < 0xff) return x;
    std::uint64_t wide = 0;
    for (int i = 0; i < 8; ++i) wide = wide << 8 | byte();
    return wide;
  }
  std::string_view bytes(std::size_t n) noexcept {
    auto x = rest_.substr(0, n);
    rest_.remove_prefix(x.size());
    return x;
  }
  /// Reads a length of two bytes, and at most that number of bytes.
  std::string_view blob() noexcept {
    std::size_t n = byte();
    n |= static_cast<std::size_t>(byte()) << 8;
    return bytes(n);
  }
  std::string_view rest() noexcept { return bytes(rest_.size()); }

private:
  std::string_view rest_;
};

} // namespace rollcall::fuzz
