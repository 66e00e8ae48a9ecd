#include "gateway/transport/web_socket.hpp"

#include "gateway/transport/message_reader.hpp"
#include "gateway/transport/outgoing_queue.hpp"
#include "gateway/channels/session.hpp"
#include "gateway/channels/token_bucket.hpp"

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

/// The header of an unmasked frame (RFC 6455).
class frame_head {
public:
  frame_head() = default;
  explicit frame_head(const outgoing& x) {
    const auto size = x.size();
    const int bytes = size < 126 ? 0 : size < 65536 ? 2 : 8;
    put(0x80 | static_cast<std::size_t>(x.what));
    put(bytes == 0 ? size : bytes == 2 ? 126 : 127);
    for (int i = bytes - 1; i >= 0; --i) put(size >> (8 * i));
  }
  std::string_view text() const noexcept { return {bytes_.data(), used_}; }

private:
  void put(std::size_t x) { bytes_[used_++] = static_cast<char>(x & 0xFF); }

  std::array<char, 10> bytes_{};
  std::uint8_t used_ = 0;
};

using parts = std::array<asio::const_buffer, 3>;

parts parts_of(const frame_head& head, const outgoing& x) {
  return {asio::buffer(head.text()), asio::buffer(x.head),
          x.body ? asio::buffer(*x.body) : asio::const_buffer{}};
}

} // namespace

class web_socket : public transport, public std::enable_shared_from_this<web_socket> {
public:
  web_socket(core& c, net_stream stream, visitor who)
      : core_(c),
        stream_(std::move(stream)),
        reader_(8 * c.options.max_message_bytes),
        messages_(c.options.message_rate),
        session_(std::make_shared<session>(c, *this, std::move(who))) {
    ++core_.count.connections;
    core_.sockets.insert(this);
  }
  ~web_socket() override {
    core_.sockets.erase(this);
    session_->ended();
    --core_.count.connections;
  }

  void start(const http_request& request, bool with_protocol) {
    stream_.without_timeouts(); // `check` looks for silent clients
    begin_write();
    const auto text = std::make_shared<const std::string>(accepted(request, with_protocol));
    asio::async_write(stream_, asio::buffer(*text),
                      [self = shared_from_this(), text](error_code error, std::size_t) {
                        self->writing_ = false;
                        if (error) return self->gone();
                        self->session_->begin();
                        self->flush(); // what was said meanwhile
                        if (!self->done_) self->read();
                      });
  }

  // -- transport: these never end the session before they return
  void send(outgoing x) override {
    if (closing_) return;
    put(std::move(x));
  }
  void together(const std::function<void()>& f) override {
    together_ = true;
    f();
    asio::post(core_.io, [self = shared_from_this()] {
      self->together_ = false;
      self->flush();
    });
  }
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
  waiting_bytes waiting() const noexcept override { return waiting_; }

  enum class state : unsigned char { fine, stuck, silent };
  /// Call it once a second. Asks a client that is silent for a sign of life.
  state check(instant now) {
    const auto& o = core_.options;
    if (writing_ && now - std::max(write_began_, stream_.moved()) > o.send_timeout)
      return state::stuck;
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
    queue_.clear();
    session_->ended(reason);
    stream_.cut();
  }

private:
  // -- what the client sends

  void read() {
    const auto begun = rest_.size();
    // In proportion to what has come, so that no memory is given for a promise.
    if (begun != 0) rest_.resize(begun + std::clamp<std::size_t>(begun, 1024, 65'536));
    const auto to = begun == 0 ? asio::buffer(first_)
                               : asio::buffer(rest_.data() + begun, rest_.size() - begun);
    stream_.async_read_some(to, [self = shared_from_this(), begun](error_code error, std::size_t n) {
      if (error) return self->gone();
      if (self->deaf_) return self->read();
      if (!self->closing_) self->heard_ = std::chrono::steady_clock::now();
      self->asked_ = false;
      if (begun != 0) self->rest_.resize(begun + n);
      self->take(begun == 0 ? std::span{self->first_}.first(n) : std::span{self->rest_});
    });
  }

  /// Carries out the messages in `from`, then reads on.
  void take(std::span<char> from) {
    bool go_on = true;
    together_ = true;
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
    together_ = false;
    if (from.empty())
      std::string{}.swap(rest_);
    else if (rest_.empty())
      rest_.assign(from.begin(), from.end());
    else
      rest_.erase(0, rest_.size() - from.size());
    flush();
    if (go_on && !done_) read();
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
    if (replies_wait(core_.options.max_waiting_bytes, waiting_)) {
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

  void put(outgoing x) {
    waiting_.add(x);
    if (writing_ || together_) return queue_.push(std::move(x));
    const frame_head head(x);
    const auto sent = stream_.send_now(parts_of(head, x));
    if (sent == head.text().size() + x.size())
      waiting_.sent(x);
    else
      finish(std::move(x), sent);
  }

  /// Sends what waits, as far as the kernel takes it.
  void flush() {
    if (writing_ || done_) return;
    while (!writing_ && !queue_.empty()) {
      std::array<frame_head, most_together> heads;
      std::array<asio::const_buffer, 3 * most_together> all;
      const auto count = std::min(queue_.size(), most_together);
      for (std::size_t i = 0; i < count; ++i) {
        heads[i] = frame_head(queue_[i]);
        std::ranges::copy(parts_of(heads[i], queue_[i]), &all[3 * i]);
      }
      auto sent = stream_.send_now(std::span{all}.first(3 * count));
      for (std::size_t i = 0; i < count && !writing_; ++i) {
        auto x = queue_.pop();
        const auto size = heads[i].text().size() + x.size();
        if (sent < size) {
          finish(std::move(x), sent);
        } else {
          sent -= size;
          waiting_.sent(x);
        }
      }
    }
    if (writing_) return;
    if (ending_) return gone();
    // A client that still sends would not get the close frame if the connection ended now.
    if (deaf_) return stream_.end_of_writing();
    if (std::exchange(paused_, false)) resume();
    session_->drained();
  }

  /// Sends a frame of which the first bytes are sent.
  void finish(outgoing x, std::size_t sent) {
    begin_write();
    current_ = std::move(x);
    current_head_ = frame_head(current_);
    auto rest = parts_of(current_head_, current_);
    for (auto& part : rest) {
      const auto of_this = std::min(sent, part.size());
      part += of_this;
      sent -= of_this;
    }
    asio::async_write(stream_, rest, [self = shared_from_this()](error_code error, std::size_t) {
      self->writing_ = false;
      self->waiting_.sent(self->current_);
      self->current_ = {};
      if (error) return self->gone();
      self->flush();
    });
  }

  void begin_write() {
    writing_ = true;
    write_began_ = std::chrono::steady_clock::now();
  }

  static constexpr std::size_t most_together = 8; // frames in one call of the kernel

  core& core_;
  // What each message to the client needs is together, since it is in no cache.
  net_stream stream_;
  waiting_bytes waiting_;
  bool writing_ = false;  ///< `current_`
  bool together_ = false; ///< `flush` comes in a moment, and sends all in one call
  bool closing_ = false;  ///< a close frame was sent, or waits
  bool paused_ = false;   ///< reads on when the client has its replies
  bool asked_ = false;    ///< for a sign of life
  bool ending_ = false;   ///< the client has sent its close frame
  bool deaf_ = false;     ///< drops what comes until the client closes the connection
  bool done_ = false;
  std::array<char, first_bytes> first_{};
  std::string rest_; ///< of what was read: a message whose end is missing, or that has to wait
  message_reader reader_;
  token_bucket messages_;
  std::shared_ptr<session> session_;
  outgoing_queue queue_;
  outgoing current_;
  frame_head current_head_;
  instant write_began_{}, heard_ = std::chrono::steady_clock::now();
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
