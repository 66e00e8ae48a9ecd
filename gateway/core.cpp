#include "gateway/core.hpp"

#include "gateway/api/cluster_report.hpp"
#include "gateway/rooms/hub.hpp"
#include "gateway/transport/long_poll.hpp"
#include "gateway/rooms/relay.hpp"
#include "gateway/rooms/rooms.hpp"
#include "gateway/auth/tokens.hpp"

#include <chrono>
#include <random>
#include <utility>

namespace rollcall::gateway {

namespace {

constexpr std::chrono::seconds time_to_show_a_token{30};

std::string random_hex(std::size_t digits) {
  constexpr char hex[] = "0123456789abcdef";
  static thread_local std::random_device source; // getrandom(2) on Linux
  std::string out;
  while (out.size() < digits) {
    auto bits = source();
    for (int i = 0; i < 8 && out.size() < digits; ++i, bits >>= 4) out += hex[bits & 15];
  }
  return out;
}

} // namespace

core::core(gateway_options o, rollcall::tracker t, cluster_node c)
    : options(std::move(o)),
      tracker(std::move(t)),
      cluster(std::move(c)),
      caught_up(std::make_shared<ready_check>(tracker, cluster)),
      proxies(options.trusted_proxies),
      changes(options.client.join_rate) {}

core::~core() { bell->close(); }

std::string core::random_token() { return random_hex(32); }
std::string core::random_key() { return random_hex(16); }

bool core::needs_token() const noexcept { return verifier != nullptr; }

void core::report_refusal(std::string_view code, const std::string& why) {
  constexpr std::size_t most = 8;
  const auto now = std::chrono::steady_clock::now();
  if (now >= refusals_end) {
    refusals.clear();
    refusals_end = now + std::chrono::hours{24};
  }
  auto& told = refusals[std::string{code}];
  if (told.size() < most && told.insert(why).second && options.warned)
    options.warned("a client was refused: " + why);
}

decision core::authorize(const credentials& who) const {
  decision decided = grant::all();
  if (verifier) {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    decided = verifier->check(who.token, std::chrono::duration_cast<std::chrono::seconds>(now));
    if (std::holds_alternative<std::string>(decided)) return decided;
  }
  if (options.authorize) {
    const auto shown = std::get<grant>(std::move(decided));
    auto with_claims = who;
    with_claims.claims = shown.claims;
    decided = options.authorize(with_claims);
    if (auto* rights = std::get_if<grant>(&decided)) {
      if (!rights->expires) rights->expires = shown.expires;
      rights->claims = shown.claims;
    }
  }
  if (auto* rights = std::get_if<grant>(&decided); rights && !options.joins && !options.events)
    rights->claims = {}; // each connection would keep them
  return decided;
}

decision core::admit(const credentials& who) const {
  auto decided = authorize(who);
  // A handler of joins can give rights to whom it gets, so it gets nobody without a right token.
  if (std::holds_alternative<grant>(decided) || options.authorize || options.joins
      || who.parameters.count("apikey") == 0)
    return decided;
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  grant none;
  none.expires = std::chrono::duration_cast<std::chrono::seconds>(now) + time_to_show_a_token;
  return none;
}

client_setup core::setup_for(credentials who, serializer form) const {
  client_setup x;
  x.form = form;
  x.asks_joins = options.joins != nullptr;
  x.asks_events = options.events != nullptr;
  x.answer_timeout = options.answer_timeout;
  if (options.authorize)
    x.check = [this, who = std::move(who)](const std::string& token) {
      auto again = who;
      again.token = token;
      return authorize(again);
    };
  else if (verifier)
    x.check = [this](const std::string& token) { return authorize({token, {}, {}, {}, {}}); };
  return x;
}

} // namespace rollcall::gateway
