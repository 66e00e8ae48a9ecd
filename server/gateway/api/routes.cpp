#include "gateway/api/routes.hpp"

#include "gateway/api/rest_bans.hpp"
#include "gateway/api/rest_events.hpp"
#include "gateway/auth/missing_permission.hpp"
#include "gateway/follow/request.hpp"
#include "gateway/peers/lease_desk.hpp"
#include "json/read.hpp"

#include <algorithm>
#include <optional>
#include <utility>

namespace rollcall::gateway {

namespace {

void create_lease(core& c, const api_request& r, const respond& to) {
  c.leases->create(r.parameters[0], r.body, r.rights, to);
}
void renew_http_lease(core& c, const api_request& r, const respond& to) {
  const auto renew = [&c, name = r.parameters[0], body = r.body, rights = r.rights,
                      to](const http_access::verdicts& x) {
    if (const auto rejection = x.rejection()) return to(*rejection);
    c.leases->change(name, false, body, rights, to);
  };
  if (!c.access.checks_topics(r.rights)) return renew({});
  c.leases->locate(r.parameters[0], r.body, r.rights, to,
                   [&c, rights = r.rights, renew](const auto& topic, const auto& key) {
                     c.access.check_lease(rights, topic, key, renew);
                   });
}
void delete_lease(core& c, const api_request& r, const respond& to) {
  if (const auto wrong = reject_unknown(r, "/api/leases/LEASE")) return to(*wrong);
  c.leases->change(r.parameters[0], true, r.body, r.rights, to);
}

/// Names no topic for a request that `read_follow_request` rejects as malformed.
std::vector<named_topic> topics_of_stream(const api_request& r) {
  const auto wanted = read_follow_request(r.target, grant::all(), {});
  if (!wanted) return {};
  return {{wanted->topics.text, wanted->topics.is_prefix}};
}

constexpr route route_table[] = {
    {"GET", "health", access_to::monitor, answer_health},
    {"GET", "ready", access_to::monitor, answer_ready},
    {"GET", "metrics", access_to::scrape, answer_metrics},
    {"GET", "socket/websocket", access_to::connect, nullptr, nullptr, route_kind::web_socket},
    {"GET", "socket/longpoll", access_to::connect, nullptr, nullptr, route_kind::long_poll},
    {"POST", "socket/longpoll", access_to::connect, nullptr, nullptr, route_kind::long_poll},
    {"GET", "api/changes", access_to::read, nullptr, topics_of_stream, route_kind::stream},
    {"GET", "api/cluster", access_to::read_totals, answer_cluster},
    {"GET", "api/fullest", access_to::list_topics, fullest_topics},
    {"GET", "api/presences", access_to::read, presences_of_topics, topics_in_query},
    {"GET", "api/topics", access_to::list_topics, all_topics},
    {"GET", "api/topics/{topic}", access_to::read, one_topic},
    {"POST", "api/topics/{topic}/presences", access_to::track, create_lease},
    {"POST", "api/topics/{topic}/events", access_to::broadcast, send_event},
    {"DELETE", "api/topics/{topic}/connections/{key}", access_to::disconnect, remove_from_topic},
    {"PUT", "api/leases/{lease}", access_to::use_lease, renew_http_lease},
    {"DELETE", "api/leases/{lease}", access_to::use_lease, delete_lease},
    {"DELETE", "api/connections/{key}", access_to::disconnect, end_connections},
    {"GET", "api/bans", access_to::ban, list_bans},
    {"PUT", "api/bans/{key}", access_to::ban, put_ban},
    {"DELETE", "api/bans/{key}", access_to::ban, delete_ban},
    {"PUT", "api/topics/{topic}/bans/{key}", access_to::ban, put_ban},
    {"DELETE", "api/topics/{topic}/bans/{key}", access_to::ban, delete_ban},
    {"POST", "api/broadcast", access_to::broadcast, send_realtime_events, topics_in_batch},
    {"POST", "api/broadcast/{channel}/events/{event}", access_to::broadcast, send_realtime_event},
};

/// Actions that need no permission must not be copied to a route that changes or names something.
constexpr bool has_fitting_action(const route& x) {
  const bool is_socket = x.kind == route_kind::web_socket || x.kind == route_kind::long_poll;
  if (is_socket || x.action == access_to::connect)
    return is_socket && x.action == access_to::connect;
  if (x.action == access_to::use_lease) return x.path.ends_with("{lease}");
  if (is_for_monitoring(x) || x.action == access_to::list_topics
      || x.action == access_to::read_totals)
    return x.method == "GET" && x.path.find('{') == x.path.npos;
  return x.action != access_to::nothing && (x.action != access_to::read || x.method == "GET");
}
static_assert(std::ranges::all_of(route_table, has_fitting_action),
              "each route must name the action that it carries out");

/// What is also served under /realtime/v1. An alias bypasses a proxy's rule for the plain path, so
/// nothing else may have one.
constexpr std::string_view aliased_paths[] = {"api", "socket", "health", "ready"};

/// Returns the parameters if the path matches the pattern.
std::optional<std::vector<std::string>> match_path(std::string_view pattern,
                                                   const std::vector<std::string>& path) {
  std::vector<std::string> parameters;
  for (const auto& segment : path) {
    const auto slash = pattern.find('/');
    const auto wanted = pattern.substr(0, slash);
    if (wanted.empty() || (!wanted.starts_with('{') && wanted != segment)) return std::nullopt;
    if (wanted.starts_with('{')) parameters.push_back(segment);
    pattern.remove_prefix(slash == std::string_view::npos ? pattern.size() : slash + 1);
  }
  if (!pattern.empty()) return std::nullopt;
  return parameters;
}

/// Returns the segment of the path that has this name in the route; null if there is none.
const std::string* path_parameter(const route& x, const api_request& r, std::string_view name) {
  const auto at = x.path.find(name);
  if (at == x.path.npos) return nullptr;
  return &r.parameters[static_cast<std::size_t>(std::ranges::count(x.path.substr(0, at), '{'))];
}

std::vector<named_topic> topics_of_route(const route& x, const api_request& r) {
  if (const auto* topic = path_parameter(x, r, "{topic}")) return {{*topic}};
  if (const auto* channel = path_parameter(x, r, "{channel}")) return {{"realtime:" + *channel}};
  if (x.topics != nullptr) return x.topics(r);
  return {{"", true}};
}

/// Returns the key that a request for a new lease names, if any.
std::string key_in_body(std::string_view body) {
  const auto all = read_json(body, max_frame_depth);
  const auto* key = all && all->is_object() ? all->get_object().if_contains("key") : nullptr;
  return key != nullptr && key->is_string() ? std::string{key->get_string().subview()} : "";
}

} // namespace

route_match find_route(std::string_view method, std::vector<std::string> path) {
  // supabase-js looks for /realtime/v1/websocket, /realtime/v1/longpoll and /realtime/v1/api.
  if (path.size() > 2 && path[0] == "realtime" && path[1] == "v1") {
    path.erase(path.begin(), path.begin() + 2);
    if (path[0] == "websocket" || path[0] == "longpoll") path.insert(path.begin(), "socket");
    if (std::ranges::count(aliased_paths, path[0]) == 0) return {};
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
                            || (is_for_monitoring(row) && method == "OPTIONS");
  }
  return result;
}

bool depends_on_bans(const route& x, const grant& rights) {
  if (is_for_monitoring(x)) return false;
  if (is_backend(rights)) return x.handler == list_bans;
  return x.action == access_to::track || (rights.subject && x.action != access_to::use_lease);
}

std::optional<http_reply> check_route(const route& x, const api_request& r) {
  const auto* key = path_parameter(x, r, "{key}");
  // A guest's body is not even parsed.
  if (x.method != "GET" && r.rights.guest) return missing_permission(r.rights, {x.action});
  for (const auto& [topic, is_prefix] : topics_of_route(x, r))
    if (auto denied = missing_permission(
            r.rights, {x.action, topic, key != nullptr ? *key : std::string_view{}, is_prefix}))
      return denied;
  return std::nullopt;
}

void admit_route(core& c, const route& x, const api_request& r,
                 const std::function<void(const api_request&)>& serve, const respond& reject) {
  const auto* topic_in_path = path_parameter(x, r, "{topic}");
  // Renewals do not wait for the bans, so a starting gateway may still lack a lift. The gateway
  // that has the lease ends it at a ban in any case.
  const bool may_lack_lift = x.action == access_to::use_lease && !c.caught_up;
  if (const auto why = c.access.ban_rejection(
          r.rights, topic_in_path != nullptr ? *topic_in_path : std::string_view{});
      why && !may_lack_lift) {
    ++c.count.refused_unauthorized;
    return reject(*why);
  }
  const bool enters = x.action == access_to::read || x.action == access_to::track
                      || x.action == access_to::broadcast;
  if (!enters || !c.access.checks_topics(r.rights)) return serve(r);
  std::set<std::string> topics;
  for (auto& [topic, is_prefix] : topics_of_route(x, r))
    if (!is_prefix && !topic.empty()) topics.insert(std::move(topic));
  if (topics.size() > most_topics_of_a_call)
    return reject(error_reply(400, "bad_request", "the request must name at most 100 topics"));
  const bool needs_all = x.action != access_to::read || topics.size() == 1;
  const auto decided = [&c, target = r.target, parameters = r.parameters, body = r.body,
                        rights = r.rights, needs_all, serve,
                        reject](const http_access::verdicts& all) {
    if (const auto rejection = needs_all ? all.rejection() : all.failure) {
      ++c.count.refused_unauthorized;
      return reject(*rejection);
    }
    api_request admitted{target, parameters, body, rights};
    for (const auto& [topic, why] : all.refused) admitted.refused.insert(topic);
    serve(admitted);
  };
  c.access.check_topics(r.rights, {topics.begin(), topics.end()},
                        x.action == access_to::track ? key_in_body(r.body) : "", decided);
}

} // namespace rollcall::gateway
