#include "cli/monitoring/process_figures.hpp"

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <iterator>
#include <memory>
#include <sstream>
#include <sys/resource.h>
#include <system_error>
#include <unistd.h>

namespace rollcall::tool {

namespace {

std::string read(const char* path) {
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file{std::fopen(path, "re"), std::fclose};
  std::string text;
  std::array<char, 4096> chunk{};
  while (file && std::feof(file.get()) == 0 && std::ferror(file.get()) == 0)
    text.append(chunk.data(), std::fread(chunk.data(), 1, chunk.size(), file.get()));
  return text;
}

/// Returns the fields of /proc/self/stat from number 4 on, as proc(5) counts them. The second one
/// is the name of the program, which may contain blanks and brackets.
std::vector<double> stat_fields() {
  const auto text = read("/proc/self/stat");
  const auto name_ends = text.rfind(')');
  if (name_ends == std::string::npos) return {};
  std::istringstream rest(text.substr(std::min(name_ends + 4, text.size()))); // ") S "
  return {std::istream_iterator<double>(rest), {}};
}

/// Returns when the host started, in Unix time; 0 if it is unknown.
double boot_time() {
  const auto text = read("/proc/stat");
  const auto at = text.find("\nbtime ");
  return at == std::string::npos ? 0 : std::strtod(text.c_str() + at + 7, nullptr);
}

} // namespace

std::vector<process_figure> process_figures() {
  std::vector<process_figure> all;
  const auto fields = stat_fields();
  const auto field = [&](std::size_t number) { return fields[number - 4]; };
  if (fields.size() > 24 - 4) {
    const auto ticks = static_cast<double>(::sysconf(_SC_CLK_TCK));
    all.push_back(
        {"process_cpu_seconds_total", "CPU time used", true, (field(14) + field(15)) / ticks});
    all.push_back({"process_virtual_memory_bytes", "virtual memory size", false, field(23)});
    all.push_back({"process_resident_memory_bytes", "resident memory size", false,
                   field(24) * static_cast<double>(::sysconf(_SC_PAGESIZE))});
    if (const auto boot = boot_time(); boot != 0)
      all.push_back({"process_start_time_seconds", "start time of the process, in Unix time", false,
                     boot + field(22) / ticks});
  }
  std::error_code error;
  const std::filesystem::directory_iterator files("/proc/self/fd", error);
  if (!error) // the iterator itself has one open
    all.push_back({"process_open_fds", "open file descriptors", false,
                   static_cast<double>(std::distance(begin(files), end(files)) - 1)});
  rlimit most{};
  if (::getrlimit(RLIMIT_NOFILE, &most) == 0)
    all.push_back({"process_max_fds", "limit of open file descriptors", false,
                   static_cast<double>(most.rlim_cur)});
  return all;
}

} // namespace rollcall::tool
