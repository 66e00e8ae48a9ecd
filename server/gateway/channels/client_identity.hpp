// Who a client is, and what it may do in a topic. Each new token makes a new identity.
//
// Pure.
#pragma once

#include "gateway/auth/authorizer.hpp"
#include "gateway/channels/actions.hpp"
#include "gateway/channels/client_setup.hpp"
#include "gateway/channels/join_request.hpp"

#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::gateway {

using key_generator = std::function<std::string()>;

class client_identity {
public:
  client_identity(grant, const client_setup&, const key_generator& random_key);

  /// Returns the identity that a valid token with this grant would give. A guest keeps its key,
  /// unless it was another user.
  client_identity with_grant(grant, const key_generator& random_key) const;
  /// Drops all permissions. The connection still expires at the same time.
  void sign_out();

  const grant& rights() const noexcept { return grant_; }
  /// Returns the key that this connection has as a guest. It is empty if the grant needs none.
  const std::string& guest_key() const noexcept { return guest_key_; }
  bool has_key(std::string_view key) const { return user_of(grant_) == key || guest_key_ == key; }
  /// Returns the keys whose bans apply to a channel with that key.
  std::vector<std::string> keys_with(const std::string& channel_key) const;
  bool lacks_token() const noexcept { return lacks_token_; }
  /// Returns a meta of the client with the claims of `meta_claims`.
  meta vouched(meta) const;
  bool copies_claims() const noexcept {
    return options_ != nullptr && !options_->meta_claims.empty();
  }
  /// Returns how the application's handlers could allow what is denied; empty if they cannot.
  std::string_view advice_for_handlers(denial) const noexcept;

private:
  client_identity(grant x, const gateway_options* options)
      : grant_(std::move(x)), options_(options) {}

  grant grant_;
  std::string guest_key_;
  const gateway_options* options_;
  bool lacks_token_ = false;
};

/// Asks the authorizer about one client in one topic. Both must outlive this view.
class topic_access {
public:
  /// `added` has the permissions that the handler `joins` has named for the topic.
  topic_access(const client_identity& who, std::string_view topic, unsigned added = 0) noexcept
      : who_(who), topic_(topic), added_(added) {}

  access_decision check(access_to what, std::string_view key = {}) const noexcept {
    return decide(who_.rights(), request_for(what, key));
  }
  bool allows(access_to what, std::string_view key = {}) const noexcept {
    return static_cast<bool>(check(what, key));
  }
  /// Also replies to the frame if the access is denied.
  access_decision require(access_to, const frame&, actions&, std::string_view key = {}) const;
  /// Returns what the client is told if `check` has denied the access.
  std::string explain(access_to, denial, std::string_view key = {}) const;
  access_to needed_by(const join_request&) const noexcept;
  /// Returns what a handler of the application learns about the client.
  asker describe() const;

private:
  access_request request_for(access_to what, std::string_view key) const noexcept {
    return {what, topic_, key, false, way_in::socket, who_.guest_key(), added_};
  }

  const client_identity& who_;
  std::string_view topic_;
  unsigned added_;
};

} // namespace rollcall::gateway
