#include "gateway/server/web_socket.hpp"

#include "gateway/basics/scope_exit.hpp"
#include "gateway/basics/token_bucket.hpp"
#include "gateway/sessions/session.hpp"
#include "gateway/transport/message_reader.hpp"
#include "gateway/transport/send_buffer.hpp"

#include <boost/asio/post.hpp>
#include <boost/asio/write.hpp>

#include <algorithm>
#include <array>
#include <openssl/evp.h>
#include <span>
#include <utility>
#include <vector>

namespace rollcall::gateway {

using boost::system::error_code;

namespace {

/// Room for the first bytes of a message, which each connection holds.
constexpr std::size_t first_bytes = 256;

/// What a socket is read in one turn, if it does not wait for the event loop to report data.
constexpr std::size_t polled_bytes = 8192;

/// A socket that is written again within this time keeps the memory of its buffer.
constexpr millis busy_write_pause{250};

/// For a client that has broken the protocol, to read why its connection ends.
constexpr millis time_to_hear{1000};

/// Stands for a close frame without a code.
constexpr std::uint16_t no_code = 1005;

/// Returns the code with which to answer a close frame: its own one.
std::uint16_t code_of(std::string_view close) {
  if (close.empty()) return no_code;
  if (close.size() == 1) return 1002;
  const auto code = static_cast<std::uint16_t>(static_cast<unsigned char>(close[0]) << 8
                                               | static_cast<unsigned char>(close[1]));
  const bool known = (code >= 1000 && code < 1015 && (code < 1004 || code > 1006))
                     || (code >= 3000 && code < 5000);
  return known ? code : 1002;
}

/// Returns the answer to an upgrade (RFC 6455, 4.2.2).
std::string accepted(const http_request& request, bool with_protocol) {
  const auto key = request[beast::http::field::sec_websocket_key];
  const auto text = std::string(key) + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
  std::array<unsigned char, EVP_MAX_MD_SIZE> hash{};
  unsigned size = 0;
  EVP_Digest(text.data(), text.size(), hash.data(), &size, EVP_sha1(), nullptr);
  std::array<unsigned char, 2 * EVP_MAX_MD_SIZE> proof{};
  EVP_EncodeBlock(proof.data(), hash.data(), static_cast<int>(size));
  return "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
         "Sec-WebSocket-Accept: "
         + std::string(reinterpret_cast<const char*>(proof.data())) + "\r\n"
         + (with_protocol ? "Sec-WebSocket-Protocol: phoenix\r\n" : "") + "\r\n";
}

} // namespace

class web_socket final : public transport,
                         public scheduled_socket,
                         public std::enable_shared_from_this<web_socket> {
public:
  web_socket(core& c, net_stream stream, visitor who)
      : core_(c),
        stream_(std::move(stream)),
        unread_(c.slow),
        reader_(8 * c.options.max_message_bytes),
        messages_(c.options.message_rate),
        session_(std::make_shared<session>(*c.sessions, *this, std::move(who))) {
    ++core_.count.connections;
    core_.sockets.insert(this);
  }
  ~web_socket() override {
    core_.sockets.erase(this);
    session_->ended();
    leave_backlog();
    --core_.count.connections;
  }

  void start(const http_request& request, bool with_protocol) {
    stream_.without_timeouts(); // `check` looks for silent clients
    stream_.limit_unsent_bytes();
    blocked_ = true;
    written_at_ = std::chrono::steady_clock::now();
    const auto text = std::make_shared<const std::string>(accepted(request, with_protocol));
    asio::async_write(stream_, asio::buffer(*text),
                      [self = shared_from_this(), text](error_code error, std::size_t) {
                        self->blocked_ = false;
                        if (error) return self->gone();
                        self->stream_.write_directly();
                        self->session_->begin();
                        self->flush(); // what was said meanwhile
                        if (!self->done_) self->read();
                      });
  }

  // -- transport: these never end the session before they return
  void send(const outgoing& x) override {
    if (!closing_) put(x);
  }
  void together(const std::function<void()>& f) override {
    together_ = true;
    f();
    together_ = false;
    if (!buffer_.empty()) request_write();
  }
  void expedite() override { urgent_ = true; }
  void close(std::uint16_t code, const std::string& why) override {
    if (std::exchange(closing_, true)) return;
    heard_ = std::chrono::steady_clock::now();
    std::string text;
    if (code != no_code) {
      text = {static_cast<char>(code >> 8), static_cast<char>(code & 0xFF)};
      text += why.substr(0, 120);
    }
    put({std::move(text), nullptr, false, opcode::close});
  }
  waiting_bytes waiting() const noexcept override {
    return blocked_ ? buffer_.waiting() : waiting_bytes{};
  }

  // -- scheduled_socket
  void read_turn(instant now, bool late) override {
    if (done_) return;
    {
      together_ = true;
      const scope_exit done{[this] { together_ = false; }};
      if (std::exchange(polls_, late))
        poll(now);
      else
        take_received(now);
    }
    if (buffer_.empty() || write_requested_) return;
    const bool has_next_turn = polls_ && !closing_;
    if (has_next_turn && core_.load.may_hold_replies(buffer_.waiting().all, now - written_at_))
      leave_backlog(); // A full backlog stops the reads, and so would keep these forever.
    else
      request_write();
  }
  void write_turn() override {
    write_requested_ = false;
    core_.load.remove_socket();
    flush();
  }

  enum class state : unsigned char { fine, stuck, silent };
  /// Call it once a second. Asks a client that is silent for a sign of life.
  state check(instant now) {
    const auto& o = core_.options;
    if (blocked_ && now - written_at_ > o.send_timeout)
      return state::stuck;
    if (buffer_.empty() && now - written_at_ > busy_write_pause) buffer_.clear();
    if (paused_) heard_ = now; // it may have said something, but is not read
    const auto silence = now - heard_;
    if (silence > (deaf_ ? time_to_hear : closing_ ? o.handshake_timeout : o.idle_timeout))
      return state::silent;
    if (!closing_ && !asked_ && silence > o.idle_timeout / 2) {
      asked_ = true;
      put({{}, nullptr, false, opcode::ping});
    }
    return state::fine;
  }
  /// Ends the connection at once.
  void gone(std::string_view reason = "the client closed the connection") {
    closing_ = done_ = true;
    buffer_.clear();
    leave_backlog();
    unread_.set(0);
    session_->ended(reason);
    stream_.cut();
  }

private:
  // -- what the client sends

  /// Asks for the next turn: at once if the socket `polls_`, and otherwise when data has arrived.
  void read_on() {
    if (!polls_ || deaf_ || rest_.size() >= polled_bytes) return read();
    core_.scheduler.request_read(shared_from_this(), read_traffic_, std::chrono::steady_clock::now());
  }

  void take_received(instant now) {
    const auto bytes = fresh_bytes_ != 0 ? std::span{first_}.first(fresh_bytes_) : std::span{rest_};
    read_traffic_.add(bytes.size(), now);
    take(bytes);
  }

  void poll(instant now) {
    std::array<char, polled_bytes> space; // NOLINT(*-member-init): it is written first
    const auto n = stream_.receive_now(space);
    if (!n) return gone();
    if (*n == 0) return read();
    note_life(now);
    read_traffic_.add(*n, now);
    take(rest_.empty() ? std::span{space}.first(*n) : std::span{rest_.append(space.data(), *n)});
  }

  void note_life(instant now) noexcept {
    if (!closing_) heard_ = now;
    asked_ = false;
  }

  void read() {
    polls_ = false;
    const auto begun = rest_.size();
    // In proportion to what has come, so that no memory is given for a promise.
    if (begun != 0) rest_.resize(begun + std::clamp<std::size_t>(begun, 1024, 65'536));
    const auto to = begun == 0 ? asio::buffer(first_)
                               : asio::buffer(rest_.data() + begun, rest_.size() - begun);
    stream_.async_read_some(to, [self = shared_from_this(), begun](error_code error, std::size_t n) {
      if (error) return self->gone();
      if (self->deaf_) return self->read();
      const auto now = std::chrono::steady_clock::now();
      self->note_life(now);
      if (begun != 0) self->rest_.resize(begun + n);
      self->fresh_bytes_ = begun == 0 ? static_cast<std::uint16_t>(n) : std::uint16_t{0};
      self->core_.scheduler.request_read(self, self->read_traffic_, now);
    });
  }

  /// Carries out the messages in `from`, then reads on.
  void take(std::span<char> from) {
    bool go_on = true;
    while (go_on && !done_) {
      auto next = reader_.next(from);
      if (const auto* wrong = std::get_if<message_reader::violation>(&next)) {
        ++core_.count.refused_frames;
        session_->close(wrong->code, wrong->why);
        deaf_ = true;
        from = {};
        break;
      }
      if (std::holds_alternative<message_reader::incomplete>(next)) break;
      if (const auto* x = std::get_if<message_reader::message>(&next)) handle(*x);
      go_on = may_go_on();
    }
    if (from.empty())
      std::string{}.swap(rest_);
    else if (rest_.empty())
      rest_.assign(from.begin(), from.end());
    else
      rest_.erase(0, rest_.size() - from.size());
    if (ending_ || deaf_) request_write();
    if (std::exchange(urgent_, false) && !blocked_ && !done_) write();
    polls_ = polls_ && go_on;
    if (go_on && !done_) read_on();
  }

  void handle(const message_reader::message& x) {
    switch (x.what) {
    case opcode::text:
      return session_->receive(x.bytes);
    case opcode::binary:
      return session_->receive_binary(x.bytes);
    case opcode::ping:
      if (!closing_) put({std::string{x.bytes}, nullptr, false, opcode::pong});
      return;
    case opcode::close:
      ending_ = true;
      session_->close(code_of(x.bytes), {});
      return;
    default:
      return;
    }
  }

  /// A client that does not read its replies, or exceeds its rate, is read later: TCP then slows it
  /// down.
  bool may_go_on() {
    if (closing_) return true; // until its close frame comes
    if (replies_wait(core_.slow.allowance(), waiting())) {
      paused_ = true;
      return false;
    }
    if (messages_.take(std::chrono::steady_clock::now())) return true;
    ++core_.count.throttled;
    wait_for_rate();
    return false;
  }
  void wait_for_rate() {
    auto pause = std::make_shared<loop_timer>(core_.io, std::chrono::milliseconds{50});
    pause->async_wait([self = shared_from_this(), pause](error_code) { self->resume(); });
  }
  void resume() {
    if (done_) return;
    if (may_go_on()) take(rest_);
  }

  // -- what it gets

  void put(const outgoing& x) {
    const auto before = buffer_.waiting().all;
    buffer_.push(x);
    if (blocked_) return count_unread();
    const auto size = buffer_.waiting().all;
    backlog_ += size - before;
    core_.load.add_backlog(size - before);
    if (!write_requested_ && !together_) request_write();
    // Only the kernel can tell whether the client has reached its limit.
    if (size >= core_.options.max_waiting_bytes) write();
  }

  void request_write() {
    auto self = weak_from_this().lock();
    if (!self || write_requested_ || blocked_ || done_) return;
    core_.scheduler.request_write(std::move(self), closing_ ? traffic_meter{} : write_traffic_,
                                  std::chrono::steady_clock::now());
    write_requested_ = true;
    core_.load.add_socket();
  }

  /// Writes what waits, and goes on with whatever has waited for that.
  void flush() {
    if (blocked_ || done_) return;
    if (!write()) return gone();
    if (blocked_) return;
    if (ending_) return gone();
    // A client that still sends would not get the close frame if the connection ended now.
    if (deaf_) return stream_.end_of_writing();
    if (std::exchange(paused_, false)) resume();
    session_->drained();
  }

  /// Writes as much as the kernel takes, and waits for the socket if something is left. Returns
  /// false if the connection is broken.
  bool write() {
    leave_backlog();
    const auto pending = [this] { return !buffer_.empty() || stream_.has_unsent(); };
    if (!pending()) return true;
    const auto before = buffer_.waiting().all;
    std::array<std::string_view, net_stream::max_pieces> space;
    std::optional<std::size_t> sent;
    for (bool all_taken = true; all_taken && pending();) {
      const auto pieces = buffer_.peek(space);
      std::size_t offered = 0;
      for (const auto x : pieces) offered += x.size();
      sent = stream_.send_now(pieces);
      all_taken = sent == offered && !stream_.has_unsent();
      buffer_.consume(sent.value_or(0));
    }
    const auto previous = std::exchange(written_at_, std::chrono::steady_clock::now());
    write_traffic_.add(before - buffer_.waiting().all, written_at_);
    if (buffer_.empty() && written_at_ - previous > busy_write_pause) buffer_.clear();
    if (pending()) {
      blocked_ = true;
      stream_.tcp().socket().async_wait(tcp_socket::wait_write,
                                        [self = shared_from_this()](error_code error) {
                                          self->blocked_ = false;
                                          error ? self->gone() : self->flush();
                                        });
    }
    count_unread();
    return sent.has_value();
  }

  void leave_backlog() { core_.load.remove_backlog(std::exchange(backlog_, 0)); }
  void count_unread() { unread_.set(waiting().all - waiting().states); }

  core& core_;
  // What each message to the client needs is together, since it is in no cache.
  bool blocked_ = false;         ///< the kernel takes no more, or the upgrade is being written
  bool write_requested_ = false; ///< the scheduler will call `write_turn`
  bool together_ = false;        ///< the turn is requested in a moment
  bool closing_ = false;         ///< a close frame was sent, or waits
  bool paused_ = false;          ///< reads on when the client has its replies
  bool asked_ = false;           ///< for a sign of life
  bool ending_ = false;          ///< the client has sent its close frame
  bool deaf_ = false;            ///< drops what comes until the client closes the connection
  bool urgent_ = false;          ///< is written at the end of this turn of reading
  bool polls_ = false;           ///< its next turn reads for itself; no read of Asio is running
  bool done_ = false;
  std::uint16_t fresh_bytes_ = 0; ///< in `first_`; 0 if the last read went to `rest_`
  std::size_t backlog_ = 0;       ///< this socket's part of the gateway's backlog
  send_buffer buffer_;
  net_stream stream_;
  slow_clients::entry unread_;
  std::array<char, first_bytes> first_{};
  std::string rest_; ///< of what was read: a message whose end is missing, or that has to wait
  message_reader reader_;
  token_bucket messages_;
  std::shared_ptr<session> session_;
  traffic_meter read_traffic_, write_traffic_;
  instant written_at_{}, heard_ = std::chrono::steady_clock::now();
};

void serve_web_socket(core& c, net_stream stream, http_request request, visitor who,
                      bool with_protocol) {
  std::make_shared<web_socket>(c, std::move(stream), std::move(who))->start(request, with_protocol);
}

void check_web_sockets(core& c) {
  const auto now = std::chrono::steady_clock::now();
  std::vector<std::pair<std::shared_ptr<web_socket>, bool>> ended;
  for (auto* x : c.sockets)
    if (const auto how = x->check(now); how != web_socket::state::fine)
      ended.emplace_back(x->weak_from_this().lock(), how == web_socket::state::stuck);
  for (const auto& [x, stuck] : ended) {
    if (!x) continue;
    if (stuck) ++c.count.closed_slow;
    x->gone(stuck ? "the client read nothing for --send-timeout"
                  : "the client sent nothing for --idle-timeout");
  }
}

void cut_web_sockets(core& c) {
  for (auto* x : c.sockets) x->gone();
}

} // namespace rollcall::gateway
