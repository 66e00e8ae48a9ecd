// Puts HTTP requests before the bans and the application's handlers, after the authorizer has
// allowed them. These can only take permissions away here, and do not apply to the backend.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/http_reply.hpp"
#include "gateway/events/application.hpp"

#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

namespace rollcall::gateway {

/// An event of an HTTP request, with its parts for the handler.
struct posted_event {
  backend_event encoded;
  std::string name{};
  meta payload{};
};

class http_access {
public:
  /// One request must not take all of the application's time.
  static constexpr std::size_t max_open_per_request = 64;
  /// Twice the streams of a user. Callers without a subject count as one user.
  static constexpr std::size_t max_requests_per_user = 256;

  struct verdicts {
    std::map<std::string, http_reply> refused; ///< by topic
    std::optional<http_reply> failure;         ///< the application has not decided on some topic

    /// Returns the response to a request that needs all of its topics, unless it has them.
    std::optional<http_reply> rejection() const {
      return refused.empty() ? failure : refused.begin()->second;
    }
  };
  using verdict_receiver = std::function<void(const verdicts&)>;
  /// Gets the events to publish, or the response that rejects all of them.
  using event_receiver = std::function<void(std::vector<backend_event>, std::optional<http_reply>)>;

  http_access(context& c, application& handlers, broadcaster& events)
      : context_(c), handlers_(handlers), events_(events) {}

  bool asks_joins(const grant& x) const { return context_.options.joins && !is_backend(x); }
  /// Returns false if `check_topics` would admit that caller to any topic now.
  bool checks_topics(const grant&) const;
  /// Returns the response if the caller is banned. An empty topic asks for a ban from all topics.
  std::optional<http_reply> ban_rejection(const grant&, std::string_view topic) const;
  /// An empty topic among them stands for all topics.
  std::set<std::string> banned_topics(const grant&) const;
  bool asks_events(const grant& x) const { return context_.options.events && !is_backend(x); }

  // If nothing has to be asked, these call their receiver before they return.

  /// `key` counts if the token names no user. The check fails early if `is_waiting` returns false.
  void check_topics(const grant&, std::vector<std::string> topics, const std::string& key,
                    verdict_receiver, std::function<bool()> is_waiting = nullptr);
  /// Like `check_topics`, for a lease with the topic and key that `lease_desk::locate` has found.
  void check_lease(const grant&, const std::string& topic, const std::string& key,
                   verdict_receiver);
  /// Asks for one event after the other, until one is refused or their sender is banned.
  void check_events(const grant&, std::vector<posted_event>, event_receiver);

  /// Refuses the topic, or without one everything, to the requests of that user that had begun by
  /// then. The application may have decided on them before the removal.
  void expel(const std::string& topic, const std::string& subject, instant before);
  /// Reports the passed events of open batches as lost, because the gateway exits now.
  void abandon();

private:
  struct topic_check;
  struct event_check;

  std::optional<http_reply> ban_rejection(const topic_check&, std::string_view topic) const;
  void begin(topic_check);
  /// Refuses the banned topics, which may have become so while the application decided.
  void conclude(topic_check&) const;
  void report_refusal(const topic_check&, const answer::outcome&);
  void advance(const std::shared_ptr<topic_check>&);
  void advance(const std::shared_ptr<event_check>&);
  void reject(const event_check&, http_reply why);
  void ask(application::handler, const grant&, request, bool is_renewal, application::receiver);

  context& context_;
  application& handlers_;
  broadcaster& events_;
  std::map<std::string, std::set<std::shared_ptr<topic_check>>> waiting_; ///< by subject
  std::list<std::shared_ptr<event_check>> batches_; ///< each has one open request
};

} // namespace rollcall::gateway
