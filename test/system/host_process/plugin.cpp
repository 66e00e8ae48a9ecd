// A plugin that makes rollcall use OpenSSL. The script `unload` loads and unloads it.
#include <rollcall/config.hpp>
#include <string>

extern "C" int load_certificates(const char* directory) {
  const std::string path = directory;
  rollcall::config cfg;
  const auto failed = rollcall::load(
      cfg, {.certificate = path + "/node.pem", .key = path + "/node.key", .ca = path + "/ca.pem"});
  return failed ? 1 : 0;
}
