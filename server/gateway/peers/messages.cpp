#include "gateway/peers/messages.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

namespace rollcall::gateway::msg {

namespace {

constexpr const char* no_listeners = "no_listeners";
constexpr const char* poll_wishes[] = {"left", "hurry", "next"};

/// Reads a number and the space after it.
bool take_number(std::string_view& from, std::uint64_t& x) {
  const auto* end = from.data() + from.size();
  const auto [rest, error] = std::from_chars(from.data(), end, x);
  if (error != std::errc{} || rest == end || *rest != ' ') return false;
  from.remove_prefix(static_cast<std::size_t>(rest - from.data()) + 1);
  return true;
}

/// Reads a length, a space, and that many bytes.
bool take_sized(std::string_view& from, std::string_view& x) {
  std::uint64_t size = 0;
  if (!take_number(from, size) || size > from.size()) return false;
  x = from.substr(0, size);
  from.remove_prefix(size);
  return true;
}

void append_sized(std::string& to, std::string_view x) {
  to.append(std::to_string(x.size())).append(" ").append(x);
}

/// Returns 0 if the text does not begin with a number.
template <class Number = std::uint64_t>
Number leading_number(std::string_view text, int base = 10) {
  Number x = 0;
  std::from_chars(text.data(), text.data() + text.size(), x, base);
  return x;
}

/// The duration is capped, so that any number gives a valid time.
millis to_duration(std::uint64_t ms) { return millis{std::min(ms, std::uint64_t{1} << 40)}; }

std::string removal_text(const removal& x) {
  std::string text;
  append_sized(text, x.key);
  return text + x.topic;
}

std::optional<removal> read_removal(std::string_view text) {
  std::string_view key;
  if (!take_sized(text, key) || key.empty()) return std::nullopt;
  return removal{std::string{text}, std::string{key}};
}

struct encoder {
  const std::string& from;

  peer_message operator()(events& x) const {
    return {from, "events", x.first,
            std::to_string(x.oldest) + " " + std::to_string(x.age.count()) + " ",
            std::move(x.entries)};
  }
  peer_message operator()(const ack& x) const {
    return {from, "ack", x.delivered, x.listens ? "" : no_listeners};
  }
  peer_message operator()(const bye& x) const { return {from, "bye", x.last}; }
  peer_message operator()(const introduction& x) const {
    return {from, "introduction", 0, x.gateway,
            std::to_string(x.of_node.start_us) + " " + std::to_string(x.of_node.salt) + " "
                + x.node};
  }
  peer_message operator()(lease_request& x) const {
    return {from, "lease", x.round, {}, std::move(x.json)};
  }
  peer_message operator()(const lease_reply& x) const {
    if (!x.response) return {from, "lease_reply", x.round, "absent"};
    return {from, "lease_reply", x.round, std::to_string(x.response->status), x.response->body};
  }
  peer_message operator()(const lease_claim& x) const {
    return {from, "lease_claim", 0, std::to_string(x.generation), x.name};
  }
  peer_message operator()(const lease_ended& x) const {
    return {from, "lease_ended", 0, std::to_string(x.generation), x.name};
  }
  peer_message operator()(const moving& x) const {
    peer_message out{from, "moving", 0, std::to_string(x.time_left.count()), x.gateway};
    if (!x.users) return out;
    out.text += ' ';
    for (const auto hash : *x.users)
      out.text += fmt::format("{:0{}x}", hash, moving::bytes_per_user);
    return out;
  }
  peer_message operator()(const removed& x) const {
    return {from, "removed", 0, std::to_string(x.time_left.count()), removal_text(x.what)};
  }
  peer_message operator()(const finished& x) const {
    return {from, "finished", 0, "2000", removal_text(x.what)}; // Receivers ignore the token.
  }
  peer_message operator()(const past_removal& x) const {
    return {from, "past_removal", 0, std::to_string(x.age.count()) + " " + x.id,
            removal_text(x.what)};
  }
  peer_message operator()(const ban_changes& x) const {
    return {from, "bans", 0, std::to_string(x.revision) + (x.is_last ? " last" : ""),
            encode_bans(x.records)};
  }
  peer_message operator()(const ban_ack& x) const {
    return {from, "bans_ack", 0, std::to_string(x.revision)};
  }
  peer_message operator()(const ban_expired& x) const {
    return {from, "ban_expired", 0, x.node, encode_bans({x.what})};
  }
  peer_message operator()(const shows_query& x) const {
    peer_message out{from, "shows", 0, x.node};
    for (const auto& [number, one] : x.numbered) {
      for (const auto n : {number, one.since.inc.start_us, one.since.inc.salt, one.since.clock})
        out.text += std::to_string(n) + " ";
      for (const auto* text : {&one.topic, &one.key, &one.node}) append_sized(out.text, *text);
    }
    return out;
  }
  peer_message operator()(const shows_reply& x) const {
    peer_message out{from, "shown"};
    for (const auto n : x.shown) out.text += std::to_string(n) + " ";
    return out;
  }
  peer_message operator()(poll_request& x) const {
    if (!x.body) return {from, "poll", x.id, std::move(x.token)};
    return {from, "post", x.id, std::move(x.token), std::move(*x.body)};
  }
  peer_message operator()(const poll_control& x) const {
    return {from, poll_wishes[static_cast<std::size_t>(x.what)], x.id};
  }
  peer_message operator()(poll_response& x) const {
    return {from, x.is_last ? "end" : "part", x.id, x.offset ? std::to_string(*x.offset) : "",
            std::move(x.text)};
  }
  peer_message operator()(const poll_gone& x) const { return {from, "gone", x.id}; }
};

std::optional<any> decode_for_relay(peer_message& m) {
  if (m.what == "ack") return ack{m.id, m.token != no_listeners};
  if (m.what == "bye") return bye{m.id};
  if (std::string_view text = m.text; m.what == "introduction") {
    incarnation x;
    if (!take_number(text, x.start_us) || !take_number(text, x.salt)) return std::nullopt;
    return introduction{m.token, std::string{text}, x};
  }
  std::string_view token = m.token;
  std::uint64_t oldest = 0, age = 0;
  if (m.what != "events" || !take_number(token, oldest) || !take_number(token, age))
    return std::nullopt;
  return events{m.id, oldest, to_duration(age), std::move(m.text)};
}

std::optional<any> decode_for_polls(peer_message& m) {
  if (m.what == "poll") return poll_request{m.id, std::move(m.token)};
  if (m.what == "post") return poll_request{m.id, std::move(m.token), std::move(m.text)};
  if (m.what == "gone") return poll_gone{m.id};
  for (std::size_t i = 0; i < std::size(poll_wishes); ++i)
    if (m.what == poll_wishes[i]) return poll_control{m.id, static_cast<poll_control::wish>(i)};
  if (m.what != "part" && m.what != "end") return std::nullopt;
  poll_response x{m.id, std::nullopt, std::move(m.text), m.what == "end"};
  if (!m.token.empty()) x.offset = leading_number(m.token);
  return x;
}

std::optional<any> decode_for_leases(peer_message& m) {
  if (m.what == "lease") return lease_request{m.id, std::move(m.text)};
  if (m.what == "lease_claim") return lease_claim{std::move(m.text), leading_number(m.token)};
  if (m.what == "lease_ended") return lease_ended{std::move(m.text), leading_number(m.token)};
  if (m.what != "lease_reply") return std::nullopt;
  const auto status = leading_number<unsigned>(m.token);
  if (status < 200 || status >= 600) return lease_reply{m.id, std::nullopt};
  return lease_reply{m.id, http_reply{status, std::move(m.text)}};
}

moving read_moving(std::string_view text, millis time_left) {
  const auto space = text.find(' ');
  moving x{std::string{text.substr(0, space)}, time_left};
  if (space == text.npos) return x;
  auto& users = x.users.emplace();
  for (text.remove_prefix(space + 1); text.size() >= moving::bytes_per_user;
       text.remove_prefix(moving::bytes_per_user))
    users.push_back(leading_number<std::uint32_t>(text.substr(0, moving::bytes_per_user), 16));
  std::ranges::sort(users);
  return x;
}

std::optional<any> decode_for_removals(peer_message& m) {
  const auto time = to_duration(leading_number(m.token));
  if (m.what == "moving") return read_moving(m.text, time);
  const auto what = read_removal(m.text);
  if (what && m.what == "removed") return removed{*what, time};
  if (what && m.what == "finished") return finished{*what};
  std::string_view id = m.token;
  if (std::uint64_t age = 0; what && m.what == "past_removal" && take_number(id, age))
    return past_removal{*what, to_duration(age), std::string{id}};
  return std::nullopt;
}

std::optional<any> decode_for_successors(peer_message& m) {
  std::string_view rest = m.text, topic, key, node;
  std::uint64_t number = 0;
  if (m.what == "shown") {
    shows_reply x;
    while (take_number(rest, number)) x.shown.push_back(number);
    return x;
  }
  if (m.what != "shows") return std::nullopt;
  shows_query x{std::move(m.token)};
  ref since;
  while (take_number(rest, number) && take_number(rest, since.inc.start_us)
         && take_number(rest, since.inc.salt) && take_number(rest, since.clock)
         && take_sized(rest, topic) && take_sized(rest, key) && take_sized(rest, node))
    x.numbered.emplace_back(
        number, successor{std::string{topic}, std::string{key}, std::string{node}, since});
  return x;
}

std::optional<any> decode_for_bans(peer_message& m) {
  if (m.what == "bans_ack") return ban_ack{leading_number(m.token)};
  if (m.what == "ban_expired")
    if (auto all = decode_bans(m.text); !all.empty())
      return ban_expired{std::move(m.token), std::move(all.front())};
  if (m.what != "bans") return std::nullopt;
  return ban_changes{decode_bans(m.text), leading_number(m.token), m.token.ends_with(" last")};
}

} // namespace

std::string encode_bans(const std::vector<ban_record>& all) {
  std::string text;
  for (const auto& x : all) {
    for (const auto time : {x.version, x.until, x.kept_until})
      text.append(std::to_string(time.count())).append(" ");
    append_sized(text, x.key);
    append_sized(text, x.topic);
  }
  return text;
}

std::vector<ban_record> decode_bans(std::string_view text) {
  // The cap keeps sums of times from overflowing.
  const auto time = [](std::uint64_t ms) { return millis{std::min(ms, std::uint64_t{1} << 60)}; };
  std::vector<ban_record> all;
  std::uint64_t version = 0, until = 0, kept_until = 0;
  std::string_view key, topic;
  while (take_number(text, version) && take_number(text, until) && take_number(text, kept_until)
         && take_sized(text, key) && take_sized(text, topic) && !key.empty())
    all.push_back(
        {std::string{key}, std::string{topic}, time(version), time(until), time(kept_until)});
  return all;
}

peer_message encode(const std::string& from, any x) { return std::visit(encoder{from}, x); }

std::optional<any> decode(peer_message m) {
  for (const auto read : {decode_for_relay, decode_for_polls, decode_for_leases,
                          decode_for_removals, decode_for_successors, decode_for_bans})
    if (auto x = read(m)) return x;
  return std::nullopt;
}

std::string encode_entry(const entry& x) {
  std::string bytes;
  bytes.reserve(x.subject.size() + x.text.size() + 16);
  bytes += x.kind;
  append_sized(bytes, x.subject);
  append_sized(bytes, x.text);
  return bytes;
}

std::optional<entry> take_entry(std::string_view& entries) {
  if (entries.empty()) return std::nullopt;
  entry x{entries.front()};
  entries.remove_prefix(1);
  if (!take_sized(entries, x.subject) || !take_sized(entries, x.text)) return std::nullopt;
  return x;
}

} // namespace rollcall::gateway::msg
