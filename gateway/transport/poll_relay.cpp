#include "gateway/transport/poll_relay.hpp"

#include "gateway/transport/long_poll.hpp"
#include "rollcall/detail/caf_compat.hpp"

#include <boost/asio/post.hpp>

#include <algorithm>
#include <atomic>
#include <mutex>

namespace rollcall::gateway {

namespace {

constexpr std::size_t most_waiting = 16 * 1024 * 1024; // bytes for the gateway's thread
constexpr std::size_t most_early = 1024;               // requests
constexpr std::size_t bytes_around_a_body = 1024;      // without the text; an upper bound
constexpr std::size_t part_bytes = 256 * 1024;
/// Beyond the time that a poll waits for messages. phoenix.js gives up after 20 s.
constexpr std::chrono::seconds patience{5};
/// No presence is shown for so long after the link to its node was lost.
constexpr std::chrono::minutes forget_links_after{10};
/// Longest time without a link. The home of a session waits as long for its client.
constexpr std::chrono::seconds link_patience{2};
/// Member of the meta of a gateway that repeats answers. Those of 0.3.0 do not.
constexpr const char* repeats = "repeats";

std::string topic_of(const std::string& gateway) { return "polls:" + gateway; }

} // namespace

// Shared with the actor and the observer, which run in other threads.
struct poll_relay::home {
  std::mutex mutex; // guards `stopped` and the begin of tasks
  bool stopped = false;
  std::atomic<std::size_t> waiting{0};
  boost::asio::io_context& io;
  poll_relay* to; ///< used in the gateway's thread

  home(boost::asio::io_context& x, poll_relay* t) : io(x), to(t) {}

  /// Runs `f(relay)` in the gateway's thread. What is too much is dropped, and its sender asks
  /// again.
  template <class F>
  static void run(const std::shared_ptr<home>& self, std::size_t bytes, F f) {
    const std::lock_guard guard(self->mutex);
    if (self->stopped || self->waiting + bytes > most_waiting) return;
    self->waiting += bytes;
    boost::asio::post(self->io, [self, bytes, f = std::move(f)]() mutable {
      self->waiting -= bytes;
      f(*self->to);
    });
  }
};

poll_relay::poll_relay(core& c, tracker gateways, std::string name)
    : core_(c),
      gateways_(std::move(gateways)),
      name_(std::move(name)),
      part_bytes_(std::min(part_bytes, gateways_.options().limits.max_dispatch_bytes / 2)),
      home_(std::make_shared<home>(c.io, this)),
      timer_(c.io) {}

poll_relay::~poll_relay() { stop(); }

expected<std::unique_ptr<poll_relay>> poll_relay::start(caf::actor_system& system, core& c,
                                                        tracker gateways, std::string name) {
  std::unique_ptr<poll_relay> x(new poll_relay(c, std::move(gateways), std::move(name)));
  const auto h = x->home_;
  x->ear_ = system.spawn([h](caf::event_based_actor*) -> caf::behavior {
    return {[h](const std::string& from, const std::string& what, std::uint64_t id,
                const std::string& token, const std::string& text) {
      home::run(h, text.size(), [m = message{from, what, id, token, text}](poll_relay& to) mutable {
        to.heard(std::move(m));
      });
    }};
  });
  if (auto ref = x->gateways_.track(x->ear_, topic_of(x->name_), "polls", {{repeats, true}}); !ref)
    return ref.error();
  if (!c.cluster) return x;
  auto links = c.cluster.observe([h](const cluster_event& e) {
    if (e.kind == cluster_event_kind::peer_up)
      home::run(h, 0, [node = e.node](poll_relay& to) { to.link_back(node); });
    if (e.kind == cluster_event_kind::peer_down)
      home::run(h, 0, [node = e.node](poll_relay& to) { to.link_lost(node); });
  });
  if (!links) return links.error();
  x->links_ = std::move(*links);
  return x;
}

void poll_relay::stop() {
  {
    const std::lock_guard guard(home_->mutex);
    if (std::exchange(home_->stopped, true)) return;
  }
  links_.cancel();
  if (ear_) caf::anon_send_exit(ear_, caf::exit_reason::user_shutdown);
  ear_ = nullptr;
}

// -- messages ----------------------------------------------------------------------------

std::optional<poll_relay::peer> poll_relay::find(const std::string& gateway) const {
  for (const auto x : gateways_.list(topic_of(gateway)))
    return peer{x.replica().name, static_cast<bool>(x.meta()[repeats])};
  return std::nullopt;
}

void poll_relay::send(const std::string& gateway, std::string what, number id,
                      const std::string& token, std::string text) {
  dispatch_msg x;
  x.topic = topic_of(gateway);
  x.content = caf::make_message(name_, std::move(what), id, token, std::move(text));
  if (const auto shard = gateways_.shard_for(x.topic)) compat::anon_send(shard, std::move(x));
}

void poll_relay::heard(message x) {
  if (x.what == "part" || x.what == "end" || x.what == "gone")
    answered(x);
  else
    serve(x);
}

void poll_relay::link_lost(const std::string& node) {
  const auto now = std::chrono::steady_clock::now();
  std::erase_if(unlinked_, [&](const auto& x) { return now - x.second > forget_links_after; });
  unlinked_[node] = now;
  for (auto& [id, x] : asked_) x.doubtful |= x.node == node;
  core_.polls->cut_off(node);
  sweep(); // some questions cannot be repeated
}

void poll_relay::link_back(const std::string& node) {
  unlinked_.erase(node);
  for (auto& [id, x] : asked_)
    if (x.node == node) ask_now(id, x);
  for (auto& x : std::exchange(early_, {})) serve(x);
}

// -- requests of ours --------------------------------------------------------------------

poll_relay::number poll_relay::ask(const std::string& gateway, std::string what,
                                   const std::string& token, std::string_view text, answer to) {
  const auto now = std::chrono::steady_clock::now();
  question x;
  x.gateway = gateway;
  if (lost(x, now)) {
    to(std::nullopt);
    return 0;
  }
  x.token = token;
  x.what = std::move(what);
  x.body = text;
  x.to = std::move(to);
  x.until = now + core_.options.poll_window + patience;
  ++core_.count.polls_passed_on;
  const auto id = ++last_;
  ask_now(id, asked_.emplace(id, std::move(x)).first->second);
  watch();
  return id;
}

void poll_relay::ask_now(number id, question& x) {
  const auto there = find(x.gateway);
  if (!there) return;
  x.node = there->node;
  if (unlinked_.count(x.node) != 0) {
    x.doubtful = true;
    return;
  }
  x.text.clear();
  send(x.gateway, x.what, id, x.token, x.body);
}

bool poll_relay::lost(const question& x, instant now) const {
  const auto there = find(x.gateway);
  // A gateway that has just started does not know the others yet.
  if (!there) return !x.node.empty() || now - began_ >= patience;
  const auto cut = unlinked_.find(there->node);
  return cut != unlinked_.end() && (!there->repeats || now - cut->second >= link_patience);
}

poll_relay::number poll_relay::poll(const std::string& gateway, const std::string& token,
                                    answer to) {
  return ask(gateway, "poll", token, {}, std::move(to));
}

void poll_relay::post(const std::string& gateway, const std::string& token, std::string_view body,
                      answer to) {
  if (body.size() + bytes_around_a_body > gateways_.options().limits.max_dispatch_bytes)
    return to(R"({"status":413})");
  ask(gateway, "post", token, body, std::move(to));
}

void poll_relay::abandoned(number poll) {
  const auto found = asked_.find(poll);
  if (found == asked_.end()) return;
  send(found->second.gateway, "left", poll, {}, {});
  asked_.erase(found);
}

void poll_relay::hurry() {
  for (const auto& [id, x] : asked_)
    if (x.what == "poll") send(x.gateway, "hurry", id, {}, {});
}

void poll_relay::answered(message& x) {
  const auto found = asked_.find(x.id);
  if (found == asked_.end() || found->second.gateway != x.from) return;
  auto& q = found->second;
  // The token of an answer is the place of its text, so that none is taken twice.
  if (!x.token.empty() && x.token != std::to_string(q.text.size())) return;
  q.text += x.text;
  if (x.what != "gone") send(x.from, "next", x.id, {}, {});
  if (x.what == "part") {
    q.until = std::chrono::steady_clock::now() + patience;
    return;
  }
  auto done = std::move(q);
  asked_.erase(found);
  if (x.what == "gone")
    done.to(std::nullopt);
  else
    done.to(std::move(done.text));
}

// -- requests of other gateways ------------------------------------------------------------

void poll_relay::serve(message& x) {
  const visitor who{x.from, x.id};
  const auto known = visits_.find(who);
  const bool asks = x.what == "poll" || x.what == "post";
  if (known != visits_.end()) {
    auto& v = known->second;
    if (x.what == "left") return leave(known);
    if (v.answer.empty()) return core_.polls->hurry(v.token, v.poll);
    if (asks) v.sent = 0;          // again, since the answer was lost with a link
    if (x.what == "hurry") return; // it is under way
    if (v.sent != v.answer.size()) return send_part(known);
    visits_.erase(known);
    return;
  }
  if (!asks) return;
  auto from = find(x.from);
  const auto now = std::chrono::steady_clock::now();
  if (!from || unlinked_.count(from->node) != 0) { // it has just started, or its link is just back
    if (x.until == instant{}) x.until = now + patience;
    if (now < x.until && early_.size() < most_early) early_.push_back(std::move(x));
    return watch();
  }
  auto& v = visits_[who];
  v.node = std::move(from->node);
  v.token = x.token;
  v.until = now + core_.options.poll_window + 2 * patience;
  watch();
  const auto to = [this, who](std::optional<std::string> json) { reply(who, std::move(json)); };
  if (!core_.polls->is_here(x.token)) return to(std::nullopt);
  if (x.what == "post") return core_.polls->post(x.token, x.text, to);
  const auto poll = core_.polls->poll(x.token, to, v.node);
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
  send(who.first, "gone", who.second, {}, {});
}

void poll_relay::send_part(visits::iterator x) {
  const auto& [gateway, id] = x->first;
  auto& v = x->second;
  auto part = v.answer.substr(v.sent, part_bytes_);
  const auto place = std::to_string(v.sent);
  v.sent += part.size();
  v.until = std::chrono::steady_clock::now() + 2 * patience;
  send(gateway, v.sent == v.answer.size() ? "end" : "part", id, place, std::move(part));
}

/// Nobody waits for the answer any more.
void poll_relay::leave(visits::iterator x) {
  const auto v = std::move(x->second);
  visits_.erase(x);
  core_.polls->abandoned(v.token, v.poll);
}

// -- time ----------------------------------------------------------------------------------

void poll_relay::watch() {
  if (std::exchange(watching_, true)) return;
  timer_.expires_after(std::chrono::milliseconds{500});
  timer_.async_wait([this](boost::system::error_code error) {
    if (error) return;
    watching_ = false;
    sweep();
    if (!asked_.empty() || !visits_.empty() || !early_.empty()) watch();
  });
}

void poll_relay::sweep() {
  const auto now = std::chrono::steady_clock::now();
  for (auto& x : std::exchange(early_, {})) serve(x);
  for (auto next = visits_.begin(); next != visits_.end();) {
    const auto at = next++;
    if (now >= at->second.until) leave(at);
  }
  std::vector<answer> late, gone;
  for (auto next = asked_.begin(); next != asked_.end();) {
    const auto at = next++;
    if (at->second.node.empty()) ask_now(at->first, at->second);
    const bool without_home =
        (at->second.doubtful || at->second.node.empty()) && lost(at->second, now);
    if (!without_home && now < at->second.until) continue;
    send(at->second.gateway, "left", at->first, {}, {});
    (without_home ? gone : late).push_back(std::move(at->second.to));
    asked_.erase(at);
  }
  for (const auto& to : gone) to(std::nullopt);
  // Messages may be lost, so the client begins again.
  for (const auto& to : late) to(R"({"status":500})");
}

} // namespace rollcall::gateway
