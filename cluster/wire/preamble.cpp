#include "cluster/wire/preamble.hpp"

#include "cluster/wire/bytes.hpp"
#include "cluster/wire/packet.hpp"

#include <algorithm>
#include <cassert>

namespace rollcall::cluster {

namespace {

constexpr std::string_view magic = "ROLLCALL";
constexpr std::uint8_t version = 1;
constexpr std::uint8_t version_min = 1; ///< the oldest version that can read ours

constexpr std::string_view ticket_magic = "ROLLPASS";

enum : std::uint64_t {
  key_caf = 1,
  key_caf_node = 2,
  key_node = 3,
  key_life = 4,
  key_basp = 5,
  key_via = 6,
  key_user = 7,
  key_own_user_only = 8, // a flag: the field is empty
  key_users_differ = 9,  // a flag
};

} // namespace

std::string encode(const preamble& x) {
  std::string body;
  writer w{body};
  const auto cut = [](std::string_view text) { return text.substr(0, max_name_bytes); };
  w.field(key_caf, cut(x.caf));
  w.field(key_caf_node, cut(x.caf_node));
  w.field(key_node, cut(x.node));
  std::string life;
  writer{life}.incarnation(x.life);
  w.field(key_life, life);
  w.field(key_basp, x.basp);
  if (!x.via.empty()) w.field(key_via, cut(x.via));
  if (x.user) w.field(key_user, std::uint64_t{*x.user});
  if (x.own_user_only) w.field(key_own_user_only, std::string_view{});
  if (x.users_differ) w.field(key_users_differ, std::string_view{});
  std::string out{magic};
  out.push_back(static_cast<char>(version));
  out.push_back(static_cast<char>(version_min));
  out.push_back(static_cast<char>(body.size() & 0xff));
  out.push_back(static_cast<char>(body.size() >> 8));
  return out + body;
}

preamble_head read_preamble_head(std::string_view bytes) {
  preamble_head result;
  if (bytes.substr(0, magic.size()) != magic.substr(0, bytes.size())) {
    // A TLS record: a handshake begins with 22, 3, an alert with 21, 3.
    const bool tls = (bytes[0] == 22 || bytes[0] == 21) && (bytes.size() < 2 || bytes[1] == 3);
    result.is_tls = tls;
    result.problem = {errc::bad_frame,
                      tls ? "it speaks TLS and this node does not: give both the same TLS options"
                          : "it does not answer like a rollcall node: check the address"};
    return result;
  }
  if (bytes.size() < preamble_head_size) return result;
  const auto at = [&](std::size_t i) { return static_cast<std::uint8_t>(bytes[i]); };
  result.body = at(10) + std::size_t{256} * at(11);
  if (at(9) > version)
    result.problem = {errc::version_mismatch, "its version is newer and does not support ours: "
                                              "upgrade this node"};
  else if (result.body > max_preamble_body)
    result.problem = {errc::bad_frame,
                      "its preamble is too long: check that it is a rollcall node"};
  return result;
}

decoded_preamble decode_preamble(std::string_view body) {
  decoded_preamble result;
  std::uint64_t tag = 0;
  reader field, all{body};
  bool life = false;
  const auto text = [](reader& r) {
    return std::string{r.bytes(std::min<std::size_t>(r.left(), max_name_bytes))};
  };
  while (all.field(tag, field)) {
    if (tag == key_caf) result.value.caf = text(field);
    if (tag == key_caf_node) result.value.caf_node = text(field);
    if (tag == key_node) result.value.node = text(field);
    if (tag == key_basp) result.value.basp = field.varint();
    if (tag == key_via) result.value.via = text(field);
    if (tag == key_user) result.value.user = static_cast<std::uint32_t>(field.varint(UINT32_MAX));
    if (tag == key_own_user_only) result.value.own_user_only = true;
    if (tag == key_users_differ) result.value.users_differ = true;
    if (tag != key_life) continue;
    result.value.life = field.incarnation();
    life = field.ok();
  }
  if (all.done() && life && !result.value.caf.empty())
    result.code = errc::none;
  else
    result.value = {};
  return result;
}

std::optional<preamble> first_preamble(std::string_view bytes) {
  if (bytes.size() < preamble_head_size) return std::nullopt;
  const auto head = read_preamble_head(bytes);
  if (head.problem || bytes.size() < preamble_head_size + head.body) return std::nullopt;
  auto x = decode_preamble(bytes.substr(preamble_head_size, head.body));
  if (x.code != errc::none) return std::nullopt;
  return std::move(x.value);
}

preamble_check compare(const preamble& ours, const preamble& theirs) {
  const auto who = theirs.node.empty() ? std::string{"the node there"} : printable(theirs.node, 64);
  if (theirs.basp != ours.basp)
    return {{errc::version_mismatch,
             who + " is built with CAF " + printable(theirs.caf, 16) + ", this node with CAF "
                 + ours.caf + ", and the two are incompatible (BASP " + std::to_string(theirs.basp)
                 + " and " + std::to_string(ours.basp) + ")"
                 + ": build all nodes of a cluster, including the CLI, with the same CAF series "
                   "(0.17 or 1.x)"},
            false};
  if (theirs.caf_node != ours.caf_node) return {};
  if (theirs.life == ours.life && theirs.node == ours.node) return {{}, true};
  return {{errc::unreachable,
           "CAF confuses " + who
               + " with this node, since both have the same PID and network hardware, which can "
                 "happen in containers: start one of them with an init process (docker run --init) "
                 "or in another PID namespace, so that its PID differs"},
          false};
}

std::string greet_with(std::string_view ticket) {
  assert(ticket.size() == ticket_size);
  return std::string{ticket_magic} += ticket;
}

ticket_sign looks_like_ticket(std::string_view first) noexcept {
  const auto n = std::min(first.size(), ticket_magic.size());
  if (first.substr(0, n) != ticket_magic.substr(0, n)) return ticket_sign::no;
  return n == ticket_magic.size() ? ticket_sign::yes : ticket_sign::maybe;
}

} // namespace rollcall::cluster
