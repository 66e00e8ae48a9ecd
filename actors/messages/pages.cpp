#include "actors/messages/pages.hpp"

#include "actors/messages/message_size.hpp"
#include "crdt/table/presence_copier.hpp"

#include <algorithm>

namespace rollcall::actors {

page_reply page_of(const presence_list& topic, const page_msg& request, std::size_t max_bytes) {
  page_reply page;
  auto& taken = page.presences;
  std::uint64_t keys = 0;
  std::size_t bytes = 0;
  constexpr std::uint64_t max_reserved = 256; // The page may end long before its limit.
  taken.reserve(std::min<std::uint64_t>({request.limit, topic.size(), max_reserved}));
  crdt::presence_copier copier{taken};
  const auto end = topic.end();
  auto next = topic.upper_bound(request.after);
  for (; next != end; ++next) {
    const auto one = *next;
    const bool begins_key = taken.empty() || taken.back().key != one.key();
    if (begins_key && keys++ == request.limit) break;
    bytes += encoded_size(copier.append(one));
    if (bytes > max_bytes && keys > 1) break;
  }
  page.more = next != end;
  if (bytes > max_bytes) shorten(page, max_bytes);
  return page;
}

void shorten(page_reply& page, std::size_t max_bytes) {
  auto& all = page.presences;
  std::size_t bytes = 0;
  auto key_begins = all.begin();
  for (auto next = all.begin(); next != all.end(); ++next) {
    if (next->key != key_begins->key) key_begins = next;
    bytes += encoded_size(*next);
    if (bytes <= max_bytes || key_begins == all.begin()) continue;
    all.erase(key_begins, all.end());
    page.more = true;
    return;
  }
}

} // namespace rollcall::actors
