// Turns what a client shows into its grant: by its token and the rules, as a guest, or by the
// application's `authorize`. authorizer.hpp decides what a grant allows.
//
// Pure. Thread-safety: none.
#pragma once

#include "gateway/auth/rules.hpp"
#include "gateway/auth/tokens.hpp"

#include <chrono>
#include <functional>
#include <memory>
#include <vector>

namespace rollcall::gateway {

class authenticator {
public:
  /// Runs code of the application. Returns false if it has thrown.
  using guard = std::function<bool(const std::function<void()>&)>;

  /// Requires valid options that outlive this object, and a guard if they have `authorize`.
  explicit authenticator(const gateway_options&, guard = nullptr);

  /// `effects`, if given, gets what each rule adds.
  admission authenticate(const credentials&, std::chrono::seconds since_1970,
                         std::vector<rule_effect>* effects = nullptr) const;
  /// The same for a WebSocket. realtime-js may show its token only in a join, so it is admitted
  /// without any permission, for a short time. `lacks_token`, if given, is then set.
  admission authenticate_socket(const credentials&, std::chrono::seconds since_1970,
                                bool* lacks_token = nullptr) const;

  /// Returns true if every client has all permissions.
  bool admits_everybody() const noexcept;
  /// Returns true if no client gets a permission without the keys of `jwt_key_url`.
  bool depends_on_provider() const noexcept;
  const access_rules& rules() const noexcept { return rules_; }

  std::unique_ptr<tokens> verifier;             ///< must be set if the options name keys
  published_keys* published = nullptr;          ///< null without `jwt_key_url`
  std::function<void(const std::string&)> warn; ///< gets the warnings of the rules, for each token
  /// Returns true if that user is banned from some topic, or from all.
  std::function<bool(const std::string&)> has_ban;

private:
  admission check_token(const credentials&, std::chrono::seconds, std::vector<rule_effect>*) const;
  admission ask_application(credentials, const grant& of_token) const;

  const gateway_options& options_;
  const access_rules rules_;
  guard guard_;
};

} // namespace rollcall::gateway
