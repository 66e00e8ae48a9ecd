#include "gateway/api/routes.hpp"

#include "gateway/api/rest_events.hpp"
#include "gateway/auth/missing_permission.hpp"
#include "gateway/peers/lease_desk.hpp"

#include <optional>
#include <utility>

namespace rollcall::gateway {

namespace {

void create_lease(core& c, const api_request& r, const respond& to) {
  c.leases->create(r.parameters[0], r.body, r.rights, to);
}
void renew_http_lease(core& c, const api_request& r, const respond& to) {
  c.leases->change(r.parameters[0], false, r.body, r.rights, to);
}
void delete_lease(core& c, const api_request& r, const respond& to) {
  c.leases->change(r.parameters[0], true, r.body, r.rights, to);
}

constexpr route route_table[] = {
    {"GET", "health", route_access::monitoring, answer_health},
    {"GET", "ready", route_access::monitoring, answer_ready},
    {"GET", "metrics", route_access::monitoring, answer_metrics},
    {"GET", "socket/websocket", route_access::web_socket, nullptr},
    {"GET", "socket/longpoll", route_access::long_poll, nullptr},
    {"POST", "socket/longpoll", route_access::long_poll, nullptr},
    {"GET", "api/changes", route_access::stream, nullptr},
    {"GET", "api/cluster", route_access::token, answer_cluster},
    {"GET", "api/fullest", route_access::token, fullest_topics},
    {"GET", "api/presences", route_access::token, presences_of_topics},
    {"GET", "api/topics", route_access::token, all_topics},
    {"GET", "api/topics/*", route_access::read, one_topic},
    {"POST", "api/topics/*/presences", route_access::track, create_lease},
    {"POST", "api/topics/*/events", route_access::broadcast, send_event},
    {"DELETE", "api/topics/*/connections/*", route_access::token, remove_from_topic},
    {"PUT", "api/leases/*", route_access::token, renew_http_lease},
    {"DELETE", "api/leases/*", route_access::token, delete_lease},
    {"DELETE", "api/connections/*", route_access::token, end_connections},
    {"POST", "api/broadcast", route_access::token, send_realtime_events},
    {"POST", "api/broadcast/*/events/*", route_access::token, send_realtime_event},
};

/// Returns the parameters if the path matches the pattern.
std::optional<std::vector<std::string>> match_path(std::string_view pattern,
                                                   const std::vector<std::string>& path) {
  std::vector<std::string> parameters;
  for (const auto& segment : path) {
    const auto slash = pattern.find('/');
    const auto wanted = pattern.substr(0, slash);
    if (wanted.empty() || (wanted != "*" && wanted != segment)) return std::nullopt;
    if (wanted == "*") parameters.push_back(segment);
    pattern.remove_prefix(slash == std::string_view::npos ? pattern.size() : slash + 1);
  }
  if (!pattern.empty()) return std::nullopt;
  return parameters;
}

std::optional<right> right_of(route_access x) {
  switch (x) {
  case route_access::read:
    return right::read;
  case route_access::track:
    return right::track;
  case route_access::broadcast:
    return right::broadcast;
  default:
    return std::nullopt;
  }
}

} // namespace

route_match find_route(std::string_view method, std::vector<std::string> path) {
  // supabase-js looks for /realtime/v1/websocket, /realtime/v1/longpoll and /realtime/v1/api.
  if (path.size() > 2 && path[0] == "realtime" && path[1] == "v1") {
    path.erase(path.begin(), path.begin() + 2);
    if (path[0] == "websocket" || path[0] == "longpoll") path.insert(path.begin(), "socket");
    if (path[0] == "metrics") return {}; // It would bypass a proxy's rule for /metrics.
  }
  // Health checks may append anything, such as /health/live.
  if (!path.empty() && (path[0] == "health" || path[0] == "ready")) path.resize(1);
  route_match result;
  for (const auto& row : route_table) {
    auto parameters = match_path(row.path, path);
    if (!parameters) continue;
    const bool takes_head = row.method == "GET" && row.handler != nullptr;
    result.allow.append(result.allow.empty() ? "" : ", ").append(row.method);
    if (result.method_allowed) continue;
    result.of_path = &row;
    result.parameters = *std::move(parameters);
    // HAProxy's health checks send OPTIONS unless they are told otherwise.
    result.method_allowed = method == row.method || (takes_head && method == "HEAD")
                            || (row.access == route_access::monitoring && method == "OPTIONS");
  }
  return result;
}

void serve_route(core& c, const route& x, const api_request& r, const respond& to) {
  if (r.rights.guest && x.method != "GET")
    return to(error_reply(401, "unauthorized", guests_only_read));
  if (const auto needed = right_of(x.access); needed && !r.rights.allows(r.parameters[0], *needed))
    return to(missing_permission(r.rights, *needed, r.parameters[0]));
  x.handler(c, r, to);
}

} // namespace rollcall::gateway
