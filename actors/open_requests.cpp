#include "actors/open_requests.hpp"

namespace rollcall::actors {

namespace {

/// This bit sets the numbers apart from those of other numbered requests, which count from 1.
constexpr std::uint64_t open_request_bit = compat::numbered >> 1;

} // namespace

std::optional<response_arrived> open_requests::intercept(caf::mailbox_element& element) {
  const auto number = compat::response_number(element);
  if (!number || (*number & open_request_bit) == 0) return std::nullopt;
#if ROLLCALL_CAF_0
  return response_arrived{*number, element.move_content_to_message()};
#else
  return response_arrived{*number, std::move(element.payload)};
#endif
}

void open_requests::complete(const response_arrived& response) {
  if (const auto found = callbacks_.extract(response.request)) found.mapped()(response.content);
}

std::uint64_t open_requests::add(callback then) {
  const auto number = open_request_bit | ++sent_;
  callbacks_.emplace(number, std::move(then));
  return number;
}

caf::error open_requests::error_in(const caf::message& content) {
  if (content.match_elements<caf::error>())
    if (const auto& error = content.get_as<caf::error>(0)) return error;
  return caf::make_error(caf::sec::unexpected_response);
}

} // namespace rollcall::actors
