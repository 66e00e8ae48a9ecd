// rollcall_replay: replays conformance recordings and prints whether they match.
#include "test/compat/replay/report.hpp"
#include "test/support/long_options.hpp"

#include <iostream>
#include <string>
#include <utility>
#include <vector>

namespace {

using namespace rollcall::replay;
using namespace rollcall::test;

enum exit_code { all_hold = 0, something_fails = 1 };

constexpr long_option known_options[] = {
    {"phash2", "FILE", "records of topic hashes (tab separated)", true},
    {"piece", "N", "cut messages into pieces of at most N presences (default 0: as a shard does)"},
    {"removal-log", "N", "owners remember N leaves (default 0: as a shard does)"},
};

// Reads all files before it replays any: a wrong path is a wrong argument.
auto read_all(const std::vector<std::string>& names) {
  std::vector<std::pair<std::string, std::string>> files;
  for (const auto& name : names) {
    auto text = read_file(name);
    if (!text) throw bad_argument{"cannot read " + name + ": give a file that can be read"};
    files.emplace_back(name, std::move(*text));
  }
  return files;
}

int run(const long_options& given) {
  std::size_t piece = 0, removal_log = 0;
  given.read("piece", piece);
  given.read("removal-log", removal_log);
  const auto traces = read_all(given.files()), hashes = read_all(given.all("phash2"));
  if (traces.empty() && hashes.empty())
    throw bad_argument{"nothing to replay: give FILE or --phash2 FILE"};
  const settings cut{piece, removal_log};
  tally total;
  for (const auto& [name, text] : traces) report_trace(std::cout, name, text, cut, total);
  for (const auto& [name, text] : hashes) report_phash2(std::cout, name, text, total);
  std::cout << total.passed << " passed, " << total.failed << " failed" << std::endl;
  return total.failed == 0 ? all_hold : something_fails;
}

} // namespace

int main(int argc, char** argv) {
  return run_program(
      {.name = "rollcall_replay",
       .summary = "rollcall_replay FILE...\n"
                  "Replays recorded runs (JSON Lines) on rollcall's replicated state, and holds\n"
                  "them against what was recorded. A line for each file, then the sum.\n",
       .options = known_options,
       .epilogue = "Exit: 0 all hold, 1 some do not, 2 bad arguments.\n",
       .takes_files = true},
      argc, argv, run);
}
