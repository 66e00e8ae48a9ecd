#include "gateway/peers/lease_search.hpp"

#include "gateway/peers/lease_json.hpp"
#include "json/writer.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace rollcall::gateway {

namespace {

/// The numbers of two searches differ by this, which is more than a search has rounds.
constexpr std::uint64_t rounds_per_search = 1024;
static_assert(timing::search_timeout / timing::lease_round < std::int64_t{rounds_per_search});

} // namespace

void lease_search::begin(request r, respond to) {
  if (!parse_lease(r.name)) return to(no_such_lease());
  const auto read = read_lease_fields(r.body);
  if (!read) return to(read.error());
  // The gateway that has the lease does not get the token, so the claims are added here.
  if (const auto& given = read->data)
    if (const auto data = lease_meta(*given, context_.options, r.rights); data != *given) {
      if (!data.valid()) return to(tracker_error({{}, to_string(data.why()), data.why()}));
      r.body = with_lease_meta(r.body, data);
    }
  if (!r.remove) r.claims = lease_claims(context_.options, r.rights);
  if (r.claims && !r.claims->valid())
    return to(tracker_error({{}, to_string(r.claims->why()), r.claims->why()}));
  const auto id = last_search_ += rounds_per_search;
  const auto deadline = context_.env.now() + timing::search_timeout;
  searches_.open(id, search{std::move(r), std::move(to), deadline, id, {}});
  begin_round(id);
}

std::set<std::string> lease_search::possible_holders() const {
  std::set<std::string> names{context_.name};
  for (const auto& other : context_.env.peers().all())
    if (other.up) names.insert(other.name);
  for (auto& name : others_.introduced()) names.insert(std::move(name));
  return names;
}

// Denials count only within one round, because the lease may move between two of them.
void lease_search::begin_round(std::uint64_t id) {
  auto& x = searches_.at(id);
  const auto round = ++x.round;
  x.undecided = x.asked = possible_holders();
  searches_.schedule_round();
  const auto ask_others = [this, id, round] {
    const auto* found = searches_.find(id);
    if (found == nullptr || found->round != round) return;
    const auto& r = found->what;
    json_writer out;
    out.open('{').member("lease", r.name).member("remove", r.remove).member("body", r.body);
    if (r.only_locate) out.member("locate", true);
    if (r.claims) out.member("claims", r.claims->to_json());
    if (r.rights.subject) append_peer_name(out, "sub", *r.rights.subject);
    const auto write_trackable = [&](const auto& topics) {
      for (const auto& [topic, bits] : topics)
        if ((bits & static_cast<unsigned>(right::track)) != 0) out.value(topic);
    };
    out.key("track").open('[');
    if (r.rights.everything) out.value("*");
    write_trackable(r.rights.topics);
    out.close(']').key("track_literal").open('[');
    write_trackable(r.rights.literal_topics);
    out.close(']').close('}');
    if (!relay::fits({}, out.text(), context_.env.peers().max_bytes()))
      return on_result(round, context_.name,
                       error_reply(413, "too_large", "the request body is too large: send less"));
    if (found->undecided.size() > 1) ++context_.count.leases_passed_on;
    for (const auto& name : found->undecided)
      if (name != context_.name) msg::send(context_, name, msg::lease_request{round, out.text()});
  };
  if (table_.is_moving(x.what.name)) return ask_others();
  table_.serve(request{x.what}, [this, round, ask_others](std::optional<http_reply> result) {
    if (!result) ask_others();
    on_result(round, context_.name, std::move(result));
  });
}

void lease_search::on_result(std::uint64_t round, const std::string& gateway,
                             std::optional<http_reply> result) {
  const auto id = round - round % rounds_per_search;
  auto* found = searches_.find(id);
  if (found == nullptr) return;
  auto& x = *found;
  if (!result) {
    if (round != x.round) return;
    x.undecided.erase(gateway);
    if (!x.undecided.empty() || !context_.caught_up) return;
    if (!std::ranges::includes(x.asked, possible_holders())) return;
    result = no_such_lease();
  }
  searches_.take(id).mapped().to(*std::move(result));
}

void lease_search::retry_all() {
  std::vector<std::uint64_t> ids;
  ids.reserve(searches_.all().size());
  for (const auto& [id, x] : searches_) ids.push_back(id);
  for (const auto id : ids) {
    const auto* found = searches_.find(id);
    if (found == nullptr) continue;
    if (context_.env.now() < found->deadline)
      begin_round(id);
    else
      on_result(id, {},
                error_reply(503, "unavailable",
                            "a gateway that may have the lease does not respond: try again"));
  }
}

void lease_search::on_request(const std::string& from, const msg::lease_request& m) {
  const peer_fields in{m.json};
  request r{
      peer_fields::text(in["lease"]), in["remove"] == true, peer_fields::text(in["body"]), {}};
  r.only_locate = in["locate"] == true;
  if (in["claims"].is_string())
    if (auto claims = meta::from_json(peer_fields::text(in["claims"])); claims.valid())
      r.claims = std::move(claims);
  if (in["sub"].is_string()) r.rights.subject = in.name("sub");
  const auto read_trackable = [&](const char* field, auto& topics) {
    if (const auto* all = in[field].if_array())
      for (const auto& x : *all)
        topics.emplace_back(peer_fields::text(x), static_cast<unsigned>(right::track));
  };
  read_trackable("track", r.rights.topics);
  read_trackable("track_literal", r.rights.literal_topics);
  table_.serve(r, [this, from, round = m.round](std::optional<http_reply> x) {
    msg::send(context_, from, msg::lease_reply{round, std::move(x)});
  });
}

} // namespace rollcall::gateway
