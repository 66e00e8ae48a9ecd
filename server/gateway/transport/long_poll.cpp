#include "gateway/transport/long_poll.hpp"

#include "base/text.hpp"
#include "gateway/auth/json_web_key.hpp"
#include "gateway/basics/new_joins.hpp"
#include "gateway/basics/timing.hpp"
#include "gateway/basics/token_bucket.hpp"
#include "gateway/sessions/session.hpp"
#include "gateway/transport/poll_queue.hpp"

#include <algorithm>
#include <charconv>
#include <fmt/format.h>
#include <openssl/crypto.h>
#include <utility>

namespace rollcall::gateway {

namespace {

constexpr std::chrono::seconds abandoned_time{2}; // for a client that polls again
/// phoenix.js handles messages in timers, which background tabs run once a second. It drops those
/// that are still waiting when it learns that the session is gone.
constexpr std::chrono::milliseconds farewell_time{1200};

constexpr std::string_view stopped_polling = "the client stopped polling";

/// A client that returns sends a join, a token and a track for each channel. After status 429 it
/// would reconnect, and send them all again.
double first_burst(const client_limits& x) { return 3 * static_cast<double>(x.max_channels); }

std::string status(int code) { return R"({"status":)" + std::to_string(code) + "}"; }

// A token is GATEWAY-SESSION-SECRET, in hexadecimal digits. The last digits of the third part are
// the cursor: the other gateways forward only tokens of this form.
constexpr std::size_t name_digits = 16, secret_digits = 32, cursor_digits = 8;
constexpr std::size_t session_begin = name_digits + 1,
                      secret_begin = session_begin + name_digits + 1;

std::string_view gateway_of(std::string_view token) { return token.substr(0, name_digits); }
std::string session_of(std::string_view token) {
  return std::string{token.substr(session_begin, name_digits)};
}

poll_queue::cursor cursor_of(std::string_view token) {
  poll_queue::cursor x = 0;
  std::from_chars(token.data() + token.size() - cursor_digits, token.data() + token.size(), x, 16);
  return x;
}

std::string with_cursor(std::string token, poll_queue::cursor x) {
  return token.replace(token.size() - cursor_digits, cursor_digits, fmt::format("{:08x}", x));
}

std::string no_messages(const std::string& token) {
  return R"({"status":204,"token":")" + token + R"(","messages":[]})";
}

} // namespace

class long_poll_session : public transport, public std::enable_shared_from_this<long_poll_session> {
public:
  long_poll_session(context& e, long_polls& owner, std::string token, visitor who)
      : context_(e),
        owner_(owner),
        token_(std::move(token)),
        timer_(e.timers),
        window_(e.real_timers),
        unread_(owner.slow_),
        pressure_(owner.backpressure_),
        messages_(e.options.message_rate, first_burst(e.options.client)),
        session_(std::make_shared<session>(owner.clients_, *this, std::move(who))) {
    ++context_.count.long_polls;
  }
  ~long_poll_session() override {
    session_->ended();
    --context_.count.long_polls;
  }

  void begin() {
    session_->begin();
    watch();
  }

  // -- transport
  void send(const outgoing& x) override {
    if (closed_) return;
    queue_.push(x);
    count_unread();
    // Respond a moment later, so that one response contains messages that come together.
    if (!poll_ || answering_) return;
    context_.env.post([self = shared_from_this()] {
      self->answering_ = false;
      if (!self->queue_.empty()) self->answer();
    });
    answering_ = true;
  }
  void close(std::uint16_t, const std::string&) override {
    if (std::exchange(closed_, true)) return;
    closed_at_ = context_.env.now();
    pressure_.release();
    // The last messages, such as the order to stay away, must reach the client first.
    says_farewell_ = !queue_.empty() && !context_.stopping;
    // Otherwise the next poll gets 410, and the client rejoins.
    if (!says_farewell_) context_.env.post([self = shared_from_this()] { self->end(); });
  }
  waiting_bytes waiting() const noexcept override { return queue_.waiting(); }

  const std::string& token() const noexcept { return token_; }

  std::uint64_t poll(poll_queue::cursor position, long_polls::answer to, const std::string& via) {
    if (poll_) std::exchange(poll_, nullptr)(no_messages(token_for(queue_.acknowledged())));
    come_back();
    session_->set_absent(false);
    via_ = via;
    poll_ = std::move(to);
    ++polls_;
    if (closed_ && context_.env.now() - closed_at_ > context_.options.poll_window * 3 / 2) {
      end(); // polling must not keep a closed session
      return polls_;
    }
    const auto verdict = queue_.on_poll(position);
    if (verdict == poll_queue::verdict::proceed) pressure_.on_acknowledged(context_.env.now());
    count_unread();
    switch (verdict) {
    case poll_queue::verdict::broken:
      end("the client lost long-poll responses");
      return polls_;
    case poll_queue::verdict::probe:
      std::exchange(poll_, nullptr)(no_messages(token_for(queue_.acknowledged())));
      watch();
      return polls_;
    case poll_queue::verdict::repeat:
      ++context_.count.polls_repeated;
      break;
    case poll_queue::verdict::proceed:
      break;
    }
    if (!queue_.empty())
      answer();
    else if (closed_)
      end_after(says_farewell_ ? farewell_time : millis{0});
    else
      hold_poll();
    session_->drained();
    return polls_;
  }

  /// The messages stay in the queue: nothing is lost if the client polls again.
  void abandoned(std::uint64_t poll) {
    if (!poll_ || poll != polls_) return;
    poll_ = nullptr;
    wait_for_client(abandoned_time);
  }

  void cut_off(const std::string& node, millis patience) {
    if (via_ == node) wait_for_client(patience);
  }

  void hurry(std::uint64_t poll) {
    if (poll == polls_) answer();
  }

  /// Returns true if this may be the session's own join, whose diff can arrive after the client has
  /// dropped its poll. If it is a successor after all, the session ends after `abandoned_time`.
  bool may_own(const presence& joined) const {
    return session_->has_tracked_since(context_.env.now() - abandoned_time)
           && joined.who.replica.name == context_.env.presences().node_name();
  }

  int post(std::string_view body) {
    while (!body.empty() && !closed_) {
      if (replies_wait(owner_.slow_.allowance(), queue_.waiting())) return 429;
      auto end = body.find('\n');
      auto line = body.substr(0, end);
      body.remove_prefix(end == std::string_view::npos ? body.size() : end + 1);
      if (!line.empty() && line.back() == '\r') line.remove_suffix(1);
      if (line.empty()) continue;
      if (!messages_.take(context_.real_now())) {
        ++context_.count.throttled;
        return 429;
      }
      // phoenix.js sends binary messages as base64. Others begin with a bracket.
      if (const auto bytes = line[0] == '[' || line[0] == '{' ? std::nullopt : decode_base64(line))
        session_->receive_binary(*bytes);
      else
        session_->receive(line);
    }
    if (session_->holds_tracks()) answer(); // A client that is still there then polls again.
    return 200;
  }

  void end(std::string_view reason = stopped_polling, millis min_grace = {}) {
    closed_ = true;
    timer_.cancel();
    window_.cancel();
    pressure_.release();
    come_back();
    if (poll_) std::exchange(poll_, nullptr)(status(410));
    session_->reject_held_tracks();
    session_->ended(reason, min_grace);
    owner_.forget(token_);
  }

  /// The client has a new session, but may not have joined all its topics again. The presences in
  /// those stay as long as they would have without it.
  void give_way(bool is_back_here) {
    const auto who = session_->owner();
    const auto left = abandoned_at_ + abandoned_time - context_.env.now();
    end(stopped_polling, context_.options.leave_grace
                             + std::max(std::chrono::ceil<millis>(left), timing::min_successor_wait));
    if (is_back_here) owner_.clients_.yield_to_local_joins(who);
  }

private:
  void count_unread() {
    const auto bytes = queue_.waiting().all - queue_.waiting().states;
    unread_.set(bytes);
    // The last quarter of the queue is left to diffs and to events of clients, which do not wait.
    if (closed_ || bytes < owner_.slow_.share() / 4 * 3) return;
    if (const auto now = context_.env.now(); pressure_.may_hold(now))
      pressure_.hold(session_->topics(), now);
  }

  void wait_for_client(millis time) {
    come_back();
    session_->set_absent(true);
    abandoned_at_ = context_.env.now();
    places_ = session_->presences();
    for (const auto& x : places_) owner_.abandoned_.emplace(x, weak_from_this());
    end_after(time);
  }

  void come_back() {
    auto& all = owner_.abandoned_;
    for (const auto& place : std::exchange(places_, {}))
      for (auto [x, last] = all.equal_range(place); x != last;)
        x = x->second.lock().get() == this ? all.erase(x) : std::next(x);
  }

  std::string token_for(poll_queue::cursor x) const { return with_cursor(token_, x); }

  void answer() {
    if (!poll_) return;
    std::string messages;
    const auto position = queue_.hand_out([&](const outgoing& x) {
      if (!messages.empty()) messages += ',';
      const auto text = x.body ? x.head + *x.body : x.head;
      if (session_->form() == serializer::v1) // those clients expect no text
        messages += text;
      else
        append_json_string(messages, text);
    });
    std::string out = messages.empty() ? R"({"status":204,"token":")" : R"({"status":200,"token":")";
    out.append(token_for(position)).append(R"(","messages":[)").append(messages).append("]}");
    pressure_.on_response(context_.env.now());
    watch();
    std::exchange(poll_, nullptr)(std::move(out));
  }

  // Without a poll for one and a half windows the client is gone.
  void watch() {
    end_after(context_.options.poll_window * 3 / 2);
  }

  void end_after(millis time) {
    window_.cancel();
    timer_.set(context_.env.now() + time, [this] { shared_from_this()->end(); });
  }

  /// The client's own timeout runs on during a freeze of this process.
  void hold_poll() {
    timer_.cancel();
    window_.set(context_.real_now() + context_.options.poll_window,
                [this] { shared_from_this()->answer(); });
  }

  context& context_;
  long_polls& owner_;
  const std::string token_;
  timer timer_;  // It ends the session.
  timer window_; // It answers the poll. At most one of the two is pending.
  slow_clients::entry unread_;
  poll_backpressure::entry pressure_;
  token_bucket messages_;
  std::shared_ptr<session> session_;
  poll_queue queue_;
  long_polls::answer poll_;
  std::uint64_t polls_ = 0;               // so far
  std::string via_;                       // the node of the last one; empty: this one
  std::vector<long_polls::place> places_; // of its presences, while it is abandoned
  bool answering_ = false, closed_ = false;
  instant closed_at_{}, abandoned_at_{};
  bool says_farewell_ = false; // it was closed with messages that the client must handle
};

long_polls::long_polls(context& c, session_table& clients, slow_clients& slow,
                       poll_backpressure& backpressure, const relay& gateways)
    : context_(c), clients_(clients), slow_(slow), backpressure_(backpressure),
      others_(c, *this, gateways) {}
long_polls::~long_polls() = default;

bool long_polls::is_token(std::string_view x) noexcept {
  if (x.size() != secret_begin + secret_digits) return false;
  for (std::size_t i = 0; i < x.size(); ++i) {
    const bool digit = (x[i] >= '0' && x[i] <= '9') || (x[i] >= 'a' && x[i] <= 'f');
    if (i == session_begin - 1 || i == secret_begin - 1 ? x[i] != '-' : !digit) return false;
  }
  return true;
}

bool long_polls::is_here(std::string_view token) const noexcept {
  return is_token(token) && gateway_of(token) == context_.name;
}

std::shared_ptr<long_poll_session> long_polls::find(std::string_view token) const {
  if (!is_here(token)) return nullptr;
  const auto found = sessions_.find(session_of(token));
  // In constant time, so that the secret cannot be found digit by digit.
  if (found == sessions_.end()
      || CRYPTO_memcmp(found->second->token().data(), token.data(),
                       token.size() - cursor_digits) != 0)
    return nullptr;
  return found->second;
}

void long_polls::begin(visitor who, const respond& to) {
  const auto session = context_.env.random_hex(name_digits);
  const auto token = with_cursor(context_.name + '-' + session + '-' + context_.env.random_hex(secret_digits), 0);
  auto x = std::make_shared<long_poll_session>(context_, *this, token, std::move(who));
  sessions_.emplace(session, x);
  x->begin();
  to(R"({"status":410,"token":")" + token + R"(","messages":[]})");
}

std::uint64_t long_polls::poll(const std::string& token, answer to, const std::string& via) {
  if (const auto x = find(token)) return x->poll(cursor_of(token), std::move(to), via);
  if (is_token(token) && !is_here(token)) {
    if (!context_.stopping) return others_.poll(std::string{gateway_of(token)}, token, std::move(to));
    to(no_messages(token)); // it polls another gateway
    return 0;
  }
  to(std::nullopt);
  return 0;
}

void long_polls::abandoned(const std::string& token, std::uint64_t poll) {
  if (const auto x = find(token))
    x->abandoned(poll);
  else if (!is_here(token))
    others_.abandoned(poll);
}

void long_polls::cut_off(const std::string& node, millis patience) {
  for (const auto& [name, x] : sessions_) x->cut_off(node, patience);
}

void long_polls::hurry(const std::string& token, std::uint64_t poll) {
  if (const auto x = find(token)) x->hurry(poll);
}

void long_polls::post(const std::string& token, std::string_view body, answer to) {
  if (const auto x = find(token)) return to(status(x->post(body)));
  if (is_token(token) && !is_here(token))
    return others_.post(std::string{gateway_of(token)}, token, body, std::move(to));
  to(std::nullopt);
}

void long_polls::joined(const diff& changes) {
  if (abandoned_.empty()) return;
  std::vector<std::shared_ptr<long_poll_session>> back_here, back_elsewhere;
  for (const auto& one : changes)
    for (const auto* x : new_joins(one)) {
      const bool is_local = x->who.replica.name == context_.env.presences().node_name();
      // As in `session_table::on_diff`, the first state of a peer replaces nothing.
      if (!context_.caught_up && !is_local) continue;
      const auto [first, last] = abandoned_.equal_range({one.topic, x->key});
      for (auto i = first; i != last; ++i)
        if (auto old = i->second.lock(); old && !old->may_own(*x))
          (is_local ? back_here : back_elsewhere).push_back(std::move(old));
    }
  // Their presences linger, so that `session_table::on_diff` finds them.
  for (const auto& x : back_here) x->give_way(true);
  for (const auto& x : back_elsewhere) x->give_way(false);
}

void long_polls::forget(std::string_view token) { sessions_.erase(session_of(token)); }

void long_polls::stop() {
  for (auto& [name, x] : std::exchange(sessions_, {})) x->end("the gateway is stopping");
  others_.hurry();
}

} // namespace rollcall::gateway
