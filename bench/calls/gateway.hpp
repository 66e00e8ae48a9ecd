// A real `rollcall gateway` on loopback, and its clients for JSON Lines and HTTP.
//
// The clients parse no JSON. They only search each reply for the field `status` of its presences.
#pragma once

#include "bench/calls/callers.hpp"
#include "test/support/piped_process.hpp"

#include <map>

namespace calls {

/// Returns a JSON line, or "METHOD PATH BODY" with one space after the path.
using text_call = std::function<std::string(const caller&)>;

class gateway {
public:
  gateway(const std::string& program, const std::vector<std::size_t>& sizes);

  /// Each caller has one line in flight.
  void by_lines(row&, const text_call&);
  /// Each caller has a connection. LEASE in a path stands for its latest lease, or else for that of
  /// a writable member.
  void by_http(row&, const text_call&);
  pid_t pid() const { return process_.pid(); }

private:
  std::string read_line();
  void read_reply();

  rollcall::test::piped_process process_;
  std::uint16_t port_ = 0;
  std::map<std::size_t, std::vector<std::string>> leases_; ///< Those of each size of topic.
};

inline constexpr std::string_view json_meta = R"("meta":{"name":"ada","status":"online"})";

} // namespace calls
