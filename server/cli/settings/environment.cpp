#include "cli/settings/environment.hpp"

#include <algorithm>
#include <cstdlib>
#include <sys/mman.h>
#include <sys/types.h>
#include <unistd.h>

namespace rollcall::tool {

std::vector<std::string> settings_in_environment() {
  std::vector<std::string> all;
  for (auto* const* x = environ; x != nullptr && *x != nullptr; ++x)
    if (std::string_view{*x}.starts_with(variable_prefix)) all.emplace_back(*x);
  std::sort(all.begin(), all.end());
  return all;
}

void forget_settings_in_environment() {
  for (const auto& x : settings_in_environment()) ::unsetenv(x.substr(0, x.find('=')).c_str());
}

bool is_service_link(std::string_view name, std::string_view value) {
  const auto words = std::string{"_"}.append(name).append("_");
  const auto has = [&](std::string_view x) { return words.contains(x); };
  if (has("_SERVICE_HOST_") || has("_SERVICE_PORT_")) return true;
  if (!has("_PORT_")) return false;
  return has("_TCP_") || has("_UDP_") || has("_SCTP_") || value.starts_with("tcp://")
         || value.starts_with("udp://") || value.starts_with("sctp://");
}

std::string file_in_memory(std::string_view text) {
  const int file = ::memfd_create("rollcall", MFD_CLOEXEC);
  if (file < 0) return {};
  if (::write(file, text.data(), text.size()) != static_cast<ssize_t>(text.size())) {
    ::close(file);
    return {};
  }
  return "/proc/self/fd/" + std::to_string(file);
}

} // namespace rollcall::tool
