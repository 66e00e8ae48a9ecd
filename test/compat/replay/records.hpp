// Compares our hash of a topic with a line of `phash2.tsv`.
#pragma once

#include <string>
#include <string_view>

namespace rollcall::replay {

/// Returns an error text if our results differ from the record, or nothing.
std::string check_phash2_record(std::string_view line);

} // namespace rollcall::replay
