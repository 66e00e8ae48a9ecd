#include "actors/messages/open_requests.hpp"

namespace rollcall::actors {

namespace {

/// This bit sets the numbers apart from those of other numbered requests, which count from 1.
constexpr std::uint64_t open_request_bit = compat::numbered >> 1;

} // namespace

std::optional<response_arrived> open_requests::intercept(caf::mailbox_element& element) {
  const auto number = compat::response_number(element);
  if (!number || (*number & open_request_bit) == 0) return std::nullopt;
  const std::lock_guard guard{mutex_};
  if (const auto found = unanswered_.extract(*number)) unanswered_bytes_ -= found.mapped();
  return response_arrived{*number, compat::take_content(element)};
}

bool open_requests::is_full() const {
  const std::lock_guard guard{mutex_};
  return unanswered_bytes_ >= max_bytes;
}

caf::error open_requests::refusal() {
  return make_error(errc::limit_reached,
                    std::to_string(max_bytes >> 20)
                        + " MiB of dispatch and resolve calls are waiting for other nodes or for "
                          "this node's links: wait for replies before you send more");
}

void open_requests::complete(const response_arrived& response) {
  if (const auto found = callbacks_.extract(response.request)) found.mapped()(response.content);
}

std::uint64_t open_requests::add(std::size_t bytes, callback then) {
  const auto number = open_request_bit | ++sent_;
  callbacks_.emplace(number, std::move(then));
  const std::lock_guard guard{mutex_};
  unanswered_.emplace(number, bytes + overhead_bytes);
  unanswered_bytes_ += bytes + overhead_bytes;
  return number;
}

caf::error open_requests::error_in(const caf::message& content) {
  if (content.match_elements<caf::error>())
    if (const auto& error = content.get_as<caf::error>(0)) return error;
  return caf::make_error(caf::sec::unexpected_response);
}

} // namespace rollcall::actors
