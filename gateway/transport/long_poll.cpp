#include "gateway/transport/long_poll.hpp"

#include "base/text.hpp"
#include "gateway/auth/json_web_key.hpp"
#include "gateway/channels/session.hpp"
#include "gateway/channels/token_bucket.hpp"

#include <boost/asio/post.hpp>

#include <algorithm>
#include <deque>
#include <openssl/crypto.h>
#include <set>
#include <utility>

namespace rollcall::gateway {

namespace {

constexpr std::size_t max_batch = 100; // frames of one POST, as in Phoenix

constexpr std::chrono::seconds abandoned_time{2}; // for a client that polls again

std::string status(int code) { return R"({"status":)" + std::to_string(code) + "}"; }

// A token is GATEWAY-SESSION-SECRET, in hexadecimal digits.
constexpr std::size_t name_digits = 16, secret_digits = 32;
constexpr std::size_t session_begin = name_digits + 1,
                      secret_begin = session_begin + name_digits + 1;

std::string_view gateway_of(std::string_view token) { return token.substr(0, name_digits); }
std::string session_of(std::string_view token) {
  return std::string{token.substr(session_begin, name_digits)};
}

std::string no_messages(const std::string& token) {
  return R"({"status":204,"token":")" + token + R"(","messages":[]})";
}

} // namespace

class long_poll_session : public transport, public std::enable_shared_from_this<long_poll_session> {
public:
  long_poll_session(core& c, std::string token, visitor who)
      : core_(c),
        token_(std::move(token)),
        timer_(c.io),
        messages_(c.options.message_rate),
        session_(std::make_shared<session>(c, *this, std::move(who))) {
    ++core_.count.long_polls;
  }
  ~long_poll_session() override {
    session_->ended();
    --core_.count.long_polls;
  }

  void begin() {
    session_->begin();
    watch();
  }

  // -- transport
  void send(outgoing x) override {
    if (closed_) return;
    waiting_.add(x);
    queue_.push_back(std::move(x));
    // Respond a moment later, so that one response contains messages that come together.
    if (poll_ && !std::exchange(answering_, true))
      boost::asio::post(core_.io, [self = shared_from_this()] {
        self->answering_ = false;
        self->answer();
      });
  }
  void close(std::uint16_t, const std::string&) override {
    if (std::exchange(closed_, true)) return;
    // What was said last, such as that the client must stay away, is for its next poll.
    if (!poll_ && !queue_.empty() && !core_.stopping) return;
    // The next poll gets 410, and the client rejoins.
    boost::asio::post(core_.io, [self = shared_from_this()] { self->end(); });
  }
  waiting_bytes waiting() const noexcept override { return waiting_; }

  const std::string& token() const noexcept { return token_; }

  std::uint64_t poll(long_polls::answer to, const std::string& via) {
    if (poll_) std::exchange(poll_, nullptr)(no_messages(token_));
    come_back();
    via_ = via;
    poll_ = std::move(to);
    ++polls_;
    if (queue_.empty())
      arm(core_.options.poll_window, [](long_poll_session& x) { x.answer(); });
    else
      answer();
    if (closed_) end();
    return polls_;
  }

  /// The messages stay in the queue: nothing is lost if the client polls again.
  void abandoned(std::uint64_t poll) {
    if (!poll_ || poll != polls_) return;
    poll_ = nullptr;
    wait_for_client();
  }

  void cut_off(const std::string& node) {
    if (via_ == node) wait_for_client();
  }

  void hurry(std::uint64_t poll) {
    if (poll == polls_) answer();
  }

  int post(std::string_view body) {
    std::size_t count = 0;
    while (!body.empty() && count < max_batch && !closed_) {
      if (replies_wait(core_.options.max_waiting_bytes, waiting_)) return 429;
      auto end = body.find('\n');
      auto line = body.substr(0, end);
      body.remove_prefix(end == std::string_view::npos ? body.size() : end + 1);
      if (!line.empty() && line.back() == '\r') line.remove_suffix(1);
      if (line.empty()) continue;
      ++count;
      if (!messages_.take(std::chrono::steady_clock::now())) {
        ++core_.count.throttled;
        return 429;
      }
      // phoenix.js sends binary messages as base64. Others begin with a bracket.
      if (const auto bytes = line[0] == '[' || line[0] == '{' ? std::nullopt : decode_base64(line))
        session_->receive_binary(*bytes);
      else
        session_->receive(line);
    }
    return 200;
  }

  void end() {
    closed_ = true;
    timer_.cancel();
    come_back();
    if (poll_) std::exchange(poll_, nullptr)(status(410));
    session_->ended();
    core_.polls->forget(token_);
  }

private:
  void wait_for_client() {
    come_back();
    places_ = session_->presences();
    for (const auto& x : places_) core_.polls->abandoned_.emplace(x, weak_from_this());
    arm(abandoned_time, [](long_poll_session& x) { x.end(); });
  }

  void come_back() {
    auto& all = core_.polls->abandoned_;
    for (const auto& place : std::exchange(places_, {}))
      for (auto [x, last] = all.equal_range(place); x != last;)
        x = x->second.lock().get() == this ? all.erase(x) : std::next(x);
  }

  void answer() {
    if (!poll_) return;
    std::string out = queue_.empty() ? R"({"status":204,"token":")" : R"({"status":200,"token":")";
    out.append(token_).append(R"(","messages":[)");
    bool first = true;
    for (const auto& x : queue_) {
      if (!std::exchange(first, false)) out += ',';
      const auto text = x.body ? x.head + *x.body : x.head;
      if (session_->form() == serializer::v1) // those clients expect no text
        out += text;
      else
        append_json_string(out, text);
    }
    out += "]}";
    queue_.clear();
    waiting_ = {};
    std::exchange(poll_, nullptr)(std::move(out));
    watch();
    session_->drained();
  }

  // Without a poll for one and a half windows the client is gone.
  void watch() {
    arm(core_.options.poll_window * 3 / 2, [](long_poll_session& x) { x.end(); });
  }

  void arm(std::chrono::milliseconds time, void (*then)(long_poll_session&)) {
    timer_.expires_after(time);
    timer_.async_wait([weak = weak_from_this(), then](boost::system::error_code error) {
      auto self = weak.lock();
      if (!error && self) then(*self);
    });
  }

  core& core_;
  const std::string token_;
  loop_timer timer_;
  token_bucket messages_;
  std::shared_ptr<session> session_;
  std::deque<outgoing> queue_;
  waiting_bytes waiting_;
  long_polls::answer poll_;
  std::uint64_t polls_ = 0;               // so far
  std::string via_;                       // the node of the last one; empty: this one
  std::vector<long_polls::place> places_; // of its presences, while it is abandoned
  bool answering_ = false, closed_ = false;
};

long_polls::long_polls(core& c) : core_(c), name_(core::random_key()) {}
long_polls::~long_polls() = default;

caf::error long_polls::connect(caf::actor_system& system, tracker gateways) {
  auto started = poll_relay::start(system, core_, std::move(gateways), name_);
  if (!started) return std::move(started.error());
  others_ = std::move(*started);
  return {};
}

bool long_polls::is_token(std::string_view x) noexcept {
  if (x.size() != secret_begin + secret_digits) return false;
  for (std::size_t i = 0; i < x.size(); ++i) {
    const bool digit = (x[i] >= '0' && x[i] <= '9') || (x[i] >= 'a' && x[i] <= 'f');
    if (i == session_begin - 1 || i == secret_begin - 1 ? x[i] != '-' : !digit) return false;
  }
  return true;
}

bool long_polls::is_here(std::string_view token) const noexcept {
  return is_token(token) && gateway_of(token) == name_;
}

std::shared_ptr<long_poll_session> long_polls::find(std::string_view token) const {
  if (!is_here(token)) return nullptr;
  const auto found = sessions_.find(session_of(token));
  // In constant time, so that the secret cannot be found digit by digit.
  if (found == sessions_.end()
      || CRYPTO_memcmp(found->second->token().data(), token.data(), token.size()) != 0)
    return nullptr;
  return found->second;
}

void long_polls::begin(visitor who, const respond& to) {
  const auto session = core::random_key();
  const auto token = name_ + '-' + session + '-' + core::random_token();
  auto x = std::make_shared<long_poll_session>(core_, token, std::move(who));
  sessions_.emplace(session, x);
  x->begin();
  to(R"({"status":410,"token":")" + token + R"(","messages":[]})");
}

std::uint64_t long_polls::poll(const std::string& token, answer to, const std::string& via) {
  if (const auto x = find(token)) return x->poll(std::move(to), via);
  if (is_token(token) && !is_here(token) && others_) {
    if (!core_.stopping) return others_->poll(std::string{gateway_of(token)}, token, std::move(to));
    to(no_messages(token)); // it polls another gateway
    return 0;
  }
  to(std::nullopt);
  return 0;
}

void long_polls::abandoned(const std::string& token, std::uint64_t poll) {
  if (const auto x = find(token))
    x->abandoned(poll);
  else if (!is_here(token) && others_)
    others_->abandoned(poll);
}

void long_polls::cut_off(const std::string& node) {
  for (const auto& [name, x] : sessions_) x->cut_off(node);
}

void long_polls::hurry(const std::string& token, std::uint64_t poll) {
  if (const auto x = find(token)) x->hurry(poll);
}

void long_polls::post(const std::string& token, std::string_view body, answer to) {
  if (const auto x = find(token)) return to(status(x->post(body)));
  if (is_token(token) && !is_here(token) && others_)
    return others_->post(std::string{gateway_of(token)}, token, body, std::move(to));
  to(std::nullopt);
}

void long_polls::joined(const diff& changes) {
  if (abandoned_.empty()) return;
  std::set<std::shared_ptr<long_poll_session>> replaced;
  for (const auto& one : changes)
    for (const auto& x : one.joins) {
      if (x.prev_ref) continue; // an update
      const auto [first, last] = abandoned_.equal_range({one.topic, x.key});
      for (auto i = first; i != last; ++i)
        if (auto old = i->second.lock()) replaced.insert(std::move(old));
    }
  for (const auto& x : replaced) x->end();
}

void long_polls::forget(std::string_view token) { sessions_.erase(session_of(token)); }

void long_polls::stop() {
  for (auto& [name, x] : std::exchange(sessions_, {})) x->end();
  if (others_) others_->hurry();
}

void long_polls::disconnect() {
  if (others_) others_->stop();
}

} // namespace rollcall::gateway
