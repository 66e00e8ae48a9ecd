// Sends the requests of a `presence_plan` in their order, and keeps them until their actor has read
// the replies.
//
// Thread-safety: none.
#pragma once

#include "actors/messages/repeatable_request.hpp"
#include "actors/service/presence_plan.hpp"
#include "rollcall/tracker.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <ranges>
#include <utility>
#include <vector>

namespace rollcall::actors {

class presence_requests {
public:
  struct sent {
    std::uint64_t number; ///< That of the plan.
    caf::actor_addr shard;
  };

  /// Both must outlive this object.
  presence_requests(const caf::actor_addr& who, const tracker& lobby)
      : who_(who), tracker_(lobby) {}

  /// Without a sender, the requests get no reply.
  /// In a test fixture, the shard replies inside `send`, and so calls this again.
  void send_all(std::vector<presence_plan::request> requests, const caf::strong_actor_ptr& sender) {
    using operation = presence_plan::operation;
    if (unsent_.empty()) std::swap(unsent_, requests);
    unsent_.append_range(std::views::as_rvalue(requests));
    while (next_unsent_ != unsent_.size()) {
      auto [number, what, where] = std::move(unsent_[next_unsent_++]);
      auto& [topic, key, data, is_claim, since] = where;
      if (what == operation::leave)
        send(sender, number, untrack_msg{who_, std::move(topic), std::move(key)});
      else if (what == operation::update)
        send(sender, number, update_msg{who_, std::move(topic), std::move(key), data});
      else if (is_claim)
        send(sender, number,
             claim_since_msg{who_, std::move(topic), std::move(key), caf::timestamp{since}, data});
      else
        send(sender, number, track_msg{who_, std::move(topic), std::move(key), data});
    }
    unsent_ = std::vector<presence_plan::request>{};
    next_unsent_ = 0;
  }

  /// Calls `expect` with the ID of each request that was sent since the last call.
  template <class Function>
  void each_new(const Function& expect) {
    for (auto next = unread_.upper_bound(last_expected_); next != unread_.end(); ++next) {
      last_expected_ = next->first;
      expect(caf::message_id{next->first});
    }
  }

  std::size_t unread() const noexcept { return unread_.size(); }
  /// Returns null if the actor has read the reply.
  const sent* find(caf::message_id request) const {
    const auto found = unread_.find(request.integer_value());
    return found == unread_.end() ? nullptr : &found->second;
  }
  /// Keeps the result of a request whose reply is unread. Then it calls `apply(number, result)` for
  /// each kept result, the oldest first, and drops those for which that returns true.
  template <class Function>
  void apply_results(caf::message_id request, presence_plan::outcome result,
                     const Function& apply) {
    if (find(request) != nullptr) results_.emplace(request.integer_value(), result);
    std::erase_if(results_,
                  [&](const auto& one) { return apply(unread_.at(one.first).number, one.second); });
    if (results_.size() > max_results) results_.erase(request.integer_value());
  }
  /// The actor reads the reply to that request.
  sent take(caf::message_id request) {
    results_.erase(request.integer_value());
    return std::move(unread_.extract(request.integer_value()).mapped());
  }

private:
  /// Each new result scans the kept ones. The actor itself must read further replies.
  static constexpr std::size_t max_results = 64;

  template <class Message>
  void send(caf::strong_actor_ptr sender, std::uint64_t number, Message request) {
    const auto receiver = caf::actor_cast<caf::actor>(tracker_.actor_for(request));
    if (!receiver) return;
    if (!sender) return compat::anon_send(receiver, std::move(request));
    const auto id = new_repeatable_id();
    unread_.emplace_hint(unread_.end(), id.integer_value(), sent{number, receiver.address()});
    receiver->enqueue(compat::make_element(std::move(sender), id, std::move(request)), nullptr);
  }

  const caf::actor_addr& who_;
  const tracker& tracker_;
  std::vector<presence_plan::request> unsent_;
  std::size_t next_unsent_ = 0;
  std::map<std::uint64_t, sent> unread_;                    ///< By their IDs.
  std::map<std::uint64_t, presence_plan::outcome> results_; ///< They wait for earlier ones.
  std::uint64_t last_expected_ = 0; ///< The actor has no handler for later IDs.
};

} // namespace rollcall::actors
