#include "gateway/transport/poll_relay.hpp"

#include "gateway/peers/relay.hpp"
#include "gateway/transport/long_poll.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::gateway {

namespace {

constexpr std::size_t most_early = 1024;          // requests
constexpr std::size_t most_unconfirmed = 16'384;  // POSTs, beyond one request for each session
constexpr std::size_t bytes_around_a_body = 1024; // without the text; an upper bound
constexpr std::size_t part_bytes = 256 * 1024;
/// No presence is shown for so long after the link to its node was lost.
constexpr std::chrono::minutes forget_links_after{10};

} // namespace

// -- messages ----------------------------------------------------------------------------

std::optional<peer_gateway> poll_relay::find(const std::string& gateway) const {
  return context_.env.peers().find(gateway);
}

void poll_relay::send(const std::string& gateway, number id, wish what) {
  msg::send(context_, gateway, msg::poll_control{id, what});
}

void poll_relay::on_message(const std::string& from, msg::any m) {
  if (const auto* x = std::get_if<msg::poll_response>(&m)) return on_response(from, *x);
  if (const auto* x = std::get_if<msg::poll_gone>(&m)) return on_gone(from, x->id);
  if (const auto* x = std::get_if<msg::poll_control>(&m)) return on_control(from, *x);
  if (auto* x = std::get_if<msg::poll_request>(&m)) {
    message asked{std::move(*x), from};
    serve(asked);
  }
}

void poll_relay::link_lost(const std::string& node) {
  const auto now = context_.env.now();
  std::erase_if(unlinked_, [&](const auto& x) { return now - x.second > forget_links_after; });
  unlinked_[node] = now;
  // If that gateway restarts, it may hold a client's next poll for so long, until it finds us.
  polls_.cut_off(node, timing::poll_patience);
  sweep(); // some questions cannot be repeated
  // A sweep must come exactly after `timing::link_patience`, because the clients of a crashed
  // gateway have only the rest of `link_grace` to rejoin.
  asked_.restart_rounds();
}

void poll_relay::link_back(const std::string& node) {
  unlinked_.erase(node);
  for (auto& [id, x] : asked_)
    if (x.node == node) ask_now(x);
  for (auto& x : std::exchange(early_, {})) serve(x);
}

// -- requests of ours --------------------------------------------------------------------

poll_relay::number poll_relay::ask(const std::string& gateway, msg::poll_request what, answer to) {
  const auto now = context_.env.now();
  question x;
  x.gateway = gateway;
  if (lost(x, now)) {
    to(std::nullopt);
    return 0;
  }
  x.what = std::move(what);
  x.to = std::move(to);
  x.until = now + context_.options.poll_window + timing::poll_patience;
  ++context_.count.polls_passed_on;
  const auto id = x.what.id = ++last_;
  ask_now(asked_.open(id, std::move(x)));
  return id;
}

void poll_relay::ask_now(question& x) {
  const auto there = find(x.gateway);
  if (!there) return;
  x.node = there->node;
  if (unlinked_.count(x.node) != 0) return;
  x.text.clear();
  msg::send(context_, x.gateway, x.what);
}

bool poll_relay::lost(const question& x, instant now) const {
  if (gateways_.has_exited(x.gateway)) return true;
  const auto there = find(x.gateway);
  // A gateway that has just started does not know the others yet. It must not wait for long, since
  // the session may be one of its own predecessor, whose drain is running out.
  if (!there) {
    const bool needs_cluster = !context_.caught_up && context_.env.peers().all().empty()
                               && !seem_to_share_a_node(x.gateway, context_.name);
    return !x.node.empty()
           || now - context_.started
                  >= (needs_cluster ? timing::poll_patience : timing::link_patience);
  }
  const auto cut = unlinked_.find(there->node);
  return cut != unlinked_.end() && now - cut->second >= timing::link_patience;
}

poll_relay::number poll_relay::poll(const std::string& gateway, const std::string& token,
                                    answer to) {
  return ask(gateway, {0, token}, std::move(to));
}

void poll_relay::post(const std::string& gateway, const std::string& token, std::string_view body,
                      answer to) {
  if (body.size() + bytes_around_a_body > context_.env.peers().max_bytes())
    return to(R"({"status":413})");
  ask(gateway, {0, token, std::string{body}}, std::move(to));
}

void poll_relay::abandoned(number poll) {
  if (const auto x = asked_.take(poll)) send(x.mapped().gateway, poll, wish::cancel);
}

void poll_relay::hurry() {
  for (const auto& [id, x] : asked_)
    if (!x.what.body) send(x.gateway, id, wish::hurry);
}

void poll_relay::on_response(const std::string& from, const msg::poll_response& x) {
  auto* found = asked_.find(x.id);
  if (found == nullptr || found->gateway != from) return;
  auto& q = *found;
  if (x.offset && *x.offset != q.text.size()) return;
  q.text += x.text;
  send(from, x.id, wish::next_part);
  if (!x.is_last) {
    q.until = context_.env.now() + timing::poll_patience;
    return;
  }
  auto done = std::move(asked_.take(x.id).mapped());
  done.to(std::move(done.text));
}

void poll_relay::on_gone(const std::string& from, number id) {
  const auto* found = asked_.find(id);
  if (found != nullptr && found->gateway == from) asked_.take(id).mapped().to(std::nullopt);
}

// -- requests of other gateways ------------------------------------------------------------

// A copy that is still waiting would be carried out a second time, after its visit is forgotten.
void poll_relay::forget_early(const visitor& who) {
  std::erase_if(early_,
                [&](const message& x) { return x.id == who.second && x.from == who.first; });
}

void poll_relay::on_control(const std::string& from, const msg::poll_control& x) {
  if (x.what == wish::cancel) forget_early({from, x.id});
  const auto known = visits_.find({from, x.id});
  if (known == visits_.end()) return;
  const auto& v = known->second;
  if (x.what == wish::cancel) return leave(known);
  if (v.answer.empty()) return polls_.hurry(v.token, v.poll);
  if (x.what == wish::hurry) return; // it is under way
  if (v.sent != v.answer.size()) return send_part(known);
  visits_.erase(known);
}

void poll_relay::serve(message& x) {
  const visitor who{x.from, x.id};
  forget_early(who);
  if (const auto known = visits_.find(who); known != visits_.end()) {
    auto& v = known->second;
    if (v.answer.empty()) return polls_.hurry(v.token, v.poll);
    v.sent = 0; // again, since the answer was lost with a link
    return send_part(known);
  }
  auto from = find(x.from);
  const auto now = context_.env.now();
  if (!from || unlinked_.count(from->node) != 0) { // it has just started, or its link is just back
    if (x.until == instant{}) x.until = now + timing::poll_patience;
    if (now < x.until && early_.size() < most_early) early_.push_back(std::move(x));
    return asked_.schedule_round();
  }
  // Each session has one poll, so only POSTs that are never confirmed can fill the table.
  if (x.body && visits_.size() >= context_.options.max_connections + most_unconfirmed) {
    context_.report_overload("other gateways have not confirmed its responses to forwarded "
                             "long-poll requests, so it rejects further POSTs: check the links "
                             "between the gateways' nodes");
    return msg::send(context_, x.from, msg::poll_response{x.id, {}, R"({"status":500})"});
  }
  auto& v = visits_[who];
  v.node = std::move(from->node);
  v.token = x.token;
  v.until = now + context_.options.poll_window + 2 * timing::poll_patience;
  if (x.body) v.until += timing::unconfirmed_post_time;
  asked_.schedule_round();
  const auto to = [this, who](std::optional<std::string> json) { reply(who, std::move(json)); };
  if (!polls_.is_here(x.token)) return to(std::nullopt);
  if (x.body) return polls_.post(x.token, *x.body, to);
  const auto poll = polls_.poll(x.token, to, v.node);
  if (const auto waits = visits_.find(who); waits != visits_.end()) waits->second.poll = poll;
}

void poll_relay::reply(const visitor& who, std::optional<std::string> json) {
  const auto found = visits_.find(who);
  if (found == visits_.end()) return;
  if (json) {
    found->second.answer = *std::move(json);
    return send_part(found);
  }
  visits_.erase(found);
  msg::send(context_, who.first, msg::poll_gone{who.second});
}

void poll_relay::send_part(visits::iterator x) {
  const auto& [gateway, id] = x->first;
  auto& v = x->second;
  auto part = v.answer.substr(v.sent, std::min(part_bytes, context_.env.peers().max_bytes() / 2));
  const auto offset = v.sent;
  v.sent += part.size();
  v.until = std::max(v.until, context_.env.now() + 2 * timing::poll_patience);
  msg::send(context_, gateway,
            msg::poll_response{id, offset, std::move(part), v.sent == v.answer.size()});
}

/// Nobody waits for the answer any more.
void poll_relay::leave(visits::iterator x) {
  const auto v = std::move(x->second);
  visits_.erase(x);
  polls_.abandoned(v.token, v.poll);
}

// -- time ----------------------------------------------------------------------------------

void poll_relay::run_round() {
  sweep();
  if (!visits_.empty() || !early_.empty()) asked_.schedule_round();
}

void poll_relay::sweep() {
  const auto now = context_.env.now();
  for (auto& x : std::exchange(early_, {})) serve(x);
  for (auto next = visits_.begin(); next != visits_.end();) {
    const auto at = next++;
    if (now >= at->second.until) leave(at);
  }
  std::vector<answer> late, gone;
  asked_.erase_if([&](number id, question& x) {
    if (x.node.empty()) ask_now(x);
    const bool without_home = lost(x, now);
    if (!without_home && now < x.until) return false;
    send(x.gateway, id, wish::cancel);
    (without_home ? gone : late).push_back(std::move(x.to));
    return true;
  });
  for (const auto& to : gone) to(std::nullopt);
  // Messages may be lost, so the client begins again.
  for (const auto& to : late) to(R"({"status":500})");
}

} // namespace rollcall::gateway
