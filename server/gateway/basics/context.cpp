#include "gateway/basics/context.hpp"

#include "base/hash.hpp"
#include "base/safe_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <new>
#include <utility>

namespace rollcall::gateway {

namespace {

constexpr std::size_t node_digits = 4;

} // namespace

std::string make_gateway_name(std::string_view node, std::string random_digits) {
  const auto hash = fmt::format("{:016x}", stable_hash(node, 0));
  std::copy_n(hash.rbegin(), node_digits, random_digits.begin());
  return random_digits;
}

bool seem_to_share_a_node(std::string_view gateway, std::string_view other) noexcept {
  return gateway.substr(0, node_digits) == other.substr(0, node_digits);
}

context::context(gateway_options o, environment& outside, std::string gateway_name, instant now,
                 const load_limits& sizes)
    : options(std::move(o)),
      capacity(sizes),
      env(outside),
      name(std::move(gateway_name)),
      started(now),
      real_timers([this](instant when) { env.wake_at(when); }),
      timers([this](instant /*when*/) { request_wake_up(); }) {}

instant context::real_now() const {
  const auto running = env.now();
  return running + env.frozen_time();
}

std::optional<millis> context::last_ban_end(std::string_view topic,
                                            const std::vector<std::string>& keys) const {
  std::optional<millis> end;
  for (const auto& key : keys) end = std::max(end, ban_end(topic, key));
  return end;
}

std::optional<http_reply> context::ban_rejection(std::string_view topic,
                                                 std::string_view key) const {
  const auto end = ban_end(topic, key);
  if (!end) return std::nullopt;
  const auto left = std::max(*end - env.wall_time(), millis{1});
  return http_reply{.status = 403,
                    .body = ban_list::notice(*end, "error"),
                    .retry_after = std::chrono::ceil<std::chrono::seconds>(left)};
}

void context::run_timers() {
  real_timers.run(real_now());
  timers.run(env.now());
}

void context::request_wake_up() {
  if (const auto next = real_timers.next_due()) env.wake_at(*next);
  if (const auto next = timers.next_due(); next && *next != instant::max())
    env.wake_at(*next + env.frozen_time());
}

void context::report_refusal(std::string_view code, const std::string& why) {
  constexpr std::size_t max_texts = 8;
  const auto logged = refusals_.try_emplace(std::string{code}, std::chrono::hours{24}, max_texts);
  if (logged.first->second.news(why, env.now())) warn("a client was refused: " + why);
}

void context::report_overload(const char* what) {
  const auto now = env.now();
  const auto [last, first] = overloads_.try_emplace(what, now);
  if (now - std::exchange(last->second, now) > std::chrono::minutes{1} || first)
    warn(std::string{"the gateway is overloaded: "} + what);
}

void context::warn(std::string text) const {
  std::ranges::replace_if(text, [](unsigned char c) { return c < ' ' || c == 0x7f; }, ' ');
  // If this handler throws, there is nobody left to tell.
  if (options.warned) env.call_application([&] { options.warned(escape_controls(text)); });
}

void context::warn_once(const std::string& text, const std::string& source) {
  constexpr std::size_t max_texts = 64; // clients can provoke exceptions
  auto& logged = logged_once_[source];
  if (logged.texts.contains(text)) return;
  if (logged.texts.size() == max_texts) {
    if (env.now() < logged.last + std::chrono::minutes{1}) return;
    logged.texts.erase(logged.texts.begin());
  }
  logged.texts.insert(text);
  logged.last = env.now();
  warn(text);
}

void context::report_exception(const std::exception& x) noexcept try {
  ++count.internal_errors;
  if (dynamic_cast<const std::bad_alloc*>(&x) != nullptr)
    warn_once("the gateway ran out of memory, and may have dropped a client: give it more memory, "
              "or lower --max-connections");
  else
    warn_once(std::string{"the gateway may have dropped a client after an internal error: "}
              + x.what() + ": please report this bug");
} catch (
    const std::exception&) { // There is no memory for the message, so only the counter shows it.
}

bool context::call_handler(const char* handler, const std::function<void()>& call) {
  const auto thrown = env.call_application(call);
  if (!thrown) return true;
  const auto text =
      std::string{"`"} + handler + "` of the application threw an exception: " + *thrown;
  warn_once(text, handler);
  return false;
}

void context::report_departure(member_id who, std::string_view reason) {
  if (options.departed && who != 0)
    call_handler("departed", [&] { options.departed(who, reason); });
}

} // namespace rollcall::gateway
