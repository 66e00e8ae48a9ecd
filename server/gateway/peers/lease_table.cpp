#include "gateway/peers/lease_table.hpp"

#include "gateway/auth/claims.hpp"
#include "gateway/auth/missing_permission.hpp"
#include "gateway/peers/lease_json.hpp"
#include "gateway/peers/recent_removals.hpp"
#include "json/writer.hpp"

#include <tuple>

namespace rollcall::gateway {

namespace {

/// A lease that has gone during a request may be on another gateway, so the search goes on.
std::optional<http_reply> failure_of_lease(const tracker_answer& a) {
  if (a.code == errc::no_such_lease) return std::nullopt;
  return tracker_error(a);
}

constexpr std::string_view lease_will_be_lost =
    "the gateway is stopping, and no other gateway has taken over the lease: renew it every "
    "second, and create a new one when you get status 404";

std::vector<std::string> lease_names(const std::set<std::pair<std::string, std::string>>& index,
                                     const std::string& key) {
  std::vector<std::string> names;
  for (auto x = index.lower_bound({key, {}}); x != index.end() && x->first == key; ++x)
    names.push_back(x->second);
  return names;
}

} // namespace

lease_table::record* lease_table::find(const std::string& name) {
  const auto found = records_.find(name);
  return found == records_.end() ? nullptr : &found->second;
}

bool lease_table::is_moving(const std::string& name) const {
  const auto found = records_.find(name);
  return found != records_.end() && !found->second.is_held();
}

lease_table::record& lease_table::remember(const std::string& name, millis time_left) {
  const auto [at, is_new] = records_.try_emplace(name, context_.timers);
  auto& x = at->second;
  if (is_new) x.created = context_.env.now();
  x.expiry.set(context_.env.now() + time_left, [this, name] { on_expiry(std::string{name}); });
  x.real_expiry = context_.real_now() + time_left;
  watch_freezes();
  return x;
}

void lease_table::watch_freezes() {
  if (!grace_after_freeze_ || records_.empty() || freeze_timer_.pending()) return;
  freeze_timer_.set(context_.real_now() + std::chrono::seconds{1},
                    [this, frozen = context_.env.frozen_time()] {
                      watch_freezes();
                      if (context_.env.frozen_time() != frozen) shorten_expired();
                    });
}

void lease_table::shorten_expired() {
  const auto latest = context_.env.now() + *grace_after_freeze_;
  const auto real_now = context_.real_now();
  for (auto& [name, x] : records_)
    if (x.is_held() && x.real_expiry <= real_now && x.expiry.due() > latest)
      x.expiry.set(latest, [this, name = name] { on_expiry(name); });
}

void lease_table::assign_to_user(const std::string& name) {
  auto& x = at(name);
  x.of_user = true;
  user_leases_.emplace(x.key, name);
}

void lease_table::assign_to_service(const std::string& name) {
  auto& x = at(name);
  x.of_service = true;
  service_leases_.emplace(x.key, name);
}

void lease_table::on_expiry(const std::string& name) {
  at(name).is_passed_on() ? handover_.expired(name) : end(name);
}

void lease_table::disown(const std::string& name) {
  if (context_.stopping) handed_over_.insert(name);
}

void lease_table::forget(const std::string& name) {
  if (const auto x = records_.extract(name))
    (x.mapped().of_service ? service_leases_ : user_leases_).erase({x.mapped().key, name});
}

void lease_table::end(const std::string& name) {
  const auto found = records_.find(name);
  if (found == records_.end()) return;
  const msg::lease_ended notice{name, found->second.generation};
  for (const auto& gateway : found->second.came_through)
    if (others_.is_linked(gateway)) msg::send(context_, gateway, notice);
  handover_.ending(name);
  forget(name);
}

void lease_table::untrack(const lease& which) {
  context_.env.presences().untrack_lease(which, [](const tracker_answer&) {});
}

std::vector<std::string> lease_table::leases_of(const std::string& key) const {
  return lease_names(user_leases_, key);
}

void lease_table::end_leases_of(const std::string& key, const std::string& topic, instant before) {
  for (auto [x, last] = creations_.equal_range(key); x != last; ++x)
    if (x->second.began <= before && (topic.empty() || x->second.topic == topic))
      x->second.cancelled = true;
  for (const auto& name : leases_of(key)) cancel(name, topic, before);
}

void lease_table::ban(const std::string& topic, const std::string& key) {
  end_leases_of(key, topic, instant::max());
  for (const auto& name : lease_names(service_leases_, key)) cancel(name, topic, instant::max());
}

void lease_table::cancel(const std::string& name, const std::string& topic, instant before) {
  const auto& x = records_.at(name);
  if (x.created > before || (!topic.empty() && x.topic != topic)) return;
  if (x.is_held()) untrack(x.local);
  end(name);
}

void lease_table::create(const std::string& topic, std::string_view body, const grant& rights,
                         const respond& to) {
  auto read = read_lease_fields(body);
  if (!read) return to(read.error());
  const auto& x = *read;
  const auto key = x.key ? *x.key : rights.subject ? *rights.subject : context_.env.random_hex(16);
  if (auto denied = missing_permission(rights, {access_to::track, topic, key})) return to(*denied);
  const bool of_backend = is_backend(rights);
  if (const auto why = context_.ban_rejection(topic, key); why && !of_backend) return to(*why);
  if (!x.ttl) return to(error_reply(400, "bad_ttl", R"(ttl is missing: give one, such as "10s")"));
  if (context_.stopping)
    return to(error_reply(503, "shutting_down", "the gateway is stopping: try again"));
  const auto data = lease_meta(x.data.value_or(meta{}), context_.options, rights);
  const bool is_limited = rights.subject && !of_backend;
  const bool of_user = is_limited || rights.hidden.name == key;
  if (const auto share = context_.options.client.max_channels;
      is_limited && leases_of(key).size() + creations_.count(key) >= share) {
    ++context_.count.refused_channels;
    return to(error_reply(429, "limit_reached",
                          "a user may have at most " + std::to_string(share)
                              + " leases on a gateway (--max-channels): delete one first"));
  }
  const auto pending =
      of_user ? creations_.emplace(key, creation{topic, context_.env.now()}) : creations_.end();
  context_.env.presences().track_lease(
      topic, key, data, *x.ttl,
      [this, to, topic, key, data, of_user, of_backend, pending, ttl = *x.ttl,
       claims = lease_claims(context_.options, rights),
       warning = x.warning](const lease& which, const tracker_answer& a) {
        const bool cancelled = of_user && creations_.extract(pending).mapped().cancelled;
        if (!a.error.empty()) return to(tracker_error(a));
        if (const auto ban = of_backend ? std::nullopt : context_.ban_rejection(topic, key);
            ban || cancelled) {
          untrack(which);
          return to(ban.value_or(error_reply(403, "unauthorized", recent_removals::denial)));
        }
        if (context_.stopping) { // too late to hand it over
          untrack(which);
          return to(error_reply(503, "shutting_down", "the gateway is stopping: try again"));
        }
        ++context_.count.leases;
        auto& made = remember(to_string(which), ttl);
        made.hold(which);
        made.topic = topic;
        made.key = key;
        made.meta = data;
        made.claims = claims;
        made.ttl = ttl;
        if (of_user) assign_to_user(to_string(which));
        if (!of_user && !of_backend) assign_to_service(to_string(which));
        to({201, lease_body(to_string(which), false, a.ref, warning)});
      });
}

// A lease without a record may still be in the tracker: the application can create leases, too.
void lease_table::serve(const request& r, const local_result& done) {
  if (is_moving(r.name)) return;
  const auto* known = find(r.name);
  const auto which = known != nullptr ? known->local : parse_lease(r.name);
  if (!which || (known == nullptr && handed_over_.contains(r.name))) return done(std::nullopt);
  auto& tracker = context_.env.presences();
  tracker.find_lease(*which, [this, &tracker, r, which = *which, done](const presence& x,
                                                                       const tracker_answer& a) {
    if (a.code == errc::no_such_lease) return done(std::nullopt);
    if (!a.error.empty()) return; // the tracker is restarting: the next round asks again
    if (!decide(r.rights, {access_to::use_lease, x.topic, x.key})) return done(no_such_lease());
    if (is_moving(r.name)) return;
    if (r.remove) { // a token that may not create a presence may still remove it
      end(r.name);
      return tracker.untrack_lease(which, [done, name = r.name](const tracker_answer& out) {
        done(out.error.empty() ? http_reply{200, lease_body(name, false, {}, {})}
                               : failure_of_lease(out));
      });
    }
    if (auto denied = missing_permission(r.rights, {access_to::track, x.topic, x.key}))
      return done(*denied);
    if (r.only_locate) {
      // A user gets the key only if she has created the lease, and so was admitted with it.
      const bool names_key = !r.rights.subject || user_leases_.contains({x.key, r.name});
      json_writer out;
      append_peer_name(out.open('{'), "topic", x.topic);
      append_peer_name(out, "key", names_key ? x.key : "");
      return done(http_reply{lease_located, out.close('}').take()});
    }
    auto read = read_lease_fields(r.body);
    if (!read) return done(read.error());
    auto& wanted = *read;
    if (context_.stopping) // `hand_over` has left the lease here
      wanted.warning.append(wanted.warning.empty() ? "" : "; ").append(lease_will_be_lost);
    if (wanted.key && *wanted.key != x.key)
      return done(error_reply(
          400, "bad_key", "the key of a lease cannot change: delete it, and create another one"));
    if (!wanted.data) wanted.data = with_new_claims(r, x.meta);
    if (!wanted.data)
      return renew(r, which, wanted.ttl, lease_body(r.name, true, {}, wanted.warning), done);
    tracker.update_lease(
        which, *wanted.data, [this, r, which, wanted, done](const tracker_answer& updated) {
          if (!updated.error.empty()) return done(failure_of_lease(updated));
          if (auto* now = find(r.name)) {
            now->meta = wanted.data.value_or(meta{});
            if (r.claims) now->claims = r.claims;
          }
          renew(r, which, wanted.ttl, lease_body(r.name, true, updated.ref, wanted.warning), done);
        });
  });
}

// Values that the backend has set stay for as long as the claims do.
std::optional<meta> lease_table::with_new_claims(const request& r, const meta& listed) {
  const auto* known = find(r.name);
  if (!r.claims || known == nullptr || !known->of_user || known->claims == r.claims)
    return std::nullopt;
  auto data = with_copied_claims(listed, context_.options.meta_claims, *r.claims);
  return data == listed ? std::nullopt : std::optional{std::move(data)};
}

void lease_table::renew(const request& r, const lease& which, std::optional<millis> ttl,
                        std::string body, const local_result& done) {
  if (const auto known = records_.find(r.name); known != records_.end()) {
    if (!known->second.is_held()) return; // it was handed over meanwhile
    if (known->second.adopted && !ttl) ttl = known->second.ttl;
    known->second.ttl = ttl.value_or(known->second.ttl);
    remember(r.name, known->second.ttl);
    if (known->second.generation != 0) claim(r.name, known->second.generation);
  }
  context_.env.presences().renew_lease(
      which, ttl, [done, body = std::move(body)](const tracker_answer& a) {
        done(a.error.empty() ? http_reply{200, body} : failure_of_lease(a));
      });
}

void lease_table::claim(const std::string& name, std::uint64_t generation) {
  for (const auto& other : others_.reachable())
    msg::send(context_, other, msg::lease_claim{name, generation});
}

void lease_table::on_claim(const std::string& from, const msg::lease_claim& m) {
  const auto found = records_.find(m.name);
  if (found == records_.end()) return;
  const auto& x = found->second;
  if (!x.is_held() || std::tie(m.generation, from) < std::tie(x.generation, context_.name)) return;
  untrack(x.local);
  forget(m.name);
}

} // namespace rollcall::gateway
