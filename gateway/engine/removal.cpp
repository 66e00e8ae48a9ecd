#include "gateway/engine/removal.hpp"

#include "gateway/follow/followers.hpp"
#include "gateway/peers/lease_desk.hpp"
#include "gateway/sessions/session_table.hpp"

#include <utility>
#include <vector>

namespace rollcall::gateway {

void disconnect_here(engine& e, const std::string& key) {
  e.streams->disconnect(key, e.env.now());
  e.sessions->disconnect(key);
  e.leases->end_leases_of(key);
}

void remove_here(engine& e, const std::string& topic, const std::string& key) {
  e.sessions->remove(topic, key);
  e.leases->end_leases_of(key, topic);
}

namespace {

/// Returns a confirmation that logs the nodes which have not confirmed, and then calls `done`.
relay::confirmation logging_unconfirmed(engine& e, const char* what, relay::confirmation done) {
  return [&e, what, done = std::move(done)](const std::vector<std::string>& nodes) {
    if (!nodes.empty()) ++e.count.disconnects_unconfirmed;
    for (const auto& node : nodes)
      e.warn("the gateway of node " + node + " has not confirmed a " + what
             + ": if that node is still running, repeat the " + what + " when its link is back");
    if (done) done(nodes);
  };
}

} // namespace

void disconnect_key(engine& e, const std::string& key, relay::confirmation done) {
  disconnect_here(e, key);
  e.others->send_disconnect(key, logging_unconfirmed(e, "disconnect", std::move(done)));
}

void remove_key(engine& e, const std::string& topic, const std::string& key,
                relay::confirmation done) {
  remove_here(e, topic, key);
  e.others->send_removal(topic, key, logging_unconfirmed(e, "removal", std::move(done)));
}

} // namespace rollcall::gateway
