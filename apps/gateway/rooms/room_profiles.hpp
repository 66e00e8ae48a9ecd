// The profiles, such as names and avatars, that the application supplies for a room's members.
//
// Clients keep the first meta that they get for a ref. So a meta without its profile has a variant
// of the presence's ref, and any gateway that has the profile replaces it. A changed profile takes
// a detour: an update to a variant, and one back to the ref that replies and HTTP responses name.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/context.hpp"
#include "gateway/rooms/member_list.hpp"

#include <functional>
#include <map>
#include <memory>
#include <set>

namespace rollcall::gateway {

class room_profiles : public std::enable_shared_from_this<room_profiles> {
public:
  /// A variant is in the bits of the clock from this one on, which no tracker reaches.
  static constexpr unsigned variant_shift = 48;

  using key_set = std::set<std::string>;

  /// `members` must outlive this object. `on_news` is called when `show` has updates to add.
  room_profiles(context& c, const member_list& members, std::function<void()> on_news)
      : context_(c), members_(members), on_news_(std::move(on_news)) {}

  const profiles& known() const noexcept { return known_; }

  /// These presences are about to replace the members. Gives them the refs that listeners get.
  void reset(std::vector<presence>&);
  /// Returns the keys for whose profiles the changes must wait.
  key_set keys_for(const gatherer::changes&);
  /// Calls `done` later, when the profiles have come or are overdue.
  void request(const key_set&, const std::function<void()>& done);
  /// Gives the changes the refs that listeners get, and adds updates for new profiles. Call it
  /// before they are applied to the members. `flush`: the number that the changes will have.
  void show(gatherer::changes&, std::uint64_t flush);
  bool has_detours() const noexcept { return !detours_.empty(); }
  /// All listeners have got that flush, so the detours that had begun by then can end.
  void on_delivered(std::uint64_t flush);
  /// Call it after they are applied.
  void forget_leaves(const gatherer::changes&);

private:
  /// Keys to ask for again, while nobody waits.
  struct deferred_keys {
    explicit deferred_keys(timer_queue& timers) : due(timers) {}
    key_set keys;
    timer due;
  };

  void defer(deferred_keys&, const std::string& key, millis delay);
  void learn(const std::string& key, const profiles& found, std::uint64_t request_number);
  ref shown(const ref&) const;
  /// Returns the ref that listeners get from now on.
  ref set_variant(const ref&, std::uint64_t variant);
  std::uint64_t next_variant(const std::string& key, std::uint64_t current) const;

  context& context_;
  const member_list& members_;
  const std::function<void()> on_news_;
  profiles known_;                                   ///< of the keys that are present
  std::map<std::string, std::uint64_t> answered_by_; ///< the newest request, for each of those
  std::map<ref, std::uint64_t> variants_;            ///< by the ref of the tracker
  key_set unasked_;                                  ///< since `reset`
  key_set changed_;                                  ///< listeners have an older profile
  std::map<std::string, std::uint64_t> detours_;     ///< the flush that began it, by key
  key_set returning_;                                ///< their detours end with the next flush
  bool is_shown_ = false; ///< listeners have got the members since `reset`
  deferred_keys updated_{context_.timers}, unanswered_{context_.timers};
  std::uint64_t last_request_ = 0, last_request_before_reset_ = 0;
};

} // namespace rollcall::gateway
