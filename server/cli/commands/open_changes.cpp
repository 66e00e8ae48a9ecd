#include "cli/commands/open_changes.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace rollcall::tool {

/// Two shards could carry out their changes in any order.
bool open_changes::must_wait(const std::string& topic, const std::string& key,
                             bool is_watched) const {
  if (open_.empty()) return false;
  const auto is_same = [&](const change& one) { return one.key == key && one.topic == topic; };
  return open_.size() == max_open
         || tracker_.shard_of(topic) != tracker_.shard_of(open_.back().topic)
         || (is_watched && std::ranges::any_of(open_, is_same));
}

void open_changes::answer_all() {
  if (open_.empty()) return;
  constexpr std::array operations{"track", "update", "untrack"}; // as in `change::result`
  const auto deadline = std::chrono::steady_clock::now() + tracker_.timeout();
  auto all = std::exchange(open_, {});
  // The last result comes last, so this thread sleeps only once.
  std::visit([&](const auto& last) { last.wait_until(deadline); }, all.back().result);
  for (auto& one : all) {
    const auto answer = [&]<class Reply>(std::future<expected<Reply>>& result) {
      const auto reply = result.wait_until(deadline) == std::future_status::ready
                             ? result.get()
                             : expected<Reply>{make_error(errc::timed_out)};
      if (!reply) return refuse_(operations.at(one.result.index()), one.id, reply.error());
      if constexpr (requires { reply->ref; }) one.start.member("ref", to_string(reply->ref));
      if constexpr (requires { reply->prev_ref; })
        one.start.member("prev_ref", to_string(reply->prev_ref));
      write_(one.start.close('}').take());
    };
    std::visit(answer, one.result);
  }
}

} // namespace rollcall::tool
