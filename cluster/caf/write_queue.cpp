#include "cluster/caf/write_queue.hpp"

#include <caf/io/basp_broker.hpp>
#include <caf/io/middleman.hpp>
#include <caf/io/network/multiplexer.hpp>

#include <utility>

namespace rollcall::cluster {

// The I/O thread runs its work in order, so the broker has written earlier messages by then.
void measure_write_queue(const caf::actor& broker, const caf::node_id& peer,
                         std::function<void(std::size_t)> done) {
  broker->home_system().middleman().backend().post([broker, peer, done = std::move(done)] {
    auto& links =
        dynamic_cast<caf::io::basp_broker&>(*caf::actor_cast<caf::abstract_actor*>(broker));
    const auto connection = links.instance.tbl().lookup_direct(peer);
    done(connection && links.valid(*connection) ? links.wr_buf(*connection).size() : 0);
  });
}

} // namespace rollcall::cluster
