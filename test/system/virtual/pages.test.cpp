// Reading a topic by message, a page at a time.
#include "test/actors/virtual_nodes.hpp"

namespace virtual_pages {
namespace {

using namespace fixture;
using namespace rollcall;

/// "a b b+", where "+" is `more`.
std::string summary(const expected<page_reply>& page) {
  if (!page) return to_string(code_of(page.error()));
  std::string text;
  for (const auto& one : page->presences) text += (text.empty() ? "" : " ") + one.key;
  return text + (page->more ? "+" : "");
}

struct library : two_nodes {
  library() : two_nodes({.name = "lobby", .pool_size = 2}) { advance(5s); }

  reader_actor reader_of_a() { return node("b").find_reader("a", "lobby").value(); }
  caf::actor host = idle("a");
};

TEST_CASE_METHOD(library, "page_msg: a page has all presences of the next keys, by any handle") {
  REQUIRE(a.track_many(host, "room", {"a", "b", "c", "e"}));
  REQUIRE(a.track(idle("a"), "room", "b"));
  const auto far = reader_of_a();
  const auto read = [&](const page_msg& request) {
    const auto text = summary(a.async(request).get());
    CHECK(summary(ask<page_reply>("a", a, request)) == text);
    CHECK(summary(ask<page_reply>("a", a.reader(), request)) == text);
    CHECK(summary(ask<page_reply>("b", far, request)) == text);
    return text;
  };
  CHECK(read({"room", "", 2}) == "a b b+");
  CHECK(read({"room", "b", 2}) == "c e");
  CHECK(read({"room", "d", 1}) == "e");
  CHECK(read({"room", "e", 1}).empty());
  CHECK(read({"room", "", UINT64_MAX}) == "a b b c e");
  CHECK(read({"nowhere"}).empty());
  CHECK(read({"room", "", 0}) == "bad_option");
}

TEST_CASE_METHOD(library,
                 "page_msg: each key that stays is on one page, while others come and go") {
  std::vector<std::string> staying, seen;
  for (int i = 100; i < 200; i += 2) staying.push_back(std::to_string(i));
  REQUIRE(a.track_many(host, "room", staying));
  page_msg request{"room", {}, 7};
  for (int round = 0;; ++round) {
    const auto guest = idle("a");
    for (int i = 101 + 2 * round; i < 200; i += 10)
      REQUIRE(a.track(guest, "room", std::to_string(i)));
    const auto page = a.async(request).get().value();
    for (const auto& one : page.presences)
      if (one.who.actor == host.id()) seen.push_back(one.key);
    if (!page.more) break;
    request.after = page.presences.back().key;
    REQUIRE(a.untrack(guest));
    for (const auto& key : staying) REQUIRE(a.update(host, "room", key, meta{}));
  }
  CHECK(seen == staying);
}

TEST_CASE("page_msg: a page ends early at the size of a message, unless one key exceeds that") {
  virtual_nodes net;
  auto options = *read_cluster_options(net.system("a").config());
  // A link takes half of this, which is less than the shard's own bound on a page.
  options.limits.max_write_queue = 2 << 20;
  const auto home = start_cluster(net.system("a"), options).value();
  const auto lobby = start_tracker(net.system("a"), {}, {.name = "lobby"}, home).value();
  net.started("b", {.name = "lobby"});
  const meta slide{{"image", std::string(50'000, 'x')}};
  std::vector<std::string> keys;
  for (int i = 100; i < 200; ++i) keys.push_back(std::to_string(i));
  REQUIRE(lobby.track_many(net.idle("a"), "room", keys, slide));
  for (int i = 0; i < 25; ++i) REQUIRE(lobby.track(net.idle("a"), "room", "crowded", slide));
  net.advance(5s);
  const auto far = net.node("b").find_reader("a", "lobby").value();

  const auto list = net.ask<presences_reply>("b", far, list_msg{"room"});
  REQUIRE(code(list) == errc::too_large);
  CHECK(text_of(list.error()).contains("page_msg"));
  const auto local = lobby.async(page_msg{"room", {}, 1000}).get().value();
  CHECK((local.more && local.presences.size() == 83)); // 4 MiB

  std::vector<std::string> seen;
  for (page_msg request{"room", {}, 1000}; seen.size() < keys.size(); request.after = seen.back()) {
    const auto page = net.ask<page_reply>("b", far, request).value();
    REQUIRE((page.more && page.presences.size() == 20)); // 1 MiB
    for (const auto& one : page.presences) seen.push_back(one.key);
  }
  CHECK(seen == keys);
  CHECK(summary(net.ask<page_reply>("b", far, page_msg{"room", "199"})) == "too_large");
  CHECK(lobby.async(page_msg{"room", "199"}).get()->presences.size() == 25);
}

} // namespace
} // namespace virtual_pages
