// Operations on a topic: dispatch, resolve, why.
#include "cli/commands/answers.hpp"
#include "cli/commands/session.hpp"
#include "host/host.hpp"

namespace rollcall::tool {

/// Replies keep their order, so a delay would hold up those of later commands. It slows down only a
/// driver that awaits the reply, and ends with the next command.
session::outcome session::dispatch(arguments& in) {
  auto topic = in.text("topic"), text = in.text("text");
  if (!in.ok()) return in.problem();
  if (!topic.empty())
    if (auto why = await_peers()) return why;
  const auto held = std::make_shared<std::optional<line_output::releaser>>();
  const auto release = [held](void*) {
    if (*held) (**held)();
  };
  const std::shared_ptr<void> delay{held.get(), release};
  // The message type of stand-ins: see stand_ins.
  auto sent =
      hosting::dispatch_now(tracker_, {topic, caf::make_message(topic, std::move(text))}, delay);
  if (!sent) return to_refusal(sent.error());
  delayed_reply_.emplace(held->emplace(out_.hold(begin_answer(in)
                                                     .member("nodes", sent->nodes)
                                                     .member("actors", sent->actors)
                                                     .close('}')
                                                     .take())));
  return std::nullopt;
}

session::outcome session::why(arguments& in) {
  const auto topic = in.text("topic"), key = in.text("key");
  if (!in.ok()) return in.problem();
  line_output::place answer(out_);
  const auto story = tracker_.why(topic, key);
  if (!story) return to_refusal(story.error());
  auto out = begin_answer(in);
  out.key("story").open('[');
  for (const auto& x : *story) append(out, x);
  out.close(']').close('}');
  answer.fill(out.take());
  return std::nullopt;
}

} // namespace rollcall::tool
