#include "gateway/peers/recent_removals.hpp"

#include <algorithm>
#include <charconv>
#include <cstdint>

namespace rollcall::gateway {

void recent_removals::add(const std::string& topic, const std::string& key) {
  remove_(topic, key);
  if (auto* x = remember(topic, key))
    x->second = {context_.env.now(), std::max(x->second.holds_until, moving_until_)};
}

bool recent_removals::keeps_out(const std::string& topic, const std::string& key, instant connected,
                                bool is_prefix) const {
  if (entries_.empty()) return false;
  const auto now = context_.env.now();
  for (auto i = entries_.lower_bound({key, {}}); i != entries_.end() && i->first.first == key;
       ++i) {
    const auto& from = i->first.second;
    if ((from.empty() || (is_prefix ? from.starts_with(topic) : from == topic))
        && now < i->second.holds_until && connected + rejoin_time > i->second.removed_at)
      return true;
  }
  return false;
}

recent_removals::entry_map::value_type* recent_removals::remember(const std::string& topic,
                                                                  const std::string& key) {
  schedule_sweep();
  if (entries_.size() < max_entries || entries_.contains({key, topic}))
    return &*entries_.try_emplace({key, topic}).first;
  if (context_.env.now() < moving_until_)
    context_.report_overload("it cannot remember more removals, so users who are moving from "
                             "another gateway may rejoin: repeat the removals after the deploy");
  return nullptr;
}

void recent_removals::schedule_sweep() {
  if (sweep_timer_.pending()) return;
  sweep_timer_.set(context_.env.now() + notice_time, [this] {
    std::erase_if(entries_, [now = context_.env.now()](const auto& x) {
      return now >= std::max(x.second.removed_at + notice_time, x.second.holds_until);
    });
    if (!entries_.empty()) schedule_sweep();
  });
}

void recent_removals::expect_clients_until(instant until) {
  moving_until_ = std::max(moving_until_, until);
  const auto now = context_.env.now();
  for (auto& x : entries_)
    if (now < x.second.removed_at + notice_time) hold(x, until);
}

void recent_removals::hold(entry_map::value_type& x, instant until) {
  const auto before = std::exchange(x.second.holds_until, std::max(x.second.holds_until, until));
  // The client may have been faster than the news.
  if (before <= context_.env.now()) remove_(x.first.second, x.first.first);
}

// -- other gateways ----------------------------------------------------------------------

void recent_removals::on_new_gateway(const std::string& name) {
  send(name, "moving", moving_until_);
  for (const auto& [who, x] : entries_)
    send(name, "removed", x.holds_until,
         std::to_string(who.first.size()) + " " + who.first + who.second);
}

void recent_removals::announce_stop() {
  moving_until_ = context_.env.now() + moving_time;
  for (const auto& x : context_.env.peers().all())
    if (x.up && x.confirms) send(x.name, "moving", moving_until_);
}

void recent_removals::send(const std::string& gateway, const char* what, instant until,
                           std::string text) {
  const auto left = std::chrono::floor<millis>(until - context_.env.now()).count();
  // Earlier releases would take any other id than 0 for that of a forwarded long poll.
  if (left > 0)
    context_.env.peers().send(gateway,
                              {context_.name, what, 0, std::to_string(left), std::move(text)});
}

bool recent_removals::on_message(const peer_message& m) {
  if (m.what != "moving" && m.what != "removed") return false;
  const auto leading_number = [](const std::string& text) {
    std::uint32_t x = 0;
    std::from_chars(text.data(), text.data() + text.size(), x);
    return x;
  };
  const auto now = context_.env.now();
  const auto until = now + std::min(millis{leading_number(m.token)}, moving_time);
  if (m.what == "moving") return expect_clients_until(until), true;
  const auto names = m.text.substr(m.text.find(' ') + 1);
  const auto key_size = leading_number(m.text);
  if (key_size == 0 || key_size > names.size()) return true;
  if (auto* x = remember(names.substr(key_size), names.substr(0, key_size))) hold(*x, until);
  return true;
}

} // namespace rollcall::gateway
