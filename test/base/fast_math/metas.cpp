// Built with -ffast-math, this program must take the same metas for valid as any other.
#include <bit>
#include <cstdint>
#include <iostream>
#include <rollcall/detail/meta_tree.hpp>
#include <rollcall/meta.hpp>
#include <string>

namespace {

using rollcall::meta;

/// Returns the encoding of {"x": the double with these bits}.
std::string encoded(std::uint64_t bits) {
  std::string bytes = "\x08\x01\x01x\x05";
  for (int shift = 0; shift < 64; shift += 8) bytes += static_cast<char>(bits >> shift);
  return bytes;
}

/// The compiler must not see the value, or it may assume that there is none.
double from_bits(std::uint64_t bits) {
  const volatile auto hidden = bits;
  return std::bit_cast<double>(std::uint64_t{hidden});
}

meta built(std::uint64_t bits) { return {{"x", from_bits(bits)}}; }

} // namespace

int main() { // NOLINT(bugprone-exception-escape): that fails the test
  constexpr std::uint64_t minus = 1ULL << 63, infinity = 0x7FFULL << 52, nan = 0xFFFULL << 51;
  int failures = 0;
  const auto check = [&](bool holds, const char* what) {
    if (holds) return;
    std::cerr << "FAILED: " << what << '\n';
    ++failures;
  };
  for (const auto bits : {std::uint64_t{5}, minus | 5, infinity, minus | infinity}) {
    check(meta::from_bytes(encoded(bits)).valid(), "a peer's tiny or infinite number is valid");
    check(built(bits).bytes() == encoded(bits), "a tiny or infinite number keeps its bits");
  }
  for (const auto bits : {nan, minus | nan}) {
    check(!meta::from_bytes(encoded(bits)).valid(), "a peer's NaN is invalid");
    check(!built(bits).valid(), "NaN is invalid");
    check(!rollcall::detail::meta_builder{}.add_double(from_bits(bits)), "so it is in a struct");
  }
  check(!meta::from_bytes(encoded(minus)).valid(), "a peer's -0.0 is invalid");
  check(built(minus).bytes() == encoded(0), "-0.0 becomes 0.0");
  check(!meta{{"x", UINT64_MAX}}.valid(), "an integer above INT64_MAX is invalid");
  check(meta::from_json(R"({"x":-2.5e-323})").bytes() == encoded(minus | 5), "JSON keeps the bits");
  check(built(infinity).to_json() == R"({"x":1e999})", "infinity has a JSON text");
  return failures == 0 ? 0 : 1;
}
