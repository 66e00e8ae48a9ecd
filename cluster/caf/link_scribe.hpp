// What a connection of the links does between CAF's broker and its stream of bytes, whether that
// stream is a socket or virtual. middleman.cpp implements it, beside the broker.
#pragma once

#include "cluster/caf/middleman.hpp"
#include "cluster/mesh/write_budget.hpp"

#include <caf/io/scribe.hpp>

#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

namespace rollcall::cluster {

/// The type of the buffers of CAF's scribes.
using io_buffer = std::remove_reference_t<decltype(std::declval<caf::io::scribe&>().wr_buf())>;

/// Checks incoming bytes before CAF sees them, and reports to the guard.
class link_check : public basp_check {
public:
  link_check(std::shared_ptr<connection_state>, std::shared_ptr<const connection_guard>, basp_role);

  /// Appends the bytes that pass to `out`. Returns false if it has cut the connection.
  bool filter(std::string_view bytes, std::string& out);

private:
  std::shared_ptr<connection_state> state_;
  std::shared_ptr<const connection_guard> guard_;
  bool spoken_ = false;
  bool reported_full_ = false;
};

struct outgoing_message {
  caf::actor_id sender = caf::invalid_actor_id;
  std::size_t payload = 0;   ///< Its size in bytes.
  bool is_essential = false; ///< It also enters a full queue.
  bool is_relayed = false;   ///< Its sender runs on another node.
};

/// Limits the write queue, and corrects how CAF handles two connections to one process.
class link_scribe : public caf::io::scribe {
public:
  link_scribe(caf::io::connection_handle, std::shared_ptr<connection_state>,
              std::shared_ptr<const connection_guard>, basp_role);
  ~link_scribe() override;

  bool consume(compat::executor* context, const void* bytes, std::size_t n) override;
  void flush() override;
  void graceful_shutdown() override;
  /// Returns why the message must not be appended to a `wr_buf` of that length, if there is a
  /// reason. What is admitted within the application's budget never ends the link.
  caf::error admit(const outgoing_message&, std::size_t queue_length);

protected:
  connection_state& state() const noexcept { return *state_; }
  /// True if the node stops, and discards input until the peer closes or the connection is cut.
  /// Closing a socket with unread input resets it, which may lose our last frames.
  bool lingers() const noexcept { return lingers_; }

private:
  /// Begins to send `wr_buf`.
  virtual void write() = 0;
  /// Sends the end of the stream after all that was flushed.
  virtual void end_writing() = 0;

  bool full_ = false;
  bool lingers_ = false;
#if ROLLCALL_CAF_0
  struct route;
  void note_previous_route();
  void succeed_previous_route();

  bool accepted_ = false;
  std::shared_ptr<route> route_;
  std::shared_ptr<route> previous_; ///< The route that CAF used when this connection came.
#else
  bool routed_ = false; ///< CAF knows the node of this connection.
#endif
  unsigned consumed_ = 0;
  std::shared_ptr<connection_state> state_;
  std::shared_ptr<const connection_guard> guard_;
  write_budget application_;
};

} // namespace rollcall::cluster
