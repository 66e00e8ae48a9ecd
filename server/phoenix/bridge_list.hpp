// The bridges between one Phoenix tracker and the cluster. Each is a presence in `bridges_topic`.
#pragma once

#include "phoenix/election.hpp"
#include "phoenix/options.hpp"
#include "phoenix/peer_watch.hpp"
#include "rollcall/tracker.hpp"

#include <string>
#include <vector>

namespace rollcall::phoenix {

class bridge_list {
public:
  bridge_list(tracker, const phoenix_options&);

  /// Returns the key of all bridges to our Phoenix tracker.
  const std::string& key() const noexcept { return key_; }
  /// Returns the meta of a bridge's presence, with as many Erlang nodes as fit.
  meta meta_of(const bridge_entry&) const;
  /// Returns the bridges whose nodes have not failed, oldest first.
  std::vector<bridge_entry> read(const peer_watch&) const;

private:
  tracker tracker_;
  std::string key_;
};

} // namespace rollcall::phoenix
