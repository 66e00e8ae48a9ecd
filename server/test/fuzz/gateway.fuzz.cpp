// Fuzzes the machine of a gateway's client: frames of a browser, one per line.
//
// For any input, everything that is sent is a frame, a channel has at most one presence, only what
// was started is stopped, and after the end no topic is listened to.
#include "gateway/auth/origin.hpp"
#include "gateway/basics/url.hpp"
#include "gateway/channels/client.hpp"
#include "test/support/fuzz/target.hpp"

#include <map>
#include <set>
#include <utility>

namespace rollcall::fuzz::of_gateway {

namespace {

using namespace gateway;

/// Carries out the actions of the machine, and checks them.
class shell {
public:
  explicit shell(unsigned answers) : answers_(answers) {}

  void carry_out(client& c, actions all) {
    for (auto& x : all) std::visit([&](auto& one) { on(c, one); }, x);
  }
  bool listens() const { return !listening_.empty(); }

  bool closed = false;
  instant now = instant{} + std::chrono::hours{1};

private:
  void on(client&, const send_text& x) {
    must(std::holds_alternative<frame>(decode_frame(x.text)), "sent text is a frame");
    must(std::holds_alternative<frame>(decode_frame(to_version_1(x.text), serializer::v1)),
         "and so is its version 1");
  }
  void on(client&, const start_listening& x) {
    must(listening_.insert(x.topic).second, "a topic is listened to once");
  }
  void on(client&, const stop_listening& x) {
    must(listening_.erase(x.topic) == 1, "only a topic that is listened to is stopped");
  }
  void on(client& c, start_tracking& x) {
    must(!x.topic.empty() && !x.key.empty() && x.meta.valid(), "tracked values are valid");
    must(tracked_.emplace(x.topic, x.key).second, "a topic is tracked once");
    const bool refuse = (answers_ = answers_ >> 1 | answers_ << 7) & 1;
    if (refuse) tracked_.erase(x.topic);
    carry_out(c, c.tracked(x.channel,
                           refuse ? tracker_answer{{}, "limit_reached"}
                                  : tracker_answer{"1-2-3", {}},
                           now));
  }
  void on(client&, const stop_tracking& x) {
    const auto found = tracked_.find(x.topic);
    must(found != tracked_.end() && found->second == x.key, "only a tracked presence is untracked");
    tracked_.erase(found);
  }
  void on(client& c, const update_meta& x) {
    const auto found = tracked_.find(x.topic);
    must(found != tracked_.end() && found->second == x.key, "only a tracked presence is updated");
    must(x.meta.valid(), "an update has a valid meta");
    carry_out(c, c.updated(x.channel, x.topic, x.ref, {"1-2-4", {}}));
  }
  void on(client&, const broadcast& x) {
    must(std::holds_alternative<frame>(decode_frame("[null,null," + x.tail)),
         "a broadcast is a frame");
  }
  void on(client&, const list_page& x) {
    must(x.limit > 0 && x.limit <= 1000, "a page is bounded");
  }
  void on(client&, const close_connection&) { closed = true; }
  void on(client&, const renewed&) {}
  void on(client& c, const ask_application& x) {
    using kind = answer::outcome::kind;
    const auto what = answers_ & 2 ? kind::ok : answers_ & 4 ? kind::refused : kind::passed;
    carry_out(c, c.answered(x.channel, x.number, {what, {{"n", 1}}, "no", {}, answers_ & 4 ? 7U : 0U}, now));
  }
  void on(client&, const expelled&) {}
  void on(client&, const stop_grace&) {}
  void on(client&, const refused&) {}

  unsigned answers_;
  std::set<std::string> listening_;
  std::map<std::string, std::string> tracked_;
};

void compare_with_parser(std::string_view text) {
  const auto quick = decode_frame(text), parsed = parse_frame(text, serializer::v2);
  must(quick.index() == parsed.index(), "the shortcut accepts what the parser accepts");
  if (const auto *a = std::get_if<frame>(&quick), *b = std::get_if<frame>(&parsed); a != nullptr)
    must(a->join_ref == b->join_ref && a->ref == b->ref && a->topic == b->topic
             && a->event == b->event && a->payload_text == b->payload_text,
         "and finds the same parts");
}

} // namespace

static void run(std::string_view input) {
  source in(input);
  const auto how = in.byte();
  grant rights = grant::all();
  if (how & 2) {
    rights = {};
    rights.subject = "ada";
    rights.topics = {{"t*", 7}, {"u", 1}};
  }
  client_limits limits;
  limits.max_channels = 3;
  client_setup setup;
  if (how & 16) setup.form = serializer::v1;
  setup.asks_joins = setup.asks_events = (how & 32) != 0;
  setup.check = [&](const std::string& token) -> admission {
    if (token == "bad") return "it is bad";
    if (token == "new") return awaits_keys{};
    return token.empty() ? grant{} : rights;
  };
  client c{limits, rights, [] { return std::string{"random"}; }, setup};
  shell s(how & 1 ? 0 : how);
  auto text = in.rest();
  static_cast<void>(parse_url(text));
  static_cast<void>(read_claims(text));
  static_cast<void>(origin_allowed(text, text, (how & 4) != 0, {}));
  s.carry_out(c, client::reject(text, "too_large", "it is too large"));
  while (!text.empty() && !s.closed) {
    const auto end = text.find('\n');
    const auto line = text.substr(0, end);
    compare_with_parser(line);
    s.carry_out(c, line.starts_with('\3') ? c.receive_binary(line, s.now) : c.receive(line, s.now));
    s.now += std::chrono::milliseconds{how & 8 ? 10 : 0};
    if (c.wake_time() && *c.wake_time() <= s.now) s.carry_out(c, c.wake(s.now));
    text.remove_prefix(end == std::string_view::npos ? text.size() : end + 1);
    must(c.channels() <= 3, "no more channels than allowed");
  }
  s.carry_out(c, c.ended());
  must(!s.listens(), "no topic is listened to after the end");
}

static std::vector<std::string> seeds() {
  const std::string join = R"(["1","1","t","phx_join",{"key":"ada","meta":{"n":1}}])";
  return {
      "\x01" + join + "\n" + join + "\n" + R"(["1","2","t","update",{"n":[1,2.5,null,"x"]}])",
      "\x01" + join + "\n" + R"(["1","2","t","phx_leave",{}])" + "\n" + join,
      std::string(1, '\xaa') + join + "\n" + R"(["1","3","u","phx_join",{"track":false}])",
      "\x01" + join + "\n" + R"([null,"2","t","broadcast",{"a":1}])" + "\n"
          + R"([null,"2","t","presence_list",{"after":"a","limit":7}])",
      "\x01" + std::string(R"([null,"2","phoenix","heartbeat",{}])"),
      "\x01" + std::string(R"(["1","1","realtime:t","phx_join",{"config":{"presence":{"key":"ada"}}}])")
          + "\n" + R"([null,"2","realtime:t","presence",{"event":"track","payload":{"n":1}}])" + "\n"
          + R"([null,"3","realtime:t","presence",{"event":"untrack"}])",
      "\x11" + std::string(R"({"topic":"t","event":"phx_join","payload":{"key":"ada"},"ref":"1"})"),
      "\x03/api/topics/a%2Fb?topic=x&limit=7",
      "\x03" + std::string(R"({"sub":"ada","exp":12,"topics":{"room:*":["read","track"]}})"),
  };
}

static const target me{"gateway", run, seeds};

} // namespace rollcall::fuzz::of_gateway
