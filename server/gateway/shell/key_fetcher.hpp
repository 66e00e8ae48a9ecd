// Keeps the keys of `gateway_options::jwt_key_url` current. `key_schedule` says when to fetch them.
//
// Thread-safety: the gateway's thread only, except `missing`.
#pragma once

#include "gateway/auth/key_schedule.hpp"
#include "gateway/auth/published_keys.hpp"
#include "gateway/basics/context.hpp"
#include "gateway/net/https_client.hpp"
#include "rollcall/options.hpp"

#include <atomic>
#include <expected>
#include <memory>
#include <optional>
#include <string>

namespace rollcall::gateway {

class key_fetcher {
public:
  /// Fetches the keys once, and waits for that. If the provider is away, the fetcher starts without
  /// keys. Requires that the gateway's thread has not started. Errors: bad_option.
  static std::expected<std::unique_ptr<key_fetcher>, problem> start(context&,
                                                                    boost::asio::io_context&);
  key_fetcher(context&, boost::asio::io_context&, https_client);

  published_keys& published() noexcept { return published_; }
  /// Returns why there are no keys; empty if there are.
  std::string missing() const;

  void reload();
  /// A client needs a key that is missing, so the next fetch comes sooner.
  void on_unknown_key();

private:
  /// Takes the keys of a response, or returns why there are none.
  std::optional<fetch_failure> take(https_client::result);
  void conclude(const std::optional<fetch_failure>&);
  void arm();

  context& context_;
  boost::asio::io_context& io_;
  https_client client_;
  const std::string option_; ///< the option with its value, for messages
  key_schedule schedule_;
  timer timer_;
  published_keys published_{[this] { on_unknown_key(); }};
  std::atomic<bool> has_keys_ = false;
  std::string failure_; ///< why the last fetch failed; empty if it did not
};

} // namespace rollcall::gateway
