// The profiles, such as names and avatars, that the application supplies for a room's members.
//
// Clients keep the first meta that they get for a ref. So a profile that comes late, or has
// changed, is shown as an update to a variant of the presence's ref. A variant follows from the
// profile, which keeps the list of a client right when it moves to another gateway.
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
  /// before they are applied to the members.
  void show(gatherer::changes&);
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
  bool is_shown_ = false; ///< listeners have got the members since `reset`
  deferred_keys updated_{context_.timers}, unanswered_{context_.timers};
  std::uint64_t last_request_ = 0, last_request_before_reset_ = 0;
};

} // namespace rollcall::gateway
