// The fingerprints cover the actions, packets, timers and reports of the mesh in its random runs.
// After an intended change, copy the new values from the output, and check them with g++ and clang.
#include "base/hash.hpp"
#include "test/sim/mesh/cut_storms.hpp"
#include "test/sim/mesh/installations.hpp"
#include "test/sim/mesh/name_storms.hpp"
#include "test/sim/mesh/narrow_paths.hpp"
#include "test/sim/mesh/world.hpp"
#include "test/support/catch.hpp"

namespace rollcall::cluster::mesh::test {
namespace {

std::uint64_t mesh_digest = 0;

void add_to_digest(std::string_view text, auto... numbers) {
  ((mesh_digest = mesh_digest * 31 + static_cast<std::uint64_t>(numbers)), ...);
  mesh_digest = stable_hash(text, mesh_digest);
}

void digest_step(const membership& machine, const actions& todo) {
  const auto add_action = [](const auto& x) {
    if constexpr (requires { x.bytes; }) add_to_digest(x.bytes, x.to);
    if constexpr (requires { x.where; }) add_to_digest(to_string(x.where));
    if constexpr (requires { x.node; }) add_to_digest(x.node);
    if constexpr (requires { x.message; }) add_to_digest(x.message);
    if constexpr (requires { x.reason; }) add_to_digest(x.reason, x.cause, x.stalled);
  };
  add_to_digest({}, machine.next_tick().count(), todo.size(), machine.stats().dials_failed);
  if (todo.empty()) return;
  for (const auto& x : todo) std::visit(add_action, x);
  for (const auto& x : machine.peers()) add_to_digest(x.address + x.reason + x.warning, x.state);
  for (const auto& x : machine.contacts())
    add_to_digest(x.address, x.state, x.absent_for.count(), x.may_lack_members, x.has_responded);
}

std::uint64_t fingerprint_of(std::uint64_t seeds, auto run) {
  mesh_digest = 0;
  world::observer = digest_step;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) add_to_digest(run(seed));
  world::observer = nullptr;
  return mesh_digest;
}

} // namespace

TEST_CASE("the runs of the mesh give their recorded fingerprints", "[large]") {
  CHECK(fingerprint_of(12, name_storm) == 0xd582948c22a75410U);
  CHECK(fingerprint_of(4, narrow_path_run) == 0xd1ce62cf380f0411U);
  CHECK(fingerprint_of(12, [](auto seed) { return storm_of_cuts(seed); }) == 0x342cf73d49edf887U);
  CHECK(fingerprint_of(60, [](auto seed) { return installation_run(seed); })
        == 0xa928be992d423016U);
}

} // namespace rollcall::cluster::mesh::test
