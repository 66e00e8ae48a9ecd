// A program of an earlier release may have the names of service.hpp, and they keep their meaning.
#include <rollcall/rollcall.hpp>

using namespace rollcall;

namespace {

struct own_presence {
  int calls = 0;
};

// A function of rollcall would be the better match, or make the call ambiguous.
int follow(const caf::abstract_actor* /*self*/, const tracker& /*lobby*/,
           const selector& /*what*/) {
  return 1;
}
constexpr auto wait_for_shutdown_signal = [](const tracker& /*lobby*/) { return 1; };
constexpr auto ask_any = wait_for_shutdown_signal;
constexpr auto ask_all = wait_for_shutdown_signal;

} // namespace

int main() {
  caf::event_based_actor* const self = nullptr;
  const tracker lobby;
  const own_presence mine{follow(self, lobby, on_all()) + wait_for_shutdown_signal(lobby)
                          + ask_any(lobby) + ask_all(lobby)};
  return mine.calls == 4 ? 0 : 1;
}
