#include "actors/shard/mailbox_bypass.hpp"

#include "actors/messages/clock.hpp"

namespace rollcall::actors {

namespace {

/// Returns false unless the endpoint has sent the message.
bool pass_to(peer_input& input, caf::mailbox_element& element) {
  using kind = cluster::arrival::kind;
  if (const auto& content = element.content(); content.match_elements<cluster::frame_received>()) {
    const auto& x = content.get_as<cluster::frame_received>(0);
    input.add({kind::frame, running_now(), x.from, x.bytes});
  } else if (content.match_elements<cluster::dispatches_received>()) {
    const auto& x = content.get_as<cluster::dispatches_received>(0);
    input.add({kind::messages, running_now(), x.from, x.batch, x.stamp}, x.count);
  } else if (content.match_elements<cluster::link_changed>()) {
    const auto& x = content.get_as<cluster::link_changed>(0);
    auto what = x.up ? kind::link_up : kind::link_down;
    if (x.receiving) what = kind::link_receiving;
    if (x.is_update) what = kind::link_update;
    input.add({what, running_now(), x.node, {}, {}, x.life, x.lacks_tracker});
  } else {
    return false;
  }
  return true;
}

} // namespace

bool mailbox_bypass::take(caf::mailbox_element_ptr& element, caf::abstract_actor& receiver) const {
  if (pass_to(*input_, *element)) return true;
  const auto& content = element->content();
  if (content.match_elements<caf::exit_msg>() && content.get_as<caf::exit_msg>(0).reason) {
    // Requests behind this message would be lost with the mailbox.
    if (const auto home = home_.lock()) home->shards().hold_requests(number_, receiver.address());
    return false;
  }
  if (!content.match_elements<subscribe_msg>() && !content.match_elements<unsubscribe_msg>())
    return false;
  const auto home = home_.lock();
  if (!home || receiver.getf(caf::abstract_actor::is_terminated_flag)) return false;
  route_subscription_(home, number_, caf::actor_cast<inner_shard>(&receiver), std::move(element));
  return true;
}

} // namespace rollcall::actors
