// Makes `for (auto& x : *tracker.why(topic, key))` safe. Not an interface for users.
//
// Before C++23, a range-based for destroys the temporary `expected` before the first iteration, and
// CAF's `operator*` returns a reference into it. For the lists that rollcall returns, a temporary
// returns its list by value instead. This is a specialization and not a type of our own, because
// programs name the type `expected<std::vector<story_entry>>` and deduce it.
#pragma once

#include "rollcall/detail/caf_includes.hpp"

#include <concepts>
#include <type_traits>
#include <utility>
#include <vector>

namespace rollcall {

struct cluster_peer;
struct replica_state;
struct resolved_actor;
struct story_entry;

namespace detail {

template <class T>
concept list_element = std::same_as<T, cluster_peer> || std::same_as<T, replica_state>
                       || std::same_as<T, resolved_actor> || std::same_as<T, story_entry>;

/// A vector under another name, which selects CAF's own implementation of `expected`.
template <class T>
struct stored_list : std::vector<T> {
  using std::vector<T>::vector;
  // NOLINTNEXTLINE(google-explicit-constructor)
  stored_list(std::vector<T> all) noexcept : std::vector<T>(std::move(all)) {}
};

} // namespace detail
} // namespace rollcall

namespace caf {

template <rollcall::detail::list_element T>
class expected<std::vector<T>> : public expected<rollcall::detail::stored_list<T>> {
  using base = expected<rollcall::detail::stored_list<T>>;

public:
  using value_type = std::vector<T>;
  using base::base;
  using base::operator=;
  /// CAF 1.x returns the base from `or_else` and `transform_or`.
  expected(base other) noexcept : base(std::move(other)) {} // NOLINT(google-explicit-constructor)

  value_type& value() & { return base::value(); }
  const value_type& value() const& { return base::value(); }
  value_type value() && { return std::move(base::value()); }

  value_type& operator*() & noexcept { return base::operator*(); }
  const value_type& operator*() const& noexcept { return base::operator*(); }
  value_type operator*() && noexcept { return std::move(base::operator*()); }

  // On CAF 1.x, the base's `or_else` rejects a function that returns this class.
  template <class F>
  expected or_else(F&& f) & {
    return base::or_else(returning_base(f));
  }
  template <class F>
  expected or_else(F&& f) const& {
    return base::or_else(returning_base(f));
  }
  template <class F>
  expected or_else(F&& f) && {
    return static_cast<base&&>(*this).or_else(returning_base(f));
  }

private:
  template <class F>
  static auto returning_base(F& f) {
    return [&f]<class Error>(Error&& why) {
      if constexpr (std::is_void_v<std::invoke_result_t<F&, Error>>)
        f(std::forward<Error>(why));
      else
        return base{static_cast<base&&>(f(std::forward<Error>(why)))};
    };
  }
};

} // namespace caf
