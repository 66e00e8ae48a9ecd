// Cuts the pages of `page_msg`. A page has whole keys, and at least one unless the topic has ended.
//
// Pure: no actor, no clock.
#pragma once

#include "rollcall/messages.hpp"
#include "rollcall/presence_list.hpp"

#include <cstddef>

namespace rollcall::actors {

/// Only a page of one key may exceed `max_bytes`. Requires a limit above 0.
page_reply page_of(const presence_list& topic, const page_msg&, std::size_t max_bytes);

/// Drops the last keys until the page has at most `max_bytes`, or only one key.
void shorten(page_reply&, std::size_t max_bytes);

} // namespace rollcall::actors
