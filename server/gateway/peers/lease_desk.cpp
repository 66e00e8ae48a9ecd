#include "gateway/peers/lease_desk.hpp"

#include "gateway/peers/lease_json.hpp"

#include <utility>

namespace rollcall::gateway {

lease_desk::lease_desk(context& c, relay& others, const recent_removals& removals,
                       successor_watch& successors)
    : table_(c, others,
             {[this](const auto& name) { handover_.cancel(name); },
              [this](const auto& name) { handover_.on_expiry(name); }}),
      search_(c, others, table_),
      handover_(c, others, removals, successors, table_) {}

void lease_desk::change(const std::string& name, bool remove, std::string_view body,
                        const grant& rights, respond to) {
  search_.begin({name, remove, std::string{remove ? "" : body}, rights}, std::move(to));
}

void lease_desk::locate(const std::string& name, std::string_view body, const grant& rights,
                        respond to,
                        std::function<void(const std::string&, const std::string&)> found) {
  search_.begin({name, false, std::string{body}, rights, true},
                [to = std::move(to), found = std::move(found)](const http_reply& x) {
                  if (x.status != lease_located) return to(x);
                  const peer_fields in{x.body};
                  found(in.name("topic"), in.name("key"));
                });
}

bool lease_desk::on_message(const std::string& from, const msg::any& m) {
  if (const auto* reply = std::get_if<msg::lease_reply>(&m))
    search_.on_result(reply->round, from, reply->response);
  else if (const auto* claimed = std::get_if<msg::lease_claim>(&m))
    table_.on_claim(from, *claimed);
  else if (const auto* ended = std::get_if<msg::lease_ended>(&m))
    handover_.on_ended(*ended);
  else if (const auto* asked = std::get_if<msg::lease_request>(&m))
    search_.on_request(from, *asked);
  else
    return false;
  return true;
}

} // namespace rollcall::gateway
