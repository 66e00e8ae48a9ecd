// The two protocols of systemd that a service needs. Neither has an effect without systemd.
//
// Thread-safety: any thread.
#pragma once

namespace rollcall::tool {

/// Reports that the service has started, which `systemctl start` waits for. See sd_notify(3).
void notify_started();
/// Returns true if the descriptor is connected to the journal. See systemd.exec(5).
bool is_systemd_journal(int fd);

} // namespace rollcall::tool
