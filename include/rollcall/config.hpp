// Preparing CAF for rollcall, before the actor system starts.
//
//     rollcall::config cfg;             // a caf::actor_system_config with all set
//     if (auto err = cfg.parse(argc, argv)) ...;
//     if (cfg.helptext_printed()) return 0;
//     caf::actor_system system{cfg};
//
// Or, with a config of your own:
//
//     rollcall::init_types();           // first, once
//     my_config cfg;
//     rollcall::load(cfg);
//     caf::actor_system system{cfg};
//
// Options of a tracker and of the cluster can be set under "rollcall", in the config file or, with
// `config`, on the command line:
//
//     rollcall { pool-size = 8, broadcast-period = 1500ms, node-name = "a",
//                listen = "10.0.0.1:4001", seeds = ["10.0.0.2:4001"],
//                tls-cert = "a.pem", tls-key = "a.key", tls-ca = "ca.pem" }
//
// Or, as CAF 0.17 reads it, in a section of caf-application.ini:
//
//     [rollcall]
//     node-name="a"
//     seeds=["10.0.0.2:4001"]
//
// A value of another type, or an unknown name under "rollcall", is `bad_option` when the
// options are read; it is never ignored, whatever the form of the file or the class of
// the config.
//
// Advice: on CAF 0.17 set `scheduler.policy` to `sharing`; `config` does so unless the
// config file or the command line says otherwise. The work-stealing workers wake slowly:
// a blocking `track` takes about five times as long with them. On CAF 1.x, `config` makes idle
// workers poll less, unless you set `caf.scheduler.policy` or any key of `caf.work-stealing`.
//
// Thread-safety: call before any actor system runs. Errors: `bad_option` with a text.
#pragma once

#include "rollcall/cluster.hpp" // cluster_options, tls_options
#include "rollcall/error.hpp"
#include "rollcall/options.hpp"

#include <string>

namespace rollcall {

/// Registers rollcall's message types with CAF. Call it before the first
/// actor_system_config is constructed. `CAF_MAIN(caf::id_block::rollcall)` and `config` call it for
/// you. Idempotent.
void init_types(); // NOLINT(readability-redundant-declaration)

/// Adds to the config what rollcall needs: its types, its error category, and the
/// middleman. Switches on its heartbeats (off by default on CAF 0.17), for connections of the
/// application. The nodes of the system use the TLS files if `cluster_options::tls` is set.
/// Idempotent. Errors: bad_tls if they cannot be used.
[[nodiscard]] caf::error load(caf::actor_system_config&, const tls_options& = {});

/// Returns the TLS files that were given to `load`, or that the config names.
[[nodiscard]] expected<tls_options> read_tls_options(const caf::actor_system_config&);

namespace detail {
struct types_first {
  types_first() { init_types(); }
};
} // namespace detail

/// A config with everything loaded, and rollcall's options on the command line.
class config : private detail::types_first, public caf::actor_system_config {
public:
  config();
  /// What --dump-config prints: also rollcall's options, with their defaults. Programs with other
  /// defaults set them here, as those of CAF, so that they are shown:
  ///     cfg.set("rollcall.pool-size", 8);      // before `parse`
  caf::settings dump_content() const override;
#if ROLLCALL_CAF_0
  using caf::actor_system_config::parse;
  /// Also reads files with a byte-order mark, or with the line ends of Windows. Errors in a file
  /// are `bad_option`, and name the file and the line.
  caf::error parse(string_list args, const char* file = nullptr);
  caf::error parse(int argc, char** argv, const char* file = nullptr);
  /// As in CAF 1.x: `parse` has printed the help or the options, and the program should end.
  bool helptext_printed() const noexcept { return cli_helptext_printed; }
#endif
};

/// Returns `defaults`, overridden by the values under "rollcall" in the config. Errors:
/// bad_option if a value breaks a rule or has another type.
[[nodiscard]] expected<tracker_options> read_tracker_options(const caf::actor_system_config&,
                                                             tracker_options defaults = {});
[[nodiscard]] expected<cluster_options> read_cluster_options(const caf::actor_system_config&,
                                                             cluster_options defaults = {});

} // namespace rollcall
