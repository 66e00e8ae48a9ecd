// Who may do what, as SECURITY.md and docs/web/authentication.md say it, and random cases for that.
//
// A rule is { permissions, topic, condition?: [claim, value?], guests? }. A caller is { claims? },
// or has `invalid` or `origin`.
// A caller may be `banned` from one topic, or from "*".
// `closed` has, by role, the topic that the handler `joins` refuses. It is missing without handlers.

export const topics = ["realtime:lobby", "realtime:room:1", "realtime:user:ada"]

export const ruleText = ({ permissions, topic, condition, guests }) =>
  `${permissions.join(", ")} on ${topic}${condition ? " if " + condition.join("=") : ""}${guests ? " for guests" : ""}`

const covers = (pattern, topic) => pattern.endsWith("*") ? topic.startsWith(pattern.slice(0, -1)) : pattern === topic

function applies({ topic, condition, guests }, claims) {
  if (guests) return true
  if (claims.sub === undefined && (!condition || topic.includes("{sub}"))) return false
  if (!condition) return true
  const [name, wanted] = condition, values = [claims[name] ?? []].flat().map(String)
  return wanted ? values.includes(wanted) : values.some(x => !/^(|0|false)$/i.test(x))
}

export class Model {
  constructor(rules, { claims, invalid, origin, banned }, closed, byHttp) {
    this.admitted = !invalid && !origin && (claims !== undefined || rules.some(x => x.guests))
    this.claims = claims ?? {}
    this.sub = this.claims.sub
    this.grants = !this.admitted ? [] : [
      ...Object.entries(this.claims.topics ?? {}).map(([topic, permissions]) => ({ topic, permissions, inToken: true })),
      ...rules.filter(x => applies(x, this.claims)).map(x => ({ ...x, topic: x.topic.replace("{sub}", this.sub) })),
    ]
    this.backend = this.may("backend", "*")
    this.asked = closed !== undefined && !(byHttp && this.backend)
    this.refused = this.asked ? closed[this.claims.role] : null
    this.banned = byHttp && this.backend ? undefined : banned
  }
  giving(permission, topic) { return this.grants.filter(x => x.permissions.includes(permission) && covers(x.topic, topic)) }
  isBanned(topic) { return this.banned === "*" || this.banned === topic }
  may(permission, topic) { return topic !== this.refused && !this.isBanned(topic) && this.giving(permission, topic).length > 0 }
  // Whether it has the permission in its own name, and not only as a guest.
  owns(permission, topic) {
    return this.giving(permission, topic).some(x => this.sub || this.backend || x.inToken || (this.may("disconnect", "*") && !x.guests))
  }
  // The key under which others see it: "guest" and "random" stand for keys that the gateway makes. Null: denied.
  key(permission, topic, wanted, byHttp) {
    if (!this.may(permission, topic)) return null
    if (!this.owns(permission, topic)) return wanted || byHttp ? null : "guest"
    if (this.sub) return !wanted || wanted === this.sub ? this.sub : null
    return wanted ?? "random"
  }
  sender(topic, event, channelKey, byHttp) {
    const key = this.key("broadcast", topic, undefined, byHttp)
    if (key === null) return null
    if (byHttp && this.backend) return { backend: true }
    if (event === "news" || event === "System") return null // reserved for the backend, or for the gateway
    if (event === "rude" && this.asked) return null // The handler `events` refuses it.
    return key === "guest" ? { key, guest: true } : { key: this.sub ?? channelKey }
  }
  role(byHttp) { return byHttp && this.backend ? "forged" : this.claims.role }
  removes(topic, key) { return this.admitted && !this.isBanned(topic) && (this.sub === key || this.owns("disconnect", topic)) }
  bans(topic) { return this.backend && this.giving("disconnect", topic).length > 0 }
  deletesLease(key) {
    if (!this.admitted || this.sub) return this.admitted && this.sub === key
    return this.backend || this.may("disconnect", "*") || this.grants.some(x => x.inToken)
  }
}

// Returns rules, and a caller of each kind.
export function randomCase(seed) {
  let state = Math.imul(seed, 0x9e3779b1)
  const below = n => ((state = Math.imul(state, 1664525) + 1013904223 | 0) >>> 12) % n
  const pick = all => all[below(all.length)]
  const some = all => [...new Set([pick(all), ...all.filter(() => below(2))])]
  const patterns = [...topics, "realtime:room:*", "*"], usual = ["read", "track", "broadcast"], all = [...usual, "disconnect"]
  const rule = more => ({ permissions: some(all), topic: pick([...patterns, "realtime:user:{sub}"]), ...more })
  const claims = more => ({ claims: { role: pick(["member", "staff", undefined]), paid: pick([true, 1, 0, "0", "False", false]), ...more } })
  const own = () => ({ [pick(patterns)]: some(all) })
  return {
    rules: [
      rule(), rule({ condition: ["paid"] }), rule({ condition: ["role", "staff"] }),
      { permissions: ["backend", ...some(all)], topic: "*", condition: ["role", "service"] },
      ...seed % 3 === 0 ? [] : [{ permissions: some(usual), topic: pick(patterns), guests: true }],
    ],
    callers: {
      "no token": {},
      "an invalid token": { ...claims({ sub: "ada", topics: { "*": all } }), invalid: true },
      "a page on another site": { ...claims({ sub: "ada", topics: { "*": all } }), origin: "https://other.example" },
      "a token without sub and topics": claims(),
      "a user": claims({ sub: "ada" }),
      "a user with topics": claims({ sub: "bob", topics: own() }),
      ...seed % 3 === 0 && { // The rules hardly matter for them.
        "a user who is banned from a topic": { claims: { sub: "cy", topics: { "*": all } }, banned: topics[seed / 3 % topics.length] },
        "a user who is banned from all topics": { claims: { sub: "eve", topics: { "*": all } }, banned: "*" },
      },
      "a token with topics and without sub": claims({ topics: own() }),
      "the backend": claims(pick([{ role: "service" }, { role: "service", sub: "job" }, { topics: { "*": ["backend", ...some(all)] } }])),
    },
    closed: Object.fromEntries(["member", "staff", "service", undefined].map(role => [role, pick(topics)])),
  }
}
