// Compares `presence_plan` with the model, for all short sequences of calls by two owners, and all
// orders and outcomes of the replies.
//
//     test_plan_search SETTLED,RACING,FAULTS...
//
// A run has SETTLED steps that each finish before the next, and then up to RACING steps at any
// time. Up to FAULTS requests are rejected, are lost, or lose their reply.
#include "actors/service/presence_plan.hpp"
#include "test/actors/service/search/history.hpp"

#include <algorithm>
#include <bit>
#include <iostream>
#include <span>
#include <sstream>
#include <stdexcept>
#include <utility>

namespace plan_search {
namespace {

using plan = rollcall::actors::presence_plan;

struct shape {
  std::size_t settled = 0;
  std::size_t racing = 0;
  std::size_t faults = 0;
};

/// Enumerates all sequences of choices, one in each run.
class chooser {
public:
  std::size_t below(std::size_t count) {
    if (depth_ == path_.size()) path_.emplace_back(0, count);
    return path_[depth_++].first;
  }
  void repeat() { depth_ = 0; }
  bool next() {
    repeat();
    while (!path_.empty() && ++path_.back().first == path_.back().second) path_.pop_back();
    return !path_.empty();
  }

private:
  std::vector<std::pair<std::size_t, std::size_t>> path_;
  std::size_t depth_ = 0;
};

void require(bool condition, const char* otherwise) {
  if (!condition) throw std::runtime_error(otherwise);
}

const rollcall::meta& meta_of(std::size_t call) {
  static std::vector<rollcall::meta> all;
  while (all.size() <= call) all.push_back({{"call", static_cast<std::int64_t>(all.size())}});
  return all[call];
}

char name_of(std::size_t place) { return static_cast<char>('A' + place); }

/// Each place has its own shard, which serves in order.
class run {
public:
  run(shape limits, chooser& choices, std::ostream* trace)
      : limits_(limits), choices_(choices), trace_(trace) {}

  void play() {
    for (int events = 0; next_event(); ++events) require(events < 100, "the plan never rests");
    for (const auto id : ids_) plan_.release(id);
    require(plan_.size() == 0, "the plan keeps memory for destroyed owners");
  }

private:
  enum class fault : std::uint8_t { none, lost_request, lost_reply, rejection };
  static constexpr std::size_t end_of_pause = place_count;
  static constexpr std::size_t next_step = place_count + 1;

  void note(const auto&... parts) const {
    if (trace_ != nullptr) (*trace_ << ... << parts) << '\n';
  }

  bool next_event() {
    std::array<std::size_t, next_step + 1> events{};
    std::size_t count = 0;
    for (std::size_t place = 0; place < place_count; ++place)
      if (!mailboxes_[place].empty()) events[count++] = place;
    if (is_pausing_) events[count++] = end_of_pause;
    if (count == 0) check_at_rest();
    if (count != 0 && steps_.size() <= limits_.settled) {
      serve(events[0], fault::none);
      return true;
    }
    if (steps_.size() < limits_.settled + limits_.racing) events[count++] = next_step;
    if (count == 0) return false;
    if (const auto event = events[choices_.below(count)]; event == next_step) {
      take_step(choose_step());
    } else if (event == end_of_pause) {
      note("  the pause ends");
      is_pausing_ = false;
      carry_out(plan_.resume());
    } else {
      serve(event, choose_fault(mailboxes_[event].front()));
    }
    return true;
  }

  /// Owners and places are interchangeable, so they are first used in the order of their numbers.
  step choose_step() {
    std::array<step, owner_count * (2 * place_count + 2) + place_count> all;
    std::size_t count = 0;
    for (std::size_t owner = 0; owner < (steps_.empty() ? 1 : owner_count); ++owner) {
      for (std::size_t place = 0; place < std::min(used_places_ + 1, place_count); ++place)
        for (const auto what : {verb::set, verb::claim}) all[count++] = {what, owner, place};
      if (latest_.contains(ids_[owner]))
        for (const auto what : {verb::untrack, verb::destroy}) all[count++] = {what, owner};
    }
    for (std::size_t place = 0; place < place_count; ++place)
      if (listed_[place].value_or(entry{}).is_claim) all[count++] = {verb::lose, 0, place};
    return all[choices_.below(count)];
  }

  fault choose_fault(const plan::request& request) {
    if (limits_.faults == 0) return fault::none;
    const auto chosen = choices_.below(request.what == plan::operation::leave ? 3 : 4);
    if (chosen != 0) --limits_.faults;
    return static_cast<fault>(chosen);
  }

  void take_step(step next) {
    const auto number = steps_.size();
    next.last_rest = last_rest_;
    auto& id = ids_[next.owner];
    next.id = id;
    if (const auto here = listed_[next.place]) {
      const auto& earlier = steps_[here->call];
      if (earlier.id != ids_[earlier.owner]) next.takes_over = here;
    }
    steps_.push_back(next);
    if (next.what == verb::lose) {
      note(number, ": a rival wins ", name_of(next.place));
      listed_[next.place].reset();
    } else if (next.what == verb::destroy) {
      note(number, ": owner ", next.owner, " is destroyed, and constructed again");
      plan_.release(std::exchange(id, id + owner_count));
    } else if (next.what == verb::untrack) {
      note(number, ": owner ", next.owner, " untracks");
      supersede(id, number);
      carry_out(plan_.untrack(id));
    } else {
      const bool is_claim = next.what == verb::claim;
      note(number, ": owner ", next.owner, is_claim ? " claims " : " sets ", name_of(next.place));
      used_places_ = std::max(used_places_, next.place + 1);
      supersede(id, number);
      const std::chrono::microseconds since{is_claim ? number + 1 : 0};
      carry_out(plan_.set({{name_of(next.place)}, "key", meta_of(number), is_claim, since}, id));
    }
  }

  void supersede(plan::owner_id id, std::size_t number) {
    if (latest_.contains(id)) steps_[latest_[id]].is_latest = false;
    latest_[id] = number;
  }

  void carry_out(plan::actions todo) {
    for (auto& one : todo.requests) {
      const auto place = static_cast<std::size_t>(one.where.topic[0] - 'A');
      if (one.what == plan::operation::leave)
        require(may_leave(steps_, place), "the actor leaves a place that an owner wants");
      mailboxes_[place].push_back(std::move(one));
    }
    is_pausing_ = is_pausing_ || todo.pause;
  }

  plan::outcome apply(plan::operation what, entry sent, std::size_t place,
                      std::chrono::microseconds since) {
    auto& here = listed_[place];
    if (what == plan::operation::leave) {
      here.reset();
    } else if (what == plan::operation::join) {
      require(!sent.is_claim || has_time_of_a_claim(sent.call, since), "a claim has another time");
      const bool renews = here && here->is_claim && sent.is_claim && since_[place] < since;
      if (here && !renews) return plan::outcome::already_listed;
      here = sent;
      since_[place] = since;
    } else {
      if (!here) return plan::outcome::not_listed;
      here->call = sent.call;
    }
    return plan::outcome::done;
  }

  /// A `set` may claim in place of an earlier claim of its owner.
  bool has_time_of_a_claim(std::size_t call, std::chrono::microseconds since) const {
    const auto number = static_cast<std::size_t>(since.count() - 1);
    if (steps_[call].what == verb::claim) return number == call;
    return number < call && steps_[number].what == verb::claim
           && steps_[number].id == steps_[call].id && steps_[number].place == steps_[call].place;
  }

  void serve(std::size_t place, fault failure) {
    const auto [number, what, where] = std::move(mailboxes_[place].front());
    mailboxes_[place].erase(mailboxes_[place].begin());
    const auto call = static_cast<std::size_t>(where.data.view()["call"].as_int().value_or(0));
    auto result = plan::outcome::rejected;
    if (failure == fault::none || failure == fault::lost_reply)
      result = apply(what, {call, where.is_claim}, place, where.since);
    if (failure == fault::lost_request || failure == fault::lost_reply)
      result = plan::outcome::try_again;
    constexpr std::array operations{"join", "update", "leave"};
    constexpr std::array faults{"", " is lost", " loses its reply", " is rejected"};
    note("  ", name_of(place), ": ", operations[static_cast<std::size_t>(what)], " ", call,
         faults[static_cast<std::size_t>(failure)]);
    auto todo = plan_.finish(number, result);
    if (todo.report_error)
      require(failure == fault::rejection && latest_[*todo.report_error] == call,
              "an error is not that of the latest call");
    if (what != plan::operation::leave) record(call, result, todo.report_error.has_value());
    carry_out(std::move(todo));
  }

  void record(std::size_t number, plan::outcome result, bool is_reported) {
    auto& call = steps_[number];
    if (result == plan::outcome::done) call.result = verdict::done;
    if (result == plan::outcome::try_again) call.was_repeated = true;
    if (result != plan::outcome::rejected) return;
    if (call.result == verdict::done) {
      call.result = verdict::not_restored;
    } else {
      require(is_reported || !call.is_latest, "the latest call is rejected in silence");
      call.result = verdict::rejected;
      for (const auto& later : std::span{steps_}.subspan(number))
        if (later.id == call.id && (later.result == verdict::done || later.what == verb::untrack))
          call.was_overtaken = true;
    }
  }

  void check_at_rest() {
    last_rest_ = steps_.size();
    for (std::size_t place = 0; place < place_count; ++place) {
      if (const auto here = listed_[place]) {
        note("  = ", name_of(place), here->is_claim ? " is claimed by " : " has ", here->call);
        require(!plan_.empty(), "the plan is empty while the actor is listed");
        if (here->is_claim && steps_[here->call].what == verb::claim)
          require(std::cmp_greater(since_[place].count(), here->call), "a claim has an old time");
      }
    }
    require(explanation{steps_, listed_}.exists(), "the actor is not listed as in the model");
  }

  shape limits_;
  chooser& choices_;
  std::ostream* trace_;
  plan plan_;
  std::array<plan::owner_id, owner_count> ids_{0, 1};
  std::map<plan::owner_id, std::size_t> latest_;
  std::array<std::vector<plan::request>, place_count> mailboxes_;
  listings listed_;
  std::array<std::chrono::microseconds, place_count> since_{}; ///< The time of each listed claim.
  history steps_;
  std::size_t last_rest_ = 0;
  std::size_t used_places_ = 0;
  bool is_pausing_ = false;
};

bool passes(shape limits, chooser& choices, std::ostream* trace) {
  try {
    run{limits, choices, trace}.play();
    return true;
  } catch (const std::runtime_error& failure) {
    if (trace != nullptr) *trace << "FAILED: " << failure.what() << "\n\n";
    return false;
  }
}

bool search(const std::string& argument) {
  shape limits;
  char comma = 0;
  std::istringstream input{argument};
  if (!(input >> limits.settled >> comma >> limits.racing >> comma >> limits.faults)) {
    std::cout << "each argument must be SETTLED,RACING,FAULTS, such as 2,2,1\n";
    return false;
  }
  chooser choices;
  std::size_t runs = 0;
  std::size_t failures = 0;
  do {
    ++runs;
    // Neighboring runs fail alike, so it prints ever fewer of them.
    if (passes(limits, choices, nullptr) || !std::has_single_bit(++failures)) continue;
    choices.repeat();
    passes(limits, choices, &std::cout);
  } while (choices.next());
  std::cout << argument << ": " << failures << " of " << runs << " runs failed\n";
  return failures == 0;
}

} // namespace
} // namespace plan_search

int main(int argc, char** argv) {
  return argc > 1 && std::all_of(argv + 1, argv + argc, plan_search::search) ? 0 : 1;
}
