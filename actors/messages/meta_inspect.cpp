#include "rollcall/detail/meta_inspect.hpp"

#include "rollcall/error.hpp"

namespace rollcall::detail {

namespace {

std::string rejection(const caf::error& cause) {
#if !ROLLCALL_CAF_0
  if (cause == caf::sec::field_invariant_check_failed) return "violates the invariant of its field";
  // CAF reports a setter that returned false as one of these. An unknown name of an enum is one.
  if (cause == caf::sec::save_callback_failed
      || cause == caf::sec::field_value_synchronization_failed)
    return "has a value that its type does not accept";
#endif
  return "was rejected by its inspect function" + (cause ? ": " + text_of(cause) : "");
}

} // namespace

void report_rejection(meta_builder& out, const caf::error& cause) { out.fail(rejection(cause)); }

caf::error load_error(meta_cursor& in, const caf::error& cause) {
  in.fail(rejection(cause));
  return make_error(errc::bad_meta, in.error());
}

#if !ROLLCALL_CAF_0

namespace {

std::string variant_type_field(std::string_view field) {
  return '@' + std::string{field} + "-type";
}

} // namespace

bool write_variant_type(meta_builder& out, std::string_view field, caf::type_id_t type) {
  const auto name = caf::query_type_name(type);
  if (name.empty())
    return out.name_next(field)
           && out.fail("is a variant of a type that CAF does not know: register its type ID block");
  return out.name_next(variant_type_field(field)) && out.add(name);
}

bool read_variant_type(meta_cursor& in, std::string_view field, type_list_span types,
                       std::size_t& index) {
  const auto name = in.field(variant_type_field(field)).as_string();
  std::string allowed;
  for (index = 0; index < types.size(); ++index) {
    if (caf::query_type_name(types[index]) == name) return true;
    allowed.append(index == 0 ? "" : ", ").append(caf::query_type_name(types[index]));
  }
  return in.fail("is a variant, so \"" + variant_type_field(field)
                 + "\" must be one of: " + allowed);
}

#endif

} // namespace rollcall::detail
