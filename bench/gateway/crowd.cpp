// Everything that is timed carries a mark: `@`, a letter for its kind, and the time. No other part
// of a frame has an `@`, so one `memchr` replaces a JSON parser.
#include "bench/gateway/crowd.hpp"

#include <fmt/format.h>

#include <charconv>
#include <cmath>
#include <numeric>
#include <stdexcept>
#include <utility>

namespace fanout {

namespace {

constexpr std::string_view cursor_mark = "@t\":";
constexpr char close_frame = '\x88';
constexpr std::int64_t seats = crowd::max_room_size;
constexpr std::int64_t setup_timeout = 60 * one_second;

/// Above this rate a client sends several cursors in one write, or the generator would not keep up.
constexpr double max_writes_per_second = 50'000;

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

std::string cursor_stamp(std::int64_t at_us, std::size_t seat) {
  return fmt::format("\"{}{}", cursor_mark, at_us * seats + static_cast<std::int64_t>(seat));
}

crowd::crowd(crowd_plan plan, const std::vector<std::uint16_t>& ports) : plan_(std::move(plan)) {
  const auto tls = plan_.tls ? client_tls() : nullptr;
  const auto total = plan_.rooms * plan_.room_size;
  for (std::size_t i = 0; i < total; ++i) {
    const auto room = i / plan_.room_size;
    const auto port = ports[(plan_.place == placement::spread ? i : room) % ports.size()];
    auto& added = clients_.emplace_back(connect_to(port, plan_.receive_buffer), tls);
    added.seat = i % plan_.room_size;
    added.topic = plan_.topic_prefix + std::to_string(room);
    if (plan_.by == carrier::updates) added.last_seen_us.resize(plan_.room_size);
    poller_.add(added.connection.fd(), i);
    added.connection.output = upgrade_request;
    flush(added);
    if (size() % 250 != 0 && size() != total) continue; // stay within the listen backlog
    receive_until([&] { return upgraded_ == size() || counts.closed != 0; }, setup_timeout);
    if (upgraded_ != size())
      throw std::runtime_error(
          fmt::format("only {} of {} connections were upgraded", upgraded_, size()));
  }
}

void crowd::send_joins() {
  for (auto& x : clients_) {
    append_frame(x.connection.output,
                 fmt::format(R"(["1","@j{0}","{1}","phx_join",{{"key":"{1}/{2}"}}])", now_us(),
                             x.topic, x.seat),
                 stream::role::client);
    flush(x);
  }
}

void crowd::join_and_settle() {
  send_joins();
  const auto total = static_cast<std::int64_t>(size());
  receive_until([&] { return counts.joins.count() + counts.errors >= total; }, setup_timeout);
  if (counts.joins.count() != total)
    throw std::runtime_error(
        fmt::format("only {} of {} joins succeeded", counts.joins.count(), total));
  settle(one_second / 5, setup_timeout);
  counts = {};
}

std::int64_t crowd::settle(std::int64_t quiet_us, std::int64_t timeout_us) {
  auto bytes = counts.bytes;
  auto last = now_us();
  receive_until(
      [&] {
        if (std::exchange(bytes, counts.bytes) != counts.bytes) last = now_us();
        return now_us() - last >= quiet_us;
      },
      timeout_us);
  return last;
}

void crowd::send_cursors(std::size_t index, std::int64_t count) {
  auto& sender = clients_[index];
  if (!sender.connection.output.empty() || sender.connection.closed()) {
    counts.held_back += count;
    return;
  }
  for (std::int64_t i = 0; i < count; ++i) {
    sender.last_sent_us = std::max(now_us(), sender.last_sent_us + 1);
    append_frame(sender.connection.output,
                 fmt::format(R"(["1","{}","{}","{}",{{"x":412,"y":977,{}}}])", ++counts.sent,
                             sender.topic, plan_.by == carrier::events ? "cursor" : "update",
                             cursor_stamp(sender.last_sent_us, sender.seat)),
                 stream::role::client);
  }
  flush(sender);
}

void crowd::send_heartbeat(std::size_t index) {
  auto& sender = clients_[index];
  const bool idle = sender.connection.output.empty();
  append_frame(sender.connection.output,
               fmt::format(R"([null,"@h{}","phoenix","heartbeat",{{}}])", now_us()),
               stream::role::client);
  ++counts.heartbeats_sent;
  if (idle) flush(sender);
}

void crowd::run(double hz, std::int64_t duration_us) {
  const auto rate = hz * static_cast<double>(size());
  const auto batch = std::ceil(rate / max_writes_per_second);
  std::size_t stride = 7919; // consecutive senders are in different rooms
  while (std::gcd(stride, size()) != 1) ++stride;
  const auto start = now_us();
  std::size_t writes = 0;
  std::size_t heartbeats = 0;
  for (std::int64_t elapsed = 0; elapsed < duration_us; elapsed = now_us() - start) {
    const auto due = static_cast<std::size_t>(static_cast<double>(elapsed) / 1e6 * rate / batch);
    // A generator that is behind must still read.
    for (const auto end = std::min(due, writes + 512); writes < end; ++writes)
      send_cursors(writes * stride % size(), static_cast<std::int64_t>(batch));
    if (heartbeats < static_cast<std::size_t>(elapsed * 10 / one_second))
      send_heartbeat(heartbeats++ * stride % size());
    receive(writes < due ? 0 : 1);
  }
}

bool crowd::receive_until(const std::function<bool()>& done, std::int64_t timeout_us) {
  for (const auto deadline = now_us() + timeout_us; !done(); receive(1))
    if (now_us() >= deadline) return false;
  return true;
}

void crowd::drain() {
  const auto complete = [&] {
    return counts.delivered >= expected() && counts.heartbeats.count() >= counts.heartbeats_sent;
  };
  for (int i = 0; i < 10 && !receive_until(complete, one_second / 10); ++i)
    if (plan_.by == carrier::updates && current_share() == 1) return;
}

std::int64_t crowd::expected() const {
  return counts.sent * static_cast<std::int64_t>(plan_.room_size - 1);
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
  return static_cast<double>(current) / static_cast<double>(size() * (plan_.room_size - 1));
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
    const auto now = now_us();
    const auto before = input.size();
    while (!input.empty() && input.front() != close_frame) {
      const auto text = take_frame(input);
      if (!text) break;
      count_frame(reader, *text, now);
    }
    if (!input.empty() && input.front() == close_frame) reader.connection.mark_closed();
    counts.bytes += static_cast<std::int64_t>(before - input.size());
  }
  reader.connection.keep(input);
  if (reader.connection.closed()) {
    poller_.remove(reader.connection.fd());
    ++counts.closed;
  }
}

void crowd::count_frame(client& reader, std::string_view text, std::int64_t now) {
  const auto at = text.find('@');
  const auto mark = at == std::string_view::npos ? std::string_view{} : text.substr(at);
  if (mark.starts_with(cursor_mark)) {
    if (plan_.by == carrier::events)
      count_cursor(mark.substr(cursor_mark.size()), now);
    else
      count_updates(reader, mark, now);
  } else if (contains(text, "missed\"")) {
    ++counts.notices;
  } else if (contains(text, "error\"")) {
    ++counts.errors;
  } else if (mark.starts_with("@h")) {
    counts.heartbeats.add(now - leading_number(mark.substr(2)));
  } else if (mark.starts_with("@j")) {
    counts.joins.add(now - leading_number(mark.substr(2)));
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
