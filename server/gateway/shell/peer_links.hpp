// Carries messages between the gateways of a cluster, over the links of their nodes.
//
// Gateways find each other in a tracker of their own, "<tracker>.gateways". Each is present in the
// topic "gateways", and in "polls:<its name>", to which its messages are dispatched. Until it
// serves all requests, it is also present in "starting", and while it has bans in "bans".
//
// Thread-safety: the gateway's thread, except `start` and `stop`, which block.
#pragma once

#include "gateway/engine/engine.hpp"
#include "rollcall/cluster.hpp"
#include "rollcall/subscription.hpp"
#include "rollcall/tracker.hpp"

#include <memory>
#include <string>

namespace rollcall::gateway {

class peer_links final : public peer_port {
public:
  /// Uses the options of the tracker `beside`. The gateways of one actor system share the tracker
  /// of gateways. Errors: those of `start_tracker` and `tracker::track`.
  static expected<std::unique_ptr<peer_links>> start(caf::actor_system&, const tracker& beside,
                                                     const cluster_node&, engine&);
  ~peer_links() override;

  std::vector<peer_gateway> all() const override;
  std::optional<peer_gateway> find(const std::string& name) const override;
  void send(const std::string& gateway, peer_message) override;
  void announce_open() override;
  void announce_bans(bool has_some) override;
  std::size_t max_bytes() const noexcept override { return max_bytes_; }
  /// Thread-safety: any thread.
  const tracker& gateways() const noexcept { return gateways_; }
  const caf::actor& actor() const noexcept { return receiver_; }

  /// Ends the actor. The last gateway also stops the tracker of gateways.
  void stop();

private:
  peer_links(caf::actor_system&, tracker gateways, std::string name);

  caf::actor_system& system_;
  const tracker gateways_;
  const std::string name_;
  const std::size_t max_bytes_;
  caf::actor receiver_;
  subscription members_, links_;
  bool stopped_ = false;
};

} // namespace rollcall::gateway
