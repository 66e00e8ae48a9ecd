// A client as a room sees it: where its frames go, and whether it can take more.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/context.hpp"
#include "gateway/basics/transport.hpp"
#include "gateway/channels/version_1.hpp"
#include "gateway/load/slow_clients.hpp"

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

namespace rollcall::gateway {

class recipient {
public:
  recipient(context& c, const slow_clients& slow, version_1_copies& version_1, std::uint64_t id,
            transport& to, serializer form)
      : context_(c), to_(&to), form_(form), id_(id), slow_(slow), version_1_(version_1) {}
  recipient(const recipient&) = delete;
  recipient& operator=(const recipient&) = delete;

  std::uint64_t id() const noexcept { return id_; }
  serializer form() const noexcept { return form_; }
  /// `order`: see `held_events::event`.
  void note_event(std::uint64_t order) noexcept {
    if (order != 0) last_order_ = order;
  }
  bool is_past(std::uint64_t order) const noexcept { return order != 0 && order < last_order_; }

  // Events count against no limit of presences, and a large state against none but that of states.
  bool takes_event() const noexcept;
  bool takes_diff() const noexcept;
  /// Also for the sum of the diffs that the client has missed.
  bool takes_state() const noexcept;
  void drop_events(const void* source) const noexcept {
    if (to_ != nullptr) to_->drop_events(source);
  }
  void send(const outgoing&);
  /// Loads what `send` will need into the cache.
  void prefetch_transport() const noexcept {
    __builtin_prefetch(to_);
    if (to_ != nullptr) __builtin_prefetch(reinterpret_cast<const char*>(to_) + 64);
  }
  /// Records that the topic has more to send when the client has read on.
  void left_behind(const std::string& topic) { left_behind_.insert(topic); }
  /// Ends a channel with `phx_error`, so that the client joins it again. Destroys no recipient.
  virtual void fail_channel(const std::string& topic, std::string_view code,
                            std::string_view message) = 0;

protected:
  ~recipient() = default;

  context& context_;
  transport* to_;         ///< null after the connection has ended
  const serializer form_; ///< beside `to_`, since each message to a client needs both
  std::uint64_t last_order_ = 0;
  const std::uint64_t id_;
  std::set<std::string> left_behind_;

private:
  const slow_clients& slow_;
  version_1_copies& version_1_;
};

} // namespace rollcall::gateway
