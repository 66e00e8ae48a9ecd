// The actors of the application: a session for each user, and an archive for each room.
#pragma once

#include "observations.hpp"

#include <caf/all.hpp>

#include <cstring>
#include <rollcall/rollcall.hpp>
#include <set>

namespace workload {

enum class action : std::int32_t { update, say, upload, sync, leave, visit, restart };

/// What all actors of a server share.
struct application {
  rollcall::tracker tracker;
  std::size_t message_bytes = 0;
  std::size_t upload_bytes = 0;
  std::uint64_t sync_timeout_ms = 0;
  observations seen;
};

struct user {
  std::string room;
  std::string key;
  std::uint32_t id = 0;
  bool subscribes = false;
  /// An archive never leaves, so it must receive every message of its room.
  bool is_archive = false;
  /// A visitor has a number, which is also its key. It dispatches that number, and leaves.
  std::int64_t visitor = 0;
};

/// Joins its room, and then carries out each `action` that it is sent, with the time when it was
/// due. Whoever spawns it, or sends it an action, first increments `observations::unfinished`.
class session : public caf::event_based_actor {
public:
  session(caf::actor_config& cfg, application* app, user who)
      : caf::event_based_actor(cfg), app_(*app), seen_(app->seen), user_(std::move(who)) {}

  caf::behavior make_behavior() override {
    ask(rollcall::track_msg{address(), user_.room, user_.key, status(now_us())});
    if (user_.subscribes)
      ask(rollcall::subscribe_msg{.what = rollcall::selection::topic, .text = user_.room});
    --seen_.unfinished;
    return {
        [this](std::int32_t what, std::int64_t due_us) {
          perform(static_cast<action>(what), due_us);
          --seen_.unfinished;
        },
        [this](const std::string& text) {
          if (user_.is_archive) archive(text);
        },
        [this](std::int64_t visitor) {
          if (!user_.is_archive) return;
          if (!keys_.contains(std::to_string(visitor))) {
            seen_.note("absent_senders");
            ++absent_since_diff_;
          }
          ++seen_.received;
        },
        [this](const rollcall::state_msg& x) {
          if (!user_.is_archive) return;
          for (; absent_since_diff_ > 0; --absent_since_diff_) seen_.note("absent_before_state");
          keys_.clear();
          for (const auto& present : x.presences) keys_.insert(present.key);
          if (now_us() >= seen_.start_us && !keys_.contains("archive:0"))
            seen_.note("wrong_states");
        },
        [this](const rollcall::diff_msg& x) {
          time_diff(seen_, *x.changes);
          if (user_.is_archive) follow(x.changes->front());
        },
    };
  }

  static void time_diff(observations& seen, const rollcall::diff& changes) {
    if (changes.empty() || changes.front().joins.empty()) return;
    const auto at = changes.front().joins.front().meta.view()["at"].as_int().value_or(0);
    if (at >= seen.start_us) seen.subscriber_delay.add_since(at);
  }

private:
  static rollcall::meta status(std::int64_t at) { return {{"at", at}, {"status", "online"}}; }

  void follow(const rollcall::topic_diff& room) {
    absent_since_diff_ = 0; // A subscriber that has missed a diff gets no further one.
    std::set<rollcall::ref> updated;
    for (const auto& left : room.leaves) {
      keys_.erase(left.key);
      if (left.reason == rollcall::leave_reason::updated) updated.insert(left.ref);
    }
    for (const auto& joined : room.joins) {
      keys_.insert(joined.key);
      if (joined.prev_ref) updated.erase(*joined.prev_ref);
    }
    if (!updated.empty()) seen_.note("broken_updates");
  }

  void perform(action what, std::int64_t due_us) {
    switch (what) {
    case action::update:
      updated_us_ = due_us;
      return ask(rollcall::update_msg{address(), user_.room, user_.key, status(due_us)});
    case action::say:
      return say(app_.message_bytes, due_us);
    case action::upload:
      return say(app_.upload_bytes, due_us);
    case action::sync:
      return ask(rollcall::sync_msg{app_.sync_timeout_ms});
    case action::visit:
    case action::restart:
      return; // The server carries these out.
    case action::leave:
      leaving_ = true;
      leave_when_done();
    }
  }

  void say(std::size_t bytes, std::int64_t due_us) {
    const message_header header{user_.id & message_header::max_sender,
                                next_number_ & message_header::max_number};
    next_number_ = next_number_ % message_header::max_number + 1;
    std::string text(std::max(bytes, sizeof header), 'x');
    std::memcpy(text.data(), &header, sizeof header);
    if (has_time(text)) std::memcpy(&text[sizeof header], &due_us, sizeof due_us);
    ask(rollcall::dispatch_msg{user_.room, caf::make_message(std::move(text))});
  }

  void archive(const std::string& text) {
    message_header header{};
    std::memcpy(&header, text.data(), sizeof header);
    if (!seen_.order.in_order(header)) ++seen_.misordered;
    if (std::int64_t due_us = 0; has_time(text)) {
      std::memcpy(&due_us, &text[sizeof header], sizeof due_us);
      seen_.message_delay.add_since(due_us);
    }
    ++seen_.received;
  }

  static bool has_time(const std::string& text) {
    return text.size() >= sizeof(message_header) + sizeof(std::int64_t);
  }

  /// Many pending timeouts slow CAF down. So a request has none, and `run` judges its delay.
  template <class Message>
  void ask(Message message) {
    ++open_requests_;
    ++seen_.unfinished;
    const auto sent_us = now_us();
    rollcall::send_request(this, app_.tracker, std::move(message), caf::infinite)
        .then(
            [this, sent_us](const rollcall::reply_of<Message>& reply) {
              if constexpr (std::is_same_v<Message, rollcall::dispatch_msg>) {
                ++seen_.dispatched;
                seen_.promised += static_cast<std::int64_t>(reply.nodes);
              } else if constexpr (std::is_same_v<Message, rollcall::track_msg>) {
                if (user_.visitor != 0)
                  ask(rollcall::dispatch_msg{user_.room, caf::make_message(user_.visitor)});
              } else if constexpr (std::is_same_v<Message, rollcall::sync_msg>) {
                if (!reply.timed_out.empty()) seen_.note("failed:sync");
              }
              finish(sent_us);
            },
            [this, sent_us](const caf::error& why) {
              seen_.note("failed:" + to_string(rollcall::code_of(why)));
              if (std::is_same_v<Message, rollcall::track_msg>) reject();
              // The other nodes wait for an archive's update, to measure the age of their lists.
              if (std::is_same_v<Message, rollcall::update_msg> && user_.is_archive
                  && open_requests_ == 1)
                perform(action::update, updated_us_);
              finish(sent_us);
            });
  }

  void reject() {
    rejected_ = true;
    ++seen_.rejected_sessions;
  }

  void finish(std::int64_t sent_us) {
    if (sent_us >= seen_.start_us) seen_.request_delay.add_since(sent_us);
    --open_requests_;
    leave_when_done();
    --seen_.unfinished;
  }

  void leave_when_done() {
    if (!leaving_ || open_requests_ != 0) return;
    if (rejected_) --seen_.rejected_sessions;
    quit();
  }

  const application& app_;
  observations& seen_;
  user user_;
  std::uint32_t next_number_ = 0;
  std::int64_t updated_us_ = 0;
  std::size_t open_requests_ = 0;
  std::size_t absent_since_diff_ = 0;
  std::set<std::string> keys_; ///< Those of the room, if this is an archive that subscribes.
  bool leaving_ = user_.visitor != 0;
  bool rejected_ = false;
};

} // namespace workload
