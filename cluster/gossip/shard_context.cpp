#include "cluster/gossip/shard_context.hpp"

#include <algorithm>
#include <utility>

namespace rollcall::cluster {

namespace {

/// The shards of a tracker share the limit of bytes under way to a peer. The lower bound
/// keeps frames large enough to be worth their header.
std::size_t part_of_window(const tracker_options& opt) {
  constexpr std::size_t least = 64 * 1024;
  const auto all = opt.limits.max_outstanding_bytes;
  const auto part = all / opt.pool_size;
  return std::max({std::size_t{1}, part, std::min(all, least)});
}

limits for_cutting(limits x, std::size_t window) {
  x.max_frame_bytes = std::min(x.max_frame_bytes, window);
  return x;
}

} // namespace

shard_context::shard_context(replica_id self, const tracker_options& options)
    : opt(options),
      peer_window(part_of_window(options)),
      cutting(for_cutting(options.limits, peer_window)),
      st(std::move(self), options.limits) {}

crdt::changes& shard_context::report_of(const replica_id& whose) {
  for (auto& r : out.reports)
    if (r.whose == whose) return r.changes;
  return out.reports.emplace_back(report{whose, {}}).changes;
}

/// Notes that the step may have changed what is visible of that peer, or the state of its syncs.
void shard_context::touch(std::string_view name) {
  if (out.visible.empty() || out.visible.back().node != name)
    out.visible.push_back({std::string{name}});
}

void shard_context::sweep_piece() {
  replica_id whose;
  crdt::changes swept;
  st.sweep(opt.limits.batch, whose, swept);
  if (swept.empty()) return;
  auto& all = report_of(whose);
  all.insert(all.end(), swept.begin(), swept.end());
}

void shard_context::take_back(actions& x) noexcept {
  for (auto& r : x.reports) spare_changes.keep(r.changes);
  spare_reports.keep(x.reports);
}

void shard_context::hear_wall_clock(std::uint64_t us) {
  if (us != 0) wall_offset_ms_ = static_cast<std::int64_t>(us / 1000) - real_now().count();
}

std::uint64_t shard_context::wall_ms() const {
  if (!wall_offset_ms_) return 0;
  return static_cast<std::uint64_t>(std::max<std::int64_t>(1, *wall_offset_ms_ + real_now().count()));
}

} // namespace rollcall::cluster
