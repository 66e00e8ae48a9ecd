// Converts a struct and a JSON string to metas, and a meta back to a struct.
#include <caf/all.hpp>
#include <fmt/format.h>

#include <rollcall/rollcall.hpp>
#include <string>

struct player {
  std::string name;
  int rating = 0;
};

#if CAF_MAJOR_VERSION >= 1
template <class Inspector>
bool inspect(Inspector& f, player& x) {
  return f.object(x).fields(f.field("name", x.name), f.field("rating", x.rating));
}
#else
template <class Inspector>
typename Inspector::result_type inspect(Inspector& f, player& x) {
  return f(caf::meta::type_name("player"), x.name, x.rating);
}
#endif

int main() {
  const auto data = rollcall::meta::from(player{"ada", 1500});
  const auto ada = data.view().as<player>();
  if (ada) fmt::print("{} is rated {}\n", ada->name, ada->rating);

  const auto status = rollcall::meta::from_json(R"({"status":"away"})");
  if (!status.valid()) fmt::print("{}\n", status.why_text());
  return ada && status.valid() ? 0 : 1;
}
