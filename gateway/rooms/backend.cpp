#include "gateway/rooms/backend.hpp"

#include "gateway/channels/frame.hpp"
#include "gateway/rooms/relay.hpp"
#include "gateway/rooms/rooms.hpp"
#include "gateway/channels/session.hpp"
#include "json/read.hpp"

#include <memory>
#include <utility>
#include <vector>

namespace rollcall::gateway {

std::variant<backend_event, problem> read_event(const std::string& topic, const std::string& event,
                                                std::string_view payload, std::size_t most) {
  if (topic.empty() || topic.size() > limits{}.max_topic_bytes)
    return problem{errc::bad_topic, "a topic has 1 to 1024 bytes"};
  if (event.empty() || event.size() > max_event_bytes || event.starts_with("phx_")
      || event.starts_with("presence_"))
    return problem{errc::bad_option,
                   "the name of an event has 1 to 128 bytes, and begins with neither phx_ nor "
                   "presence_, which are the gateway's"};
  std::string space;
  payload = without_half_pairs(payload, space);
  const auto read = read_json(payload, max_frame_depth);
  if (const auto* why = std::get_if<std::string>(&read))
    return problem{errc::bad_frame, "the payload is not JSON: " + *why};
  if (!std::get<boost::json::value>(read).is_object())
    return problem{errc::bad_frame, "the payload is a JSON object"};
  backend_event result{topic, encode_tail(topic, event, payload)};
  if (!relay::fits(result.topic, result.tail, most))
    return problem{errc::too_large,
                   "an event has at most " + std::to_string(most) + " bytes with its topic"};
  return result;
}

void broadcast_event(core& c, const backend_event& x) {
  ++c.count.broadcasts;
  c.topics->say(x.topic, std::make_shared<const std::string>("[null,null," + x.tail), nullptr);
  c.others->say(x.topic, x.tail);
}

void disconnect_here(core& c, const std::string& key) {
  std::vector<std::shared_ptr<session>> all;
  for (auto* x : c.sessions)
    if (x->uses(key)) all.push_back(x->shared_from_this());
  for (const auto& x : all) {
    ++c.count.disconnected;
    x->disconnect();
  }
}

void disconnect_key(core& c, const std::string& key) {
  c.others->disconnect(key);
  disconnect_here(c, key);
}

} // namespace rollcall::gateway
