// `expected` is not ambiguous in a program that uses both namespaces.
#include <rollcall/error.hpp>
#include <type_traits>

using namespace caf;
using namespace rollcall;

static_assert(std::is_same_v<expected<int>, caf::expected<int>>);
static_assert(std::is_same_v<expected<int>, rollcall::expected<int>>);
