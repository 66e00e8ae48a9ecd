#include "cli/output/systemd.hpp"

#include "base/descriptor.hpp"

#include <fmt/format.h>

#include <cstddef>
#include <cstdlib>
#include <string_view>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

namespace rollcall::tool {

void notify_started() {
  const char* variable = std::getenv("NOTIFY_SOCKET");
  const std::string_view path = variable == nullptr ? "" : variable;
  sockaddr_un to{};
  if (path.empty() || path.size() >= sizeof to.sun_path) return;
  to.sun_family = AF_UNIX;
  path.copy(to.sun_path, path.size());
  if (path.front() == '@') to.sun_path[0] = '\0'; // an abstract socket
  const descriptor fd{::socket(AF_UNIX, SOCK_DGRAM, 0)};
  if (!fd) return;
  constexpr std::string_view message = "READY=1";
  // If this fails, systemd reports that the start has timed out.
  static_cast<void>(
      ::sendto(fd.get(), message.data(), message.size(), MSG_DONTWAIT,
               reinterpret_cast<const sockaddr*>(&to),
               static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size())));
}

bool is_systemd_journal(int fd) {
  const char* stream = std::getenv("JOURNAL_STREAM");
  struct stat file{};
  return stream != nullptr && ::fstat(fd, &file) == 0
         && fmt::format("{}:{}", file.st_dev, file.st_ino) == stream;
}

} // namespace rollcall::tool
