// CAF 1.x sends the number of a type to other processes, and CAF 0.17 its name.
#include "actors/messages/call.hpp"
#include "test/support/catch.hpp"

#include <fstream>
#include <map>

namespace type_ids {
namespace {

template <int... Numbers>
std::map<int, std::string> names_of(std::integer_sequence<int, Numbers...> /*numbers*/) {
  std::map<int, std::string> names;
  const auto add = [&]<int Number>(std::integral_constant<int, Number> /*number*/) {
    using name = caf::type_name_by_id<ROLLCALL_FIRST_TYPE_ID + Number>;
    if constexpr (requires { name::value; }) names.emplace(Number, name::value);
  };
  (add(std::integral_constant<int, Numbers>{}), ...);
  return names;
}

TEST_CASE("each type has the number and the name that the previous release sends") {
  auto names = names_of(std::make_integer_sequence<int, 128>{});
  std::ifstream released{ROLLCALL_SOURCE_DIR "/test/data/type-ids.txt"};
  int lines = 0;
  int number = 0;
  for (std::string name; released >> number >> name; ++lines) CHECK(names[number] == name);
  CHECK(lines > 100);
#if !ROLLCALL_CAF_0
  CHECK(names[61] == "rollcall::tracker_actor");
  CHECK(names[62] == "rollcall::reader_actor");
  CHECK(names[63] == "rollcall::node_actor");
#endif
}

} // namespace
} // namespace type_ids
