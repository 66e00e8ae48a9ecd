#include "gateway/peers/relay_inbox.hpp"

#include "gateway/peers/messages.hpp"

#include <chrono>

namespace rollcall::gateway {

bool relay_inbox::take(relay_entry what, std::string subject, std::string_view text) {
  if (waiting_bytes_ >= context_.capacity.relay_inbox) return false;
  // An entry counts as received only once nothing can throw. Until then, the sender repeats it.
  const auto number = received_ + 1;
  if (what == relay_entry::disconnect || what == relay_entry::removal || what == relay_entry::lease
      || what == relay_entry::ban)
    last_urgent_ = number;
  if (!waiting_.empty() || !try_deliver(number, what, subject, text)) {
    if (waiting_.empty())
      local_.load.defer([weak = weak_from_this()] {
        const auto self = weak.lock();
        return self && self->deliver_waiting();
      });
    waiting_.push_back({number, what, std::move(subject), std::string{text}});
    waiting_bytes_ += waiting_.back().memory();
  }
  received_ = number;
  return true;
}

bool relay_inbox::deliver_waiting() {
  const auto before = waiting_.size();
  for (; !waiting_.empty(); waiting_.pop_front()) {
    const auto& x = waiting_.front();
    if (!try_deliver(x.number, x.what, x.subject, x.text)) break;
    waiting_bytes_ -= x.memory();
  }
  if (waiting_.size() != before) acknowledge();
  return !waiting_.empty();
}

bool relay_inbox::try_deliver(std::uint64_t number, relay_entry what, const std::string& subject,
                              std::string_view text) {
  switch (what) {
  case relay_entry::backend_event:
  case relay_entry::client_event:
    if (!local_.topics.wants_events(subject)) break;
    last_listened_ = context_.env.now();
    if (what == relay_entry::backend_event) {
      if (!local_.load.admits_backend_event(subject, text.size(), number < last_urgent_))
        return false;
      local_.topics.send_backend_event(subject, text);
    } else {
      if (!local_.load.is_shedding() && !local_.load.may_read()) return false;
      local_.topics.send_relayed_event(subject, text);
    }
    break;
  case relay_entry::lost_event:
    local_.topics.report_lost_event(subject);
    break;
  case relay_entry::disconnect:
    local_.remove({}, subject, msg::entry_id(sender_, number));
    break;
  case relay_entry::removal:
    local_.remove(subject, std::string{text}, msg::entry_id(sender_, number));
    break;
  case relay_entry::ban:
    for (const auto& x : msg::decode_bans(text)) local_.take_ban(sender_, x);
    break;
  case relay_entry::lease:
    if (subject == context_.name) local_.adopt_lease(text);
    break;
  }
  return true;
}

void relay_inbox::acknowledge() {
  const auto delivered = waiting_.empty() ? received_ : waiting_.front().number - 1;
  const bool listened = context_.env.now() - last_listened_ < std::chrono::seconds{1};
  msg::send(context_, sender_, msg::ack{delivered, listened});
}

} // namespace rollcall::gateway
