// Checks the tokens that a client shows after it has connected, and replies to `access_token`.
//
// A token may have to wait, for the rate or for its key. The previous one stays in force meanwhile.
//
// Pure.
#pragma once

#include "gateway/basics/token_bucket.hpp"
#include "gateway/channels/actions.hpp"
#include "gateway/channels/client_setup.hpp"

#include <memory>
#include <optional>

namespace rollcall::gateway {

class token_renewal {
public:
  /// The client to which the tokens belong.
  class holder {
  public:
    /// Puts a grant into force, or returns why it cannot. `may_switch`: the grant may be of another
    /// user, whose channels then replace the present ones.
    virtual std::string take_grant(grant, bool may_switch, actions&) = 0;
    /// Ends all channels and drops all permissions.
    virtual void sign_out(std::string_view why, actions&) = 0;

  protected:
    ~holder() = default;
  };

  /// The first three arguments must outlive this object.
  token_renewal(holder& owner, const client_setup& setup, token_bucket& rate,
                std::size_t max_requests)
      : owner_(owner), setup_(setup), rate_(rate), max_requests_(max_requests) {}

  /// Handles the message `access_token`.
  void on_message(const frame&, bool may_switch, instant now, actions&);
  /// Handles the token in a join. Returns false, and replies, unless it is in force.
  bool on_join(const frame&, const std::string& token, actions&);
  instant wake_time() const { return pending_ ? pending_->next_check : instant::max(); }
  void wake(instant now, actions&);
  void clear() noexcept { pending_.reset(); }

private:
  struct pending_token {
    std::string token;
    bool may_switch = false;
    bool within_rate = false;
    instant next_check;
    std::vector<frame> requests; ///< they wait for a reply, and have no payload
  };
  struct result {
    std::string why{}; ///< empty: the token is in force
    bool undecided = false;
  };

  result renew(const std::string& token, bool may_switch, actions&);
  void check_pending(instant now, actions&);
  /// A newer token has come, so the pending one must never take effect.
  void drop_pending(actions&);

  holder& owner_;
  const client_setup& setup_;
  token_bucket& rate_;
  std::size_t max_requests_;
  std::unique_ptr<pending_token> pending_;
  std::size_t token_ = 0; ///< the hash of the last one that came in a message
};

} // namespace rollcall::gateway
