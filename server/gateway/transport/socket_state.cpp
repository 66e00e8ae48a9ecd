#include "gateway/transport/socket_state.hpp"

#include "base/safe_text.hpp"
#include "gateway/basics/scope_exit.hpp"

#include <algorithm>
#include <limits>
#include <utility>

namespace rollcall::gateway {

namespace {

/// What a socket is read in one turn, if it does not wait for the event loop to report data.
constexpr std::size_t polled_bytes = 8192;

/// A socket that is written again within this time keeps the memory of its buffer.
constexpr millis busy_write_pause{250};

/// For a client that has broken the protocol, to read why its connection ends.
constexpr millis time_to_hear{1000};

/// Stands for a close frame without a code.
constexpr std::uint16_t no_code = 1005;

/// Returns the code with which to answer a close frame: its own one.
std::uint16_t close_code_of(std::string_view close) {
  if (close.empty()) return no_code;
  if (close.size() == 1) return 1002;
  const auto code = static_cast<std::uint16_t>(static_cast<unsigned char>(close[0]) << 8
                                               | static_cast<unsigned char>(close[1]));
  const bool known = (code >= 1000 && code < 1015 && (code < 1004 || code > 1006))
                     || (code >= 3000 && code < 5000);
  return known ? code : 1002;
}

} // namespace

socket_state::socket_state(context& c, load_control& load, slow_clients& slow,
                           session_table& sessions, visitor who)
    : context_(c),
      load_(load),
      slow_(slow),
      unread_(slow),
      reader_(8 * c.options.max_message_bytes),
      messages_(c.options.message_rate),
      written_at_(c.env.now()),
      heard_at_(written_at_),
      session_(std::make_shared<session>(sessions, *this, std::move(who))) {}

// NOLINTNEXTLINE(bugprone-exception-escape): std::bad_alloc only
socket_state::~socket_state() {
  phase_ = phase::done; // The driver is gone.
  session_->ended();
  leave_backlog();
}

// -- the connection --------------------------------------------------------------------

void socket_state::on_open() {
  session_->begin();
  on_writable();
  if (phase_ != phase::done) read();
}

void socket_state::close(std::uint16_t code, const std::string& why) {
  if (phase_ != phase::open) return;
  phase_ = phase::closing;
  heard_at_ = context_.env.now();
  std::string text;
  if (code != no_code) {
    text = {static_cast<char>(code >> 8), static_cast<char>(code & 0xFF)};
    text += truncate_utf8(why, 120);
  }
  flush_events();
  put({std::move(text), nullptr, false, opcode::close});
}

void socket_state::check(instant now) {
  if (phase_ == phase::done) return;
  const auto& o = context_.options;
  if (blocked_ && now - written_at_ > o.send_timeout) {
    ++context_.count.closed_slow;
    return abort("the client read nothing for --send-timeout");
  }
  if (buffer_.empty() && now - written_at_ > busy_write_pause) buffer_.clear();
  if (input_ == input::paused) heard_at_ = now; // It may have sent something.
  const auto silence = now - heard_at_;
  const auto time_to_close = phase_ == phase::deaf ? time_to_hear : o.handshake_timeout;
  if (silence > (phase_ == phase::open ? o.idle_timeout : time_to_close))
    return abort("the client sent nothing for --idle-timeout");
  if (phase_ == phase::open && silence > o.idle_timeout / 2 && !std::exchange(pinged_, true))
    put({{}, nullptr, false, opcode::ping});
}

void socket_state::abort(std::string_view reason) {
  phase_ = phase::done;
  buffer_.clear();
  held_.reset();
  held_bytes_ = event_bytes_ = 0;
  leave_backlog();
  unread_.set(0);
  session_->ended(reason);
  cut();
}

// -- what the client sends -------------------------------------------------------------

void socket_state::read() {
  input_ = input::awaited;
  read_offset_ = rest_.size();
  if (rest_.empty()) return start_read(first_);
  // In proportion to what has come, so that no memory is given for a promise.
  rest_.resize(read_offset_ + std::clamp<std::size_t>(read_offset_, 1024, 65'536));
  start_read(std::span{rest_}.subspan(read_offset_));
}

void socket_state::on_read(std::size_t bytes) {
  if (phase_ == phase::deaf) return read();
  const auto now = context_.env.now();
  note_input(now);
  if (read_offset_ != 0) rest_.resize(read_offset_ + bytes);
  fresh_bytes_ = read_offset_ == 0 ? bytes : 0;
  request_read_turn(read_traffic_, now);
}

void socket_state::note_input(instant now) noexcept {
  if (phase_ == phase::open) heard_at_ = now;
  pinged_ = false;
}

void socket_state::read_turn(instant now, bool late) {
  if (phase_ == phase::done) return;
  {
    together_ = true;
    const scope_exit finished{[this] { together_ = false; }};
    if (std::exchange(input_, late ? input::polled : input::awaited) == input::polled) {
      poll(now);
    } else {
      const auto bytes =
          fresh_bytes_ != 0 ? std::span{first_}.first(fresh_bytes_) : std::span{rest_};
      read_traffic_.add(bytes.size(), now);
      take(bytes);
    }
  }
  if (buffer_.empty() || write_requested_) return;
  const bool has_next_turn = input_ == input::polled && phase_ == phase::open;
  if (has_next_turn && load_.may_hold_replies(buffer_.waiting().all, now - written_at_))
    leave_backlog(); // A full backlog stops the reads, and so would keep these forever.
  else
    request_write();
}

void socket_state::poll(instant now) {
  std::array<char, polled_bytes> space; // NOLINT(*-member-init): it is written first
  const auto n = receive_now(space);
  if (!n) return abort();
  if (*n == 0) return read();
  note_input(now);
  read_traffic_.add(*n, now);
  take(rest_.empty() ? std::span{space}.first(*n) : std::span{rest_.append(space.data(), *n)});
}

void socket_state::take(std::span<char> from) {
  bool go_on = true;
  while (go_on && phase_ != phase::done) {
    auto next = reader_.next(from);
    if (const auto* wrong = std::get_if<message_reader::violation>(&next)) {
      ++context_.count.refused_frames;
      session_->close(wrong->code, wrong->why);
      phase_ = std::max(phase_, phase::deaf);
      from = {};
      break;
    }
    if (std::holds_alternative<message_reader::incomplete>(next)) break;
    if (const auto* x = std::get_if<message_reader::message>(&next)) handle(*x);
    go_on = may_go_on();
  }
  if (phase_ == phase::done) return;
  if (from.empty())
    std::string{}.swap(rest_);
  else if (rest_.empty())
    rest_.assign(from.begin(), from.end());
  else
    rest_.erase(0, rest_.size() - from.size());
  if (phase_ >= phase::deaf) request_write();
  if (std::exchange(urgent_, false) && !blocked_) write();
  if (!go_on) return;
  if (input_ != input::polled || phase_ >= phase::deaf || rest_.size() >= polled_bytes)
    return read();
  request_read_turn(read_traffic_, context_.env.now());
}

void socket_state::handle(const message_reader::message& x) {
  switch (x.what) {
  case opcode::text:
    return session_->receive(x.bytes);
  case opcode::binary:
    return session_->receive_binary(x.bytes);
  case opcode::ping:
    return send({std::string{x.bytes}, nullptr, false, opcode::pong});
  case opcode::close:
    session_->close(close_code_of(x.bytes), {});
    phase_ = std::max(phase_, phase::ending);
    return;
  default:
    return;
  }
}

// A client that does not read its replies, or exceeds its rate, is read later: TCP then slows it
// down.
bool socket_state::may_go_on() {
  if (phase_ != phase::open) return true; // until its close frame comes
  if (replies_wait(slow_.allowance(), waiting())) {
    input_ = input::paused;
    return false;
  }
  if (messages_.take(context_.real_now())) return true;
  ++context_.count.throttled;
  input_ = input::awaited;
  wait(millis{50});
  return false;
}

void socket_state::on_waited() {
  if (phase_ != phase::done && may_go_on()) take(rest_);
}

// -- events that wait ------------------------------------------------------------------

void socket_state::hold(const outgoing& x) {
  held_event event{x.body, x.event_of};
  if (!x.head.empty())
    event.frame = std::make_shared<const std::string>(x.body ? x.head + *x.body : x.head);
  if (held_)
    held_->push_back(std::move(event));
  else
    held_ = std::make_unique<std::deque<held_event>>(1, event);
  held_bytes_ += x.size();
  count_unread();
}

void socket_state::release_events(std::size_t bytes) {
  while (held_ && buffer_.waiting().all < bytes) {
    const auto& frame = held_->front().frame;
    buffer_.push({{}, frame});
    held_bytes_ -= frame->size();
    held_->pop_front();
    if (held_->empty()) held_.reset();
  }
}

void socket_state::flush_events() { release_events(std::numeric_limits<std::size_t>::max()); }

void socket_state::drop_events(const void* source) noexcept {
  if (!held_) return;
  for (const auto& x : *held_)
    if (x.source == source) held_bytes_ -= x.frame->size();
  std::erase_if(*held_, [source](const held_event& x) { return x.source == source; });
  if (held_->empty()) held_.reset();
  count_unread();
}

void socket_state::keep_events(const void* source) noexcept {
  if (!held_) return;
  for (auto& x : *held_)
    if (x.source == source) x.source = nullptr;
}

// -- what the client gets --------------------------------------------------------------

waiting_bytes socket_state::waiting() const noexcept {
  if (!blocked_) return {};
  auto x = buffer_.waiting();
  x.all += held_bytes_;
  x.events = held_bytes_ + event_bytes_;
  x.line_is_full = x.diffs_and_replies() >= context_.capacity.line_window;
  return x;
}

void socket_state::send(const outgoing& x) {
  if (phase_ != phase::open) return;
  if (blocked_ && x.event_of != nullptr) return hold(x);
  put(x);
}

void socket_state::together(const std::function<void()>& f) {
  {
    together_ = true;
    const scope_exit finished{[this] { together_ = false; }};
    f();
  }
  if (!buffer_.empty()) request_write();
}

void socket_state::put(const outgoing& x) {
  const auto before = buffer_.waiting().all;
  buffer_.push(x);
  if (blocked_) return count_unread();
  const auto size = buffer_.waiting().all;
  if (x.event_of != nullptr) event_bytes_ += size - before;
  backlog_ += size - before;
  load_.add_backlog(size - before);
  if (!write_requested_ && !together_) request_write();
  // Only the kernel can tell whether the client is slow.
  if (size >= std::min(context_.options.max_waiting_bytes, context_.capacity.line_window)) write();
}

void socket_state::request_write() {
  if (write_requested_ || blocked_ || phase_ == phase::done) return;
  request_write_turn(phase_ == phase::open ? write_traffic_ : traffic_meter{}, context_.env.now());
  write_requested_ = true;
  load_.add_socket();
}

void socket_state::write_turn() {
  write_requested_ = false;
  load_.remove_socket();
  flush();
}

void socket_state::on_writable() {
  blocked_ = false;
  try {
    flush();
  } catch (...) { // Nothing waits for the socket now, so held events would never be written.
    abort("the gateway ran out of memory");
    throw;
  }
}

// Nothing but the end may wait for an empty queue: in a busy room, a slow client never has one.
void socket_state::flush() {
  if (blocked_ || phase_ == phase::done) return;
  if (!write() || (!blocked_ && phase_ == phase::ending)) return abort();
  // A client that still sends would not get the close frame if the connection ended now.
  if (!blocked_ && phase_ == phase::deaf) return end_writing();
  if (input_ == input::paused) {
    input_ = input::awaited;
    on_waited();
  }
  if (waiting().states == 0) session_->drained();
}

bool socket_state::write() {
  leave_backlog();
  const auto pending = [this] { return !buffer_.empty() || held_ || has_unsent(); };
  if (!pending()) return true;
  std::array<std::string_view, max_pieces> space;
  std::optional<std::size_t> sent;
  std::size_t written = 0;
  for (bool all_taken = true; all_taken && pending();) {
    if (buffer_.empty()) {
      release_events(context_.capacity.line_window / 4);
      event_bytes_ = buffer_.waiting().all;
    }
    const auto pieces = buffer_.peek(space);
    std::size_t offered = 0;
    for (const auto x : pieces) offered += x.size();
    sent = send_now(pieces);
    all_taken = sent == offered && !has_unsent();
    const auto taken = sent.value_or(0);
    buffer_.consume(taken);
    event_bytes_ -= std::min(event_bytes_, taken);
    written += taken;
  }
  const auto previous = std::exchange(written_at_, context_.env.now());
  write_traffic_.add(written, written_at_);
  if (buffer_.empty() && written_at_ - previous > busy_write_pause) buffer_.clear();
  if (pending()) {
    blocked_ = true;
    await_writable();
  }
  count_unread();
  return sent.has_value();
}

void socket_state::leave_backlog() noexcept { load_.remove_backlog(std::exchange(backlog_, 0)); }

void socket_state::count_unread() noexcept {
  const auto x = socket_state::waiting();
  unread_.set(x.all - x.states);
}

} // namespace rollcall::gateway
