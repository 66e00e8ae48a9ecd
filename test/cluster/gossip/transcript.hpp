// Runs stories in text files on real machines, in the manner of etcd's raft: commands, a line
// "----", and the expected output.
//
//     at 10
//     track a room ada
//     wake a
//     deliver
//     ----
//     a: join room/ada
//     a -> b: heartbeat ...
//
// Commands:
//     nodes a b ...            start machines, without links
//     link a b                 both ways
//     unlink a b
//     at MS                    sets the time
//     track NODE TOPIC KEY     by actor 1, with an empty meta
//     update NODE TOPIC KEY
//     untrack NODE TOPIC KEY
//     wake NODE                its timer is due: the flush
//     tick NODE
//     bye NODE
//     restart NODE             as a new life, without links
//     deliver                  delivers all frames in flight, and those that they cause
//     deliver FROM TO          delivers only the frames in flight from one to the other
//     drop FROM TO             drops the frames in flight from one to the other
//     delay FROM TO            sets the frames in flight from one to the other aside
//     resume                   delayed frames are in flight again
//     show NODE TOPIC          prints the presences that readers see
//
// ROLLCALL_REWRITE=1 writes the actual output into the files.
#pragma once

#include "rollcall/meta.hpp"
#include "test/cluster/wire/text.hpp"
#include "test/system/regression/pair.hpp"

#include <sstream>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::test {

class transcript {
public:
  transcript() {
    net_.told = [this](const std::string& name, const cluster::actions& did) { tell(name, did); };
  }

  /// Runs a block of commands, and returns the lines of output. Throws std::runtime_error for an
  /// unknown command.
  std::string run(const std::string& commands) {
    out_.str({});
    std::istringstream lines{commands};
    for (std::string line; std::getline(lines, line);)
      if (!line.empty() && line[0] != '#') command(line);
    return out_.str();
  }

private:
  void command(const std::string& line) {
    std::istringstream words{line};
    std::string what, a, b, c;
    words >> what >> a >> b >> c;
    const auto meta = std::string{rollcall::meta{}.bytes()};
    if (what == "nodes") {
      start(a);
      for (auto more : {b, c})
        if (!more.empty()) start(more);
      while (words >> a) start(a);
    } else if (what == "link") {
      net_.give(a, cluster::link_up{b});
      net_.give(b, cluster::link_up{a});
    } else if (what == "unlink") {
      net_.give(a, cluster::link_down{b});
      net_.give(b, cluster::link_down{a});
    } else if (what == "at") {
      net_.now = cluster::instant{std::stoll(a)};
    } else if (what == "track") {
      net_.give(a, cluster::op_track{b, c, 1, meta});
    } else if (what == "update") {
      net_.give(a, cluster::op_update{b, c, 1, meta});
    } else if (what == "untrack") {
      net_.give(a, cluster::op_untrack{b, c, 1});
    } else if (what == "wake") {
      net_.give(a, cluster::timer_due{});
    } else if (what == "tick") {
      net_.give(a, cluster::tick{});
    } else if (what == "bye") {
      net_.give(a, cluster::say_bye{});
    } else if (what == "restart") {
      start(a);
    } else if (what == "drop") {
      net_.take(a, b);
    } else if (what == "delay") {
      for (auto& m : net_.take(a, b)) delayed_.push_back(std::move(m));
    } else if (what == "resume") {
      for (auto& m : std::exchange(delayed_, {})) net_.under_way.push_back(std::move(m));
    } else if (what == "deliver" && !a.empty()) {
      net_.deliver(a, b);
    } else if (what == "deliver") {
      net_.deliver();
    } else if (what == "show") {
      out_ << a << " shows " << b << ":";
      for (auto p : net_.at(a).state().table().list(b))
        out_ << ' ' << p.key() << '@' << p.replica().name;
      out_ << '\n';
    } else {
      throw std::runtime_error{"no such command: " + line};
    }
  }

  void start(const std::string& name) { net_.start(name, {++lives_, 0}); }

  void tell(const std::string& name, const cluster::actions& did) {
    if (did.code != errc::none) out_ << name << ": " << to_string(did.code) << '\n';
    for (const auto& r : did.reports)
      for (const auto& c : r.changes) {
        const auto p = net_.at(name).state().table().view(c.what);
        out_ << name << ": " << (c.join ? "join " : "leave ") << p.topic() << '/' << p.key()
             << " of " << says(r.whose) << '\n';
      }
    for (const auto& f : did.frames) {
      out_ << name << " ->";
      for (const auto& to : f.to) out_ << ' ' << to;
      out_ << ": " << says(cluster::decode(*f.bytes, limits{}).frame) << '\n';
    }
    for (const auto& e : did.events)
      out_ << name << ": " << says(e.what) << ' ' << says(e.whose) << '\n';
  }

  static const char* says(tracker_event_kind x) {
    switch (x) {
    case tracker_event_kind::replica_up:
      return "up";
    case tracker_event_kind::replica_down:
      return "down";
    case tracker_event_kind::replica_permdown:
      return "permdown";
    case tracker_event_kind::reborn:
      return "reborn";
    case tracker_event_kind::diverged:
      return "diverged";
    case tracker_event_kind::no_room:
      return "no room for";
    case tracker_event_kind::clock_ahead:
      return "clock ahead";
    case tracker_event_kind::name_conflict:
      return "name conflict";
    default:
      return "?"; // not of the machine
    }
  }
  static std::string says(const replica_id& x) { return test::says(x); }
  static std::string says(const cluster::frame& x) { return test::says(x); }

  regression::net net_{{.max_frames_per_second = 500}}; ///< The window is always 25 ms.
  std::vector<regression::mail> delayed_;
  std::uint64_t lives_ = 0;
  std::ostringstream out_;
};

} // namespace rollcall::test
