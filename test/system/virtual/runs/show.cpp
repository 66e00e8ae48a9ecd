#include "test/system/virtual/runs/show.hpp"

#include "rollcall/service.hpp"

#include <algorithm>
#include <span>

namespace runs {

show::show(run& its_run, sim::random& random, process& home, const std::string& name)
    : run_(its_run), home_(home), stage_(name), seats_(name + "/seats") {
  while (home.lobby.shard_of(seats_) != home.lobby.shard_of(stage_)) seats_ += '+';
  // With the default limits, these are a crowd from the first or the fifth diff on, or never.
  const auto size = random.pick({0, 512, 512, 512, 512, 2048});
  audience_ = home.system.spawn([this, size](caf::event_based_actor* self) -> caf::behavior {
    for (int i = 0; i < size; ++i) follow(self, home_.lobby, on_topic(stage_));
    return {[](const diff_msg&) {}};
  });
  for (const auto plays : {role::in_crowd, role::in_crowd, role::own_selector, role::subscriber,
                           role::latecomer, role::latecomer})
    players_.push_back({players_.size(), fmt::format("p{}", players_.size()), plays});
  write_script(random);
  for (auto& one : players_)
    one.actor =
        home.system.spawn([this, &one](caf::event_based_actor* self) { return play(self, one); });
}

void show::write_script(sim::random& random) {
  constexpr std::size_t length = 40;
  std::vector<std::string> present;
  auto latecomer = std::ranges::find(players_, role::latecomer, &player::plays);
  while (script_.size() < length || latecomer != players_.end()) {
    if (latecomer != players_.end() && (script_.size() >= length || random.chance(0.07))) {
      if (random.chance(0.5)) script_.push_back({action::join, latecomer->number, "self"});
      latecomer->follows_from = script_.size();
      script_.push_back({action::follow, latecomer++->number});
      continue;
    }
    const auto number = script_.size();
    auto what = static_cast<action>(random.below(random.chance(0.6) ? 3 : 10));
    if (present.empty()) what = action::join;
    step next{what, random.below(players_.size()), players_[random.below(players_.size())].key};
    if (what == action::join) {
      // A diff is sorted by key, so falling keys show each pair of joins that share one.
      next.key = present.emplace_back(fmt::format("k{}", 99 - number));
      joins_[next.key] = number;
    } else if (is_change(what) || what == action::lookup) {
      next.key = present[random.below(present.size())];
    }
    if (what == action::leave) {
      std::erase(present, next.key);
      leaves_[next.key] = number;
    }
    script_.push_back(std::move(next));
  }
  for (auto& one : script_)
    if (one.key == "self") one.key += players_[one.host].key;
}

// -- the players ------------------------------------------------------------------------

caf::behavior show::play(caf::event_based_actor* self, player& me) {
  me.self = self;
  const auto call = [&]<class Message>(Message message) {
    ++arrivals_;
    send_request(self, home_.lobby, std::move(message), caf::infinite)
        .then([this](const reply_of<Message>&) { count_arrival(); });
  };
  if (me.plays == role::in_crowd) follow(self, home_.lobby, on_topic(stage_));
  if (me.plays == role::own_selector) {
    follow(self, home_.lobby, on_prefix(stage_));
    ++arrivals_; // Its reply may precede its first diff, since all shards must handle the `follow`.
  }
  if (me.plays == role::subscriber) call(subscribe_msg{self->ctrl(), selection::topic, stage_});
  for (const auto& topic : {stage_, seats_})
    call(track_msg{self->address(), topic, me.key, {{"n", 0}}});
  return {[this, &me](const diff_msg& diff) {
            see(me, *diff.changes);
            if (me.plays == role::own_selector && diff.shard == home_.lobby.shard_of(stage_)
                && !std::exchange(me.has_arrived, true))
              count_arrival();
          },
          [&me](const state_msg& state) {
            for (const auto& one : state.presences) me.listed.insert(one.key);
          },
          [this, &me](std::uint64_t number) { note(me, {number, news::message}); },
          [&me](std::int32_t heard_of) { me.hearsay.emplace(heard_of, me.received); },
          [this, &me](const count_reply& reply) {
            if (note_reply(me, {action::count}) >= me.follows_from)
              run_.require(reply.keys == me.listed.size(),
                           "a player's count differs from its diffs");
          },
          [this, &me](const track_reply&) { note_reply(me, {action::join}); },
          [this, &me](const update_reply&) { note_reply(me, {action::update}); },
          [this, &me](const presences_reply&) { note_reply(me, {action::list, action::lookup}); },
          [this, &me](const ask_reply&) { note_reply(me, {action::ask}, news::late_reply); },
          [this, &me](const dispatch_reply&) {
            note_reply(me, {action::broadcast, action::announcement, action::whisper},
                       news::late_reply);
          }};
}

void show::see(player& me, const diff& changes) {
  ++me.received;
  const auto note_change = [&me](std::size_t number) {
    if (number >= me.follows_from) me.at.emplace(event{number, news::change}, me.received);
  };
  for (const auto& topic : changes) {
    if (topic.topic != stage_) continue;
    for (const auto& one : topic.leaves) {
      me.listed.erase(one.key);
      if (one.reason != leave_reason::updated) note_change(leaves_[one.key]);
    }
    for (const auto& one : topic.joins) {
      me.listed.insert(one.key);
      if (const auto number = one.meta.view()["n"].as_int().value_or(0); number != 0)
        note_change(static_cast<std::size_t>(number - 1));
    }
  }
  if (me.plays != role::latecomer || me.first_diff != 0) return;
  me.first_diff = me.received;
  if (me.follows_from != 0 && script_[me.follows_from - 1].key == "self" + me.key)
    run_.require(me.listed.contains("self" + me.key), "a first diff lacks its follower's join");
}

void show::note(player& me, event what) {
  run_.require(me.at.emplace(what, ++me.received).second, "a message has come twice");
  for (const auto& other : players_)
    compat::anon_send(other.actor, static_cast<std::int32_t>(what.first));
}

/// A reply belongs to the player's first step of these kinds that has none. Returns that step.
std::size_t show::note_reply(player& me, std::initializer_list<action> kinds, news what) {
  for (std::size_t number = 0; number < script_.size(); ++number) {
    if (script_[number].host != me.number || std::ranges::count(kinds, script_[number].what) == 0
        || me.at.contains({number, what}))
      continue;
    note(me, {number, what});
    return number;
  }
  run_.require(false, "a player has got a reply too many");
  return 0;
}

// -- the burst --------------------------------------------------------------------------

void show::count_arrival() {
  const auto has_started = [](const player& one) { return one.self != nullptr; };
  if (--arrivals_ != 0 || !std::ranges::all_of(players_, has_started)) return;
  for (std::size_t number = 0; number < script_.size(); ++number) send(number);
}

/// One actor sends for all players, so the script is the order of the shard's mailbox.
void show::send(std::size_t number) {
  const auto& next = script_[number];
  const auto& host = players_[next.host];
  const auto post = [&](auto message) {
    home_.lobby.as_actor()->enqueue(
        compat::make_element(caf::actor_cast<caf::strong_actor_ptr>(host.actor),
                             caf::make_message_id(), std::move(message)),
        nullptr);
  };
  const auto owner = (next.key.starts_with("self") ? host.actor : audience_).address();
  const meta data{{"n", number + 1}};
  const auto content = caf::make_message(std::uint64_t{number});
  switch (next.what) {
  case action::join:
    return post(track_msg{owner, stage_, next.key, data});
  case action::update:
    return post(update_msg{owner, stage_, next.key, data});
  case action::leave:
    return post(untrack_msg{owner, stage_, next.key});
  case action::broadcast:
    return post(dispatch_except_msg{owner, stage_, content});
  case action::announcement:
    return post(dispatch_msg{seats_, content});
  case action::whisper:
    return post(dispatch_key_msg{stage_, next.key, content});
  case action::ask:
    return post(ask_msg{stage_, next.key, content});
  case action::count:
    return post(count_msg{stage_});
  case action::list:
    return post(list_msg{stage_});
  case action::lookup:
    return post(get_by_key_msg{stage_, next.key});
  case action::follow:
    follow(host.self, home_.lobby, on_topic(stage_));
  }
}

// -- verdicts ---------------------------------------------------------------------------

void show::check_at_rest() {
  for (const auto& one : players_) {
    judge_completeness(one);
    judge_hearsay(one);
    for (auto first = one.at.begin(); first != one.at.end(); ++first)
      for (auto second = std::next(first); second != one.at.end(); ++second)
        if (first->second >= second->second) judge_pair(one, first->first, second->first);
  }
}

void show::judge_completeness(const player& me) {
  for (std::size_t number = 0; number < script_.size(); ++number) {
    const auto& [what, host, key] = script_[number];
    const auto expect = [&](news kind, bool is_due) {
      run_.require(
          me.at.contains({number, kind}) == is_due,
          fmt::format("{} has missed step {} of {}, or another's", me.key, number, stage_));
    };
    // A first diff may show a later moment than that of `follow`, but must not omit a visit.
    if (me.plays != role::latecomer)
      expect(news::change, is_change(what));
    else if (what == action::leave && joins_.at(key) > me.follows_from)
      expect(news::change, true);
    const bool is_for_one = what == action::whisper || what == action::ask;
    expect(news::message, is_for_one ? key == me.key : is_message(what));
    const bool has_reply = host == me.number && what != action::leave && what != action::follow;
    expect(is_message(what) ? news::late_reply : news::reply, has_reply);
    for (const auto kind : {news::message, news::reply})
      if (number > me.follows_from && me.at.contains({number, kind}))
        run_.require(me.first_diff < me.at.at({number, kind}), "a first diff was overtaken");
  }
}

/// The player has not learned of the first event before the second one.
void show::judge_pair(const player& me, event first, event second) {
  const auto fail = [&](std::string_view rule) {
    run_.require(false, fmt::format("rule 1, {}: steps {} and {} of {} at {}", rule, first.first,
                                    second.first, stage_, me.key));
  };
  const std::span steps{&script_[first.first], second.first - first.first + 1};
  if (first.second == news::late_reply) return;
  if (second.second != news::change)
    return fail(first.second == news::change ? "a reply or message has overtaken a change"
                                             : "a reply or message has overtaken another");
  if (first.second != news::change) {
    // Tracks that are next to each other in the mailbox are carried out as one change.
    if (std::ranges::count(steps, action::join, &step::what) != std::ssize(steps))
      fail("a change has overtaken a reply or message");
  } else if (me.at.at(first) != me.at.at(second)) {
    fail("a diff has overtaken another");
  } else if (steps.front().key == steps.back().key) {
    fail("a key has changed twice in one diff");
  }
}

void show::judge_hearsay(const player& me) {
  for (const auto& [heard_of, received] : me.hearsay) {
    bool is_informed = heard_of < me.follows_from || me.first_diff <= received;
    for (const auto& [what, at] : me.at)
      if (what.second == news::change && what.first <= heard_of) is_informed &= at <= received;
    run_.require(is_informed || me.plays == role::subscriber,
                 fmt::format("rule 2: {} has heard of step {} of {} before an earlier change",
                             me.key, heard_of, stage_));
  }
}

} // namespace runs
