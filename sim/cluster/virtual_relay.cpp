#include "sim/cluster/virtual_relay.hpp"

#include <utility>

namespace rollcall::cluster::simulated {

namespace {

instant to_instant(time_point time) { return duration_cast<instant>(time.time_since_epoch()); }

} // namespace

virtual_relay::virtual_relay(tcp_network& network, process& home, const passage_limits& limits,
                             passages::summon summon)
    : network_(network),
      home_(home),
      limits_(limits),
      summon_(std::move(summon)),
      tickets_(limits) {}

std::string virtual_relay::new_secret() const {
  return fmt::format("{:0{}}", home_.loop.random_bits(), ticket_size);
}

passages::opened virtual_relay::open(const mesh::open_passage& order) {
  auto secret = new_secret();
  auto full = tickets_.issue({secret, order.asker, order.node, order.where},
                             to_instant(home_.running_time()));
  if (!full) return secret;
  ++counts_.refused;
  return std::unexpected{std::move(full)};
}

bool virtual_relay::enter(const socket_ptr& socket, std::string_view secret) {
  const auto ticket = tickets_.redeem(secret, to_instant(home_.running_time()));
  if (!ticket) {
    ++counts_.refused;
    return false;
  }
  if (ticket->waiting != 0) {
    add_far_end(ticket->waiting, socket);
    return true;
  }
  const auto number = socket->number();
  const auto until = home_.running_time() + limits_.connect_timeout;
  pairs_[number] = {*ticket, {socket, nullptr}, until};
  ++counts_.open;
  socket->watch([self = shared_from_this(), number] { self->copy(number); });
  close_when_due(number);
  if (ticket->where.empty()) {
    const auto second = new_secret();
    tickets_.issue_second(*ticket, second, number, to_instant(until));
    summon_(ticket->node, ticket->asker, second);
    return true;
  }
  network_.connect(home_, ticket->where.port, limits_.connect_timeout,
                   [self = shared_from_this(), number](const socket_ptr& far, int /*error*/) {
                     if (!far) return self->close(number);
                     far->enable_keepalive(self->limits_.link_silence);
                     self->add_far_end(number, far);
                   });
  return true;
}

void virtual_relay::add_far_end(std::uint64_t number, const socket_ptr& socket) {
  if (!pairs_.contains(number)) return socket->close();
  pairs_[number].ends[1] = socket;
  ++counts_.opened;
  socket->watch([self = shared_from_this(), number] { self->copy(number); });
}

void virtual_relay::copy(std::uint64_t number) {
  auto& [ticket, ends, until] = pairs_.at(number);
  if (!ends[1]) {
    if (ends[0]->end()) close(number);
    return;
  }
  until = home_.running_time() + limits_.silence;
  std::size_t ended = 0;
  for (const std::size_t side : {0U, 1U}) {
    auto& from = *ends[side];
    auto& to = *ends[1 - side];
    auto bytes = from.read(to.room());
    counts_.bytes += bytes.size();
    to.write(std::move(bytes));
    if (!from.end() || !from.input().empty()) continue;
    to.end_writing();
    if (from.end() != 0 || ++ended == ends.size()) return close(number);
  }
}

void virtual_relay::close_when_due(std::uint64_t number) {
  if (!pairs_.contains(number)) return;
  if (pairs_[number].until <= home_.running_time()) return close(number);
  const auto left = pairs_[number].until - home_.running_time();
  home_.loop.at(home_.loop.now() + left, [self = shared_from_this(), number] {
    self->home_.loop.run_in(self->home_, [self, number] { self->close_when_due(number); });
  });
}

void virtual_relay::close(std::uint64_t number) {
  const auto entry = pairs_.extract(number);
  if (!entry) return;
  --counts_.open;
  tickets_.release(entry.mapped().ticket.asker);
  for (const auto& socket : entry.mapped().ends)
    if (socket) socket->close();
}

void virtual_relay::end_of(const std::string& node) {
  tickets_.revoke(node);
  for (const auto& [number, one] : std::map{pairs_})
    if (one.ticket.asker == node || one.ticket.node == node) close(number);
}

void virtual_relay::close() {
  while (!pairs_.empty()) close(pairs_.begin()->first);
}

} // namespace rollcall::cluster::simulated
