// The options of `rollcall phoenix`. Values only.
#pragma once

#include "base/presence_rules.hpp"

#include <chrono>
#include <cstddef>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::phoenix {

struct phoenix_options {
  std::string erlang_name;               ///< of our node: bridge@127.0.0.1
  std::string cookie_file;               ///< as Erlang's .erlang.cookie
  std::vector<std::string> erlang_nodes; ///< nodes of the cluster; one is enough to find the others
  std::string pubsub;                    ///< name of Phoenix.PubSub: "PS", or ":ps"
  std::string tracker;                   ///< name of Phoenix.Tracker: "TR", or ":tr"
  std::size_t pool_size = 1;
  std::chrono::milliseconds broadcast_period{1500};
  std::chrono::milliseconds down_period{30'000};
  std::chrono::milliseconds link_grace{3000};
  std::set<std::string> atom_keys;
  /// Patterns of the topics that go each way, such as `room:*`; empty: all.
  std::vector<std::string> to_phoenix, from_phoenix;
  bool insecure = false; ///< allow Erlang's unencrypted protocol beyond loopback
};

/// Returns what is wrong and what to do; empty if the options are valid.
std::string validate(const phoenix_options&);
/// Returns the cookie in the bytes of a file as Erlang reads it: blanks belong to it, ends of lines
/// do not. Returns an empty text, and sets `why`, if Erlang would refuse it. Pure.
std::string cookie_in(std::string_view file, std::string& why);
/// Reads the cookie from that file. `why` names the option.
std::string read_cookie(const std::string& file, std::string& why);

/// The topic in which the bridges of a cluster find each other. It is not mirrored.
using rollcall::bridges_topic;

} // namespace rollcall::phoenix
