// Gateway engines on virtual time, with a tracker, links and sockets that move only when a test
// says so. server/sim/gateway runs the same engines under random faults; this is for exact cases.
#pragma once

#include "crdt/table/presence_table.hpp"
#include "gateway/engine/engine.hpp"
#include "gateway/events/backend_queue.hpp"
#include "gateway/peers/relay.hpp"
#include "gateway/rooms/rooms.hpp"
#include "gateway/sessions/session.hpp"
#include "gateway/transport/long_poll.hpp"
#include "sim/gateway/ban_file_model.hpp"

#include <algorithm>
#include <deque>
#include <memory>
#include <new>
#include <string>
#include <utility>
#include <vector>

namespace rig {

using namespace rollcall;
using namespace rollcall::gateway;
using namespace std::chrono_literals;

inline void fail_once(bool& fails) {
  if (std::exchange(fails, false)) throw std::bad_alloc{};
}

class host final : private environment, private tracker_port, private peer_port, private disk_port {
public:
  /// `letter`: the name of the gateway consists of it.
  explicit host(char letter = 'a', const load_limits& capacity = {}, gateway_options options = {},
                start_stage stage = start_stage::complete)
      : node_(1, letter) {
    options.warned = [this](const std::string& text) { warnings.push_back(text); };
    environment& outside = *this;
    logic = std::make_unique<engine>(options, outside, std::string(16, letter), time, capacity);
    logic->on_start_progress(stage, true);
  }
  ~host() override {
    std::deque<task>{}.swap(posted_); // They may own sessions, which must end before the engine.
  }

  /// Lets the tracker list the other gateway, without a notification yet.
  void list_peer(const host& other) { known_.push_back({other.logic->name, other.node_}); }
  /// Makes the other gateway known to this one.
  void meet(const host& other) {
    list_peer(other);
    logic->others->on_peers_changed();
  }
  void list_peers(std::vector<peer_gateway> all) {
    known_ = std::move(all);
    logic->others->on_peers_changed();
  }
  /// Lets the tracker list a presence of that node.
  void show(const std::string& topic, const std::string& key, const std::string& node,
            std::uint64_t actor = 1) {
    replica_id owner;
    owner.name = node;
    shown_.insert(shown_.open_slice(owner, false), {1, topic, key, actor, {}}, true);
    shown_.publish();
  }
  /// Runs one turn of the event loop. Returns false if nothing was posted.
  bool turn() {
    const auto count = posted_.size();
    for (auto left = count; left != 0; --left) {
      const auto next = std::move(posted_.front());
      posted_.pop_front();
      next();
    }
    return count != 0;
  }
  void settle() {
    while (turn()) {
    }
  }
  void advance(instant::duration by) {
    settle();
    time += by;
    logic->run_timers();
    settle();
  }
  /// Lets real time pass while this process does not run.
  void freeze(instant::duration length) {
    const auto real = time + clock_.frozen_time();
    clock_.skip_to(real);
    advance(clock_.read(real + length) - time);
  }
  /// Hands over what this gateway has sent.
  void deliver_to(host& other) {
    settle();
    for (auto& x : std::exchange(sent, {})) other.logic->on_message(std::move(x));
    other.settle();
  }
  /// Lets the tracker answer its oldest operation.
  void answer_one(errc code = errc::none) {
    const auto to = std::move(unanswered.front());
    unanswered.pop_front();
    to({"ref", code == errc::none ? "" : to_string(code), code});
  }
  /// Adds a backlog, and lets it last until it counts as an overload.
  void overload(std::size_t backlog) {
    logic->load.add_backlog(backlog);
    logic->load.after_turn({}, time);
    time += load_control::burst_time;
    logic->load.after_turn({}, time);
  }
  void recover(std::size_t backlog) {
    logic->load.remove_backlog(backlog);
    logic->load.after_turn({}, time);
    settle();
  }

  instant time = instant{} + 1h;
  millis wall_clock{0}; ///< `advance` does not move it.
  std::vector<std::string> warnings;
  std::vector<peer_message> sent;
  sim::gateways::ban_file_model file;
  std::string disk_error; ///< Operations of the disk fail with it.
  bool disk_hangs = false;
  task hanging_operation;
  std::size_t disk_operations = 0, appended_bytes = 0;
  std::deque<answer> unanswered; ///< tracks and updates
  std::vector<meta> updates;     ///< all that have reached the tracker
  std::vector<presence> state;   ///< of each new subscription
  std::size_t untracks = 0, announcements = 0;
  std::uint64_t last_subscription = 0;
  bool has_tracker = true, finds_leases = true, announces_bans = false;
  /// The next `post`, or the next update, runs out of memory.
  bool post_fails = false, update_fails = false;

private:
  rollcall::cluster::running_clock clock_;

  instant now() const override { return time; }
  rollcall::cluster::running_clock clock() const override { return clock_; }
  millis wall_time() const override { return wall_clock; }
  std::string random_hex(std::size_t digits) override {
    const auto x = std::to_string(++last_number_);
    return std::string(digits - x.size(), '0') + x;
  }
  void post(task x) override {
    fail_once(post_fails);
    posted_.push_back(std::move(x));
  }
  std::function<void(task)> remote_post() override {
    return [this](task x) { post(std::move(x)); };
  }
  void wake_at(instant) override {}
  std::optional<std::string> call_application(const task& x) override {
    x();
    return std::nullopt;
  }
  tracker_port& presences() override { return *this; }
  peer_port& peers() override { return *this; }
  disk_port& disk() override { return *this; }

  void use_disk(const task& operation, const result& done) {
    ++disk_operations;
    const auto run = [=, this] {
      if (disk_error.empty()) operation();
      done(disk_error);
    };
    if (!disk_hangs) return post(run);
    hanging_operation = run;
  }
  void append(std::string lines, bool are_first, result done) override {
    if (!are_first && file.bytes.empty()) return post([done] { done(file_is_gone); });
    appended_bytes += lines.size();
    use_disk([this, lines] { file.append(lines); }, done);
  }
  void compact(std::size_t max_bytes, forgotten_bans forgotten, result done) override {
    use_disk([=, this] { file.compact(max_bytes, forgotten); }, done);
  }

  const std::string& node_name() const override { return node_; }
  bool is_running() const noexcept override { return has_tracker; }
  presence_list list(const std::string& topic) const override { return shown_.list(topic); }
  std::size_t waiting_operations() const noexcept override { return unanswered.size(); }
  member_id add_member() override { return ++last_number_; }
  void end_member(member_id) override {}
  void track(member_id, std::string, std::string, meta, answer to) override {
    unanswered.push_back(std::move(to));
  }
  void update(member_id, std::string, std::string, meta data, answer to) override {
    fail_once(update_fails);
    updates.push_back(std::move(data));
    unanswered.push_back(std::move(to));
  }
  void untrack(member_id, std::string, std::string) override { ++untracks; }
  void subscribe(std::string topic, std::uint64_t id) override {
    last_subscription = id;
    post([this, topic, id] { logic->topics->on_state(topic, id, state); });
  }
  void unsubscribe(std::string, std::uint64_t) override {}
  void track_lease(std::string, std::string, meta, millis, lease_answer to) override {
    const lease which{0, first_lease_number + ++last_number_, static_cast<std::uint64_t>(node_[0])};
    unanswered.emplace_back([to, which](const tracker_answer& x) { to(which, x); });
  }
  void find_lease(const lease&, lease_lookup to) override {
    const tracker_answer absent{{}, "no_such_lease", errc::no_such_lease};
    post([to, found = finds_leases ? tracker_answer{} : absent] { to({}, found); });
  }
  void renew_lease(const lease&, std::optional<millis>, answer) override {}
  void update_lease(const lease&, meta, answer) override {}
  void untrack_lease(const lease&, answer) override { ++untracks; }

  std::vector<peer_gateway> all() const override { return known_; }
  std::optional<peer_gateway> find(const std::string& name) const override {
    for (const auto& x : known_)
      if (x.name == name) return x;
    return std::nullopt;
  }
  void send(const std::string&, peer_message x) override { sent.push_back(std::move(x)); }
  void announce_open() override { ++announcements; }
  void announce_bans(bool has_some) override { announces_bans = has_some; }
  std::size_t max_bytes() const noexcept override { return 1 << 20; }

  const std::string node_;
  crdt::presence_table shown_;
  std::vector<peer_gateway> known_;
  std::deque<task> posted_;
  std::uint64_t last_number_ = 0;

public:
  std::unique_ptr<engine> logic; ///< last, because it uses the other members when it ends
};

/// A client whose socket takes everything at once, unless it `stalls`.
class browser final : private transport {
public:
  explicit browser(host& at, const client_setup& how = {}, const grant& rights = grant::all())
      : home_(at), unread_(at.logic->slow) {
    transport& self = *this;
    session_ = std::make_shared<session>(*at.logic->sessions, self, visitor{rights, how});
    session_->begin();
  }

  void push(const std::string& topic, const std::string& event, const std::string& payload = "{}") {
    session_->receive(encode_push("1", std::to_string(++last_ref_), topic, event, payload));
  }
  /// Joins with that key, or without a key only listens. Forgets the frames so far.
  void join(const std::string& topic, const std::string& key = {}) {
    push(topic, "phx_join", key.empty() ? R"({"track":false})" : R"({"key":")" + key + "\"}");
    if (!key.empty()) home_.answer_one();
    home_.advance(1s);
    frames.clear();
  }
  std::size_t count(std::string_view text) const {
    return static_cast<std::size_t>(std::count_if(frames.begin(), frames.end(),
                                                  [&](const auto& x) { return x.contains(text); }));
  }
  void read_all() {
    waiting_ = {};
    unread_.set(0);
    session_->drained();
  }

  std::vector<std::string> frames;
  bool stalls = false, closed = false;
  bool send_fails = false; ///< the next frame runs out of memory

private:
  void send(const outgoing& x) override {
    fail_once(send_fails);
    frames.push_back(x.body ? x.head + *x.body : x.head);
    if (stalls) waiting_.add(x);
    unread_.set(waiting_.all);
  }
  void close(std::uint16_t, const std::string&) override { closed = true; }
  waiting_bytes waiting() const noexcept override { return waiting_; }

  host& home_;
  waiting_bytes waiting_;
  slow_clients::entry unread_;
  std::uint64_t last_ref_ = 0;
  std::shared_ptr<session> session_;
};

/// Begins a long-poll session, and returns its token.
inline std::string begin_long_poll(host& at) {
  std::string token;
  at.logic->polls->begin({grant::all()}, [&](const std::string& json) {
    const std::string_view before = R"("token":")";
    const auto begin = json.find(before) + before.size();
    token = json.substr(begin, json.find('"', begin) - begin);
  });
  return token;
}

inline std::string padded(std::size_t bytes) {
  return R"({"text":")" + std::string(bytes, 'x') + "\"}";
}

/// Returns events "news" of about 100 bytes, which are numbered from 0.
inline std::vector<backend_event> news(const std::string& topic, std::size_t count) {
  std::vector<backend_event> all;
  all.reserve(count);
  for (std::size_t i = 0; i < count; ++i)
    all.push_back(
        {topic,
         encode_tail(topic, "news", R"({"n":)" + std::to_string(i) + "," + padded(64).substr(1))});
  return all;
}

} // namespace rig
