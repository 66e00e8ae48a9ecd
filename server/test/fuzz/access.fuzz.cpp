// Fuzzes rules with the claims that they read, and the checks of events.
//
// No claim becomes a wildcard or a global permission. An event that is accepted stays valid JSON,
// has the gateway's sender, and has no reserved name.
#include "gateway/auth/claims.hpp"
#include "gateway/auth/explain.hpp"
#include "gateway/auth/mistakes.hpp"
#include "gateway/auth/rights.hpp"
#include "gateway/auth/rules.hpp"
#include "gateway/auth/sender.hpp"
#include "gateway/channels/frame.hpp"
#include "test/support/fuzz/target.hpp"

#include <algorithm>

namespace rollcall::fuzz::of_access {

namespace {

using namespace gateway;

void read_comment(std::string_view line) {
  const auto mark = line.find_first_of("#;");
  if (mark == line.npos) return;
  const auto before = line.substr(0, mark), comment = line.substr(mark);
  for (const auto why : {cut_rule_mistake(before, comment), cut_list_mistake(before, comment)})
    must(why.empty() || comment.size() > 1, "an empty comment hides nothing");
  must(line[mark] != ';' || !name_mistake(line).empty(), "a name has no separator");
}

void apply_rule(const std::string& text, std::string_view claims) {
  const auto rules = access_rules::parse({text});
  auto read = read_claims(claims);
  auto* rights = std::get_if<grant>(&read);
  if (rights == nullptr) return;
  if (check_meta_claims({text}).empty())
    must(with_claims({}, {text}, *rights).view().size() <= 1, "a claim sets one field");
  rights->topics.clear();
  std::vector<rule_effect> effects;
  if (!rules || !rules->apply(*rights, &effects).empty()) return;
  gateway_options options;
  options.allow = {text};
  must(explain_grant(options, *rights, effects).contains(text), "each rule is explained");
  must(rule_warning(text).empty() || !rules->guest(), "guests get nothing that needs a warning");
  must(rights->topics.size() + rights->literal_topics.size() <= max_rule_patterns,
       "the topics of a token are bounded");
  if (!text.contains('*'))
    must(!is_backend(*rights) && !rights->allows("*", right::disconnect)
             && std::none_of(rights->topics.begin(), rights->topics.end(),
                             [](const auto& x) { return x.first.ends_with('*'); }),
         "only a rule has wildcards");
  if (const auto& guest = rules->guest())
    must(guest->guest && !guest->allows("*", right::disconnect), "a guest stays a guest");
}

void send_event(std::string_view text, serializer form) {
  gateway_options options;
  options.event_sender = true;
  options.backend_events = {"news"};
  const auto decoded = decode_frame(text, form);
  const auto* sent = std::get_if<frame>(&decoded);
  if (sent == nullptr || check_event(options, sent->topic, sent->event, sent->payload_text, false))
    return;
  auto tail = encode_tail("t", sent->event, sent->payload_text);
  add_sender(tail, "7");
  const auto again = decode_frame("[null,null," + tail);
  const auto* received = std::get_if<frame>(&again);
  const auto parsed = received != nullptr ? received->parse_payload() : nullptr;
  must(parsed.is_object(), "an event with its sender is a frame");
  const auto& payload = parsed.get_object();
  must(payload.at("phx_sender") == 7, "the sender is the gateway's");
  const auto* inner = received->event == "broadcast" ? payload.if_contains("event") : nullptr;
  must(received->event != "news" && (inner == nullptr || *inner != "news"), "names are reserved");
}

} // namespace

static void run(std::string_view input) {
  source in{input};
  const auto kind = in.below(3);
  const auto text = in.rest();
  if (kind != 0) return send_event(text, kind == 1 ? serializer::v1 : serializer::v2);
  const auto first_line = text.substr(0, text.find('\n'));
  read_comment(first_line);
  apply_rule(std::string{first_line}, text.substr(first_line.size()));
}

static std::vector<std::string> seeds() {
  const std::string zero(1, '\0');
  const std::string claims = "\n"
                             R"({"sub":"a*","org":{"id":[1,"*"]},"role":"x y","scope":"a b"})";
  return {zero + "read, disconnect on user:{sub}, {org.id}" + claims,
          zero + R"(read on org:{org.id}:* if role="x y" and scope=a)" + claims,
          zero + "backend, disconnect on * if role" + claims,
          zero + "read on lobby for guests" + claims,
          zero + "read on a, #b if role=x # so" + claims,
          zero + "read on {o.id} if o.role=a\n" + R"({"o":[{"id":1,"role":"a"},{"id":2}]})",
          "\x02" + std::string{R"([null,"1","realtime:t","a",{"i\u0064":[1]}])"},
          zero + "avatar=org.id" + claims,
          "\x01"
              + std::string{R"({"topic":"t","event":"a","payload":{"a":"\""},"p\u0061yload":7})"},
          "\x02" + std::string{R"([null,"1","t","broadcast", {"\u0065vent":"new","a":[{}]} ])"},
          "\x02" + std::string{R"([null,"1","t","a",{"phx_sende":{ }}])"}};
}

static const target me{"access", run, seeds};

} // namespace rollcall::fuzz::of_access
