// CAF's BASP broker, guarded against the application's code. A value that cannot be serialized or
// deserialized loses only its own message, and no actor is destroyed in the network thread.
// A message that exceeds a limit of its link also fails alone.
//
// CAF's own broker dies of an exception in an `inspect`. If an `inspect` fails, it writes a part of
// the message, and tells no caller. So this class converts the values of the application itself.
//
// It relies on these internals of CAF, and test/system/application_code fails if one changes:
//  1. A proxy passes each message to the broker as (forward_atom, sender, [stages,] receiver, ID,
//     content), and a scribe passes each header and each payload as one `new_data_msg`.
//  2. `this_context` has the header and the reading state of the connection.
//  3. The payload of a message is [two node IDs if it is routed,] [the stages on CAF 0.17,] and the
//     content. That of a down message is two node IDs and the exit reason.
//  4. `proxy_announced` and `monitored_actors` decide which nodes learn of an actor's exit.
//  5. Without deserialization workers, CAF delivers each message before it reads the next one.
//
// Thread-safety: none. It runs in CAF's network thread.
#pragma once

#include "base/log_throttle.hpp"
#include "cluster/runtime/caf_actors.hpp"
#include "cluster/runtime/inspect_guard.hpp"
#include "rollcall/errc.hpp"

#include <caf/io/basp_broker.hpp>

#include <functional>
#include <string>
#include <vector>

namespace rollcall::cluster {

struct outgoing_message;

class guarded_broker : public caf::io::basp_broker {
public:
  /// `log_loss` gets a sentence for each lost value that no caller learns of. It may be null.
  guarded_broker(caf::actor_config&, std::function<void(errc, std::string)> log_loss);

  caf::behavior make_behavior() override;
  resume_result resume(compat::executor*, std::size_t max_messages) override;
  void proxy_announced(const caf::node_id& watcher, caf::actor_id) override;
  void on_cleanup(const caf::error&) override;
  void on_exit() override;

private:
  using header = caf::io::basp::header;
  /// The actors that a response passes through. Only CAF 0.17 has them.
  using stage_list = std::vector<caf::strong_actor_ptr>;
  using bytes = decltype(caf::io::new_data_msg::buf);

  void pass_to_caf();
  void log(const caf::error&);

  void write_message(const caf::strong_actor_ptr& from, const caf::strong_actor_ptr& to,
                     caf::message_id, const caf::message&, const stage_list&);
  caf::error append_message(caf::io::connection_handle, header, const caf::message&, bool is_paced);
  caf::error admit(caf::io::connection_handle, const outgoing_message&, std::size_t queue_length);
  void respond_over_link(const caf::node_id&, caf::actor_id caller, caf::message_id response,
                         caf::error);
  void report_exit(const caf::actor_addr&, const caf::error& reason);

  void read(caf::io::new_data_msg&);
  bool read_message(caf::io::connection_handle, const header&, const bytes& payload);
  bool refuse_to_relay(const caf::node_id& from, const caf::node_id& to, const header&);
  void check_exit_reason(header&, bytes& payload);

  const std::function<void(errc, std::string)> log_loss_;
  /// The messages of exceptions differ, so they could use up the lines of the default log.
  log_throttle losses_{std::chrono::minutes{1}, 4};
  const std::string own_node_; ///< As it appears in a serialized actor handle.
  compat::down_handler on_down_;
  caf::behavior of_caf_;
  std::vector<caf::io::basp::worker*> workers_;
};

} // namespace rollcall::cluster
