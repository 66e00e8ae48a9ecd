#include "gateway/events/backend.hpp"

#include "base/user_file.hpp"
#include "gateway/channels/frame.hpp"
#include "gateway/follow/followers.hpp"
#include "gateway/rooms/rooms.hpp"
#include "gateway/sessions/session.hpp"
#include "json/read.hpp"

#include <memory>
#include <utility>
#include <vector>

namespace rollcall::gateway {

std::variant<backend_event, problem> read_event(const gateway_options& options,
                                                const std::string& topic, const std::string& event,
                                                std::string_view payload, std::size_t most,
                                                std::string_view sender) {
  if (topic.empty() || topic.size() > limits{}.max_topic_bytes)
    return problem{errc::bad_topic, "the topic must have 1 to 1024 bytes"};
  if (event.empty() || event.size() > max_event_bytes || event.starts_with("phx_")
      || event.starts_with("presence_"))
    return problem{errc::bad_option,
                   "the event name must have 1 to 128 bytes, and must not start with the reserved "
                   "prefixes phx_ or presence_"};
  std::string space;
  payload = without_half_pairs(without_mark(payload), space);
  const auto read = read_json(payload, max_frame_depth);
  if (const auto* why = std::get_if<std::string>(&read))
    return problem{errc::bad_frame, "the payload is not JSON: " + *why};
  if (!std::get<boost::json::value>(read).is_object())
    return problem{errc::bad_frame, "the payload must be a JSON object"};
  if (const auto why = check_event(options, event, payload, true))
    return problem{errc::bad_frame, std::string{why->message}};
  backend_event result{topic, encode_tail(topic, event, payload)};
  if (options.event_sender) add_sender(result.tail, sender);
  if (!relay::fits(result.topic, result.tail, most))
    return problem{errc::too_large, "an event must have at most " + std::to_string(most)
                                        + " bytes with its topic (max_dispatch_bytes)"};
  return result;
}

void broadcast_event(engine& e, const backend_event& x) {
  ++e.count.broadcasts;
  e.topics->send_event(x.topic, x.tail);
  e.others->send_event(relay_entry::backend_event, x.topic, x.tail);
}

void broadcast_client_event(engine& e, const std::string& topic, const std::string& tail,
                            const session* except) {
  ++e.count.broadcasts;
  e.topics->send_event(topic, tail, except);
  e.others->send_event(relay_entry::client_event, topic, tail);
}

namespace {

/// Removes the presences that closed connections have left there for `leave_grace`.
void end_grace(engine& e, const std::string& topic, const std::string& key) {
  while (const auto former = e.lingering.replace({topic, key}))
    e.env.presences().untrack(former, topic, key);
}

} // namespace

void disconnect_here(engine& e, const std::string& key) {
  e.streams->disconnect(key, e.env.now());
  std::vector<std::shared_ptr<session>> all;
  for (const auto& [id, x] : e.sessions)
    if (x->uses(key)) all.push_back(x->shared_from_this());
  for (const auto& x : all) {
    ++e.count.disconnected;
    x->disconnect();
  }
  for (const auto& topic : e.lingering.topics_of(key)) end_grace(e, topic, key);
}

void remove_here(engine& e, const std::string& topic, const std::string& key) {
  std::vector<std::shared_ptr<session>> all;
  for (const auto& [id, x] : e.sessions)
    if (x->uses(key)) all.push_back(x->shared_from_this());
  for (const auto& x : all) x->remove(topic, key);
  end_grace(e, topic, key);
}

namespace {

/// Returns a confirmation that logs the nodes which have not confirmed, and then calls `done`.
relay::confirmation logging_unconfirmed(engine& e, const char* what, relay::confirmation done) {
  return [&e, what, done = std::move(done)](const std::vector<std::string>& nodes) {
    if (!nodes.empty()) ++e.count.disconnects_unconfirmed;
    for (const auto& node : nodes)
      e.warn("the gateway of node " + node + " has not confirmed a " + what
             + ": if that node is still running, repeat the " + what + " when its link is back");
    if (done) done(nodes);
  };
}

} // namespace

void disconnect_key(engine& e, const std::string& key, relay::confirmation done) {
  disconnect_here(e, key);
  e.others->send_disconnect(key, logging_unconfirmed(e, "disconnect", std::move(done)));
}

void remove_key(engine& e, const std::string& topic, const std::string& key,
                relay::confirmation done) {
  remove_here(e, topic, key);
  e.others->send_removal(topic, key, logging_unconfirmed(e, "removal", std::move(done)));
}

} // namespace rollcall::gateway
