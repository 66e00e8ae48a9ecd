// The codec must agree with CAF's own serialization, whatever it has seen before.
#include "actors/messages/message_codec.hpp"

#include "test/support/fixture.hpp"

TEST_CASE("message_codec: it writes and reads what CAF does, and rejects other lengths") {
  fixture::test_system system;
  rollcall::actors::message_codec codec{system.get()};
  const std::vector<caf::message> all{
      caf::make_message(std::string{"ada"}), caf::make_message(std::string(10'000, 'x')),
      caf::make_message(std::string{"bob"}, 7, std::string(40, 'y')), caf::make_message(7),
      caf::make_message(7U)};
  const auto no_values = rollcall::compat::message_bytes(system.get(), {}).value();
  CHECK(codec.encode({}, [&](const auto& written) { return written == no_values; }));
  for (const auto& content : all) {
    const auto bytes = rollcall::compat::message_bytes(system.get(), content).value();
    for (int round = 0; round < 2; ++round) {
      CHECK(codec.encode(content, [&](const auto& written) { return written == bytes; }));
      CHECK(rollcall::compat::message_bytes(system.get(), codec.decode(bytes).value()) == bytes);
      CHECK_FALSE(codec.decode(bytes + "!").has_value());
      CHECK_FALSE(codec.decode(bytes.substr(0, bytes.size() - 1)).has_value());
    }
  }
}
