// What a request for GET /api/changes asks for, and whether its token allows that.
//
// Pure.
#pragma once

#include "gateway/basics/http_reply.hpp"
#include "gateway/basics/url.hpp"
#include "rollcall/gateway_options.hpp"

#include <chrono>
#include <expected>
#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace rollcall::gateway {

struct followed_topics {
  std::string text; ///< the topic, or the prefix
  bool is_prefix = false;
  std::set<std::string> excluded{}; ///< the backend has removed the user from these
  std::set<std::string> banned{};   ///< These return when their bans end.

  /// The ID comes back in a header, and proxies limit those to 8 KiB.
  static constexpr std::size_t max_event_id_bytes = 4096;

  bool includes(const std::string& topic) const noexcept {
    return is_prefix ? topic.starts_with(text) && !excluded.contains(topic) : topic == text;
  }
  /// Leaves the topic out. Returns false if the stream must end, because it has no other topic or
  /// has lost too many.
  [[nodiscard]] bool exclude(const std::string& topic);
  /// Takes all topics from which the user is banned. Returns false if the stream must end.
  [[nodiscard]] bool set_banned(std::set<std::string> topics);
  /// Returns true if a ban from that topic, or with an empty one from all, leaves it no topic.
  bool is_ended_by_ban(const std::string& topic) const noexcept {
    return topic.empty() || (!is_prefix && topic == text);
  }
  /// Returns an event ID that names the excluded topics. An EventSource sends it when it
  /// reconnects.
  std::string event_id() const;
  /// Excludes what the reader's former stream had lost. Returns false if that was everything.
  [[nodiscard]] bool resume(std::string_view last_event_id);
};

struct follow_request {
  followed_topics topics;
  std::optional<std::string> subject{};          ///< of the token
  std::string address{};                         ///< of the client; it counts without a subject
  std::optional<std::chrono::seconds> expires{}; ///< of the token, since 1970
  bool backend = false;         ///< it comes from a service, and not from a user or a guest
  bool has_hidden_user = false; ///< `subject` is that of the token, and not of the grant

  bool obeys_bans() const noexcept { return subject && (!backend || has_hidden_user); }
};

/// Returns the request, or the response that rejects it. A prefix needs the permission `read` for
/// all topics that can start with it, so that a stream never omits a topic in silence.
std::expected<follow_request, http_reply> read_follow_request(const url&, const grant&,
                                                              std::string address);

} // namespace rollcall::gateway
