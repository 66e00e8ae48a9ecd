#include "cluster/mesh/membership.hpp"
#include "test/support/catch.hpp"

namespace rollcall::cluster::mesh::own_faults_test {
namespace {

using namespace std::chrono_literals;

TEST_CASE("a node without descriptors does not blame the address of its peer") {
  const std::string advertised = GENERATE("10.0.0.2:4001", "b.example:4001");
  const bool is_own_fault = GENERATE(false, true);
  options own;
  own.node = "a";
  own.inc = {1, 1};
  membership mesh{own, 0s};
  hello newcomer;
  newcomer.node = "b";
  newcomer.inc = {2, 2};
  newcomer.address = advertised;
  const auto greeting = encode(newcomer);
  mesh.step(received{1, packet_kind::hello, greeting}, 0s);
  int warnings = 0;
  int attempts = 0;
  for (instant now = 100ms; now < 1min; now += 100ms) {
    REQUIRE(mesh.heard(1, now));
    for (const auto& todo : mesh.step(tick{}, now)) {
      warnings += std::holds_alternative<warning>(todo) ? 1 : 0;
      attempts += std::holds_alternative<verify>(todo) || std::holds_alternative<look_up>(todo);
      actions next;
      if (const auto* asked = std::get_if<verify>(&todo))
        next = mesh.step(verified{asked->id, {}, "it has failed", is_own_fault}, now);
      if (const auto* asked = std::get_if<look_up>(&todo))
        next = mesh.step(looked_up{asked->id, {}, "it has failed", false, is_own_fault}, now);
      for (const auto& one : next) warnings += std::holds_alternative<warning>(one) ? 1 : 0;
    }
  }
  CHECK(attempts >= 3);
  CHECK(warnings == (is_own_fault ? 0 : 1));
}

} // namespace
} // namespace rollcall::cluster::mesh::own_faults_test
