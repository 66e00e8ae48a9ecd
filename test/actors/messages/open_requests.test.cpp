// Requests that bypass CAF's list of open requests, between real actors.
#include "actors/messages/open_requests.hpp"

#include "actors/messages/call.hpp"
#include "cluster/runtime/caf_system.hpp"
#include "test/support/fixture.hpp"

using namespace fixture;

namespace {

/// For each number that it receives, it asks the server, and notes the response.
class asking_actor : public caf::event_based_actor {
public:
  asking_actor(caf::actor_config& config, caf::actor server, notes* responses)
      : caf::event_based_actor(config), server_(std::move(server)), responses_(responses) {}

  caf::behavior make_behavior() override {
    return {[this](std::int32_t number) {
              requests_.send<std::int32_t>(server_, number, 0, [this, number](const auto& reply) {
                responses_->add(std::to_string(number) + ": "
                                + (reply ? std::to_string(*reply) : to_string(code(reply))));
              });
            },
            [this](const rollcall::actors::timer_msg& message) {
              requests_.complete(std::get<rollcall::actors::response_arrived>(message.what));
            }};
  }

  using caf::event_based_actor::enqueue;
  rollcall::compat::enqueued enqueue(caf::mailbox_element_ptr element,
                                     rollcall::compat::executor* context) override {
    if (auto response = requests_.intercept(*element))
      element = rollcall::compat::make_element(nullptr, caf::make_message_id(),
                                               rollcall::actors::timer_msg{std::move(*response)});
    return caf::event_based_actor::enqueue(std::move(element), context);
  }

private:
  caf::actor server_;
  notes* responses_;
  rollcall::actors::open_requests requests_{*this};
};

} // namespace

TEST_CASE("open requests: each one gets its reply, its error, or word that the receiver is gone") {
  notes responses;
  test_system system;
  const auto server = system.get().spawn([]() -> caf::behavior {
    return {[](std::int32_t number) -> caf::result<std::int32_t> {
      if (number < 0) return rollcall::make_error(errc::unreachable);
      return 2 * number;
    }};
  });
  const auto client = system.get().spawn<asking_actor>(server, &responses);
  system.adopt(client);
  for (const std::int32_t number : {1, -1, 21}) rollcall::compat::anon_send(client, number);
  CHECK(eventually([&] { return responses.get().size() == 3; }));

  caf::anon_send_exit(server, caf::exit_reason::kill);
  caf::scoped_actor{system.get()}->wait_for(server);
  rollcall::compat::anon_send(client, std::int32_t{5});
  CHECK(eventually([&] { return responses.get().size() == 4; }));
  CHECK(responses.get()
        == std::vector<std::string>{"1: 2", "-1: unreachable", "21: 42", "5: shutting_down"});
}
