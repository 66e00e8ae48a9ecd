// A cursor has the mark `@t`, and the ref of a join is `@j`. No other part of a frame has an `@`,
// so one `memchr` replaces a JSON parser.
#include "bench/gateway/crowd.hpp"

#include <fmt/format.h>

#include <charconv>
#include <numeric>
#include <stdexcept>

namespace fanout {

namespace {

constexpr std::string_view cursor_mark = "@t\":";
constexpr char close_frame = '\x88';
constexpr std::int64_t seats = 10'000; ///< A cursor's stamp is its time * seats + its seat.
constexpr std::int64_t setup_timeout = 60 * one_second;

constexpr std::string_view upgrade_request =
    "GET /socket/websocket?vsn=2.0.0 HTTP/1.1\r\nHost: 127.0.0.1\r\nUpgrade: websocket\r\n"
    "Connection: Upgrade\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"
    "Sec-WebSocket-Version: 13\r\n\r\n";

std::int64_t leading_number(std::string_view text) {
  std::int64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

} // namespace

crowd::crowd(std::size_t clients, carrier by, std::uint16_t port) : by_(by) {
  for (std::size_t i = 0; i < clients; ++i) {
    auto& added = clients_.emplace_back(connect_to(port));
    added.seat = i % room_size;
    added.topic = fmt::format("room:{}", i / room_size);
    if (by == carrier::updates) added.last_seen_us.resize(room_size);
    poller_.add(added.connection.fd(), i);
    added.connection.output = upgrade_request;
    flush(added);
    if (size() % 250 != 0 && size() != clients) continue; // stay within the listen backlog
    receive_until([&] { return upgraded_ == size() || counts.faults != 0; }, setup_timeout);
    if (upgraded_ != size())
      throw std::runtime_error(
          fmt::format("only {} of {} connections were upgraded", upgraded_, size()));
  }
  join_and_settle();
}

void crowd::join_and_settle() {
  for (auto& x : clients_) {
    append_frame(x.connection.output,
                 fmt::format(R"(["1","@j","{0}","phx_join",{{"key":"{0}/{1}"}}])", x.topic, x.seat),
                 stream::role::client);
    flush(x);
  }
  receive_until([&] { return joined_ == size() || counts.faults != 0; }, setup_timeout);
  if (joined_ != size())
    throw std::runtime_error(fmt::format("only {} of {} joins succeeded", joined_, size()));
  receive_until([&] { return now_us() - last_read_us_ >= one_second / 5; }, setup_timeout);
}

void crowd::send_cursor(client& sender) {
  if (!sender.connection.output.empty() || sender.connection.closed()) return;
  sender.last_sent_us = std::max(now_us(), sender.last_sent_us + 1);
  append_frame(sender.connection.output,
               fmt::format(R"(["1","{}","{}","{}",{{"x":412,"y":977,"{}{}}}])", ++counts.sent,
                           sender.topic, by_ == carrier::events ? "cursor" : "update", cursor_mark,
                           sender.last_sent_us * seats + static_cast<std::int64_t>(sender.seat)),
               stream::role::client);
  flush(sender);
}

void crowd::run(std::int64_t duration_us) {
  std::size_t stride = 7919; // consecutive senders are in different rooms
  while (std::gcd(stride, size()) != 1) ++stride;
  const auto start = now_us();
  std::size_t writes = 0;
  for (std::int64_t elapsed = 0; elapsed < duration_us; elapsed = now_us() - start) {
    const auto due = static_cast<std::size_t>(elapsed * hz) * size() / one_second;
    // A generator that is behind must still read.
    for (const auto end = std::min(due, writes + 512); writes < end; ++writes)
      send_cursor(clients_[writes * stride % size()]);
    receive(writes < due ? 0 : 1);
  }
  const auto complete = [&] { return counts.delivered >= expected(); };
  for (int i = 0; i < 10 && !receive_until(complete, one_second / 10); ++i)
    if (by_ == carrier::updates && current_share() == 1) return;
}

bool crowd::receive_until(const std::function<bool()>& done, std::int64_t timeout_us) {
  for (const auto deadline = now_us() + timeout_us; !done(); receive(1))
    if (now_us() >= deadline) return false;
  return true;
}

std::int64_t crowd::expected() const {
  return counts.sent * static_cast<std::int64_t>(room_size - 1);
}

double crowd::current_share() const {
  std::size_t current = 0;
  for (std::size_t i = 0; i < size(); ++i) {
    const auto& listener = clients_[i];
    for (std::size_t seat = 0; seat < listener.last_seen_us.size(); ++seat)
      if (seat != listener.seat
          && listener.last_seen_us[seat] == clients_[i - listener.seat + seat].last_sent_us)
        ++current;
  }
  return static_cast<double>(current) / static_cast<double>(size() * (room_size - 1));
}

void crowd::flush(client& sender) {
  if (!sender.connection.flush()) unflushed_.push_back(&sender);
}

void crowd::receive(int timeout_ms) {
  for (const auto& event : poller_.wait(timeout_ms, 256)) read(clients_[event.data.u64]);
  std::erase_if(unflushed_, [](client* x) { return x->connection.flush(); });
}

void crowd::read(client& reader) {
  auto input = reader.connection.read(buffer_);
  if (!reader.upgraded) {
    if (const auto header = take_http_header(input)) {
      if (!header->starts_with("HTTP/1.1 101"))
        throw std::runtime_error(
            fmt::format("the upgrade was rejected: {}", header->substr(0, header->find('\r'))));
      reader.upgraded = true;
      ++upgraded_;
    }
  }
  if (reader.upgraded) {
    last_read_us_ = now_us();
    while (!input.empty() && input.front() != close_frame) {
      const auto text = take_frame(input);
      if (!text) break;
      count_frame(reader, *text, last_read_us_);
    }
    if (!input.empty() && input.front() == close_frame) reader.connection.mark_closed();
  }
  reader.connection.keep(input);
  if (reader.connection.closed()) {
    poller_.remove(reader.connection.fd());
    ++counts.faults;
  }
}

void crowd::count_frame(client& reader, std::string_view text, std::int64_t now) {
  const auto at = text.find('@');
  const auto mark = at == std::string_view::npos ? std::string_view{} : text.substr(at);
  if (mark.starts_with(cursor_mark)) {
    if (by_ == carrier::events)
      count_cursor(mark.substr(cursor_mark.size()), now);
    else
      count_updates(reader, mark, now);
  } else if (contains(text, "missed\"") || contains(text, "error\"")) {
    ++counts.faults;
  } else if (mark.starts_with("@j")) {
    ++joined_;
  }
}

// A diff also has the previous metas, and a state has unchanged ones. Only a cursor that is newer
// than the sender's last one counts.
void crowd::count_updates(client& reader, std::string_view text, std::int64_t now) {
  for (auto at = text.find(cursor_mark); at != std::string_view::npos;
       at = text.find(cursor_mark, at + 1)) {
    const auto digits = text.substr(at + cursor_mark.size());
    const auto stamp = leading_number(digits);
    const auto seat = static_cast<std::size_t>(stamp % seats);
    if (seat == reader.seat || stamp / seats <= reader.last_seen_us.at(seat)) continue;
    reader.last_seen_us[seat] = stamp / seats;
    count_cursor(digits, now);
  }
}

void crowd::count_cursor(std::string_view digits, std::int64_t now) {
  if (++counts.delivered < 1000 || counts.delivered % 13 == 0)
    counts.ages.add(now - leading_number(digits) / seats);
}

} // namespace fanout
