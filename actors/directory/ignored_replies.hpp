// Logs the rejections of changes that no caller learns of.
//
// A request is ignored if its sender drops the handle of the response. The shard runs in another
// thread, so it may reject the request before or after that. The later of the two logs it.
//
// Thread-safety: any thread.
#pragma once

#include "rollcall/detail/change_response.hpp"

#include <mutex>
#include <string>
#include <unordered_map>

namespace rollcall::actors {

class ignored_replies {
public:
  ignored_replies(std::string node, std::string tracker)
      : node_(std::move(node)), tracker_(std::move(tracker)) {}

  template <class Reply>
  static errc rejection_in(const expected<Reply>& reply) {
    if (!reply) return code_of(reply.error());
    if constexpr (std::is_same_v<Reply, track_many_reply>) return reply->code;
    return errc::none;
  }

  /// The shard has rejected the change in this message.
  void rejected(const caf::mailbox_element&, errc why);
  void dropped(detail::request_key request) { match(request, errc::none); }
  void log(errc why, const char* cure) const;

private:
  /// A newer request takes the slot of an older one. So a larger burst may hide a single rejection.
  static constexpr std::uint64_t max_slots = 4096;

  struct slot {
    detail::request_key request;
    errc why = errc::none; ///< It is `none` if the handle was dropped first.
  };

  void match(detail::request_key, errc why);

  const std::string node_, tracker_;
  std::mutex mutex_;
  std::unordered_map<std::uint64_t, slot> slots_;
};

} // namespace rollcall::actors
