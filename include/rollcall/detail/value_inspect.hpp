// How CAF reads and writes the values in messages. Received values are checked: a meta
// that is not canonical, or a wrong length, makes CAF refuse the message. CAF's log and
// `deep_to_string` show what `to_string` returns. Binary inspectors get a packed encoding
// (actors/messages/pack.cpp), and human-readable ones get named fields (actors/messages/readable_values.cpp).
#pragma once

#include "rollcall/detail/caf_compat.hpp"
#include "rollcall/detail/meta_inspect.hpp"
#include "rollcall/lease.hpp"
#include "rollcall/meta.hpp"
#include "rollcall/presence.hpp"
#include "rollcall/stats.hpp"

#if !ROLLCALL_CAF_0
#  include <caf/deserializer.hpp>
#  include <caf/inspector_access_base.hpp>
#  include <caf/serializer.hpp>
#endif

#include <concepts>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::compat {

template <>
struct packer<meta> {
  static std::string pack(const meta&);
  static bool unpack(std::string_view, meta&);
};
template <>
struct packer<presence> {
  static std::string pack(const presence&);
  static bool unpack(std::string_view, presence&);
};
template <>
struct packer<join> {
  static std::string pack(const join&);
  static bool unpack(std::string_view, join&);
};
template <>
struct packer<leave> {
  static std::string pack(const leave&);
  static bool unpack(std::string_view, leave&);
};
template <>
struct packer<topic_diff> {
  static std::string pack(const topic_diff&);
  static bool unpack(std::string_view, topic_diff&);
};
template <>
struct packer<replica_state> {
  static std::string pack(const replica_state&);
  static bool unpack(std::string_view, replica_state&);
};
template <>
struct packer<tracker_stats> {
  static std::string pack(const tracker_stats&);
  static bool unpack(std::string_view, tracker_stats&);
};

#if !ROLLCALL_CAF_0
/// `Inspector`: caf::serializer or caf::deserializer.
template <class Inspector, class T>
bool inspect_readable(Inspector&, const char* type_name, T&);
bool save_meta_field(caf::serializer&, std::string_view name, const meta&);
/// `present`: null if the field is mandatory.
bool load_meta_field(caf::deserializer&, std::string_view name, meta&, bool* present);
#endif

template <class Inspector, class T>
auto packed_or_readable(Inspector& f, const char* type_name, T& x) {
#if !ROLLCALL_CAF_0
  using base = std::conditional_t<Inspector::is_loading, caf::deserializer, caf::serializer>;
  if constexpr (std::derived_from<Inspector, base>)
    if (f.has_human_readable_format()) return inspect_readable<base>(f, type_name, x);
#endif
  return packed(f, type_name, x);
}

} // namespace rollcall::compat

namespace rollcall {

template <class Inspector>
auto inspect(Inspector& f, meta& x) {
  return compat::packed_or_readable(f, "rollcall::meta", x);
}
template <class Inspector>
auto inspect(Inspector& f, presence& x) {
  return compat::packed_or_readable(f, "rollcall::presence", x);
}
// A list has the bytes that CAF would write one by one, but takes no allocation for each presence.
#if ROLLCALL_CAF_0
caf::error inspect(caf::serializer&, std::vector<presence>&);
caf::error inspect(caf::deserializer&, std::vector<presence>&);
#else
bool inspect(caf::binary_serializer&, std::vector<presence>&);
bool inspect(caf::binary_deserializer&, std::vector<presence>&);
#endif
template <class Inspector>
auto inspect(Inspector& f, join& x) {
  return compat::packed_or_readable(f, "rollcall::join", x);
}
template <class Inspector>
auto inspect(Inspector& f, leave& x) {
  return compat::packed_or_readable(f, "rollcall::leave", x);
}
template <class Inspector>
auto inspect(Inspector& f, topic_diff& x) {
  return compat::packed_or_readable(f, "rollcall::topic_diff", x);
}
template <class Inspector>
auto inspect(Inspector& f, replica_state& x) {
  return compat::packed_or_readable(f, "rollcall::replica_state", x);
}
template <class Inspector>
auto inspect(Inspector& f, tracker_stats& x) {
  return compat::packed_or_readable(f, "rollcall::tracker_stats", x);
}

template <class Inspector>
auto inspect(Inspector& f, incarnation& x) {
  return compat::fields(f, "rollcall::incarnation", x, compat::field("start_us", x.start_us),
                        compat::field("salt", x.salt));
}
template <class Inspector>
auto inspect(Inspector& f, replica_id& x) {
  return compat::fields(f, "rollcall::replica_id", x, compat::field("name", x.name),
                        compat::field("inc", x.inc));
}
template <class Inspector>
auto inspect(Inspector& f, pid& x) {
  return compat::fields(f, "rollcall::pid", x, compat::field("replica", x.replica),
                        compat::field("actor", x.actor));
}
template <class Inspector>
auto inspect(Inspector& f, lease& x) {
  return compat::fields(f, "rollcall::lease", x, compat::field("shard", x.shard),
                        compat::field("number", x.number), compat::field("token", x.token));
}
template <class Inspector>
auto inspect(Inspector& f, ref& x) {
  return compat::fields(f, "rollcall::ref", x, compat::field("inc", x.inc),
                        compat::field("clock", x.clock));
}

} // namespace rollcall

#if !ROLLCALL_CAF_0
/// Makes a meta that is a field of a struct a plain JSON object.
template <>
struct caf::inspector_access<rollcall::meta> {
  using meta = rollcall::meta;
  using base = inspector_access_base<meta>;

  template <class Inspector>
  static bool apply(Inspector& f, meta& x) {
    return inspect(f, x);
  }

  template <class Inspector>
  static bool save_field(Inspector& f, std::string_view name, meta& x) {
    if constexpr (std::derived_from<Inspector, serializer>)
      if (f.has_human_readable_format()) return rollcall::compat::save_meta_field(f, name, x);
    return base::save_field(f, name, x);
  }

  template <class Inspector, class IsPresent, class Get>
  static bool save_field(Inspector& f, std::string_view name, IsPresent& is_present, Get& get) {
    if constexpr (std::derived_from<Inspector, serializer>)
      if (f.has_human_readable_format() && is_present())
        return rollcall::compat::save_meta_field(f, name, get());
    return base::save_field(f, name, is_present, get);
  }

  /// `set_fallback`: one function if the field is optional, otherwise none.
  template <class Inspector, class IsValid, class Sync, class... SetFallback>
  static bool load_field(Inspector& f, std::string_view name, meta& x, IsValid& is_valid,
                         Sync& sync, SetFallback&... set_fallback) {
    if constexpr (std::derived_from<Inspector, deserializer>)
      if (f.has_human_readable_format()) {
        bool present = true;
        auto* const if_optional = sizeof...(SetFallback) == 0 ? nullptr : &present;
        if (!rollcall::compat::load_meta_field(f, name, x, if_optional)) return false;
        if (!present) return (set_fallback(), ..., true);
        if (is_valid(x) && sync()) return true;
        if (!f.get_error()) f.field_invariant_check_failed(std::string{name});
        return false;
      }
    return base::load_field(f, name, x, is_valid, sync, set_fallback...);
  }
};
#endif
