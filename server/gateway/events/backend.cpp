#include "gateway/events/backend.hpp"

#include "gateway/channels/frame.hpp"
#include "json/read.hpp"

#include <utility>

namespace rollcall::gateway {

std::expected<backend_event, problem> read_event(const gateway_options& options,
                                                 const std::string& topic, const std::string& event,
                                                 std::string_view payload, std::size_t most,
                                                 std::string_view sender) {
  if (topic.empty() || topic.size() > limits{}.max_topic_bytes)
    return std::unexpected{problem{errc::bad_topic, "the topic must have 1 to 1024 bytes"}};
  if (event.empty() || event.size() > max_event_bytes || is_gateway_event(topic, event, true))
    return std::unexpected{
        problem{errc::bad_option,
                "the event name must have 1 to 128 bytes, and must not start with the reserved "
                "prefixes phx_ or presence_"}};
  std::string space;
  payload = without_half_pairs(payload, space);
  const auto read = read_json(payload, max_frame_depth);
  if (!read)
    return std::unexpected{problem{errc::bad_frame, "the payload is not JSON: " + read.error()}};
  if (!read->is_object())
    return std::unexpected{problem{errc::bad_frame, "the payload must be a JSON object"}};
  if (const auto why = check_event(options, topic, event, payload, true))
    return std::unexpected{problem{errc::bad_frame, std::string{why->message}}};
  backend_event result{topic, encode_tail(topic, event, payload)};
  if (options.event_sender) add_sender(result.tail, sender);
  if (!relay::fits(result.topic, result.tail, most))
    return std::unexpected{
        problem{errc::too_large, "an event must have at most " + std::to_string(most)
                                     + " bytes with its topic (max_dispatch_bytes)"}};
  return result;
}

} // namespace rollcall::gateway
