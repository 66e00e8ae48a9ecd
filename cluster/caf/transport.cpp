#include "cluster/caf/transport.hpp"

#include <caf/io/middleman.hpp>
#include <caf/io/network/multiplexer.hpp>

#include <algorithm>
#include <numeric>
#include <utility>

namespace rollcall::cluster {

namespace {

class socket_transport final : public transport {
public:
  socket_transport(caf::actor_system& system, gate_setup setup, const mesh::options& mesh)
      : system_(system),
        dialer_(std::accumulate(mesh.slots.begin(), mesh.slots.end(), std::size_t{0}),
                mesh.max_look_ups + std::max<std::size_t>(mesh.max_look_ups / 4, 1),
                max_relayed_dials) {
    setup.admitted = [queue = queue_](std::unique_ptr<tcp_connection> connection) {
      queue->push(std::move(connection));
    };
    gate_ = std::make_shared<gate>(std::move(setup));
  }

  gate::opened listen(const address& where, const caf::actor& broker, const caf::actor& endpoint,
                      std::shared_ptr<const connection_guard> guard) override {
    if (!queue_->ok())
      return {0, {errc::cannot_listen, "this process has no file descriptors left"}};
    guard_ = std::move(guard);
    auto opened = gate_->open(where.host, where.port);
    if (!opened.problem) publish(broker, queue_, opened.port, endpoint, guard_);
    return opened;
  }

  void close() override {
    dialer_.close();
    gate_->close();
    queue_->clear(); // CAF stops accepting now, and the stop would wait for these in vain.
  }

  void dial(address where, dial_how how, dial_purpose purpose,
            const dialer::callback& done) override {
    if (purpose == dial_purpose::link)
      how.take_in = [entry = gate_](const auto& state) { return entry->watch(state); };
    dialer_.ask(std::move(where), std::make_shared<const dial_how>(std::move(how)), done);
  }

  void look_up(address name, const dialer::look_up_callback& done) override {
    dialer_.look_up(std::move(name), done);
  }

  caf::message hand_over(tcp_connection& connection, std::uint16_t port) override {
    return connect_message(system_, connection, port, guard_);
  }

  open_connections& connections() override { return gate_->connections(); }

  void close_after(mesh::link_loss loss, const std::string& node) override {
    gate_->close_after(loss, node);
  }

  passages::opened open_relay(const mesh::open_passage& order) override {
    return gate_->passing().open(order.asker, order.node, order.where);
  }

  void accept_through_relay(const mesh::fetch_passage& order) override {
    gate_->fetch(order.where, order.ticket);
  }

  passage_counts relay_counts() const override { return gate_->passing().counts(); }

private:
  static constexpr std::size_t max_relayed_dials = 16;

  caf::actor_system& system_;
  std::shared_ptr<connection_queue> queue_ = std::make_shared<connection_queue>();
  std::shared_ptr<const connection_guard> guard_;
  std::shared_ptr<gate> gate_;
  dialer dialer_;
};

} // namespace

transport_provider* find_transport_provider(caf::actor_system& system) {
  if (!system.has_middleman()) return nullptr;
  return dynamic_cast<transport_provider*>(&system.middleman().backend());
}

std::shared_ptr<transport> make_socket_transport(caf::actor_system& system, gate_setup setup,
                                                 const mesh::options& mesh) {
  return std::make_shared<socket_transport>(system, std::move(setup), mesh);
}

} // namespace rollcall::cluster
