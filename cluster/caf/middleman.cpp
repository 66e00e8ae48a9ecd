#include "cluster/caf/middleman.hpp"

#include "base/platform.hpp"
#include "cluster/caf/guarded_broker.hpp"
#include "cluster/caf/link_proxy.hpp"
#include "cluster/caf/link_scribe.hpp"
#include "cluster/runtime/caf_system.hpp"
#include "cluster/runtime/exit_barrier.hpp"
#include "cluster/runtime/library_turn.hpp"
#include "cluster/wire/arrival_meter.hpp"

#include <caf/actor_system_config.hpp>
#include <caf/binary_serializer.hpp>
#include <caf/io/basp/header.hpp>
#include <caf/io/basp/version.hpp>
#include <caf/io/basp_broker.hpp>
#include <caf/io/middleman.hpp>
#include <caf/io/middleman_actor.hpp>
#include <caf/io/network/acceptor_impl.hpp>
#include <caf/io/network/default_multiplexer.hpp>
#include <caf/io/network/interfaces.hpp>
#include <caf/io/network/stream_impl.hpp>
#include <caf/message.hpp>
#if ROLLCALL_CAF_0
#  include <caf/detail/get_mac_addresses.hpp>
#endif

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <poll.h>
#include <random>
#include <set>
#include <string>
#include <sys/socket.h>
#include <type_traits>
#include <unistd.h>
#include <utility>
#include <vector>

namespace rollcall::cluster {

// -- loading the middleman ----------------------------------------------------

#if ROLLCALL_CAF_0

namespace {

/// CAF 0.17 derives its node ID from the PID and from the interfaces that have an IPv4 address. So
/// all containers of an IPv6-only network would get the same ID. This middleman picks a random one,
/// as CAF 1.x does.
class random_id_middleman final : public caf::io::middleman {
public:
  explicit random_id_middleman(caf::actor_system& sys) : middleman(sys), backend_(&sys) {}

  caf::io::network::multiplexer& backend() override { return backend_; }

  void init(caf::actor_system_config& cfg) override {
    middleman::init(cfg);
    std::random_device random;
    caf::node_id::default_data::host_id_type host{};
    for (auto& byte : host) byte = static_cast<std::uint8_t>(random());
    // The base class has just set the ID, as a friend of the system. No actor has copied it yet.
    const_cast<caf::node_id&>(system().node()) =
        caf::make_node_id(static_cast<std::uint32_t>(::getpid()), host);
  }

private:
  caf::io::network::default_multiplexer backend_;
};

/// The loopback interface does not count, since its address is all zeros on every host.
bool caf_finds_mac_address() {
  const auto all = caf::detail::get_mac_addresses();
  return std::any_of(all.begin(), all.end(), [](const auto& entry) {
    return entry.second.find_first_not_of("0: ") != std::string::npos;
  });
}

} // namespace

void load_middleman(caf::actor_system_config& cfg) {
  cfg.module_factories.emplace_back([](caf::actor_system& sys) -> caf::actor_system::module* {
    const auto backend = get_or(sys.config(), "middleman.network-backend", caf::atom("default"));
    if (backend == caf::atom("default") && !caf_finds_mac_address())
      return new random_id_middleman{sys};
    return caf::io::middleman::make(sys, caf::detail::type_list<>{});
  });
}

#else

void load_middleman(caf::actor_system_config& cfg) { cfg.load<caf::io::middleman>(); }

#endif

// -- the broker of the links --------------------------------------------------

namespace {

namespace io = caf::io;

class link_broker : public guarded_broker {
public:
  link_broker(caf::actor_config& cfg, std::shared_ptr<network_executor> executor,
              std::function<void(errc, std::string)> log_loss)
      : guarded_broker(cfg, std::move(log_loss)),
        executor_(executor ? executor->shared_from_this() : nullptr),
        keeps_executor_running_(std::move(executor)) {}

  using io::basp_broker::by_id;
  using io::basp_broker::enqueue;
  compat::enqueued enqueue(caf::mailbox_element_ptr element, compat::executor*) override {
    if (library_turn::bounces(*this, *element)) return compat::enqueued(false);
    disable_connection_timeout(*element);
    if (!executor_) return io::basp_broker::enqueue(std::move(element), nullptr);
    // NOLINTNEXTLINE(bugprone-parent-virtual-call): the broker's own function ignores the executor
    return caf::scheduled_actor::enqueue(std::move(element), executor_.get());
  }

  caf::strong_actor_ptr make_proxy(caf::node_id node, caf::actor_id actor) override {
    const compat::borrowed_log log{system()};
    if (actor == caf::invalid_actor_id || !instance.tbl().lookup_direct(node))
      return io::basp_broker::make_proxy(std::move(node), actor);
    caf::actor_config cfg;
    return caf::make_actor<link_proxy, caf::strong_actor_ptr>(actor, node, &system(), cfg, this);
  }

  const char* name() const override { return "rollcall.links"; }

  caf::behavior make_behavior() override {
    const bool opens_port =
        compat::config_value<bool>(config(),
                                   compat::config_key("middleman.enable-automatic-connections"))
            .value_or(false);
    if (!opens_port) return guarded_broker::make_behavior();
    // CAF opens a port without TLS then, and publishes it in place of the application's.
    keep_published_port();
    auto result = guarded_broker::make_behavior();
    close_all();
    return result;
  }

  void on_exit() override {
    guarded_broker::on_exit();
    keeps_executor_running_ = nullptr;
  }

#if ROLLCALL_CAF_0
  /// CAF's brokers leave their mailboxes open. The next heartbeat would stay in there, and its
  /// reference to its sender would keep the broker in memory.
  bool cleanup(caf::error&& reason, caf::execution_unit* host) override {
    close_all();
    // NOLINTNEXTLINE(bugprone-parent-virtual-call): the broker's own function skips this one
    return caf::scheduled_actor::cleanup(std::move(reason), host);
  }
#endif

  // CAF would spawn an actor for each node that it learns of, which asks for its spawn server, and
  // keep it for ever. Spawning belongs to the application's connections.
  void learned_new_node_directly(const caf::node_id&, bool) override {}
  void learned_new_node_indirectly(const caf::node_id&) override {}

private:
  /// Only the mesh judges a link. CAF's broker reads its timeout from the application's config, and
  /// passes it to itself with each tick. The ticks stay, since they send CAF's
  /// heartbeats. A timeout of 0 would make CAF 1.x close all connections.
  static void disable_connection_timeout(caf::mailbox_element& element) {
    constexpr std::size_t timeout = 3; // It follows the atom, the due time and the interval.
    auto& tick = element.content();
    if (tick.size() == timeout + 1 && tick.match_element<caf::tick_atom>(0)
        && tick.match_element<caf::timespan>(timeout))
      tick.get_mutable_as<caf::timespan>(timeout) = caf::timespan::max() / 2;
  }

  /// Messages to the server keep their order: it answers, and then gets CAF's message and ours.
  void keep_published_port() {
    const auto server = caf::actor_cast<caf::actor>(compat::system_servers(system()).front());
    compat::request(
        this, server, caf::infinite,
        caf::make_message(caf::get_atom_v, std::string{"basp.default-connectivity-tcp"}))
        .then([this, server](const std::string& key, const caf::message& port) {
          compat::send(this, server, caf::make_message(caf::put_atom_v, key, port));
        });
  }

  const std::shared_ptr<network_executor> executor_;
  std::shared_ptr<network_executor> keeps_executor_running_;
};

} // namespace

caf::actor start_links(caf::actor_system& system, std::shared_ptr<network_executor> executor,
                       std::function<void(errc, std::string)> log_loss) {
  // Hidden, as CAF's own brokers: an application that waits for all actors does not wait for it.
  caf::actor_config cfg{&system.middleman().backend()};
  return system.spawn_impl<link_broker, caf::hidden + caf::lazy_init>(cfg, std::move(executor),
                                                                      std::move(log_loss));
}

void end_links(const caf::actor& broker) {
  caf::anon_send_exit(broker, caf::exit_reason::user_shutdown);
}

caf::strong_actor_ptr over_links(const caf::actor& broker, const caf::strong_actor_ptr& remote) {
  auto* of = dynamic_cast<link_broker*>(caf::actor_cast<caf::abstract_actor*>(broker));
  if (of == nullptr || !remote) return nullptr;
  return of->proxies().get(remote->node(), remote->id());
}

// -- link_scribe.hpp ----------------------------------------------------------

namespace {

/// An invalid node id must not match any.
std::string node_of(const connection_state& state, const basp_rules& rules) {
  auto id = basp_node_bytes(state.caf_node(), rules.own_node);
  return id.empty() ? std::string{"?"} : id;
}

} // namespace

link_check::link_check(std::shared_ptr<connection_state> state,
                       std::shared_ptr<const connection_guard> guard, basp_role role)
    : basp_check(guard->rules, role, node_of(*state, *guard->rules)),
      state_(std::move(state)),
      guard_(std::move(guard)) {}

bool link_check::filter(std::string_view bytes, std::string& out) {
  const auto before = dropped();
  const bool ok = take(bytes, out);
  guard_->dropped += dropped() - before;
  if (has_turned_away_actor() && !std::exchange(reported_full_, true) && guard_->cut)
    guard_->cut(*state_, std::to_string(guard_->rules->max_remote_actors)
                             + " of its actors have used this link and still run, so messages of "
                               "further actors are dropped: let those actors quit, or raise "
                               "max_remote_actors");
  if (!ok) {
    state_->cut();
    if (guard_->cut) guard_->cut(*state_, why());
    return false;
  }
  // A whole message has passed the check: the peer speaks CAF's protocol.
  if (!spoken_ && !out.empty()) {
    spoken_ = true;
    state_->spoke();
  }
  return true;
}

#if ROLLCALL_CAF_0
/// Connections that end together. If two nodes dial at once, each direction has its own.
struct link_scribe::route {
  std::vector<link_scribe*> connections;
  bool is_broken = false;
  bool has_carried_messages = false;
};

void link_scribe::note_previous_route() {
  auto& broker = static_cast<link_broker&>(*parent());
  const auto& table = broker.instance.tbl();
  const auto current = table.lookup_direct(table.lookup_direct(hdl()));
  if (!current || *current == hdl()) return;
  auto found = broker.by_id(*current);
  if (!found) { // It has just ended, and CAF has yet to update its table.
    previous_ = std::make_shared<route>(route{{}, true});
    return;
  }
  const auto& other = static_cast<link_scribe&>(*found);
  // The peer closes an accepted connection again if it does not need it.
  const bool in_use = !other.accepted_ || other.route_->has_carried_messages;
  previous_ = in_use ? other.route_ : other.previous_;
}

void link_scribe::succeed_previous_route() {
  auto& broker = static_cast<link_broker&>(*parent());
  const auto previous = std::exchange(previous_, nullptr);
  if (previous->has_carried_messages || previous->is_broken) {
    for (auto* other : previous->connections) other->state_->cut();
    broker.purge_state(broker.instance.tbl().lookup_direct(hdl()));
  } else {
    previous->connections.push_back(this);
    route_ = previous;
  }
}
#endif

link_scribe::link_scribe(io::connection_handle handle, std::shared_ptr<connection_state> state,
                         std::shared_ptr<const connection_guard> guard,
                         [[maybe_unused]] basp_role role)
    : io::scribe(handle),
      state_(std::move(state)),
      guard_(std::move(guard)),
      application_(guard_->max_write_queue) {
#if ROLLCALL_CAF_0
  accepted_ = role == basp_role::accepted;
  route_ = std::make_shared<route>(route{{this}});
#endif
}

link_scribe::~link_scribe() {
#if ROLLCALL_CAF_0
  std::erase(route_->connections, this);
  // The other connection may still bring the peer's last messages, so the peer closes it.
  for (auto* other : route_->connections) other->end_writing();
  route_->is_broken = true;
#endif
}

#if ROLLCALL_CAF_0
/// CAF 0.17 moves from a lost connection to another one of that node, and keeps its proxies. The
/// peer may have dropped its own, and messages are lost, but no monitor would fire here.
bool link_scribe::consume(caf::execution_unit* context, const void* bytes, std::size_t n) {
  const caf_use in_use;
  if (lingers_ || !in_use) return true;
  // A handshake has a header and a payload. A dialer that has no route to us repeats it.
  constexpr unsigned handshake = 2;
  const caf::intrusive_ptr<link_scribe> alive{this};
  const bool result = io::scribe::consume(context, bytes, n);
  if (consumed_ == (accepted_ ? 2 * handshake : handshake)) {
    route_->has_carried_messages = true;
  } else if (++consumed_ % handshake == 0 && accepted_ && !detached()) {
    if (consumed_ == handshake)
      note_previous_route();
    else if (previous_)
      succeed_previous_route();
  }
  return result;
}
#else
/// CAF 1.x has one connection for each node. It ignores the handshake on a further one, as if the
/// peer has lost the first one unnoticed, and then knows no sender for the messages there. It uses
/// the sender of a message that it cannot read, without a check for null. So such a connection is
/// closed, on both sides, and dialed again.
bool link_scribe::consume(caf::scheduler* context, const void* bytes, std::size_t n) {
  const caf_use in_use;
  if (lingers_ || !in_use) return true;
  constexpr unsigned handshake = 2; // its header and its payload
  if (!routed_ && ++consumed_ > handshake) {
    auto* broker = dynamic_cast<io::basp_broker*>(parent());
    routed_ = broker != nullptr && broker->instance.tbl().lookup_direct(hdl());
    if (!routed_) {
      state_->cut();
      return true; // Otherwise CAF stops reading, never sees the end, and keeps the socket.
    }
  }
  return io::scribe::consume(context, bytes, n);
}
#endif

caf::error link_scribe::admit(const outgoing_message& message, std::size_t queue_length) {
  const auto& rules = *guard_->rules;
  if (message.sender == rules.endpoint && !message.is_relayed) return {};
  const auto refuse = [this](errc code, const std::string& why) {
    ++guard_->refused;
    return make_error(code, why);
  };
  if (message.payload > rules.max_message_bytes)
    return refuse(errc::too_large, "it exceeds max_message_bytes ("
                                       + std::to_string(rules.max_message_bytes)
                                       + "): send less, or raise that limit on all nodes");
  application_.set_queue_length(queue_length);
  if (application_.take(message.sender, basp_header_size + message.payload) || message.is_essential)
    return {};
  return refuse(errc::link_full, "the link to " + printable(state_->node(), 64)
                                     + " has reached max_write_queue: send more slowly");
}

void link_scribe::flush() {
#if ROLLCALL_CAF_0
  if (route_->is_broken) return wr_buf().clear();
#endif
  write();
  // CAF itself has no limit for bytes that the peer does not read.
  application_.set_queue_length(wr_buf().size());
  if (wr_buf().size() - application_.total() <= guard_->max_write_queue || full_) return;
  full_ = true;
  state_->cut();
  if (guard_->cut)
    guard_->cut(*state_, "it is not reading from its connection: more than "
                             + std::to_string(guard_->max_write_queue)
                             + " bytes are queued for it (max_write_queue, --max-write-queue)");
}

void link_scribe::graceful_shutdown() {
  lingers_ = !detached() && parent()->getf(caf::abstract_actor::is_shutting_down_flag);
  end_writing();
  detach(nullptr, false);
}

// -- connections --------------------------------------------------------------

namespace {

namespace io = caf::io;
namespace net = caf::io::network;

using stream_handle = caf::intrusive_ptr<net::stream_manager>;

net::default_multiplexer& multiplexer(caf::actor_system& system) {
  return dynamic_cast<net::default_multiplexer&>(system.middleman().backend());
}

/// The policy of CAF's streams for our connections. Checks incoming bytes before CAF sees
/// them.
class connection_policy {
public:
  connection_policy(std::unique_ptr<tls_session> tls, std::shared_ptr<connection_state> state,
                    std::shared_ptr<const connection_guard> guard, basp_role role)
      : tls_(std::move(tls)),
        state_(std::move(state)),
        guard_(std::move(guard)),
        check_(state_, guard_, role) {}
  connection_policy(const connection_policy&) = delete;
  connection_policy& operator=(const connection_policy&) = delete;

  net::rw_state read_some(std::size_t& moved, net::native_socket fd, void* to, std::size_t most) {
    moved = 0;
    if (most == 0) return net::rw_state::indeterminate;
    for (int i = 0; i < most_in_vain; ++i) {
      if (at_ < checked_.size()) {
        moved = std::min(most, checked_.size() - at_);
        std::memcpy(to, checked_.data() + at_, moved);
        at_ += moved;
        return net::rw_state::success;
      }
      if (const auto direct = check_.direct(); direct > 0) {
        const auto result = receive(moved, fd, to, std::min(most, direct));
        check_.passed(moved);
        return result;
      }
      std::size_t n = 0;
      scratch_.resize(std::min<std::size_t>(check_.wanted(), chunk));
      if (const auto result = receive(n, fd, scratch_.data(), scratch_.size());
          result != net::rw_state::success || n == 0)
        return result;
      checked_.clear();
      at_ = 0;
      if (!check_.filter({scratch_.data(), n}, checked_)) return net::rw_state::failure;
    }
    return net::rw_state::success;
  }

  net::rw_state write_some(std::size_t& moved, net::native_socket fd, const void* from,
                           std::size_t size) {
    moved = 0;
    if (size == 0) return net::rw_state::indeterminate;
    errno = 0; // which the end of a connection leaves as it is
    const auto result = tls_ ? of(tls_->write(from, size, moved))
                             : plain(::send(fd, from, size, MSG_NOSIGNAL), moved);
    if (result == net::rw_state::failure) state_->failed(errno);
    check_.sent({static_cast<const char*>(from), moved});
    return result;
  }

  bool must_read_more(net::native_socket, std::size_t threshold) const noexcept {
    return at_ < checked_.size() || (tls_ != nullptr && tls_->pending() >= threshold);
  }

private:
  static constexpr std::size_t chunk = 64 * 1024;
  /// Limit of consecutive reads without bytes for CAF, for fairness to other connections.
  static constexpr int most_in_vain = 64;

  net::rw_state receive(std::size_t& moved, net::native_socket fd, void* to, std::size_t most) {
    errno = 0;
    const auto result =
        tls_ ? of(tls_->read(to, most, moved)) : plain(::recv(fd, to, most, 0), moved);
    if (result == net::rw_state::failure)
      state_->failed(errno);
    else
      watch_arrival(moved == 0);
    return result;
  }

  /// Call after each read. `drained`: the read returned nothing.
  void watch_arrival(bool drained) {
    // After an empty read CAF waits until the socket is readable. So a second empty read in a row
    // means that a part of a TLS record has arrived.
    const bool partial_record = std::exchange(was_drained_, drained) && drained && tls_ != nullptr;
    // The check reads a small message as a whole, and a keepalive may be behind thousands of them.
    const bool is_within_message = check_.direct() > 0 || check_.wanted() != basp_header_size;
    const bool must_wait = partial_record || (drained && is_within_message);
    if (!must_wait && !arrivals_.is_waiting()) return;
    const auto now =
        std::chrono::duration_cast<instant>(std::chrono::steady_clock::now().time_since_epoch());
    if ((!drained || partial_record) && arrivals_.end_wait(now) && guard_->arriving)
      guard_->arriving(*state_);
    if (must_wait) arrivals_.begin_wait(now);
  }

  /// No data available is a success with 0 bytes.
  static net::rw_state of(tls_session::result x) {
    return x == tls_session::result::failed ? net::rw_state::failure : net::rw_state::success;
  }

  static net::rw_state plain(ssize_t n, std::size_t& moved) {
    if (n > 0) {
      moved = static_cast<std::size_t>(n);
      return net::rw_state::success;
    }
    const bool again = n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR);
    return again ? net::rw_state::success : net::rw_state::failure;
  }

  std::unique_ptr<tls_session> tls_;
  std::shared_ptr<connection_state> state_;
  std::shared_ptr<const connection_guard> guard_;
  link_check check_;
  std::string scratch_;
  std::string checked_; ///< for CAF, from `at_` on
  std::size_t at_ = 0;
  bool was_drained_ = false;
  arrival_meter arrivals_;
};

/// A handler that reads keeps its scribe or doorman alive until the event loop has removed it. If
/// the loop has not added it yet, CAF cancels both steps, and the descriptor would leak.
void stop_reading(net::event_handler& handler) {
  handler.passivate();
  if ((handler.eventbf() & POLLIN) == 0) handler.removed_from_loop(net::operation::read);
}

class connection_scribe : public link_scribe {
public:
  connection_scribe(net::default_multiplexer& where, tcp_connection& x,
                    const std::shared_ptr<const connection_guard>& guard, basp_role role)
      : link_scribe(net::conn_hdl_from_socket(x.fd), x.state, guard, role),
        stream_(where, std::exchange(x.fd, -1), std::move(x.tls), x.state, guard, role) {}

  ~connection_scribe() override { state().closed(); }

  void configure_read(io::receive_policy::config how) override {
    stream_.configure_read(how);
    if (!std::exchange(started_, true)) stream_.start(this);
  }
  void ack_writes(bool enable) override { stream_.ack_writes(enable); }
  io_buffer& wr_buf() override { return stream_.wr_buf(); }
  io_buffer& rd_buf() override { return stream_.rd_buf(); }
  std::string addr() const override {
    auto x = net::remote_addr_of_fd(stream_.fd());
    return x ? *x : std::string{};
  }
  std::uint16_t port() const override {
    auto x = net::remote_port_of_fd(stream_.fd());
    return x ? *x : std::uint16_t{0};
  }
  void add_to_loop() override { stream_.activate(this); }
  void remove_from_loop() override {
    if (!lingers()) stop_reading(stream_);
  }

private:
  void write() override {
    shrink_buffer();
    stream_.flush(stream_handle{this});
  }
  void end_writing() override { stream_.graceful_shutdown(); }

  /// CAF has two write buffers, which it swaps at each write and never shrinks. After some
  /// small writes in a row a large buffer is replaced by a small one.
  void shrink_buffer() {
    constexpr std::size_t large = 256 * 1024;
    constexpr unsigned most = 8;
    auto& buffer = stream_.wr_buf();
    if (buffer.capacity() < large || buffer.size() > buffer.capacity() / 16) {
      if (buffer.size() >= large / 16) small_writes_ = 0;
      return;
    }
    if (++small_writes_ < most) return;
    io_buffer(buffer.begin(), buffer.end()).swap(buffer);
  }

  bool started_ = false;
  unsigned small_writes_ = 0; ///< in a row, with a large buffer
  net::stream_impl<connection_policy> stream_;
};

io::scribe_ptr make_scribe(caf::actor_system& system, tcp_connection& x,
                           const std::shared_ptr<const connection_guard>& guard, basp_role role) {
  return caf::make_counted<connection_scribe>(multiplexer(system), x, guard, role);
}

/// Accepts connections from the queue.
class queue_policy {
public:
  explicit queue_policy(std::shared_ptr<connection_queue> queue) : queue_(std::move(queue)) {}
  bool try_accept(net::native_socket& result, net::native_socket fd) {
    char one = 0;
    if (::recv(fd, &one, 1, MSG_DONTWAIT) != 1) return false;
    result = queue_->next();
    return result >= 0;
  }

private:
  std::shared_ptr<connection_queue> queue_;
};

class queue_doorman : public io::doorman {
public:
  queue_doorman(net::default_multiplexer& where, int fd, std::shared_ptr<connection_queue> queue,
                std::uint16_t port, std::shared_ptr<const connection_guard> guard)
      : io::doorman(net::accept_hdl_from_socket(fd)),
        queue_(queue),
        guard_(std::move(guard)),
        port_(port),
        acceptor_(where, fd, std::move(queue)) {}

  bool new_connection() override {
    auto x = queue_->pop();
    if (x == nullptr || detached()) return false;
    auto& where = acceptor_.backend();
    auto scribe = make_scribe(parent()->system(), *x, guard_, basp_role::accepted);
    const auto handle = scribe->hdl();
    parent()->add_scribe(std::move(scribe));
    return io::doorman::new_connection(&where, handle);
  }
  void launch() override { acceptor_.start(this); }
  void graceful_shutdown() override { detach(&acceptor_.backend(), false); }
  std::string addr() const override { return "rollcall"; }
  std::uint16_t port() const override { return port_; }
  void add_to_loop() override { acceptor_.activate(this); }
  void remove_from_loop() override { stop_reading(acceptor_); }

private:
  std::shared_ptr<connection_queue> queue_;
  std::shared_ptr<const connection_guard> guard_;
  std::uint16_t port_;
  net::acceptor_impl<queue_policy> acceptor_;
};

} // namespace

// -- queue ---------------------------------------------------------------------------

connection_queue::connection_queue() {
  auto [write_end, read_end] = platform::open_socket_pair();
  ends_[0] = write_end.release();
  ends_[1] = read_end.release();
}

connection_queue::~connection_queue() {
  for (const int fd : ends_)
    if (fd >= 0) ::close(fd);
}

int connection_queue::take_readable_end() noexcept { return std::exchange(ends_[1], -1); }

void connection_queue::push(std::unique_ptr<tcp_connection> x) {
  {
    const std::lock_guard lock{mutex_};
    connections_.push_back(std::move(x));
  }
  const char one = 1;
  if (::send(ends_[0], &one, 1, MSG_NOSIGNAL) == 1) return;
  const std::lock_guard lock{mutex_};
  if (!connections_.empty())
    connections_.pop_back(); // the pipe is full: CAF has not taken connections for long
}

void connection_queue::clear() {
  const std::lock_guard lock{mutex_};
  connections_.clear();
}

int connection_queue::next() noexcept {
  const std::lock_guard lock{mutex_};
  return connections_.empty() ? -1 : connections_.front()->fd;
}

std::unique_ptr<tcp_connection> connection_queue::pop() {
  const std::lock_guard lock{mutex_};
  if (connections_.empty()) return nullptr;
  auto x = std::move(connections_.front());
  connections_.pop_front();
  return x;
}

// -- to the broker ---------------------------------------------------------------------

bool has_network(caf::actor_system& system) {
  return system.has_middleman()
         && dynamic_cast<net::default_multiplexer*>(&system.middleman().backend()) != nullptr;
}

std::uint64_t basp_version() noexcept { return io::basp::version; }

void publish(const caf::actor& broker, std::shared_ptr<connection_queue> queue, std::uint16_t port,
             const caf::actor& endpoint, std::shared_ptr<const connection_guard> guard) {
  const int fd = queue->take_readable_end();
  io::doorman_ptr doorman = caf::make_counted<queue_doorman>(
      multiplexer(broker->home_system()), fd, std::move(queue), port, std::move(guard));
  compat::anon_send(broker, caf::make_message(caf::publish_atom_v, std::move(doorman), port,
                                              caf::actor_cast<caf::strong_actor_ptr>(endpoint),
                                              std::set<std::string>{}));
}

caf::message connect_message(caf::actor_system& system, tcp_connection& x, std::uint16_t port,
                             const std::shared_ptr<const connection_guard>& guard) {
  return caf::make_message(caf::connect_atom_v, make_scribe(system, x, guard, basp_role::dialed),
                           port);
}

caf::message unpublish_message(const caf::actor_addr& endpoint, std::uint16_t port) {
  return caf::make_message(caf::unpublish_atom_v, endpoint, port);
}

// -- the rules of the protocol ------------------------------------------------

namespace {

/// Returns the first bytes of the payload of a message with these types.
template <class... Ts>
std::string start_of(caf::actor_system& system, Ts... xs) {
  const auto values = (compat::bytes_of(system, xs).size() + ...);
  auto message = caf::make_message(std::move(xs)...);
#if ROLLCALL_CAF_0
  auto result = compat::bytes_of(system, std::vector<caf::strong_actor_ptr>{}, std::move(message));
#else
  auto result = compat::bytes_of(system, std::move(message));
#endif
  result.resize(result.size() - values);
  return result;
}

#if ROLLCALL_CAF_0
void name_types(basp_rules& to) {
  to.types = basp_rules::type_list::names;
  // Type names are part of the protocol of CAF 0.17.
  to.refused_types = {"@exit",          "@down",       "@message",         "@timeout",
                      "@group",         "@group_down", "@open_stream_msg", "@upstream_msg",
                      "@downstream_msg"};
  to.error_type = "@error";
}
#else
std::string number(caf::type_id_t x) {
  return {static_cast<char>(x >> 8), static_cast<char>(x & 0xff)};
}

void name_types(basp_rules& to) {
  to.types = basp_rules::type_list::numbers;
  to.refused_types = {number(caf::type_id_v<caf::exit_msg>), number(caf::type_id_v<caf::down_msg>),
                      number(caf::type_id_v<caf::message>),
                      number(caf::type_id_v<caf::timeout_msg>)};
  to.error_type = number(caf::type_id_v<caf::error>);
}
#endif

} // namespace

basp_rules make_basp_rules(caf::actor_system& system, const caf::actor& endpoint) {
  basp_rules x;
  x.version = caf::io::basp::version;
  x.own_node = compat::bytes_of(system, system.node());
  x.endpoint = endpoint.id();
  name_types(x);
  const caf::strong_actor_ptr nobody;
  const std::uint64_t number{0};
  // Packets; requests for handles of actors, and their responses.
  x.handle_to_endpoint = start_of(system, nobody);
  x.handle_refusal =
      start_of(system, caf::error{}) + compat::bytes_of(system, make_error(errc::limit_reached));
  const auto refused = make_error(errc::cannot_travel, std::string{basp_refused_response_text});
  x.response_refusal = start_of(system, caf::error{}) + compat::bytes_of(system, refused);
  x.to_endpoint = {start_of(system, std::string{}),
                   start_of(system, std::string{}, number, number, number),
                   start_of(system, caf::error{}), x.handle_to_endpoint};
  const auto handle = compat::bytes_of(system, nobody).size();
  for (auto start : {compat::bytes_of(system, std::vector<caf::strong_actor_ptr>{},
                              caf::make_message(caf::link_atom_v, nobody)),
                     compat::bytes_of(system, std::vector<caf::strong_actor_ptr>{},
                              caf::make_message(caf::unlink_atom_v, nobody))}) {
#if !ROLLCALL_CAF_0
    start.erase(0, compat::bytes_of(system, std::vector<caf::strong_actor_ptr>{}).size());
#endif
    start.resize(start.size() - handle);
    x.link_messages.push_back(std::move(start));
  }
  return x;
}

} // namespace rollcall::cluster
