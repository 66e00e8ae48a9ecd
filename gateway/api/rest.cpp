#include "gateway/api/rest.hpp"

#include "base/text.hpp"
#include "gateway/api/cluster_report.hpp"
#include "gateway/channels/presence_json.hpp"
#include "gateway/api/rest_events.hpp"
#include "gateway/api/rest_leases.hpp"
#include "json/presence.hpp"

#include <boost/asio/post.hpp>

#include <algorithm>
#include <charconv>
#include <functional>
#include <set>
#include <utility>
#include <vector>

namespace rollcall::gateway {

namespace {

constexpr std::size_t most_of_a_page = 10'000;
constexpr std::size_t page_by_default = 1000;
constexpr std::size_t most_topics_of_a_call = 100;

void append_text(std::string& out, std::string_view name, std::string_view text) {
  append_json_string(out, name);
  out += ':';
  append_json_string(out, text);
}

/// Writes whole keys, at least one, up to about `limit` presences and most_page_bytes of `out`.
/// Returns the last key if more follow.
std::string append_page(json_writer& out, const presence_list& all, std::string_view after,
                        std::string_view prefix, std::size_t limit) {
  std::string last;
  std::size_t count = 0;
  out.open('[');
  for (auto i = after < prefix || after.empty() ? all.lower_bound(prefix) : all.upper_bound(after);
       i != all.end(); ++i) {
    const auto p = *i;
    if (!p.key().starts_with(prefix)) break;
    const bool full = count >= limit || out.text().size() >= most_page_bytes;
    if (full && count != 0 && p.key() != last) {
      out.close(']');
      return last;
    }
    ++count;
    append(out, p);
    last = p.key();
  }
  out.close(']');
  return {};
}

std::optional<std::size_t> limit_of(const url& target, std::string_view name = "limit",
                                    std::size_t otherwise = page_by_default) {
  const auto text = target.parameter(name);
  if (text.empty()) return otherwise;
  std::size_t value = 0;
  const auto [rest, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc{} || rest != text.data() + text.size() || value == 0) return std::nullopt;
  return std::min(value, most_of_a_page);
}

http_reply bad_limit(std::string_view name = "limit") {
  return error_reply(400, "bad_request",
                     std::string{name} + " must be a whole number, at least 1");
}

/// Writes a page of the presences of a topic, as an object.
void append_topic(json_writer& out, const tracker& t, const std::string& topic,
                  std::string_view after, std::string_view prefix, std::size_t limit) {
  const auto all = t.list(topic);
  out.open('{').member("topic", topic).member("count", all.size());
  out.member("keys", t.count_keys(topic)).key("presences");
  const auto next = append_page(out, all, after, prefix, limit);
  out.key("next");
  if (next.empty())
    out.raw("null");
  else
    out.value(next);
  out.close('}');
}

/// Calls f(topic, presences) for each topic after `after` that begins with `prefix` and may be read,
/// in order, until it returns false. Skips the topics between those that the rights name.
template <class F>
void each_readable(const tracker& t, const grant& rights, std::string_view prefix,
                   std::string_view after, F f) {
  std::vector<std::pair<std::string_view, std::string_view>> patterns; // by what they begin with
  const auto add = [&](std::string_view x) {
    patterns.emplace_back(x.ends_with('*') ? x.substr(0, x.size() - 1) : x, x);
  };
  if (rights.everything) add("*");
  for (const auto& [pattern, what] : rights.topics)
    if ((what & static_cast<unsigned>(right::read)) != 0) add(pattern);
  std::sort(patterns.begin(), patterns.end());
  std::string last{after};
  bool more = true;
  for (const auto& [begin, pattern] : patterns) {
    const std::string first{std::max({begin, prefix, std::string_view{last}})};
    t.each_topic(first, [&, whole = pattern](std::string_view topic, std::size_t presences) {
      if (topic == last) return true;
      if (!topic.starts_with(prefix) || !matches(whole, topic)) return false;
      last = topic;
      return more = f(topic, presences);
    });
    if (!more) return;
  }
}

http_reply topics(const tracker& t, const grant& rights, const std::string& prefix,
                  const std::string& after, std::size_t limit) {
  std::string out = R"({"topics":{)", next;
  std::size_t count = 0;
  each_readable(t, rights, prefix, after, [&](std::string_view topic, std::size_t presences) {
    if (count++ == limit) return false;
    if (count != 1) out += ',';
    append_json_string(out, topic);
    out.append(":").append(std::to_string(presences));
    next = topic;
    return true;
  });
  if (count <= limit) return {200, out + R"(},"next":null})"};
  out += R"(},"next":)";
  append_json_string(out, next);
  return {200, out + "}"};
}

void all_topics(core& c, const api_request& r, const respond& to) {
  const auto limit = limit_of(r.target);
  if (!limit) return to(bad_limit());
  respond_later(c, to,
                [t = c.tracker, rights = r.rights, prefix = r.target.parameter("prefix"),
                 after = r.target.parameter("after"),
                 limit = *limit] { return topics(t, rights, prefix, after, limit); });
}

/// Takes time in proportion to the number of topics. `people`: presences of the first one.
std::string fullest(const tracker& t, const grant& rights, const std::string& prefix,
                    std::size_t limit, std::size_t people) {
  struct row {
    std::size_t presences, keys;
    std::string topic;
    auto operator<=>(const row&) const = default;
  };
  std::vector<row> rows; // a heap: the one to replace is on top
  std::size_t count = 0;
  each_readable(t, rights, prefix, {}, [&](std::string_view topic, std::size_t presences) {
    ++count;
    if (rows.size() == limit && presences < rows.front().presences) return true;
    rows.push_back({presences, 0, std::string{topic}});
    std::push_heap(rows.begin(), rows.end(), std::greater{});
    if (rows.size() <= limit) return true;
    std::pop_heap(rows.begin(), rows.end(), std::greater{});
    rows.pop_back();
    return true;
  });
  std::sort_heap(rows.begin(), rows.end(), std::greater{});
  for (auto& x : rows) x.keys = t.count_keys(x.topic);
  std::stable_sort(rows.begin(), rows.end(),
                   [](const row& a, const row& b) { return a.keys > b.keys; });
  json_writer out;
  out.open('{').key("fullest").open('[');
  for (const auto& x : rows)
    out.open('{')
        .member("topic", x.topic)
        .member("keys", x.keys)
        .member("presences", x.presences)
        .close('}');
  out.close(']').member("topics", count);
  if (people != 0 && !rows.empty()) append_topic(out.key("first"), t, rows[0].topic, {}, {}, people);
  return out.close('}').take();
}

void fullest_topics(core& c, const api_request& r, const respond& to) {
  const auto limit = limit_of(r.target), people = limit_of(r.target, "people", 0);
  if (!limit || !people) return to(bad_limit(limit ? "people" : "limit"));
  respond_later(c, to,
                [t = c.tracker, rights = r.rights, prefix = r.target.parameter("prefix"),
                 limit = *limit, people = *people, &kept = c.kept]() -> http_reply {
                  const auto find = [&] { return fullest(t, rights, prefix, limit, people); };
                  if (!rights.everything) return {200, find()};
                  return {200, kept.get("fullest " + std::to_string(limit) + " "
                                            + std::to_string(people) + " " + prefix,
                                        find)};
                });
}

void one_topic(core& c, const api_request& r, const std::string& topic, const respond& to) {
  const auto limit = limit_of(r.target);
  if (!limit) return to(bad_limit());
  if (!r.rights.allows(topic, right::read)) return to(unauthorized());
  json_writer out;
  append_topic(out, c.tracker, topic, r.target.parameter("after"), r.target.parameter("prefix"),
               *limit);
  to({200, out.take()});
}

void presences(core& c, const api_request& r, const respond& to) {
  std::set<std::string> wanted;
  for (const auto& [name, value] : r.target.query)
    if (name == "topic") wanted.insert(value);
  if (wanted.empty() || wanted.size() > most_topics_of_a_call)
    return to(error_reply(400, "bad_request", "name 1 to 100 topics: ?topic=a&topic=b"));
  json_writer out, cut; // the topics in `cut` must be read by pages
  out.open('{').key("presences").open('{');
  cut.open('[');
  std::size_t left = most_of_a_page;
  for (const auto& topic : wanted) {
    if (!r.rights.allows(topic, right::read)) return to(unauthorized());
    const auto all = c.tracker.list(topic);
    out.key(topic);
    if ((left == 0 || out.text().size() >= most_page_bytes) && !all.empty()) {
      out.open('[').close(']');
    } else if (append_page(out, all, {}, {}, std::max<std::size_t>(left, 1)).empty()) {
      left -= std::min(left, all.size());
      continue;
    } else {
      left = 0;
    }
    cut.value(topic);
  }
  to({200, out.close('}').raw_member("truncated", cut.close(']').text()).close('}').take()});
}

/// Whether load balancers should send clients here.
void ready(core& c, const respond& to) {
  const auto answer = [](const std::string& why) -> http_reply {
    if (why.empty()) return {200, R"({"ready":true})"};
    std::string out = R"({"ready":false,)";
    append_text(out, "reason", why);
    return {503, out + "}"};
  };
  if (c.stopping) return to(answer("the gateway is stopping"));
  if (c.options.unready) return to(answer(c.options.unready()));
  respond_later(c, to, [check = c.caught_up, answer] { return answer(check->missing()); });
}

void health(core& c, const respond& to) {
  const bool well = c.tracker.running() && !c.stopping;
  std::string out = well ? R"({"status":"ok",)" : R"({"status":"ending",)";
  append_text(out, "name", c.tracker.node_name());
  out += ',';
  append_text(out, "tracker", c.tracker.name());
  out.append(R"(,"connections":)").append(std::to_string(c.count.connections)).append("}");
  to({well ? 200u : 503u, out});
}

void not_there(const respond& to) {
  to(error_reply(404, "not_found", "there is nothing here: see docs/gateway.md"));
}

void not_allowed(const respond& to, std::string allow) {
  auto x = error_reply(405, "method_not_allowed", "use one of: " + allow);
  x.allow = std::move(allow);
  to(std::move(x));
}

} // namespace

http_reply error_reply(unsigned status, std::string_view code, std::string_view message) {
  std::string out = "{";
  append_text(out, "error", code);
  out += ',';
  append_text(out, "message", message);
  return {status, out + "}"};
}

// `to` owns the connection, so it is moved along: connections end in the gateway's thread.
void respond_later(core& c, respond to, std::function<http_reply()> compute) {
  boost::asio::post(c.blocking, [&c, to = std::move(to), compute = std::move(compute)]() mutable {
    auto reply = compute();
    boost::asio::post(
        c.io, [to = std::move(to), reply = std::move(reply)]() mutable { to(std::move(reply)); });
  });
}

http_reply unauthorized() {
  return error_reply(403, "unauthorized", "the token does not give that right for this topic");
}

void answer_api(core& c, const api_request& r, respond to) {
  const auto& path = r.target.path;
  const bool get = r.method == "GET" || r.method == "HEAD";
  if (path[0] == "health") return get ? health(c, to) : not_allowed(to, "GET");
  if (path[0] == "ready") return get ? ready(c, to) : not_allowed(to, "GET");
  if (path[0] == "metrics") return get ? answer_metrics(c, std::move(to)) : not_allowed(to, "GET");
  if (path.size() == 2 && path[1] == "topics")
    return get ? all_topics(c, r, to) : not_allowed(to, "GET");
  if (path.size() == 3 && path[1] == "topics")
    return get ? one_topic(c, r, path[2], to) : not_allowed(to, "GET");
  if (path.size() == 4 && path[1] == "topics" && path[3] == "presences")
    return r.method == "POST" ? begin_lease(c, r, path[2], to) : not_allowed(to, "POST");
  if (path.size() == 4 && path[1] == "topics" && path[3] == "events")
    return r.method == "POST" ? to(send_event(c, r, path[2])) : not_allowed(to, "POST");
  if (path.size() == 3 && path[1] == "connections")
    return r.method == "DELETE" ? to(end_connections(c, r, path[2])) : not_allowed(to, "DELETE");
  if (path.size() == 2 && path[1] == "broadcast")
    return r.method == "POST" ? to(send_realtime(c, r)) : not_allowed(to, "POST");
  if (path.size() == 5 && path[1] == "broadcast" && path[3] == "events")
    return r.method == "POST" ? to(send_realtime(c, r, path[2], path[4])) : not_allowed(to, "POST");
  if (path.size() == 2 && path[1] == "presences")
    return get ? presences(c, r, to) : not_allowed(to, "GET");
  if (path.size() == 3 && path[1] == "leases")
    return r.method == "PUT" || r.method == "DELETE" ? one_lease(c, r, path[2], to)
                                                     : not_allowed(to, "PUT, DELETE");
  if (path.size() == 2 && path[1] == "fullest")
    return get ? fullest_topics(c, r, to) : not_allowed(to, "GET");
  if (path.size() == 2 && path[1] == "cluster") {
    if (!get) return not_allowed(to, "GET");
    if (!r.rights.everything && r.rights.topics.empty())
      return to(
          error_reply(403, "unauthorized", "the token gives no rights: see its claim topics"));
    const bool all = r.rights.allows("", right::read); // which only the pattern * matches
    return respond_later(c, std::move(to), [&report = *c.report, &kept = c.kept, all] {
      auto text =
          kept.get(all ? "cluster" : "cluster without peers", [&] { return report.write(all); });
      if (!text.empty()) return http_reply{200, std::move(text)};
      return error_reply(503, "unavailable", "the tracker does not answer");
    });
  }
  not_there(to);
}

} // namespace rollcall::gateway
