// The handlers of HTTP queries. routes.cpp has their paths.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/http_reply.hpp"
#include "gateway/basics/url.hpp"
#include "gateway/shell/core.hpp"

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::gateway {

struct api_request {
  const url& target;
  const std::vector<std::string>& parameters; ///< the variable segments of the path
  std::string_view body;
  const grant& rights;
  std::function<bool()> is_waiting{}; ///< returns false once the client has closed
  std::set<std::string> refused{}; ///< the topics that the response must leave out
};

inline constexpr std::size_t most_topics_of_a_call = 100;

struct named_topic {
  std::string text;
  bool is_prefix = false;
};
/// Returns the parameters `topic`.
std::vector<named_topic> topics_in_query(const api_request&);

inline constexpr std::size_t page_by_default = 1000;
/// Returns the size of a page that the parameter asks for; nothing if it is invalid.
std::optional<std::size_t> limit_of(const url&, std::string_view name = "limit",
                                    std::size_t otherwise = page_by_default);
http_reply bad_limit(std::string_view name = "limit");

/// Computes the response in the thread for calls that block, and responds in the gateway's.
void respond_later(core&, respond, std::function<http_reply()> compute);

void answer_health(core&, const api_request&, const respond&);
/// Says whether load balancers should send clients here.
void answer_ready(core&, const api_request&, const respond&);
void answer_metrics(core&, const api_request&, const respond&);
void answer_cluster(core&, const api_request&, const respond&);
void all_topics(core&, const api_request&, const respond&);
void fullest_topics(core&, const api_request&, const respond&);
void one_topic(core&, const api_request&, const respond&);
void presences_of_topics(core&, const api_request&, const respond&);

/// The counters of the gateway alone, in the text format of Prometheus.
std::string counters_text(const core&);

} // namespace rollcall::gateway
