#include "gateway/channels/session.hpp"

#include "base/text.hpp"
#include "gateway/rooms/backend.hpp"
#include "gateway/rooms/fetch.hpp"
#include "gateway/rooms/hub.hpp"
#include "gateway/channels/presence_json.hpp"
#include "gateway/rooms/relay.hpp"
#include "gateway/rooms/rooms.hpp"

#include <chrono>
#include <exception>
#include <ratio>
#include <utility>
#include <variant>

namespace rollcall::gateway {

namespace {

// A page that leaves a topic and joins it again, as a component does that is mounted twice, sends
// both at once.
constexpr std::chrono::milliseconds leave_delay{20};
/// Leaves that come together end their delay together, which wakes the gateway once.
using delay_end = std::chrono::duration<std::chrono::steady_clock::rep, std::ratio<5, 1000>>;

} // namespace

session::session(core& c, transport& to, visitor who)
    : core_(c),
      to_(&to),
      form_(who.how.form),
      client_(c.options.client, std::move(who.rights), core::random_key,
              std::move(who.how)) {
  core_.sessions.insert(this);
}

// NOLINTNEXTLINE(bugprone-exception-escape): std::bad_alloc only
session::~session() { ended(); }

void session::begin() {
  expiry_.reset();
  const auto& expires = client_.rights().expires;
  if (!expires) return;
  // In milliseconds: a time far ahead would overflow in nanoseconds.
  using std::chrono::milliseconds;
  const auto now =
      std::chrono::duration_cast<milliseconds>(std::chrono::system_clock::now().time_since_epoch());
  const auto left = milliseconds{*expires} - now;
  // Timers count in nanoseconds, so a time that is years away is not set.
  if (left > std::chrono::hours{24 * 365}) return;
  expiry_ = std::make_unique<loop_timer>(core_.io, left);
  expiry_->async_wait([weak = weak_from_this()](boost::system::error_code error) {
    auto self = weak.lock();
    if (error || !self || self->to_ == nullptr) return;
    ++self->core_.count.closed_expired;
    self->close(1008, "the token has expired");
  });
}

void session::receive(std::string_view text) {
  if (to_ == nullptr) return;
  ++core_.count.messages_in;
  carry_out(text.size() > core_.options.max_message_bytes
                ? client::reject(text, "too_large", too_large(), client_.form())
                : client_.receive(text, std::chrono::steady_clock::now()));
}

void session::receive_binary(std::string_view bytes) {
  if (to_ == nullptr) return;
  ++core_.count.messages_in;
  carry_out(bytes.size() > core_.options.max_message_bytes
                ? client::reject_binary(bytes, "too_large", too_large())
                : client_.receive_binary(bytes, std::chrono::steady_clock::now()));
}

std::string session::too_large() const {
  return "a message has at most " + std::to_string(core_.options.max_message_bytes) + " bytes";
}

void session::carry_out(actions all) {
  for (auto& x : all) {
    if (to_ == nullptr) return;
    std::visit([this](auto& one) { on(one); }, x);
  }
  core_.count.channels += client_.channels() - channels_;
  channels_ = client_.channels();
  arm();
}

void session::arm() {
  const auto when = client_.wake_time();
  if (!when || (wake_ && wake_->expiry() <= *when)) return;
  wake_ = std::make_unique<loop_timer>(core_.io, *when);
  wake_->async_wait([weak = weak_from_this()](boost::system::error_code error) {
    auto self = weak.lock();
    if (error || !self || self->to_ == nullptr) return;
    self->wake_.reset();
    self->carry_out(self->client_.wake(std::chrono::steady_clock::now()));
  });
}

const caf::actor& session::actor() {
  if (!actor_) actor_ = core_.actors->spawn_member();
  return actor_;
}

void session::on(send_text& x) { send({std::move(x.text), nullptr}); }

void session::on(start_listening& x) {
  core_.topics->listen(*this, x.topic, std::move(x.join_ref));
}

void session::on(stop_listening& x) {
  left_behind_.erase(x.topic);
  core_.topics->unlisten(*this, x.topic);
}

void session::on(start_tracking& x) {
  auto answer = [weak = weak_from_this(), id = x.channel](const tracker_answer& a) {
    auto self = weak.lock();
    if (!self || self->to_ == nullptr) return;
    self->to_->together([&] {
      self->carry_out(self->client_.tracked(id, a, std::chrono::steady_clock::now()));
    });
  };
  const lingering_members::place place{x.topic, x.key};
  if (leaving_.erase(place) != 0) {
    core_.actors->update(actor(), x.topic, x.key, x.meta,
                         [&c = core_, who = actor(), x, answer](const tracker_answer& a) {
                           if (a.error.empty()) return answer(a);
                           // its first join had failed
                           c.actors->track(who, x.topic, x.key, x.meta, answer);
                         });
    return;
  }
  const auto former = core_.lingering.replace(place);
  if (!former.who)
    return core_.actors->track(actor(), x.topic, x.key, std::move(x.meta), std::move(answer));
  core_.actors->track(actor(), x.topic, x.key, std::move(x.meta),
                      [&c = core_, place, former, answer](const tracker_answer& a) {
                        if (a.error.empty())
                          c.actors->untrack(former.who, place.first, place.second);
                        else
                          c.lingering.keep(place, former.member);
                        answer(a);
                      });
}

void session::on(stop_tracking& x) {
  leaving_.emplace(std::move(x.topic), std::move(x.key));
  if (leave_) return;
  leave_ = std::make_unique<loop_timer>(
      core_.io, std::chrono::ceil<delay_end>(std::chrono::steady_clock::now() + leave_delay));
  leave_->async_wait([weak = weak_from_this()](boost::system::error_code error) {
    auto self = weak.lock();
    if (!error && self) self->untrack_leaving();
  });
}

void session::untrack_leaving() {
  leave_.reset();
  for (const auto& [topic, key] : std::exchange(leaving_, {}))
    core_.actors->untrack(actor_, topic, key);
}

void session::on(update_meta& x) {
  core_.actors->update(actor(), x.topic, std::move(x.key), std::move(x.meta),
                       [weak = weak_from_this(), id = x.channel, topic = x.topic,
                        ref = x.ref](const tracker_answer& answer) {
                         auto self = weak.lock();
                         if (self && self->to_ != nullptr)
                           self->carry_out(self->client_.updated(id, topic, ref, answer));
                       });
}

void session::on(broadcast& x) {
  ++core_.count.broadcasts;
  core_.topics->say(x.topic, std::make_shared<const std::string>("[null,null," + x.tail),
                    x.to_sender ? nullptr : this);
  core_.others->say(x.topic, x.tail);
}

void session::on(ask_application& x) {
  // The application may destroy the answer in any thread, but sessions end in this one.
  auto conclude = [bell = core_.bell, weak = weak_from_this(), id = x.channel,
                   number = x.number](answer::outcome how) {
    bell->post([weak, id, number, how = std::move(how)] {
      auto self = weak.lock();
      if (self && self->to_ != nullptr)
        self->carry_out(
            self->client_.answered(id, number, how, std::chrono::steady_clock::now()));
    });
  };
  auto tell = [bell = core_.bell, &c = core_, topic = x.what.topic](std::string event, meta payload) {
    bell->post([&c, topic, event = std::move(event), payload = std::move(payload)] {
      const auto read = payload.valid()
                            ? read_event(topic, event, payload.to_json(), c.others->max_bytes())
                            : problem{payload.why(), "its payload cannot be sent"};
      if (const auto* sent = std::get_if<backend_event>(&read))
        broadcast_event(c, *sent);
      else if (c.options.warned)
        c.options.warned("the event \"" + event + "\": " + std::get<problem>(read).message);
    });
  };
  const answer to(std::move(conclude), std::move(tell));
  const auto& o = core_.options;
  try {
    (x.number == 0 ? o.joins : o.events)(x.what, to);
  } catch (const std::exception& e) {
    to.refuse("internal");
    if (o.warned) o.warned(std::string{"a handler of the application has thrown: "} + e.what());
  }
}

void session::on(list_page& x) {
  if (!core_.options.fetch) return answer_page(x, nullptr);
  auto keys = page_keys(core_.tracker.list(x.topic), x.after, x.limit);
  if (keys.empty()) return answer_page(x, nullptr);
  fetch(core_, std::move(keys), [weak = weak_from_this(), x](const profiles& found) {
    if (auto self = weak.lock()) self->answer_page(x, &found);
  });
}

void session::answer_page(const list_page& x, const profiles* known) {
  const auto all = core_.tracker.list(x.topic);
  const auto page = page_json(all, x.after, x.limit, known);
  std::string response = R"({"presences":)" + page.presences + R"(,"next":)";
  if (page.next.empty())
    response += "null";
  else
    append_json_string(response, page.next);
  response += R"(,"count":)" + std::to_string(all.size()) + "}";
  send({encode_reply(x.join_ref, x.ref, x.topic, true, response), nullptr});
}

void session::on(close_connection& x) { close(x.code, x.why); }

void session::on(const refused& x) {
  auto& c = core_.count;
  if (!x.text.empty())
    core_.report_refusal(x.why == refused::what::frame ? "bad_frame" : "missing_right", x.text);
  switch (x.why) {
  case refused::what::unauthorized:
    ++c.refused_unauthorized;
    break;
  case refused::what::rate:
    ++c.refused_rate;
    break;
  case refused::what::channels:
    ++c.refused_channels;
    break;
  case refused::what::payload:
    ++c.refused_payload;
    break;
  case refused::what::frame:
    ++c.refused_frames;
    break;
  }
}

void session::close(std::uint16_t code, const std::string& why) {
  auto* to = to_;
  if (to == nullptr) return;
  ended();
  to->close(code, why);
}

void session::disconnect() {
  carry_out(client_.close_channels());
  close(1000, "disconnected by the application");
}

void session::ended() {
  if (to_ == nullptr) return;
  const auto tracked = client_.presences();
  carry_out(client_.ended());
  to_ = nullptr;
  left_behind_.clear();
  wake_.reset();
  if (actor_) untrack_leaving();
  core_.sessions.erase(this);
  expiry_.reset();
  if (!actor_) return;
  if (core_.options.leave_grace.count() == 0 || core_.stopping) {
    hub::end_member(actor_);
  } else {
    auto timer = std::make_shared<loop_timer>(core_.io, core_.options.leave_grace);
    timer->async_wait(
        [timer, number = core_.lingering.add(actor_, tracked), &c = core_](boost::system::error_code) {
          if (const auto who = c.lingering.take(number)) hub::end_member(who);
        });
  }
  actor_ = nullptr;
}

bool session::behind(bool for_a_state) const noexcept {
  if (to_ == nullptr) return true;
  const auto x = to_->waiting();
  return (for_a_state ? x.all : x.all - x.states) >= core_.options.max_waiting_bytes;
}

void session::send(outgoing x) {
  if (to_ == nullptr) return;
  if (form() == serializer::v1) x = core_.version_1.of(x);
  ++core_.count.messages_out;
  core_.count.bytes_out += x.size();
  to_->send(std::move(x));
}

void session::drained() {
  if (left_behind_.empty()) return;
  for (const auto& topic : std::exchange(left_behind_, {})) core_.topics->caught_up(*this, topic);
}

} // namespace rollcall::gateway
