// rollcall_demo: `rollcall demo` for the terminal, and the two commands that it starts. script/demo
// builds this program, because the gateway and the HTTP server take minutes to compile.
#include "base/platform.hpp"
#include "cli/demo/demo.hpp"
#include "cli/demo/guest.hpp"
#include "cli/node.hpp"
#include "cli/process/descriptors.hpp"
#include "cli/settings/environment.hpp"

#include <string>
#include <vector>

int main(int argc, char** argv) {
  using namespace rollcall::tool;
  rollcall::platform::open_standard_descriptors();
  forget_settings_in_environment(); // so that the demo's nodes join no other cluster
  const std::vector<std::string> args(argv + 1, argv + argc);
  if (!args.empty() && args[0] == "node") return run_node({args.begin() + 1, args.end()}, nullptr);
  if (args.size() == 2 && args[0] == "guest") return demo::run_guest(args[1].c_str());
  return demo::run_demo(args, nullptr);
}
