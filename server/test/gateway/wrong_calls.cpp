// With WRONG_CALLS, the compiler must warn of each ignored result.
#include <rollcall/gateway.hpp>

#ifdef WRONG_CALLS
void ignored_results(rollcall::gateway::server& web) {
  web.ban("mallory", rollcall::millis{1});
  web.disconnect("mallory");
}
#endif
