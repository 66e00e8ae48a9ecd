#include "gateway/api/rest.hpp"

#include "base/text.hpp"
#include "gateway/auth/authorizer.hpp"
#include "gateway/follow/topic_filter.hpp"
#include "gateway/rooms/presence_json.hpp"
#include "gateway/shell/cluster_report.hpp"
#include "json/names.hpp"
#include "json/presence.hpp"

#include <boost/asio/post.hpp>

#include <algorithm>
#include <charconv>
#include <functional>
#include <memory>
#include <set>
#include <utility>
#include <vector>

namespace rollcall::gateway {

namespace {

constexpr std::size_t most_of_a_page = 10'000;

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

} // namespace

std::optional<std::size_t> limit_of(const url& target, std::string_view name, std::size_t otherwise) {
  const auto text = target.parameter(name);
  if (text.empty()) return otherwise;
  std::size_t value = 0;
  const auto [rest, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc{} || rest != text.data() + text.size() || value == 0) return std::nullopt;
  return std::min(value, most_of_a_page);
}

http_reply bad_limit(std::string_view name) {
  return error_reply(400, "bad_request",
                     std::string{name} + " must be a whole number, at least 1");
}

namespace {

/// Writes a page of the presences of a topic, as an object.
void append_topic(json_writer& out, const tracker& t, const std::string& topic,
                  std::string_view after, std::string_view prefix, std::size_t limit) {
  const auto all = t.list(topic);
  out.open('{').member("topic", spell_name(topic)).member("count", all.size());
  out.member("keys", t.count_keys(topic)).key("presences");
  const auto next = append_page(out, all, after, prefix, limit);
  out.key("next");
  if (next.empty())
    out.raw("null");
  else
    out.value(spell_exactly(next));
  out.close('}');
}

/// Calls f(topic, presences) for each topic after `after` that begins with `prefix` and may be read,
/// in order, until it returns false. Skips the topics between those that the rights name.
template <class F>
void each_readable(const tracker& t, const grant& rights, std::string_view prefix,
                   std::string_view after, F f) {
  std::vector<std::pair<std::string_view, std::string_view>> patterns; // by what they begin with
  for (const auto x : readable_patterns(rights))
    patterns.emplace_back(x.ends_with('*') ? x.substr(0, x.size() - 1) : x, x);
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

struct topic_row {
  std::size_t presences, keys;
  std::string topic;
  auto operator<=>(const topic_row&) const = default;
};
struct topic_listing {
  std::vector<topic_row> rows;
  bool has_more = false; ///< further topics follow these
  std::size_t total = 0; ///< the topics among which these are the fullest
};

topic_listing find_topics(const tracker& t, const grant& rights, const std::string& prefix,
                          const std::string& after, std::size_t limit) {
  topic_listing found;
  each_readable(t, rights, prefix, after, [&](std::string_view topic, std::size_t presences) {
    found.has_more = found.rows.size() == limit;
    if (!found.has_more) found.rows.push_back({presences, 0, std::string{topic}});
    return !found.has_more;
  });
  return found;
}

std::string topics_json(const topic_listing& found) {
  json_writer out;
  out.open('{').key("topics").open('{');
  for (const auto& x : found.rows) out.member(spell_name(x.topic), x.presences);
  out.close('}').key("next");
  found.has_more ? out.value(spell_exactly(found.rows.back().topic)) : out.raw("null");
  return out.close('}').take();
}

/// Takes time in proportion to the number of topics.
topic_listing find_fullest(const tracker& t, const grant& rights, const std::string& prefix,
                           std::size_t limit) {
  std::vector<topic_row> rows; // a heap: the one to replace is on top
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
  return {std::move(rows), count > limit, count};
}

/// `people`: presences of the first topic.
std::string fullest_json(const tracker& t, const topic_listing& found, std::size_t people) {
  auto rows = found.rows;
  for (auto& x : rows) x.keys = t.count_keys(x.topic);
  std::stable_sort(rows.begin(), rows.end(),
                   [](const topic_row& a, const topic_row& b) { return a.keys > b.keys; });
  json_writer out;
  out.open('{').key("fullest").open('[');
  for (const auto& x : rows)
    out.open('{')
        .member("topic", spell_name(x.topic))
        .member("keys", x.keys)
        .member("presences", x.presences)
        .close('}');
  out.close(']').member("topics", found.total);
  if (people != 0 && !rows.empty()) append_topic(out.key("first"), t, rows[0].topic, {}, {}, people);
  return out.close('}').take();
}

/// Responds with the first `limit` topics that `joins` does not refuse.
class topic_search : public std::enable_shared_from_this<topic_search> {
public:
  // These run in the thread for calls that block.
  using finder = std::function<topic_listing(std::size_t limit)>;
  using writer = std::function<std::string(const topic_listing&)>;

  struct query {
    grant rights;
    std::function<bool()> is_waiting;
    std::size_t limit;
    finder find;
    writer write;
  };

  topic_search(core& c, query x, respond to)
      : core_(c),
        rights_(std::move(x.rights)),
        is_waiting_(std::move(x.is_waiting)),
        to_(std::move(to)),
        limit_(x.limit),
        find_(std::move(x.find)),
        write_(std::move(x.write)) {}

  void look_at(std::size_t candidates) {
    boost::asio::post(core_.blocking, [self = shared_from_this(), candidates] {
      self->found_ = self->find_(candidates);
      boost::asio::post(self->core_.io, [self] { self->ask(); });
    });
  }

private:
  void ask() {
    std::vector<std::string> names;
    for (const auto& x : found_.rows)
      if (asked_.insert(x.topic).second) names.push_back(x.topic);
    const auto decided = [self = shared_from_this()](const auto& x) { self->on_verdicts(x); };
    core_.access.check_topics(rights_, std::move(names), {}, decided, is_waiting_);
  }

  void on_verdicts(const http_access::verdicts& all) {
    if (all.failure) return to_(*all.failure);
    for (const auto& [topic, why] : all.refused) refused_.insert(topic);
    auto& rows = found_.rows;
    const auto candidates = rows.size();
    std::erase_if(rows, [this](const topic_row& x) { return refused_.contains(x.topic); });
    if (rows.size() < limit_ && found_.has_more && candidates < topic_filter::max_topics)
      return look_at(std::min(2 * candidates, topic_filter::max_topics));
    if (rows.empty() && found_.has_more)
      return to_(error_reply(429, "limit_reached",
                             "the application rejects too many topics: give a longer prefix"));
    found_.total -= std::min(found_.total, candidates - rows.size());
    found_.has_more = found_.has_more || rows.size() > limit_;
    rows.resize(std::min(rows.size(), limit_));
    respond_later(core_, to_, [self = shared_from_this()] {
      return http_reply{200, self->write_(self->found_)};
    });
  }

  core& core_;
  const grant rights_;
  const std::function<bool()> is_waiting_;
  const respond to_;
  const std::size_t limit_;
  const finder find_;
  const writer write_;
  topic_listing found_;
  std::set<std::string> asked_, refused_;
};

/// Rejects the caller if she has been banned from all topics while the response was computed.
respond unless_banned(core& c, const grant& rights, const respond& to) {
  return [&c, rights, to](http_reply x) {
    to(c.access.ban_rejection(rights, {}).value_or(std::move(x)));
  };
}

/// Starts again if a ban from a topic overtakes the list.
void list_admitted(core& c, const topic_search::query& x, const respond& to) {
  const respond checked = [&c, x, to, known = c.access.banned_topics(x.rights)](http_reply reply) {
    if (const auto why = c.access.ban_rejection(x.rights, {})) return to(*why);
    const auto banned = c.access.banned_topics(x.rights);
    std::ranges::includes(known, banned) ? to(std::move(reply)) : list_admitted(c, x, to);
  };
  if (c.access.checks_topics(x.rights))
    return std::make_shared<topic_search>(c, x, checked)->look_at(x.limit);
  respond_later(c, checked, [find = x.find, write = x.write, limit = x.limit] {
    return http_reply{200, write(find(limit))};
  });
}

} // namespace

// `to` owns the connection, so it is moved along: connections end in the gateway's thread.
void respond_later(core& c, respond to, std::function<http_reply()> compute) {
  boost::asio::post(c.blocking, [&c, to = std::move(to), compute = std::move(compute)]() mutable {
    auto reply = compute();
    boost::asio::post(
        c.io, [to = std::move(to), reply = std::move(reply)]() mutable { to(std::move(reply)); });
  });
}

void all_topics(core& c, const api_request& r, const respond& to) {
  const auto limit = limit_of(r.target);
  if (!limit) return to(bad_limit());
  const auto find = [t = c.tracker, rights = r.rights, prefix = r.target.parameter("prefix"),
                     after = read_spelling(r.target.parameter("after"))](std::size_t count) {
    return find_topics(t, rights, prefix, after, count);
  };
  list_admitted(c, {r.rights, r.is_waiting, *limit, find, topics_json}, to);
}

void fullest_topics(core& c, const api_request& r, const respond& to) {
  const auto limit = limit_of(r.target), people = limit_of(r.target, "people", 0);
  if (!limit || !people) return to(bad_limit(limit ? "people" : "limit"));
  const auto prefix = r.target.parameter("prefix");
  const auto find = [t = c.tracker, rights = r.rights, prefix](std::size_t count) {
    return find_fullest(t, rights, prefix, count);
  };
  const auto write = [t = c.tracker, people = *people](const topic_listing& x) {
    return fullest_json(t, x, people);
  };
  if (!r.rights.everything)
    return list_admitted(c, {r.rights, r.is_waiting, *limit, find, write}, to);
  const auto name = "fullest " + std::to_string(*limit) + " " + std::to_string(*people) + " " + prefix;
  respond_later(c, to, [name, find, write, count = *limit, &kept = c.kept] {
    return http_reply{200, kept.get(name, [&] { return write(find(count)); })};
  });
}

void one_topic(core& c, const api_request& r, const respond& to) {
  const auto limit = limit_of(r.target);
  if (!limit) return to(bad_limit());
  json_writer out;
  append_topic(out, c.tracker, r.parameters[0], read_spelling(r.target.parameter("after")),
               r.target.parameter("prefix"), *limit);
  to({200, out.take()});
}

std::vector<named_topic> topics_in_query(const api_request& r) {
  std::vector<named_topic> all;
  for (const auto& [name, value] : r.target.query)
    if (name == "topic") all.push_back({value});
  return all;
}

void presences_of_topics(core& c, const api_request& r, const respond& to) {
  std::set<std::string> wanted;
  for (auto& x : topics_in_query(r)) wanted.insert(std::move(x.text));
  if (wanted.empty() || wanted.size() > most_topics_of_a_call)
    return to(error_reply(400, "bad_request",
                          "the request must name 1 to 100 topics, as in ?topic=a&topic=b"));
  json_writer out, cut; // the topics in `cut` must be read by pages
  out.open('{').key("presences").open('{');
  cut.open('[');
  std::size_t left = most_of_a_page;
  for (const auto& topic : wanted) {
    if (r.refused.contains(topic)) continue;
    const auto all = c.tracker.list(topic);
    out.key(spell_name(topic));
    if ((left == 0 || out.text().size() >= most_page_bytes) && !all.empty()) {
      out.open('[').close(']');
    } else if (append_page(out, all, {}, {}, std::max<std::size_t>(left, 1)).empty()) {
      left -= std::min(left, all.size());
      continue;
    } else {
      left = 0;
    }
    cut.value(spell_name(topic));
  }
  to({200, out.close('}').raw_member("truncated", cut.close(']').text()).close('}').take()});
}

void answer_ready(core& c, const api_request&, const respond& to) {
  const auto answer = [](const std::string& why) -> http_reply {
    json_writer out;
    out.open('{').member("ready", why.empty());
    if (!why.empty()) out.member("reason", why);
    return {why.empty() ? 200u : 503u, out.close('}').take()};
  };
  if (c.check_retiring() && c.env.presences().is_running())
    return to(answer(c.closing ? "the gateway is stopping" : "the node is draining"));
  if (const auto why = c.missing_for_start(); !why.empty() || !c.options.unready)
    return to(answer(why));
  std::string why = "the application could not decide";
  c.call_handler("unready", [&] { why = c.options.unready(); });
  to(answer(why));
}

void answer_health(core& c, const api_request&, const respond& to) {
  const bool well = c.env.presences().is_running() && !c.closing;
  json_writer out;
  out.open('{').member("status", well ? "ok" : "ending").member("name", c.tracker.node_name());
  out.member("tracker", c.tracker.name()).member("connections", c.count.connections);
  to({well ? 200u : 503u, out.close('}').take()});
}

void answer_cluster(core& c, const api_request& r, const respond& to) {
  const bool all{decide(r.rights, {.what = access_to::read, .is_prefix = true})};
  respond_later(c, unless_banned(c, r.rights, to), [&report = *c.report, &kept = c.kept, all] {
    auto text =
        kept.get(all ? "cluster" : "cluster without peers", [&] { return report.write(all); });
    if (!text.empty()) return http_reply{200, std::move(text)};
    return error_reply(503, "unavailable", "the tracker does not respond: try again");
  });
}

} // namespace rollcall::gateway
