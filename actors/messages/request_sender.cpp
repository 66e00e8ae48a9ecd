#include "actors/messages/request_sender.hpp"

#include "actors/callbacks/notices.hpp"
#include "cluster/runtime/caf_bare_actor.hpp"
#include "cluster/runtime/library_turn.hpp"
#include "rollcall/error.hpp"

namespace rollcall::actors {

namespace {

class sender_placeholder final : public compat::bare_actor {
public:
  sender_placeholder(caf::actor_config& cfg, caf::actor_addr shard, std::string node,
                     std::string tracker)
      : bare_actor(cfg),
        shard_(std::move(shard)),
        node_(std::move(node)),
        tracker_(std::move(tracker)) {}

  const char* name() const override { return "rollcall.sender"; }

  using bare_actor::enqueue;
  compat::enqueued enqueue(caf::mailbox_element_ptr element, compat::executor* context) override {
    if (element->mid.is_response()) {
      if (const auto shard = cluster::held_actor::of(shard_))
        shard->get()->enqueue(std::move(element), context);
    } else if (const auto& content = element->content(); content.match_elements<caf::exit_msg>()) {
      unlink_from(content.get_as<caf::exit_msg>(0).source);
    } else {
      receive(std::move(element));
    }
    return compat::enqueued(true);
  }

  void exit() { cleanup(caf::error{}, nullptr); }

private:
  void receive(caf::mailbox_element_ptr element) override {
    constexpr auto text = "the sender of a job, an ask or a diff is a placeholder that takes only "
                          "the reply: put what the caller must learn into that reply";
    if (element->mid.is_request())
      return compat::reject(*element, make_error(errc::not_delivered, text));
    notify({notice_level::warning, "message_lost", errc::not_delivered, node_, tracker_, text});
  }

  const caf::actor_addr shard_;
  const std::string node_;
  const std::string tracker_;
};

} // namespace

request_sender::request_sender(caf::local_actor& shard, std::string node, std::string tracker)
    : shard_(&shard),
      placeholder_(compat::bare_actor::make<sender_placeholder>(
          shard.home_system(), shard.address(), std::move(node), std::move(tracker))) {}

// CAF's registry keeps the placeholder until it exits, if an actor has delegated to another node.
request_sender::~request_sender() { // NOLINT(bugprone-exception-escape): only std::bad_alloc
  static_cast<sender_placeholder*>(placeholder_->get())->exit();
}

} // namespace rollcall::actors
