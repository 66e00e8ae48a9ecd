// The entry points for libFuzzer. If FUZZ_SEEDS=<folder> is in the environment, the program writes
// the seeds and the saved inputs there and exits.
#include "test/support/fuzz/corpus.hpp"

#include <filesystem>
#include <fstream>

extern "C" int LLVMFuzzerInitialize(int*, char***) {
  if (const char* folder = std::getenv("FUZZ_SEEDS")) {
    std::filesystem::create_directories(folder);
    std::size_t n = 0;
    for (auto& seed : known_inputs(*rollcall::fuzz::target::all().front())) {
      std::ofstream out(std::string{folder} + "/seed-" + std::to_string(n++), std::ios::binary);
      out.write(seed.data(), static_cast<std::streamsize>(seed.size()));
    }
    std::exit(0);
  }
  return 0;
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const auto& target = *rollcall::fuzz::target::all().front();
  target.run({reinterpret_cast<const char*>(data), size});
  return 0;
}
