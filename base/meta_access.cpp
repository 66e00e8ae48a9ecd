#include "base/meta_access.hpp"

#include "base/text.hpp"
#include "rollcall/options.hpp"

#include <algorithm>
#include <memory>

namespace rollcall {

meta detail::meta_access::of_bytes(std::string_view bytes) { return meta_blocks{}.copy(bytes, 1); }

meta detail::meta_access::invalid(errc why, std::string_view message) {
  auto result = of_bytes(message);
  result.why_ = why;
  return result;
}

void meta_blocks::add_block(std::size_t meta_bytes, std::size_t expected) {
  // Later metas may be a little longer than this one.
  const auto wanted = expected > 1 ? std::min(2 * meta_bytes * expected, max_block_bytes) : 0;
  const auto size = wanted >= 2 * meta_bytes ? wanted : meta_bytes;
  block_ = std::make_shared<char[]>(size);
  free_ = size;
}

void field_path::prepend(std::string_view name) {
  constexpr std::size_t max_shown = 64; // a name may be as long as a whole meta
  path_.insert(0, '.' + std::string{name.substr(0, max_shown)}
                      + (name.size() > max_shown ? "..." : ""));
}

void field_path::prepend(std::size_t index) { path_.insert(0, '[' + std::to_string(index) + ']'); }

std::string field_path::subject() const {
  if (path_.empty()) return "the value";
  std::string result = "the field ";
  append_json_string(result, std::string_view{path_}.substr(path_.front() == '.' ? 1 : 0));
  return result;
}

std::string meta_too_large() {
  return "makes the meta larger than " + std::to_string(limits{}.max_meta_bytes)
         + " bytes: store large data elsewhere, and put its key in the meta";
}

std::string meta_too_deep() {
  return "is nested more than " + std::to_string(limits{}.max_meta_depth)
         + " levels deep: flatten it";
}

} // namespace rollcall
