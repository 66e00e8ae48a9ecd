#include "cli/commands/session.hpp"

#include "base/text.hpp"
#include "cli/commands/answers.hpp"
#include "cli/output/log.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <exception>
#include <limits>
#include <utility>
#include <vector>

namespace rollcall::tool {

namespace {

auto hold_reply(line_output& out, const json_writer& start) {
  const auto release = out.hold(json_writer{start}.close('}').take());
  return [start, release](const std::vector<std::string>& unconfirmed, bool is_unsaved) {
    if (unconfirmed.empty() && !is_unsaved) return release();
    auto reply = start;
    if (is_unsaved) reply.member("unsaved", true);
    if (!unconfirmed.empty()) {
      reply.key("unconfirmed").open('[');
      for (const auto& node : unconfirmed) reply.value(node);
      reply.close(']');
    }
    release(reply.close('}').take());
  };
}

bool changes_one_presence(const command& cmd) {
  const arguments in(cmd);
  return (cmd.op == "track" || cmd.op == "update" || cmd.op == "untrack") && in.has("key")
         && !in.has("lease");
}

} // namespace

refusal to_refusal(const caf::error& why) {
  const auto code = code_of(why);
  return {code == errc::none ? "internal" : to_string(code), text_of(why)};
}

refusal to_refusal(errc code) { return {to_string(code), std::string(describe(code))}; }

session::session(rollcall::tracker t, cluster_node c, stand_ins& actors, line_output& out,
                 std::function<std::string()> await_readiness,
                 std::function<bool()> interrupted, std::function<void(json_writer&)> count,
                 more_operations more)
    : tracker_(std::move(t)),
      cluster_(std::move(c)),
      actors_(actors),
      out_(out),
      await_readiness_(std::move(await_readiness)),
      interrupted_(std::move(interrupted)),
      count_(std::move(count)),
      more_(std::move(more)),
      changes_(
          tracker_, [this](std::string line) { out_.write(std::move(line)); },
          [this](const char* op, const std::string& id, const caf::error& why) {
            refuse(op, id, to_refusal(why));
            out_.follow_held_lines(); // The next answers must not overtake this one.
          }) {}

void session::take(std::string_view line, bool too_long) {
  ++lines_;
  if (delayed_reply_ && (too_long || !is_blank(line))) (*delayed_reply_)();
  if (too_long)
    return refuse({}, {}, {"too_large", "a line must be at most " + std::to_string(max_line_bytes)
                                            + " bytes long: this one was skipped"});
  if (is_blank(line)) return;
  auto parsed = parse_command(line, lines_);
  if (auto* wrong = std::get_if<bad_line>(&parsed)) return refuse({}, wrong->id, wrong->why);
  const auto& cmd = std::get<command>(parsed);
  const auto found = operations().find(cmd.op);
  const auto extra = more_.find(cmd.op);
  if (found == operations().end() && extra == more_.end()) {
    std::vector<std::string_view> names;
    for (const auto& one : operations()) names.push_back(one.first);
    for (const auto& one : more_) names.push_back(one.first);
    const auto meant = nearest_name(cmd.op, names);
    const auto way = meant.empty() ? fmt::format("use one of {}", fmt::join(names, ", "))
                                   : fmt::format("did you mean \"{}\"?", meant);
    return refuse(cmd.op, cmd.id, {"unknown_op", "unknown op: " + way});
  }
  outcome refused;
  try {
    if (!changes_one_presence(cmd)) answer_changes();
    arguments in(cmd);
    if (found != operations().end()) {
      out_.follow_held_lines(); // An event must not overtake the reply that it outdates.
      refused = (this->*found->second)(in);
    } else {
      bool is_deferred = false;
      refused = extra->second(in, [&] {
        is_deferred = true;
        return hold_reply(out_, begin_answer(in));
      });
      if (!refused && !is_deferred) out_.write_after_held(begin_answer(in).close('}').take());
    }
  } catch (const std::exception& e) { // probably bad_alloc: only this command fails
    refused = refusal{"internal", std::string("the command failed: ") + e.what()};
  }
  if (refused) refuse(cmd.op, cmd.id, *refused);
}

void session::refuse(std::string_view op, const std::string& id, const refusal& why) {
  answer_changes();
  if (why.code == to_string(errc::limit_reached))
    log_seldom(log_level::warning, why.code, {{"op", std::string{op}}, {"why", why.message}});
  out_.write_after_held(error_answer(id, why));
}

session::found_actor session::actor_for(arguments& in) {
  const auto process = in.maybe_integer("process");
  if (!in.ok()) return in.problem();
  if (in.has("as") == process.has_value())
    return refusal{
        "bad_command",
        R"(exactly one owner is required: "as" (a name), "process" (a PID), or "lease" (a name, with "ttl"))"};
  if (!process) {
    const auto name = in.text("as");
    if (!in.ok()) return in.problem();
    return actors_.named(name);
  }
  if (*process <= 0 || *process > std::numeric_limits<pid_t>::max())
    return refusal{"no_such_process",
                   "\"process\" must be the PID of a running process on this host"};
  return actors_.of_process(static_cast<pid_t>(*process));
}

session::found_actor session::actor_known(arguments& in) {
  const auto process = in.maybe_integer("process");
  if (!in.ok()) return in.problem();
  if (in.has("as") == process.has_value())
    return refusal{"bad_command",
                   R"(exactly one owner is required: "as" (a name) or "process" (a PID))"};
  std::optional<caf::actor> found;
  if (process) {
    if (*process > 0 && *process <= std::numeric_limits<pid_t>::max())
      found = actors_.find_process(static_cast<pid_t>(*process));
  } else {
    const auto name = in.text("as");
    if (!in.ok()) return in.problem();
    found = actors_.find_named(name);
  }
  return found ? *found : caf::actor{};
}

session::outcome session::ok(const arguments& in) {
  answer_changes();
  out_.write(begin_answer(in).close('}').take());
  return std::nullopt;
}

} // namespace rollcall::tool
