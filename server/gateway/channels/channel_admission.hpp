// What the handler `joins` has decided on one channel, and when it must be asked again.
//
//     joining --yes--> admitted --new claims--> reviewing --yes--> admitted
//
// Only one question is open at a time. If the claims change meanwhile, that question is outdated,
// and its answer leads to another one. Without a handler, a channel is always `admitted`.
//
// Pure.
#pragma once

#include "gateway/channels/actions.hpp"
#include "gateway/channels/join_request.hpp"

#include <memory>
#include <string>

namespace rollcall::gateway {

class channel_admission {
public:
  /// What the client must do after an answer.
  enum class verdict : std::uint8_t {
    none,         ///< No question was open.
    ask_again,    ///< The join keeps waiting.
    reject_join,  ///< The join fails.
    admit,        ///< The join proceeds with `take_join`.
    keep,         ///< The channel stays if it still has its permissions.
    keep_and_ask, ///< The same, but newer claims need an answer, too.
    retry,        ///< Nobody has decided. The client joins again, and its presence has a grace.
    rejoin,       ///< Earlier claims were refused. The client joins again with the new ones.
    expel,        ///< The channel ends for good.
  };

  /// Holds a join back. The caller must ask `joins`.
  void hold(join_request);
  /// Returns true if the caller must ask `joins` now.
  [[nodiscard]] bool on_new_claims() noexcept;
  /// Notes for whom `joins` is asked now. Returns true if the channel was admitted for that user.
  [[nodiscard]] bool on_question(const std::string& user);
  [[nodiscard]] verdict on_answer(std::string_view topic, const answer::outcome&, decider);

  /// Returns the join that is held back, or null.
  const join_request* held_join() const noexcept { return join_.get(); }
  std::unique_ptr<join_request> take_join() noexcept { return std::move(join_); }
  /// Returns the payload of the join, which every question repeats.
  const meta& payload() const noexcept { return payload_; }
  /// Returns the permissions that the handler has named in its last answer.
  unsigned added_permissions() const noexcept { return added_permissions_; }
  /// Adds the handler's response to the gateway's reply to the join, which is a JSON object.
  std::string complete_reply(std::string reply);

private:
  enum class state : std::uint8_t {
    joining,
    joining_outdated,
    admitted,
    reviewing,
    reviewing_outdated
  };

  void accept(std::string_view topic, const answer::outcome&);

  std::unique_ptr<join_request> join_;
  meta payload_;
  std::string response_; ///< JSON fields, without braces
  std::string user_;     ///< of the last question
  state state_ = state::admitted;
  unsigned added_permissions_ = 0;
};

} // namespace rollcall::gateway
