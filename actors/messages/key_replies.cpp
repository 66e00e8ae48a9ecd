// An `ask_all_reply` as CAF reads and writes it.
#include "rollcall/messages.hpp"

namespace rollcall::detail {

std::vector<key_result> entries_of(const ask_all_reply& all) {
  std::vector<key_result> entries;
  entries.reserve(all.replies.size());
  for (const auto& [key, reply] : all.replies)
    entries.push_back(reply ? key_result{key, reply->content, {}}
                            : key_result{key, {}, reply.error()});
  return entries;
}

ask_all_reply reply_with(const std::vector<key_result>& entries) {
  ask_all_reply all;
  for (const auto& [key, content, error] : entries)
    all.replies.emplace(key, error ? expected<ask_reply>{error} : ask_reply{content});
  return all;
}

} // namespace rollcall::detail
