// The saved inputs of a target, corpus/TARGET.txt. Each line has a name, a space, and the bytes of
// one input in hexadecimal. `script/fuzz --keep` writes these files.
#pragma once

#include "test/support/fuzz/target.hpp"

#include <charconv>
#include <fstream>
#include <sstream>
#include <string>
#include <vector>

namespace rollcall::fuzz {

/// Returns the target's seeds and its saved inputs. Aborts if the file is missing or malformed.
inline std::vector<std::string> known_inputs(const target& of) {
  auto inputs = of.seeds();
  std::ifstream file{std::string{ROLLCALL_FUZZ_CORPUS "/"} + of.name + ".txt"};
  must(file.is_open(), "the target has a file in " ROLLCALL_FUZZ_CORPUS);
  for (std::string line; std::getline(file, line);) {
    std::string name, hex, extra;
    std::istringstream{line} >> name >> hex >> extra;
    if (name.empty()) continue;
    must(!hex.empty() && hex.size() % 2 == 0 && extra.empty(), "a corpus line is NAME HEX");
    auto& input = inputs.emplace_back();
    for (const char* at = hex.data(); at != hex.data() + hex.size(); at += 2) {
      unsigned char byte = 0;
      must(std::from_chars(at, at + 2, byte, 16).ptr == at + 2, "a corpus line is NAME HEX");
      input += static_cast<char>(byte);
    }
  }
  return inputs;
}

} // namespace rollcall::fuzz
