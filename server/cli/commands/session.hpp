// Executes the commands of a driver in their order.
//
// The table of operations is in session_ops.cpp. Every line gets exactly one answer, in the
// order of the lines, except that blank lines are ignored.
//
// Thread-safety: none; one call at a time.
#pragma once

#include "json/writer.hpp"
#include "rollcall/cluster.hpp"
#include "rollcall/tracker.hpp"
#include "cli/commands/arguments.hpp"
#include "cli/commands/feed.hpp"
#include "cli/commands/json_lines.hpp"
#include "cli/commands/lease_names.hpp"
#include "cli/commands/open_changes.hpp"
#include "cli/output/line_output.hpp"
#include "cli/commands/stand_ins.hpp"

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace rollcall::tool {

refusal to_refusal(const caf::error&);
refusal to_refusal(errc);

/// Holds back the reply `ok` until the returned function is called, in any thread. Later commands
/// run meanwhile. That function takes the nodes that have not confirmed the command, and whether a
/// ban could not be saved.
using defer_reply =
    std::function<std::function<void(const std::vector<std::string>&, bool is_unsaved)>()>;

/// Operations of one program, by name. Each returns why it is refused; without that the answer is
/// written.
using more_operations =
    std::map<std::string, std::function<std::optional<refusal>(arguments&, const defer_reply&)>,
             std::less<>>;

class session {
public:
  /// `await_readiness` waits for a while, and returns what is still missing then. `interrupted`
  /// returns true if long work should end early. `count` adds members to the answer of `stats`.
  session(rollcall::tracker, cluster_node, stand_ins&, line_output&,
          std::function<std::string()> await_readiness,
          std::function<bool()> interrupted, std::function<void(json_writer&)> count = {},
          more_operations more = {});

  /// For tests: allows ops that damage this node.
  void allow_damage() noexcept { damage_ = true; }
  /// Executes the command in a line. The answer to a change may wait until `answer_changes`.
  void take(std::string_view line, bool too_long);
  /// Call it before waiting for more lines.
  void answer_changes() { changes_.answer_all(); }
  /// Returns true if a command has ended the session: stop reading.
  bool over() const noexcept { return over_; }

private:
  /// Without a value, the answer was written; a refusal must still be written.
  using outcome = std::optional<refusal>;
  using operation = outcome (session::*)(arguments&);
  static const std::map<std::string_view, operation>& operations();

  outcome track(arguments&);
  outcome track_many(arguments&);
  outcome update(arguments&);
  outcome untrack(arguments&);
  outcome track_lease(arguments&);
  outcome update_lease(arguments&);
  outcome untrack_lease(arguments&);
  outcome renew(arguments&);
  outcome kill(arguments&);
  outcome list(arguments&);
  outcome dirty_list(arguments&);
  outcome get_by_key(arguments&);
  outcome count(arguments&);
  outcome topics(arguments&);
  outcome dispatch(arguments&);
  outcome why(arguments&);
  outcome replicas(arguments&);
  outcome peers(arguments&);
  outcome stats(arguments&);
  outcome block(arguments&);
  outcome unblock(arguments&);
  outcome flip_a_bit(arguments&);
  outcome subscribe(arguments&);
  outcome unsubscribe(arguments&);
  outcome drain(arguments&);
  outcome permdown(arguments&);
  outcome quit(arguments&);

  using found_actor = std::variant<caf::actor, refusal>;
  /// Return the stand-in that `as` or `process` names. The first spawns it at first use; the
  /// second returns a null handle then.
  found_actor actor_for(arguments&);
  found_actor actor_known(arguments&);
  template <class Read>
  outcome answer_list(const arguments&, Read presences);
  template <class Message>
  outcome send_change(const arguments&, Message);
  void refuse(std::string_view op, const std::string& id, const refusal&);
  outcome ok(const arguments&);
  outcome updated(const arguments&, const update_reply&);
  outcome set_blocked(arguments&, bool blocked);

  outcome await_peers() const;
  live_read begin_read(std::optional<std::string> topic = {});

  struct subscribed {
    std::shared_ptr<feed> to;
    subscription handle;
  };

  rollcall::tracker tracker_;
  cluster_node cluster_;
  stand_ins& actors_;
  line_output& out_;
  std::function<std::string()> await_readiness_;
  std::function<bool()> interrupted_;
  std::function<void(json_writer&)> count_;
  more_operations more_;
  bool damage_ = false;
  std::map<std::pair<selection, std::string>, subscribed> feeds_;
  lease_names leases_;
  open_changes changes_;
  struct directions {
    bool in = false, out = false;
  };
  std::map<std::string, directions> blocked_;
  /// The reply of the latest `dispatch`. It waits for room on the links, or for the next command.
  std::optional<line_output::releaser> delayed_reply_;
  std::size_t lines_ = 0; ///< that were taken
  bool over_ = false;
};

} // namespace rollcall::tool
