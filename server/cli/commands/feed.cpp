#include "cli/commands/feed.hpp"

#include "cli/commands/answers.hpp"
#include "host/host.hpp"
#include "json/names.hpp"
#include "json/writer.hpp"

#include <algorithm>
#include <ranges>
#include <tuple>
#include <utility>

namespace rollcall::tool {

namespace {

std::string diff_line(const topic_diff& d) {
  json_writer out;
  out.open('{').member("event", "diff").member("topic", spell_name(d.topic)).key("joins");
  append_all(out, d.joins);
  out.key("leaves");
  append_all(out, d.leaves);
  out.close('}');
  return out.take();
}

bool selects(const selector& x, const std::string& topic) {
  return x.what == selection::all
         || (x.what == selection::topic ? topic == x.text : topic.starts_with(x.text));
}

/// Returns them in order of topic and key.
std::vector<presence> presences_in(const hosting::reported_view& table,
                                   const std::vector<std::string>& topics) {
  std::vector<presence> result;
  for (const auto& topic : topics)
    for (const auto& [key, all] : table.presences_of(topic))
      for (const auto& x : all) result.push_back({topic, key, x.who, x.meta, x.ref, x.prev_ref});
  return result;
}

} // namespace

feed::feed(line_output& out, const tracker& from, selector what)
    : out_(out), tracker_(from), what_(std::move(what)), parts_(from.pool_size()) {
  if (what_.what != selection::topic) return;
  // Only the shard that owns the topic has presences of it.
  for (auto& x : parts_) x.complete = true;
  parts_[from.shard_of(what_.text)].complete = false;
}

subscription_callbacks feed::callbacks(const std::shared_ptr<feed>& self) {
  return {
      [self](std::uint32_t shard, const std::vector<presence>& all) { self->state(shard, all); },
      [self](std::uint32_t shard, const diff& d) { self->changed(shard, d); }};
}

bool feed::answer(const arguments& to, const subscription& from,
                  std::chrono::milliseconds timeout) {
  told_.attach(from);
  std::unique_lock lock(mutex_);
  const bool all = complete_.wait_for(lock, timeout, [this] {
    return std::all_of(parts_.begin(), parts_.end(), [](const part& x) { return x.complete; });
  });
  if (!all) return false;
  std::map<std::string, std::vector<presence>> topics;
  if (what_.what == selection::topic) topics[what_.text]; // present even if the topic is empty
  for (const auto& topic : told_.topics()) topics[topic] = presences_in(told_, {topic});
  auto out = begin_answer(to);
  out.key("presences").open('{');
  for (auto& [topic, presences] : topics) {
    std::sort(presences.begin(), presences.end(), [](const presence& a, const presence& b) {
      return std::tie(a.key, a.ref) < std::tie(b.key, b.ref);
    });
    out.key(spell_name(topic)).open('[');
    for (const auto& p : presences) append(out, p);
    out.close(']');
  }
  out.close('}').close('}');
  // With the lock held, so that later changes come after this line.
  out_.write(out.take());
  answered_ = true;
  return true;
}

void feed::close() {
  std::lock_guard guard(mutex_);
  closed_ = true;
}

void feed::state(std::uint32_t shard, const std::vector<presence>& presences) {
  std::lock_guard guard(mutex_);
  if (closed_ || shard >= parts_.size()) return;
  auto& x = parts_[shard];
  const auto missed = [&] {
    const auto topics = x.sizes | std::views::keys | std::ranges::to<std::vector>();
    return hosting::diff_between(presences_in(told_, topics), presences);
  };
  auto changes = missed();
  if (tell_undone(shard, changes)) changes = missed();
  for (const auto& d : changes) tell(shard, d);
  // A driver that counts a topic after each diff must do so once more.
  for (const auto& topic : std::exchange(x.counted, {})) tell(shard, {topic, {}, {}});
  x.complete = true;
  complete_.notify_all();
}

bool feed::tell_undone(std::uint32_t shard, const diff& changes) {
  bool has_told = false;
  for (const auto& undone : told_.undone(shard, changes)) {
    told_.apply({undone.topic, {}, {}}, undone);
    auto before = presences_in(told_, {undone.topic}), shown = before;
    std::erase_if(shown, [&](const presence& p) {
      return std::ranges::binary_search(undone.leaves, p.ref, {}, &presence::ref);
    });
    shown.insert(shown.end(), undone.joins.begin(), undone.joins.end());
    for (const auto& d : hosting::diff_between(std::move(before), std::move(shown))) {
      tell(shard, d);
      has_told = true;
    }
  }
  return has_told;
}

void feed::changed(std::uint32_t shard, const diff& changes) {
  std::lock_guard guard(mutex_);
  if (closed_ || shard >= parts_.size()) return;
  for (const auto& d : changes) tell(shard, d);
}

void feed::tell(std::uint32_t shard, const topic_diff& d) {
  auto& x = parts_[shard];
  told_.apply(d);
  if ((x.sizes[d.topic] += d.joins.size() - d.leaves.size()) == 0) x.sizes.erase(d.topic);
  x.counted.erase(d.topic);
  if (answered_) out_.write(diff_line(d));
}

// -- reads of commands -----------------------------------------------------------------

live_read::live_read(const tracker& from, const std::vector<feed*>& all,
                     std::optional<std::string> topic)
    : tracker_(from), topic_(std::move(topic)) {
  for (auto* x : all) {
    if (topic_ && !selects(x->what_, *topic_)) continue;
    feeds_.push_back(x);
    locks_.emplace_back(x->mutex_);
  }
}

presence_list live_read::list(const std::optional<std::string>& key) {
  std::vector<hosting::reported_view*> views;
  views.reserve(feeds_.size());
  for (auto* x : feeds_) views.push_back(&x->told_);
  return hosting::reported_view::list(tracker_, views, topic_.value(), key).presences;
}

std::size_t live_read::count() {
  const auto size = tracker_.count(topic_.value());
  note_size(*topic_, size);
  return size;
}

std::map<std::string, std::size_t> live_read::topics() {
  auto all = tracker_.topics();
  for (const auto& [topic, size] : all) note_size(topic, size);
  for (auto* to : feeds_)
    for (auto& x : to->parts_)
      for (const auto& [topic, size] : x.sizes)
        if (!all.contains(topic)) x.counted.insert(topic);
  return all;
}

void live_read::note_size(const std::string& topic, std::size_t size) {
  for (auto* to : feeds_) {
    if (!selects(to->what_, topic)) continue;
    auto& x = to->parts_[tracker_.shard_of(topic)];
    const auto told = x.sizes.find(topic);
    if (size != (told == x.sizes.end() ? 0 : told->second)) x.counted.insert(topic);
  }
}

} // namespace rollcall::tool
