#include "gateway/auth/explain.hpp"

#include "base/safe_text.hpp"
#include "base/text.hpp"
#include "gateway/auth/authorizer.hpp"
#include "gateway/auth/claims.hpp"

namespace rollcall::gateway {

namespace {

std::string in_json_quotes(std::string_view text) {
  std::string result;
  append_json_string(result, text);
  return escape_controls(result);
}

std::string describe_caller(const grant& rights) {
  std::string text = rights.guest     ? "a guest, with a random key and read-only HTTP"
                     : rights.subject ? "the user " + in_json_quotes(*rights.subject)
                                      : "a service without sub, which may use any key";
  return is_backend(rights) ? text + "; by HTTP it is the backend" : text;
}

/// Returns the line for one entry of the grant, with what the authorizer makes of it.
std::string describe_entry(const grant& rights, unsigned given, std::string_view name,
                           bool is_prefix) {
  unsigned own = 0, of_guest = 0;
  for (const auto& [one, what] : {std::pair{right::read, access_to::read},
                                  {right::track, access_to::track},
                                  {right::broadcast, access_to::broadcast},
                                  {right::disconnect, access_to::disconnect}}) {
    const auto x = decide(rights, {.what = what,
                                   .topic = name.substr(0, name.size() - (is_prefix ? 1 : 0)),
                                   .is_prefix = is_prefix,
                                   .way = way_in::socket});
    if (x) (x.role == caller_role::guest && !rights.guest ? of_guest : own) |= given & (0U | one);
  }
  if (name == "*" && is_backend(rights)) own |= given & (0U | right::backend);
  const auto line = [&](unsigned bits, const char* note) {
    if (bits == 0) return std::string{};
    return "  " + permission_names(bits) + " on " + in_json_quotes(name)
           + (!is_prefix && name.ends_with('*') ? " (the star is no wildcard)" : "") + note + "\n";
  };
  return line(own, "") + line(of_guest, ", as a guest")
         + line(given & ~(own | of_guest), ": has no effect for this caller or topic");
}

std::string describe_topics_claim(const grant& rights) {
  const auto claim = rights.claims.view()["topics"];
  if (!claim) return {};
  const auto read = read_claims(R"({"topics":)" + claim.to_json() + "}");
  std::string text = "The claim topics:\n";
  if (const auto* why = std::get_if<std::string>(&read))
    return text + "  nothing: " + escape_controls(*why) + "\n";
  for (const auto& [pattern, bits] : std::get<grant>(read).topics)
    text += bits == 0 ? "  nothing on " + in_json_quotes(pattern) + ": no known permission\n"
                      : describe_entry(rights, bits, pattern, pattern.ends_with('*'));
  return text;
}

} // namespace

std::string explain_grant(const gateway_options& options, const grant& rights,
                          const std::vector<rule_effect>& effects) {
  auto text = "Accepted as " + describe_caller(rights) + ".\n" + describe_topics_claim(rights);
  for (std::size_t i = 0; i < effects.size(); ++i) {
    const auto& effect = effects[i];
    text += "allow = " + options.allow[i] + "\n";
    for (const auto& x : effect.topics)
      text += describe_entry(rights, effect.rights, x.name, x.is_prefix);
    if (!effect.why_not.empty())
      text += (effect.topics.empty() ? "  nothing: " : "  nothing else: ")
              + escape_controls(effect.why_not) + "\n";
    if (!effect.warning.empty()) text += "  warning: " + escape_controls(effect.warning) + "\n";
  }
  if (!decide(rights, {.what = access_to::read_totals})) text += "It has no permissions.\n";
  if (!options.meta_claims.empty())
    text += "Claims in its metas: "
            + escape_controls(with_claims({}, options.meta_claims, rights).to_json()) + "\n";
  if (!options.backend_events.empty()) {
    text += is_backend(rights) ? "Events that it may send only by HTTP:"
                               : "Events that it may not send:";
    for (const auto& name : options.backend_events) text += " " + name;
    text += "\n";
  }
  return text;
}

} // namespace rollcall::gateway
