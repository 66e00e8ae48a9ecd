#include "base/meta_access.hpp"

#include "base/text.hpp"
#include "rollcall/options.hpp"

#include <memory>
#include <utility>

namespace rollcall {

meta detail::meta_access::of_bytes(std::string bytes) {
  meta result;
  result.bytes_ = std::make_shared<const std::string>(std::move(bytes));
  return result;
}

meta detail::meta_access::invalid(errc why, std::string message) {
  meta result{why};
  result.bytes_ = std::make_shared<const std::string>(std::move(message));
  return result;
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
