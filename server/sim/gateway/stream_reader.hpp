// A backend that follows one topic through the real `followers`, as docs/web/backends.md says, and
// checks G12 and the rules for histories after each event.
#pragma once

#include "gateway/follow/followers.hpp"
#include "sim/gateway/connection.hpp"

#include <boost/json/parse.hpp>

#include <memory>
#include <set>
#include <string>
#include <utility>

namespace rollcall::sim::gateways {

class stream_reader final : private gateway::stream_port {
public:
  stream_reader(stage& s, std::string topic) : stage_(s), topic_(std::move(topic)) { connect(); }

  /// Returns the key of each presence that it knows.
  const std::multiset<std::string>& keys() const noexcept { return keys_; }
  const std::string& topic() const noexcept { return topic_; }

private:
  gateway::instant now() const { return home_->now(); }
  gateway::followers& streams() { return *home_->logic().streams; }

  void connect() {
    home_ = pick_gateway(stage_);
    if (!home_) return cut();
    home_->enter(request_kind::read,
                 [this](bool admitted) { admitted && !home_->logic().stopping ? open() : cut(); });
  }
  void open() {
    judge_ = home_->make_judge();
    id_ = streams().open({.topics = {topic_}, .backend = true}, *this, now(), stage_.now());
    home_->logic().watch_streams();
  }
  void cut() override {
    stage_.after(stage_.up_to(1000) + max_node_lag, [this] { connect(); });
  }

  std::size_t subscribe(const gateway::followed_topics&) override {
    home_->follow(
        topic_,
        [this](const std::vector<presence>& all) {
          streams().on_state(id_, 0, gateway::state_events(all, stage_.now()), now());
        },
        [this](const diff& changes) {
          streams().on_changes(id_, gateway::change_events(changes, stage_.now()), now());
        });
    return 1;
  }
  void unsubscribe() override { home_->unfollow(); }

  void write(std::string text, bool last) override {
    stage_.after(stage_.up_to(stage_.max_delay_ms), [this, text = std::move(text), last] {
      constexpr std::string_view start = "\ndata: ";
      for (auto at = text.find(start); at != std::string::npos; at = text.find(start, at)) {
        at += start.size();
        on_event(boost::json::parse(text.substr(at, text.find('\n', at) - at)).as_object());
      }
      if (!last) return streams().on_written(id_, now());
      streams().on_closed(id_, now());
      cut();
    });
  }
  void judge(const boost::json::object& x) {
    const auto text = [&x](const char* name) {
      return std::string{x.at(name).as_string().c_str()};
    };
    const auto what = text("event");
    if (what == "reset") snapshot_.clear();
    if (what == "present") snapshot_.push_back(text("ref"));
    if (what == "synced") judge_.see_state(snapshot_);
    if (what == "join" || what == "leave") judge_.see({{text("ref"), what == "join"}});
    if (what == "update") judge_.see({{text("prev_ref"), false}, {text("ref"), true}});
    if (what == "leave" && text("reason") == "updated")
      stage_.fail("S23: the stream has an update of " + text("key") + " without its join");
  }
  void on_event(const boost::json::object& x) {
    judge(x);
    const auto& what = x.at("event");
    const std::string key = x.contains("key") ? x.at("key").as_string().c_str() : "";
    if (what == "reset") keys_.clear();
    if (what == "present" || what == "join") keys_.insert(key);
    if (what == "leave" && !keys_.extract(key))
      stage_.fail("G2: " + key + " leaves without a join");
    if (what == "synced" || what == "leave")
      stage_.check_online("the stream of " + world::name_of(home_->node()), topic_, max_node_lag,
                          [this](const std::string& user) { return keys_.contains(user); });
  }

  stage& stage_;
  const std::string topic_;
  std::shared_ptr<gateway_host> home_;
  gateway::followers::id id_ = 0;
  std::multiset<std::string> keys_;
  client_judge judge_{stage_.owners};
  std::vector<std::string> snapshot_;
};

} // namespace rollcall::sim::gateways
