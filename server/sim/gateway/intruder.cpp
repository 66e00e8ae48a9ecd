#include "sim/gateway/intruder.hpp"

#include "gateway/peers/lease_desk.hpp"

#include <boost/json/value.hpp>

#include <utility>

namespace rollcall::sim::gateways {

using namespace std::chrono_literals;

intruder::intruder(stage& s, const ban_judge& judge, std::string key,
                   const gateway::gateway_options& options)
    : stage_(s), judge_(judge), key_(std::move(key)), asks_joins_(options.joins != nullptr) {
  connect();
}

void intruder::connect() {
  gateway::visitor who{gateway::grant::all()};
  who.how.asks_joins = asks_joins_;
  if (signed_in_) who.rights.subject = key_;
  const connection::callbacks to{
      [this] {
        stage_.say(key_, "connects to " + world::name_of(connection_->home()->node()));
        open_ = true;
        join_all();
      },
      [this](const std::string& text) { on_frame(text); }, [this] { on_closed(); }};
  connection_ = (polls_ ? open_long_poll : open_web_socket)(stage_, who, to);
}

void intruder::on_closed() {
  stage_.say(key_, "is disconnected");
  open_ = false;
  channels_.clear();
  connection_.reset();
  stage_.after(10ms + stage_.up_to(1000), [this] { connect(); });
}

void intruder::act() {
  const auto& topic = room_names[stage_.chance.below(2)];
  const auto choice = stage_.chance.below(10);
  if (choice == 0) return create_lease(pick_gateway(stage_), topic);
  if (!open_) return;
  if (choice == 1) {
    connection_->close();
    on_closed();
  } else if (choice < 6) {
    join_all();
  } else if (channels_.contains(topic)) {
    const auto id = std::to_string(stage_.events.size());
    stage_.events.push_back({topic, nullptr, 0, stage_.now(), key_, connection_->home()});
    push(topic, "news", R"({"id":)" + id + "}");
  }
}

void intruder::try_another_gateway() {
  if (!open_ || !connection_->home()->ready()) return;
  connection_->close();
  open_ = false;
  channels_.clear();
  connect();
}

void intruder::join_all() {
  for (const auto& topic : room_names)
    if (open_ && !channels_.contains(topic)) join(topic);
}

void intruder::join(const std::string& topic) {
  channels_[topic] = {"\"" + std::to_string(last_ref_ + 1) + "\"", stage_.now()};
  const auto key = R"({"key":")" + key_ + "\"}";
  if (is_realtime_) {
    push(topic, "phx_join", R"({"config":{"presence":)" + key + "}}");
    push(topic, "presence", R"({"event":"track"})");
  } else {
    push(topic, "phx_join", signed_in_ && stage_.chance.chance(.3) ? R"({"track":false})" : key);
  }
}

void intruder::push(const std::string& topic, const std::string& event,
                    const std::string& payload) {
  const auto ref = "\"" + std::to_string(++last_ref_) + "\"";
  auto text = gateway::encode_push(channels_.at(topic).join_ref, ref, topic, event, payload);
  stage_.say(key_, "> " + text);
  connection_->send(std::move(text));
}

// This is what the route does.
void intruder::create_lease(const std::shared_ptr<gateway_host>& at, const std::string& topic) {
  if (!at || !signed_in_) return;
  const auto admitted_at = std::make_shared<instant>();
  const auto respond = [this, &home = *at, topic, admitted_at,
                        sent = stage_.now()](const gateway::http_reply& x) {
    stage_.say(key_, "< " + std::to_string(x.status) + " " + x.body);
    if (x.status == 201 && judge_.must_keep_out(home, topic, key_, *admitted_at))
      fail(home, "gets a lease in " + topic);
    if (x.body.starts_with(R"({"error":"banned")")) check_rejection(home, topic, sent);
  };
  gateway::grant rights;
  rights.subject = key_;
  rights.topics.emplace_back(topic, 0U | gateway::right::track);
  const auto create = [=, &logic = at->logic()](const gateway::http_access::verdicts& x) {
    const auto rejection = x.rejection();
    rejection ? respond(*rejection)
              : logic.leases->create(topic, R"({"ttl":"1h"})", rights, respond);
  };
  at->execute([=, this] {
    const auto check = [=, &logic = at->logic(), &s = stage_](bool admitted) {
      *admitted_at = s.now();
      if (admitted) logic.access.check_topics(rights, {topic}, {}, create);
    };
    at->enter(request_kind::write, [check, &host = *at](bool admitted) {
      if (admitted) host.enter(request_kind::checked, check);
    });
  });
}

void intruder::on_frame(const std::string& text) {
  stage_.say(key_, "< " + text);
  const auto f = std::get<gateway::frame>(gateway::decode_frame(text, gateway::serializer::v2));
  if (f.event == "news") return on_event(f);
  const auto found = channels_.find(f.topic);
  if (found == channels_.end() || f.ref != found->second.join_ref) return;
  const auto& home = *connection_->home();
  auto& x = found->second;
  const bool names_ban = f.payload_text.contains(R"("reason":"banned")");
  if (names_ban) check_rejection(home, f.topic, x.asked_at);
  if (f.event == "phx_close" && !names_ban) fail(home, "is not told why " + f.topic + " is closed");
  if (f.event == "phx_reply" && names_ban) return; // `phx_close` must follow, or she would retry.
  if (f.event != "phx_reply" || f.parse_payload().at("status") != "ok") {
    channels_.erase(found);
    return;
  }
  x.is_joined = true;
  if (judge_.must_keep_out(home, f.topic, key_, x.asked_at)) fail(home, "joins " + f.topic);
}

void intruder::on_event(const gateway::frame& f) const {
  const auto id = f.parse_payload().at("id").to_number<std::size_t>();
  const auto& event = stage_.events.at(id);
  if (judge_.must_keep_out(*connection_->home(), f.topic, key_, event.at))
    fail(*connection_->home(), "reads event " + std::to_string(id));
  if (event.sent_to && judge_.must_keep_out(*event.sent_to, f.topic, event.sender, event.at))
    stage_.fail("G21: " + event.sender + " sends event " + std::to_string(id) + " despite a ban");
}

void intruder::check_rejection(const gateway_host& at, const std::string& topic,
                               instant asked_at) const {
  if (!judge_.may_keep_out(at, topic, key_, asked_at))
    stage_.fail("G21: " + world::name_of(at.node()) + " keeps " + key_ + " out of " + topic
                + " without a ban");
}

void intruder::check_closed() const {
  // A long poll may be forwarded over a broken link.
  if (!open_ || (polls_ && stage_.now() < stage_.calm_from)) return;
  const auto since = stage_.now() - max_list_lag;
  for (const auto& [topic, x] : channels_)
    if (x.asked_at < since && judge_.must_keep_out(*connection_->home(), topic, key_, since))
      fail(*connection_->home(), "still has a channel in " + topic);
}

void intruder::check_at_rest() const {
  if (!open_) stage_.fail("G21: " + key_ + " cannot connect");
  for (const auto& topic : room_names) {
    const auto found = channels_.find(topic);
    if (found == channels_.end() || !found->second.is_joined)
      check_rejection(*connection_->home(), topic, stage_.now() - max_list_lag);
  }
}

void intruder::fail(const gateway_host& at, const std::string& what) const {
  stage_.fail("G21: " + key_ + " " + what + " at " + world::name_of(at.node()) + " despite a ban");
}

} // namespace rollcall::sim::gateways
