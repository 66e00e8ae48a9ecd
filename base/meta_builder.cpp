#include "base/float_bits.hpp"
#include "base/meta_access.hpp"
#include "rollcall/detail/meta_tree.hpp"
#include "rollcall/options.hpp"

#include <algorithm>
#include <limits>
#include <utility>

namespace rollcall::detail {

bool meta_builder::begin(meta_value empty) {
  if (open_.size() == limits{}.max_meta_depth) return fail(meta_too_deep());
  open_.push_back({std::move(empty), std::nullopt});
  return true;
}

bool meta_builder::begin_array() { return begin(meta_value::array{}); }
bool meta_builder::begin_map() { return begin(meta_value::map{}); }

bool meta_builder::end_container() {
  if (open_.empty())
    return fail("has an inspect function with an end call that has no matching begin call");
  if (auto* fields = std::get_if<meta_value::map>(&open_.back().value.data())) {
    // A meta keeps one value for each name, so the others would be lost.
    std::sort(fields->begin(), fields->end(), [](auto& a, auto& b) { return a.first < b.first; });
    const auto twice = std::adjacent_find(fields->begin(), fields->end(),
                                          [](auto& a, auto& b) { return a.first == b.first; });
    if (twice != fields->end()) {
      open_.back().name = twice->first;
      return fail("occurs more than once: the names in a map must be unique");
    }
  }
  auto done = std::move(open_.back().value);
  open_.pop_back();
  return add(std::move(done));
}

bool meta_builder::name_next(std::string_view name) {
  if (open_.empty()) return fail("has an inspect function with a field outside an object");
  open_.back().name = name;
  return true;
}

bool meta_builder::add(meta_value x) {
  if (open_.empty()) {
    root_ = std::move(x);
    return true;
  }
  // Each value takes at least one byte. This stops a huge container early.
  if (++values_ > limits{}.max_meta_bytes) return fail(meta_too_large(), errc::too_large);
  auto& [container, name] = open_.back();
  if (auto* elements = std::get_if<meta_value::array>(&container.data())) {
    elements->push_back(std::move(x));
  } else if (name) {
    std::get<meta_value::map>(container.data()).emplace_back(std::move(*name), std::move(x));
    name.reset();
  } else if (auto* text = std::get_if<std::string>(&x.data())) {
    name = std::move(*text);
  } else if (const auto* number = std::get_if<std::int64_t>(&x.data())) {
    name = std::to_string(*number);
  } else {
    return fail("is a map whose keys are neither strings nor integers: use a vector of pairs");
  }
  return true;
}

bool meta_builder::add_double(double x) {
  return float_bits::of(x).is_nan() ? fail("is NaN: use an empty optional instead") : add(x);
}

bool meta_builder::add_unsigned(std::uint64_t x) {
  constexpr std::uint64_t max = std::numeric_limits<std::int64_t>::max();
  return x <= max ? add(x) : add(std::to_string(x));
}

bool meta_builder::add_meta(const meta& x) {
  return x.valid() ? add(x) : fail("is an invalid meta: " + x.why_text(), x.why());
}

bool meta_builder::fail(const std::string& problem, errc code) {
  if (!failure_.valid()) return false;
  field_path path;
  for (auto x = open_.rbegin(); x != open_.rend(); ++x) {
    if (const auto* elements = std::get_if<meta_value::array>(&x->value.data()))
      path.prepend(elements->size());
    else if (x->name)
      path.prepend(*x->name);
  }
  failure_ = meta_access::invalid(code, path.subject() + ' ' + problem);
  return false;
}

meta meta_builder::finish() const { return failure_.valid() ? meta{root_} : failure_; }

} // namespace rollcall::detail
