// The options of a node, and the limits of what other nodes may use of it.
//
// Without CAF.
#pragma once

#include "rollcall/options.hpp"

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace rollcall {

/// The actors of this node that other nodes may send messages to.
enum class remote_actors : std::uint8_t {
  none,       ///< only rollcall's endpoint
  handed_out, ///< also actors whose handle was published, sent or resolved
  all,        ///< all that CAF itself allows: its servers, exit messages, third nodes
};

/// Limits of what other nodes may use of this one.
struct link_limits {
  std::size_t max_unfinished = 128;                 ///< incoming connections that are not links yet
  std::size_t max_connections_per_node = 8;         ///< connections of one node
  std::size_t max_connections_per_certificate = 64; ///< connections with one certificate
  /// Size of one message; sending a larger one fails with `too_large`. Use the same value on all
  /// nodes. Requires: at least 1 MiB, and at least twice the `max_frame_bytes` of every tracker.
  std::size_t max_message_bytes = 4 * 1024 * 1024;
  /// Bytes of one actor that wait for one peer to read them; all actors together may have half as
  /// many again. Further messages fail with `link_full`. This many of rollcall's own end the link.
  std::size_t max_write_queue = 32 * 1024 * 1024;
  /// Actors of one link that have sent to us, or whose handles it has sent.
  std::size_t max_remote_actors = 65'536;
};

/// The timeouts of links. The defaults suit one data center or region. Use the same values on all
/// nodes. docs/internals/design.md lists the times that are derived from them.
struct link_timeouts {
  /// A link is closed after this long without a received byte. Must be at least twice `keepalive`.
  millis silence{5000};
  /// The interval between keepalives. With more than 32 links it grows, up to four times.
  millis keepalive{2000};
  millis connect{2000};   ///< For a TCP connection. Each leg of a relayed link gets half of it.
  millis handshake{5000}; ///< For TLS and the preamble, once the connection is established.
};

struct cluster_options {
  std::string node_name{}; ///< unique in the cluster; a restart keeps it
  std::string cluster_name = "rollcall";
  std::string listen = "127.0.0.1:0"; ///< HOST:PORT; port 0: any
  std::string advertise{};            ///< the address that others dial; empty: `listen`
  std::vector<std::string> seeds{};   ///< HOST:PORT of any other nodes
  bool tls = false;                   ///< use the certificates that config.hpp was given
  bool insecure_plain_tcp = false;    ///< allow plain TCP with other hosts and users
  remote_actors reachable = remote_actors::handed_out; ///< actors that peers may send to
  link_limits limits{};
  /// If another node has our name: try again until it is free, instead of ending
  /// (cluster_event_kind::fatal).
  bool wait_for_name = false;
  /// Pass on links between nodes that cannot reach each other, and use such links.
  bool passages = true;
  link_timeouts timeouts{};
};

/// PEM files: the certificate of this node (with intermediate certificates), its key, and
/// the CA; all three, or none. Use a CA that serves this cluster only: every holder of
/// a certificate of it can be a member. Host names are not checked; the certificate must
/// contain the name of the node, as common name, DNS name or URI "rollcall:NAME".
/// `cluster_node::reload_tls` reads the files again.
struct tls_options {
  std::string certificate{};
  std::string key{};
  std::string ca{};
  std::string passphrase{}; ///< of an encrypted key
  /// Revoked certificates (PEM, signed by the CA). The file is read again when it
  /// changes; links of revoked certificates are then cut.
  std::string crl{};
  bool any_name = false; ///< accept certificates without the name of their node
  bool any() const noexcept { return !certificate.empty() || !key.empty() || !ca.empty(); }
};

/// Sets the passphrase to the first line of that file. Does nothing if `file` is empty.
/// Errors: bad_tls if the file cannot be read or is empty.
[[nodiscard]] problem read_passphrase(const std::string& file, tls_options&);

} // namespace rollcall
