// Chooses the faults of each cycle, their nodes and times, from the seed and the abilities of
// the machine.
//
// Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::faults {

using std::chrono::milliseconds;

enum class fault_kind {
  kill,            ///< SIGKILL, and started again under its name and port
  pause_short,     ///< SIGSTOP for less than the down period
  pause_long,      ///< SIGSTOP for longer than the down period
  pause_forgotten, ///< SIGSTOP for longer than the permdown period
  cut,             ///< nothing passes between two sides
  cut_one_way,     ///< nothing passes from one side to the other
  cut_forgotten,   ///< a cut longer than the permdown period
  cut_between,     ///< nothing passes between some nodes, and the others reach them all
  kill_between,    ///< the same, and the others are killed one after the other
  delay,           ///< bytes are delayed
  loss,            ///< bytes are delayed at random, as by retransmissions
  reset,           ///< connections are reset repeatedly
  corrupt,         ///< bits are flipped (TLS only: plain BASP trusts its bytes)
  hole,            ///< dials of a node are accepted and never answered
  log_full,        ///< a new life whose log has no space
  log_unread,      ///< a new life whose log is a full pipe that nobody reads
  seeds_by_name,   ///< a new life whose seeds are names with one dead address each
  dead_names,      ///< a new life with many more seeds, all dead
  files_full,      ///< no file descriptor is left, and the links are reset
  clock_jump,      ///< the host's time of day jumps
  clock_restart,   ///< the same, and the node is killed and started again in that time
  drain,           ///< the node drains, and ends before or after its lease
  deploy,          ///< the same, and its keys are tracked elsewhere before it ends
  link_flap,       ///< the network interface goes down and up
  thin,            ///< the connections of a node have little bandwidth
  narrow,          ///< the connections of a node stall at a large packet
  distant,         ///< little bandwidth, a long round trip and loss, all at once
  bottleneck,      ///< all packets to a node share a slow line, whose buffer overflows
  new_address,     ///< the host of a running node gets another IP address
  abandon,         ///< the open connections of a node stall for good, and new ones work
};

struct kind_info {
  fault_kind kind;
  std::string_view name;
  std::string_view what;
};
const std::vector<kind_info>& all_kinds();
std::string_view name_of(fault_kind);

/// The abilities of this run.
struct means {
  bool proxy = true; ///< there is a proxy in front of every node
  bool tls = false;
  bool namespaces = false; ///< each node has a network namespace
  bool clock = false;      ///< there is libfaketime
  bool names = false;      ///< `localhost` can be resolved
  bool patient = false;    ///< the down period is longer than a silent link lasts
};
/// Returns true if the fault breaks links that can be replaced at once: by a relay, or from a new
/// address. It is the only one of its cycle, and the nodes must agree while it lasts.
bool leaves_a_way(fault_kind);
/// Returns why the fault is not possible in this run; empty if it is.
std::string_view missing(fault_kind, const means&);

struct periods {
  milliseconds broadcast{150}, down{2000}, permdown{6000};
};

struct fault {
  fault_kind kind = fault_kind::kill;
  std::vector<int> nodes; ///< that it hits; for a cut: one side, or those cut from each other
  milliseconds at{0};     ///< from the start of the cycle
  milliseconds lasts{0};
  std::int64_t amount = 0; ///< delay: ms; loss, corrupt: per mille; clock: seconds;
                           ///< drain, deploy: the lease in ms; narrow: bytes;
                           ///< thin, distant, bottleneck: kbit/s
};

struct schedule_settings {
  std::uint64_t seed = 1;
  int nodes = 8;
  std::vector<fault_kind> kinds; ///< that are possible
  faults::periods periods;
};

/// Returns the faults of one cycle, by time. At least one of them hits a node, and none hits a
/// node that another one hits. The kinds take turns for the first fault, so that every kind comes
/// up regularly.
std::vector<fault> plan(const schedule_settings&, std::uint64_t cycle);

/// kill(c) 300+1200 ms
std::string to_string(const fault&);
/// a, b, c …
std::string node_name(int);

} // namespace rollcall::faults
