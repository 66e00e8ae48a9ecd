// Where the story plays: three nodes, each of which runs a `story_node`.
#pragma once

#include "rollcall/rollcall.hpp"

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

namespace story {

using namespace rollcall;
using namespace std::chrono_literals;

/// Tracks its own name, and tells each join and each leave as a line.
class story_node {
public:
  story_node(caf::actor_system&, const cluster_options&, millis link_grace,
             const std::function<void(const std::string&)>& tell);
  /// Takes "drain MILLISECONDS", or a key to track.
  void obey(const std::string& command) const;

private:
  tracker lobby_;
};

class stage {
public:
  virtual ~stage() = default;

  virtual void cut(char a, char b) = 0;
  virtual void heal() = 0;
  virtual void pause(char node, bool pauses) = 0;
  virtual void crash(char node) = 0;
  virtual void stop(char node) = 0;
  virtual void start(char node) = 0;
  virtual void command(char node, const std::string&) = 0;
  /// Returns false after the limit.
  virtual bool wait(const std::function<bool()>& condition, millis limit) = 0;
  /// Returns true if that is how long the last wait took, or if the time is real.
  virtual bool took(millis least, millis most) const = 0;

  millis link_grace = tracker_options{}.link_grace.value_or(0ms);
  std::multiset<std::string> told; ///< Each line begins with the name of its node.
};

std::unique_ptr<stage> make_virtual_stage(std::uint64_t seed);
/// Starts this program as each node, with the arguments for `run_socket_node`.
std::unique_ptr<stage> make_socket_stage(const std::string& program);
void run_socket_node(const std::vector<std::string>& arguments);

} // namespace story
