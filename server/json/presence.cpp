#include "json/presence.hpp"

#include "base/text.hpp"
#include "json/names.hpp"

#include <cstdint>
#include <optional>
#include <string>

namespace rollcall {

namespace {

/// A list has thousands of presences, so this escapes only the strings that may need it.
void append_members(json_writer& out, std::string_view key, const meta_view& meta,
                    const std::string& node, std::uint64_t actor, const ref& join,
                    const std::optional<ref>& before) {
  auto& text = out.append_raw();
  append_json_name(text.append(R"("key":)"), key);
  append_json(text.append(R"(,"meta":)"), meta);
  text.append(R"(,"ref":")").append(to_string(join));
  if (before) text.append(R"(","prev_ref":")").append(to_string(*before));
  append_json_string(text.append(R"(","replica":)"), node);
  append_json_string(text.append(R"(,"pid":)"), node + '#' + std::to_string(actor));
}

void append_members(json_writer& out, const presence& p) {
  append_members(out, p.key, p.meta.view(), p.who.replica.name, p.who.actor, p.ref, p.prev_ref);
}

} // namespace

void append(json_writer& out, const presence& p) {
  out.open('{');
  append_members(out, p);
  out.close('}');
}

void append(json_writer& out, const presence_view& p) {
  out.open('{');
  append_members(out, p.key(), p.meta(), p.replica().name, p.actor(), p.ref(), p.prev_ref());
  out.close('}');
}

void append(json_writer& out, const join& p) {
  out.open('{');
  append_members(out, p);
  out.member("first", p.first).close('}');
}

void append(json_writer& out, const leave& p) {
  out.open('{');
  append_members(out, p);
  out.member("reason", to_string(p.reason)).member("last", p.last).close('}');
}

} // namespace rollcall
