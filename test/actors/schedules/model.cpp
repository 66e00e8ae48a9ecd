#include "test/actors/schedules/model.hpp"

#include <cstdio>
#include <cstdlib>
#include <thread>

namespace schedules {

namespace {

std::uint64_t current_seed = 0;
std::chrono::steady_clock::time_point started_at;
std::string schedule_text;

} // namespace

std::unique_lock<std::recursive_mutex> lock_records() {
  static std::recursive_mutex mutex;
  return std::unique_lock{mutex};
}

void begin_schedule(std::uint64_t seed) {
  const auto lock = lock_records();
  current_seed = seed;
  started_at = std::chrono::steady_clock::now();
  schedule_text.clear();
}

void note(const std::string& line) {
  const auto lock = lock_records();
  const std::chrono::duration<double> time = std::chrono::steady_clock::now() - started_at;
  schedule_text += fmt::format("{:7.3f} {}\n", time.count(), line);
}

void require(bool holds, const std::string& promise) {
  if (holds) return;
  const auto lock = lock_records();
  fmt::print(stderr, "{}FAILED: {}\nreplay: test_schedules {} 1\n", schedule_text, promise,
             current_seed);
  std::_Exit(EXIT_FAILURE);
}

void await(const std::string& promise, const std::function<bool()>& condition) {
  const auto start = std::chrono::steady_clock::now();
  while (!condition()) {
    const auto waited = std::chrono::steady_clock::now() - start;
    require(waited < patience, promise);
    std::this_thread::sleep_for(std::chrono::microseconds{500} + waited / 4);
  }
}

std::optional<bool> is_present_after(const std::vector<std::shared_ptr<request_record>>& requests,
                                     const std::string& topic, const tracker_record& tracker) {
  std::optional<bool> present = false;
  for (const auto& request : requests) {
    if (request->what != operation::untrack_all && request->topic != topic) continue;
    const auto code = rollcall::code_of(request->result);
    if (request->result && code != errc::already_tracked && code != errc::nopresence) {
      require(tracker.is_disturbed(),
              "a healthy tracker serves each request: " + rollcall::render(request->result));
      present.reset();
    } else if (request->what == operation::track || request->what == operation::update) {
      const bool tracks = request->what == operation::track;
      const bool was_present = tracks ? code == errc::already_tracked : code == errc::none;
      require(present.value_or(was_present) == was_present,
              "one sender's requests take effect in order, in " + topic);
      present = tracks || was_present;
    } else {
      present = false;
    }
  }
  return present;
}

void subscription_record::take_state(std::uint32_t shard,
                                     const std::vector<rollcall::presence>& all) {
  const auto lock = lock_records();
  auto& refs = by_shard[shard] = {};
  for (const auto& presence : all) refs.insert(presence.ref);
}

void subscription_record::take_diff(std::uint32_t shard, const rollcall::diff& changes) {
  const auto lock = lock_records();
  require(by_shard.contains(shard), "the state comes before the first diff");
  auto& refs = by_shard[shard];
  for (const auto& change : changes) {
    for (const auto& left : change.leaves)
      require(refs.erase(left.ref) == 1, "a subscription has no gap");
    for (const auto& joined : change.joins)
      require(refs.insert(joined.ref).second, "a subscription has no overlap");
  }
}

bool subscription_record::agrees_with(const rollcall::tracker& tracker) const {
  std::set<rollcall::ref> all;
  for (const auto& [shard, refs] : by_shard) all.insert(refs.begin(), refs.end());
  return by_shard.size() == shard_count(tracker) && all == refs_of(tracker, topic);
}

std::set<rollcall::ref> refs_of(const rollcall::tracker& tracker, const std::string& topic) {
  std::set<rollcall::ref> result;
  for (const auto& [name, count] : tracker.topics())
    if (topic.empty() || name == topic)
      for (const auto presence : tracker.list(name)) result.insert(presence.ref());
  return result;
}

} // namespace schedules
