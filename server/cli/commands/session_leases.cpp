// The operations on leases.
#include "cli/commands/answers.hpp"
#include "cli/commands/session.hpp"
#include "host/host.hpp"

#include <chrono>
#include <set>
#include <vector>

namespace rollcall::tool {

namespace {

/// A malformed ttl gives the same error as one that is too long or too short.
std::optional<refusal> refused_ttl(const arguments& in) {
  if (in.ok()) return std::nullopt;
  auto why = in.problem();
  if (why.message.find("\"ttl\"") != std::string::npos) why.code = to_string(errc::bad_lease);
  return why;
}

} // namespace

session::outcome session::track_lease(arguments& in) {
  if (in.has("as") || in.has("process"))
    return refusal{"bad_command", R"(only one of "as", "process" and "lease" may be given)"};
  const auto topic = in.text("topic"), key = in.text("key"), name = in.text("lease");
  const auto data = in.meta("meta");
  const auto ttl = in.maybe_time("ttl");
  if (auto why = refused_ttl(in)) return why;
  if (!ttl)
    return refusal{
        to_string(errc::bad_lease),
        R"(a lease needs a "ttl" such as "10s": it expires unless it is renewed in time)"};
  if (const auto* old = leases_.find(name, topic, key); old && tracker_.find(old->lease))
    return to_refusal(errc::already_tracked);
  auto tracked = tracker_.track_lease(topic, key, data, *ttl);
  if (!tracked) return to_refusal(tracked.error());
  const auto now = hosting::process_clock::now();
  leases_.add(name, topic, key, {tracked->lease, *ttl, now + *ttl}, now);
  out_.write(begin_answer(in).member("ref", to_string(tracked->ref)).close('}').take());
  return std::nullopt;
}

session::outcome session::update_lease(arguments& in) {
  const auto topic = in.text("topic"), key = in.text("key"), name = in.text("lease");
  const auto data = in.meta("meta");
  if (!in.ok()) return in.problem();
  const auto* known = leases_.find(name, topic, key);
  if (!known) return to_refusal(errc::nopresence);
  const auto done = tracker_.update(known->lease, data);
  if (!done)
    return to_refusal(code_of(done.error()) == errc::no_such_lease ? make_error(errc::nopresence)
                                                                   : done.error());
  return updated(in, *done);
}

session::outcome session::untrack_lease(arguments& in) {
  const auto name = in.text("lease");
  const bool all = !in.has("topic");
  const auto topic = all ? std::string{} : in.text("topic"),
             key = all ? std::string{} : in.text("key");
  in.reject_others();
  if (!in.ok()) return in.problem();
  std::vector<lease> which;
  if (all)
    which = leases_.all_of(name);
  else if (const auto* known = leases_.find(name, topic, key))
    which.push_back(known->lease);
  for (const auto& x : which)
    if (auto done = tracker_.untrack(x); !done) return to_refusal(done.error());
  if (all)
    leases_.remove(name);
  else
    leases_.remove(name, topic, key);
  return ok(in); // idempotent
}

session::outcome session::renew(arguments& in) {
  if (in.has("lease") == in.has("leases"))
    return refusal{"bad_command",
                   R"("renew" needs either "lease" (a name) or "leases" (an array of names))"};
  std::vector<std::string> names;
  if (in.has("lease"))
    names.push_back(in.text("lease"));
  else
    names = in.texts("leases");
  const auto ttl = in.maybe_time("ttl");
  if (auto why = refused_ttl(in)) return why;
  // Duplicate names count once.
  const std::set<std::string> once(names.begin(), names.end());
  names.assign(once.begin(), once.end());
  std::vector<lease> which;
  for (const auto& name : names)
    for (const auto& x : leases_.all_of(name)) which.push_back(x);
  auto done = tracker_.renew(which, ttl);
  if (!done) return to_refusal(done.error());
  const std::set<lease> missing(done->missing.begin(), done->missing.end());
  const auto count = leases_.renewed(names, missing, ttl, hosting::process_clock::now());
  out_.write(begin_answer(in).member("renewed", count).close('}').take());
  return std::nullopt;
}

} // namespace rollcall::tool
