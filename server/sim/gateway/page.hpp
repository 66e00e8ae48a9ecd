// A client in a browser. It keeps its channels and lists by the rules of phoenix.js, on which
// realtime-js is built; server/test/gateway/clients/model.test.mjs compares it with both packages.
#pragma once

#include "gateway/channels/frame.hpp"
#include "sim/gateway/connection.hpp"

#include <boost/json/value.hpp>

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace rollcall::sim::gateways {

enum class dialect : std::uint8_t {
  phoenix,
  realtime,
  version_1,  ///< frames have no `join_ref`
  unfiltered, ///< version 2, but only lifecycle events are filtered by `join_ref`
};

class page {
public:
  page(stage&, std::string key, const gateway::gateway_options&);

  /// Leaves the topic if it has joined it, and joins it with a new channel and an empty list.
  void mount(const std::string& topic);
  void leave(const std::string& topic);
  void update(const std::string& topic);
  void send_event(const std::string& topic);
  /// Closes the connection, and opens another one.
  void reconnect();
  /// Closes the tab, and opens a new one in the first room after that time.
  void close_tab(instant length);
  /// If the client is moving away from a drained gateway, G9 requires that this channel, or with an
  /// empty topic each one, gets closed once the returned flag is set.
  std::shared_ptr<bool> watch_removal(const std::string& topic);
  void stall(instant length);
  /// The backend closes that channel, or with `phoenix` the connection. The notice follows the
  /// waiting events, so G13 allows the channel to be as far behind as they are.
  void expect_close(const std::string& topic) { closing_.insert(topic); }

  const std::string& key() const noexcept { return key_; }
  /// Returns true if its token names its key, so that the backend can disconnect it.
  bool signed_in() const noexcept { return signed_in_; }
  /// Returns true if it wants to be present in the topic.
  bool is_present(const std::string& topic) const;
  /// Returns how many joins it has sent; nothing while one of them has no reply.
  std::optional<std::uint64_t> settled_joins() const;
  /// Checks G13 and G18, and sends heartbeats. Call it several times a second.
  void check_progress();
  /// Checks G1, G3, G5, G8 and G17. Requires that everything is at rest.
  void check_at_rest() const;

private:
  enum class phase : std::uint8_t { errored, joining, joined };
  struct channel {
    bool tracks = false;
    phase state = phase::errored;
    std::string join_ref;
    std::size_t rejoins = 0;       ///< since it was last joined, on this connection
    std::shared_ptr<bool> removed; ///< see `watch_removal`
    // -- the class Presence
    std::string synced_ref;                  ///< the join whose state it has
    std::map<std::string, std::string> refs; ///< with their keys
    std::map<std::string, bool> has_profile; ///< by ref
    std::vector<boost::json::value> pending_diffs;
    std::optional<std::size_t> count; ///< set while the topic is too large to list
    bool after_state = false;         ///< the last frame was a state
    std::string track_ref;            ///< realtime-js: of its `track`, until that has succeeded
    std::map<std::string, instant> wrong_since; ///< where the list differs from that of the node
    std::string page_ref;                       ///< of its last `presence_list`
    std::optional<std::map<std::string, std::string>> paged; ///< that page, with the later changes
    std::optional<client_judge> judge;                       ///< of the present join
    // -- events
    instant admitted_at{0}, joined_at{0};
    instant told_at{-1}; ///< when it was last told of missed events
  };

  void connect();
  void on_closed(instant back_after);
  void on_frame(const std::string& text);
  void on_reply(const std::string& topic, channel&, const gateway::frame&);
  void note_profiles(channel&, const gateway::frame&) const;
  void on_presence(channel&, gateway::frame&);
  void read_page(const std::string& topic, channel&);
  void follow_count(channel&, const gateway::frame&);
  void judge(channel&, const gateway::frame&) const;
  void on_event(const channel&, const gateway::frame&);
  void join(const std::string& topic, channel&);
  void rejoin_later(const std::string& topic, channel&);
  void push(const std::string& topic, const channel&, const std::string& event,
            const std::string& payload, const std::string& ref = {});
  void push_meta(const std::string& topic, const channel&, const std::string& ref = {});
  void track(const std::string& topic, channel&);
  void on_track_reply(channel&, const gateway::frame&);
  /// A long poll may be forwarded over the link that stalls.
  instant forwarding_lag() const;
  /// The wait of a long poll at a starting gateway does not count, since the manual names it.
  instant lag_since(instant) const;
  instant allowed_lag(const std::string& topic) const;
  void check_served(const std::string& topic, const channel&) const;
  void check_lag(const std::string& topic, channel&);
  /// Checks that the event has arrived, or was not owed, or that the client was told.
  void check_event(std::size_t id, const channel&) const;
  void record(const std::string& topic, const std::string& fields) const;
  /// Identifies a join for the application.
  std::string ticket(const channel& x) const {
    return key_ + "/" + x.join_ref.substr(1, x.join_ref.size() - 2);
  }
  std::string next_ref() { return "\"" + std::to_string(++last_ref_) + "\""; }

  stage& stage_;
  const std::string key_;
  const dialect dialect_;
  const bool polls_, signed_in_, slow_, asks_joins_, asks_events_, has_profiles_;
  const instant grace_;
  instant opened_at_{0}, heartbeat_at_{0};
  bool awaits_heartbeat_ = false;
  instant event_lag_{0}; ///< the age of the last event when it arrived
  std::set<std::string> closing_;
  /// The joins and tracks that preceded a removal. Their replies say nothing about the time after
  /// it.
  std::set<std::string> removed_refs_;
  std::shared_ptr<connection> connection_;
  bool open_ = false;
  bool moving_ = false;  ///< its last connection was ended by a drain
  instant closed_at_{0}; ///< when that connection ended
  instant closed_until_{0};
  std::size_t reconnects_ = 0; ///< since it was last connected
  std::uint64_t last_ref_ = 0, publisher_ = 0, joins_ = 0;
  std::map<std::string, channel> channels_;        ///< by topic
  std::map<std::string, std::size_t> sent_events_; ///< their ids, by ref, until the reply
  std::set<std::string> answered_refs_;            ///< messages that have got their reply
  std::set<std::size_t> received_;                 ///< ids of events
  std::map<std::pair<std::uint64_t, std::string>, std::size_t> last_events_; ///< by publisher
};

} // namespace rollcall::sim::gateways
