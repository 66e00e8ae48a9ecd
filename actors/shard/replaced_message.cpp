#include "actors/shard/replaced_message.hpp"

#include "actors/callbacks/notices.hpp"
#include "cluster/runtime/caf_bare_actor.hpp"
#include "cluster/runtime/library_turn.hpp"

#include <string>
#include <utility>

namespace rollcall::actors {

namespace {

/// The sender of one `replaced_msg`. CAF reports a missing handler only to the sender of a request.
/// The shard cannot be that sender, because it may restart before the loser reads the message.
class replaced_sender final : public compat::bare_actor {
public:
  replaced_sender(caf::actor_config& cfg, caf::actor_addr loser, std::string node,
                  std::string tracker)
      : bare_actor(cfg),
        loser_(std::move(loser)),
        node_(std::move(node)),
        tracker_(std::move(tracker)) {}

  const char* name() const override { return "rollcall.replaced"; }

private:
  void receive(caf::mailbox_element_ptr /*message*/) override {}

  void receive_error(const caf::error& why) override {
    if (!compat::is_caf_error(why, caf::sec::unexpected_message)) return;
    const std::string text = "its claim has lost, and its behavior has no handler for "
                             "replaced_msg: handle it in every behavior";
    notify_misuse(node_, tracker_, "an actor gets an exit message, because " + text);
    if (const auto loser = cluster::held_actor::of(loser_))
      compat::anon_send(caf::actor_cast<caf::actor>(loser.get()),
                        caf::exit_msg{{}, make_error(errc::not_delivered, text)});
  }

  const caf::actor_addr loser_;
  const std::string node_;
  const std::string tracker_;
};

} // namespace

void send_replaced(const tracker_state& home, const caf::strong_actor_ptr& loser,
                   replaced_msg news) {
  auto sender = compat::bare_actor::make<replaced_sender>(home.system(), loser->address(),
                                                          home.node_name(), home.name());
  loser->get()->enqueue(compat::make_element(std::move(sender),
                                             caf::make_message_id(std::uint64_t{1}),
                                             std::move(news)),
                        nullptr);
}

} // namespace rollcall::actors
