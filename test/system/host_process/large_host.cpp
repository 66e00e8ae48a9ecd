// With this library in LD_PRELOAD, a process sees 192 CPUs and may use all of them.
#include <cstddef>
#include <sched.h>
#include <sys/sysinfo.h>

namespace {

constexpr std::size_t cpus = 192;

} // namespace

extern "C" int get_nprocs() noexcept { return cpus; }

extern "C" int sched_getaffinity(pid_t /*pid*/, std::size_t size, cpu_set_t* set) noexcept {
  CPU_ZERO_S(size, set);
  for (std::size_t cpu = 0; cpu < cpus; ++cpu) CPU_SET_S(cpu, size, set);
  return 0;
}
