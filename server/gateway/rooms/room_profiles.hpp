// The profiles, such as names and avatars, that the application supplies for a room's members.
//
// Clients ignore a state's meta if they know its ref, and old ones list a repeated join twice. So a
// late or changed profile takes a detour: an update to a temporary ref, and at once one back.
//
// Thread-safety: the gateway's thread only.
#pragma once

#include "gateway/basics/context.hpp"
#include "gateway/rooms/member_list.hpp"

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <set>

namespace rollcall::gateway {

class room_profiles : public std::enable_shared_from_this<room_profiles> {
public:
  /// Marks a temporary ref. No tracker's clock reaches this bit.
  static constexpr std::uint64_t temporary_bit = std::uint64_t{1} << 48;

  using key_set = std::set<std::string>;

  /// `members` must outlive this object. `on_news` is called when `show` has work to do.
  room_profiles(context& c, const member_list& members, std::function<void()> on_news)
      : context_(c), members_(members), on_news_(std::move(on_news)) {}

  const profiles& known() const noexcept { return known_; }

  /// These presences are about to replace the members.
  void reset(const std::vector<presence>&);
  /// Returns the keys for whose profiles the changes must wait.
  key_set keys_for(const gatherer::changes&);
  /// Calls `done` later, when the profiles have come or are overdue.
  void request(const key_set&, const std::function<void()>& done);
  /// Notes which metas the listeners may have with an outdated profile, or get without any. Call it
  /// before the changes are applied to the members.
  void show(const gatherer::changes&);
  /// Grows whenever a meta that was sent becomes outdated.
  std::uint64_t revision() const noexcept { return revision_; }
  /// Returns the two diffs that replace the metas that have become outdated after that revision.
  std::array<gatherer::changes, 2> detour_since(std::uint64_t known_revision) const;
  /// All listeners have got the detours up to that revision.
  void on_delivered(std::uint64_t known_revision);
  /// Call it after the changes are applied.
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
  using entry_key = member_list::entry_map::key_type;
  void show_member(const entry_key&);

  context& context_;
  const member_list& members_;
  const std::function<void()> on_news_;
  profiles known_;                                   ///< of the keys that are present
  std::map<std::string, std::uint64_t> answered_by_; ///< the newest request, for each of those
  key_set unasked_;                                  ///< since `reset`
  std::map<std::string, bool> changed_; ///< since `show`; true if the key had a profile before
  /// The revision that outdated a meta, or 0 while it lacks its profile. An entry outlasts a leave,
  /// because the presence may return before a listener has heard of that.
  std::map<entry_key, std::uint64_t> outdated_;
  std::uint64_t revision_ = 0;
  bool is_shown_ = false; ///< listeners have got the members since `reset`
  deferred_keys updated_{context_.timers}, unanswered_{context_.timers};
  std::uint64_t last_request_ = 0, last_request_before_reset_ = 0;
};

} // namespace rollcall::gateway
