#include "json/cluster.hpp"

namespace rollcall {

void append(json_writer& out, const cluster_peer& p) {
  out.open('{')
      .member("name", p.name)
      .member("address", p.address)
      .member("state", to_string(p.state));
  if (!p.version.empty()) out.member("version", p.version);
  if (!p.via.empty()) out.member("via", p.via);
  if (!p.reason.empty()) out.member("reason", p.reason);
  if (!p.warning.empty()) out.member("warning", p.warning);
  out.close('}');
}

} // namespace rollcall
