// TLS: the files with which a node starts, and the connections that it accepts.
#include "cluster/caf/tls.hpp"

#include "cluster/caf/middleman.hpp"
#include "cluster/gossip/readiness.hpp"
#include "cluster/wire/preamble.hpp"
#include "test/support/catch.hpp"
#include "test/cluster/caf/certs.hpp"
#include "test/cluster/caf/node.hpp"
#include "test/cluster/caf/raw.hpp"

#include <filesystem>
#include <memory>
#include <openssl/pem.h>

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::test;
using namespace std::chrono_literals;

namespace {

std::string refused(const tls_options& x) {
  const auto result = tls_context::load(x);
  CHECK(result.problem.code == errc::bad_tls);
  CHECK(result.context == nullptr);
  return result.problem.message;
}

bool mentions(const std::string& text, const std::string& part) {
  INFO(text);
  return text.find(part) != std::string::npos;
}

/// Returns the content of the first block of a PEM file.
std::string der_in(const std::string& pem) {
  const std::unique_ptr<BIO, decltype(&BIO_free_all)> in{
      BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), BIO_free_all};
  char *kind = nullptr, *header = nullptr;
  unsigned char* bytes = nullptr;
  long size = 0;
  REQUIRE(PEM_read_bio(in.get(), &kind, &header, &bytes, &size) == 1);
  std::string result{reinterpret_cast<char*>(bytes), static_cast<std::size_t>(size)};
  OPENSSL_free(kind);
  OPENSSL_free(header);
  OPENSSL_free(bytes);
  return result;
}

node::edit with(const tls_options& x) {
  return [x](endpoint_config& c) { c.identity = x; };
}

} // namespace

TEST_CASE("unusable TLS files are refused, and the message says what is wrong") {
  certs made;
  const auto good = made.make("good");
  REQUIRE(tls_context::load(good).problem.message == "");

  for (auto missing : {&tls_options::certificate, &tls_options::key, &tls_options::ca}) {
    auto x = good;
    x.*missing = "";
    CHECK(mentions(refused(x), "all three or none"));
    x.*missing = made.path("nowhere");
    CHECK(mentions(refused(x), "No such file"));
    x.*missing = made.path("");
    CHECK(mentions(refused(x), "cannot read"));
    x.*missing = made.write("rubbish", "this is no PEM\n");
    CHECK(mentions(refused(x), "PEM"));
    x.*missing = made.write("nothing", "\n");
    CHECK(mentions(refused(x), "PEM"));
  }
  CHECK(mentions(refused(made.make("old", {.from_days = -10, .to_days = -1})), "has expired"));
  CHECK(mentions(refused(made.make("early", {.from_days = 1})), "not valid yet"));
  auto x = good;
  x.key = made.make("other").key;
  CHECK(mentions(refused(x), "does not belong"));
  x = made.make("foreign", {.ca = "ca2"});
  x.ca = good.ca;
  CHECK(mentions(refused(x), "not signed by the CA"));
  CHECK(mentions(refused(made.make("half", {.usage = "serverAuth"})), "clientAuth"));
}

TEST_CASE("an encrypted key needs its passphrase, and no passphrase is ever in a message") {
  certs made;
  auto x = made.make("a", {.key_passphrase = "correct horse"});
  CHECK(mentions(refused(x), "is encrypted, and no passphrase was given"));
  x.passphrase = "battery staple";
  const auto text = refused(x);
  CHECK(mentions(text, "does not decrypt it"));
  CHECK(text.find("battery") == std::string::npos);
  x.passphrase = "correct horse ";
  CHECK(mentions(refused(x), "remove the trailing space"));
  x.passphrase = "correct horse";
  CHECK(tls_context::load(x).problem.message == "");
  node a{"a", {}, with(x)};
  node b{"b", {a.address()}, with(made.make("b"))};
  CHECK(a.wait_links({"b"}));
}

TEST_CASE("the passphrase is the first line of its file, however that was saved") {
  certs made;
  auto x = made.make("a", {.key_passphrase = "corréct horse"});
  const auto given = [&](const std::string& text) {
    return read_passphrase(made.write("passphrase", text), x).message;
  };
  for (const std::string text : {"corréct horse", "corréct horse\n",
                                 "\xef\xbb\xbf"
                                 "corréct horse\r\n",
                                 "corréct horse\n\n", "corréct horse\r\n\r\n"}) {
    INFO(text);
    x.passphrase.clear();
    CHECK(given(text) == "");
    CHECK(tls_context::load(x).problem.message == "");
  }
  CHECK(given(std::string("\xff\xfex\0y\0", 6)) == "");
  CHECK(mentions(refused(x), "has a NUL byte: save it as UTF-8"));
  for (const std::string text : {"", "\n", "\ncorréct horse\n", "\xef\xbb\xbf"})
    CHECK(mentions(given(text), "its first line has to be the passphrase"));
}

TEST_CASE("files in DER form are refused with the form that they must have") {
  certs made;
  const auto good = made.make("a");
  for (const auto file :
       {&tls_options::certificate, &tls_options::ca, &tls_options::key, &tls_options::crl}) {
    auto x = good;
    const auto pem = file == &tls_options::crl
                         ? made.revoke("ca", {})
                         : made.read(std::filesystem::path{x.*file}.filename());
    x.*file = made.write("file", der_in(pem));
    CHECK(mentions(refused(x), "is not valid PEM"));
  }
}

TEST_CASE("nodes with certificates of one CA are linked, and large frames arrive whole") {
  certs made;
  const auto large_ones = [&](const std::string& name) {
    return [files = made.make(name)](endpoint_config& c) {
      c.identity = files;
      c.limits.max_message_bytes = 16 * 1024 * 1024;
    };
  };
  node a{"a", {}, large_ones("a")};
  REQUIRE(a.problem().message == "");
  node b{"b", {a.address()}, large_ones("b")};
  node c{"c", {a.address()}, large_ones("c")};
  REQUIRE(a.wait_links({"b", "c"}));
  REQUIRE(b.wait_links({"a", "c"}));
  const std::string large(8 * 1024 * 1024, 'y');
  for (int i = 0; i < 3; ++i) {
    a.send("b", large);
    b.send("a", large);
    b.send("c", std::to_string(i));
  }
  REQUIRE(b.wait_frames(3));
  REQUIRE(a.wait_frames(3));
  REQUIRE(c.wait_frames(3));
  for (auto* x : {&a, &b})
    for (const auto& f : x->seen().copy().frames) CHECK((f.bytes == large));
  b.crash();
  CHECK(a.wait_links({"c"}));
}

TEST_CASE("a node whose certificate lacks its name does not start, unless any_name is set") {
  certs made;
  const auto other = made.make("other");
  node a{"a", {}, with(other)};
  CHECK(a.problem().code == errc::bad_tls);
  CHECK(mentions(a.problem().message, "does not contain the name of this node, \"a\""));
  auto any = other;
  any.any_name = true;
  node b{"b", {}, with(any)};
  CHECK(b.problem().message == "");
  // The other end must allow it as well.
  node c{"c", {b.address()}, with(made.make("c"))};
  CHECK(c.wait_refusal(errc::bad_tls, "its certificate contains \"other\""));
}

TEST_CASE("with TLS a node may listen beyond loopback") {
  certs made;
  const auto files = made.make("a");
  node a{"a", {}, [&](endpoint_config& c) {
           c.identity = files;
           c.listen = "0.0.0.0:0";
           c.advertise = "localhost:9";
         }};
  CHECK(a.problem().message == "");
}

TEST_CASE("a peer without a valid certificate of the CA is refused before it is sent anything") {
  certs made;
  node a{"a", {}, with(made.make("a"))};
  node b{"b", {a.address()}, with(made.make("b"))};
  REQUIRE(a.wait_links({"b"}));
  REQUIRE(b.wait_links({"a"}));
  struct visitor {
    tls_options shows;
    const char* said;
  };
  auto foreign = made.make("foreign", {.ca = "ca2"});
  const auto expired = made.make("expired", {.from_days = -10, .to_days = -1});
  for (const auto& [shows, said] :
       {visitor{{}, "has no certificate"}, visitor{foreign, "certificate was rejected"},
        visitor{expired, "certificate has expired"}}) {
    INFO(said);
    raw_tls visit{a.address(), shows};
    CHECK(visit.bytes_from_there() == ""); // not even our preamble
    CHECK(a.wait_refusal(errc::bad_tls, said));
  }
  { // plain TCP gets no preamble, either
    raw_tcp visit{a.address()};
    visit.send(encode(preamble{compat::caf_release(), "x", "s", {1, 1}}));
    const auto answer = visit.all_from_there();
    CHECK(answer.find("ROLLCALL") == std::string::npos);
    CHECK(a.wait_refusal(errc::bad_tls, "does not speak TLS"));
  }
  CHECK(a.stats().handshakes_refused >= 4);
  CHECK(a.seen().copy().peer_downs == 0);
  b.send("a", "still serving");
  CHECK(a.wait_frames(1));
}

TEST_CASE("a node of another CA gets no link, and both sides report why") {
  certs made;
  node a{"a", {}, with(made.make("a"))};
  node b{"b", {a.address()}, with(made.make("b", {.ca = "ca2"}))};
  CHECK(a.wait_refusal(errc::bad_tls, "certificate"));
  CHECK(b.wait_refusal(errc::bad_tls, "certificate"));
  CHECK(a.stats().links_up == 0);
}

TEST_CASE("a node with TLS and one without get no link, and report why, whichever side dials") {
  certs made;
  node a{"a", {}, with(made.make("a"))};
  node b{"b", {a.address()}};
  CHECK(a.wait_refusal(errc::bad_tls, "does not speak TLS"));
  node c{"c", {b.address()}, with(made.make("c"))};
  CHECK(c.wait_refusal(errc::bad_tls, "does not speak TLS"));
  CHECK(b.wait_refusal(errc::bad_frame, "it speaks TLS and this node does not"));
}

TEST_CASE("a node that an intermediate CA revokes loses its link, and gets no other") {
  certs made;
  made.make_ca("cluster", {.ca = "root"});
  const auto under_root = [&](const std::string& name) {
    auto x = made.make(name, {.ca = "cluster"});
    made.write(name + ".pem", made.read(name + ".pem") + made.read("cluster.pem"));
    x.ca = made.path("root.pem");
    return x;
  };
  auto files = under_root("a");
  files.crl = made.write("crl", made.revoke("root", {}) + made.revoke("cluster", {}));
  const auto shown = under_root("b");
  node a{"a", {}, [&](endpoint_config& c) {
           c.identity = files;
           c.timeouts.handshake = 60s;
         }};
  REQUIRE(a.problem().message == "");
  node b{"b", {a.address()}, with(shown)};
  node c{"c", {a.address()}, with(under_root("c"))};
  REQUIRE(a.wait_links({"b", "c"}));
  // Its certificate is good when it begins to greet.
  const raw_tls slow{a.address(), shown};
  made.write("crl", made.revoke("root", {}) + made.revoke("cluster", {"b"}));
  CHECK(a.wait_refusal(errc::bad_tls, "its certificate is revoked, so its link was closed"));
  CHECK(a.wait_links({"c"}));
  CHECK(b.wait_refusal(errc::bad_tls, "revoked): issue a new certificate"));
  b.stop();
  const auto refusals = [](const record::state& x) {
    return std::count_if(x.events.begin(), x.events.end(), [](const cluster_event& e) {
      return e.text.find("its certificate is revoked: issue a new") != std::string::npos;
    });
  };
  const auto before = refusals(a.seen().copy());
  slow.send(encode(preamble{compat::caf_release(), "x", "b", {1, 1}, basp_version()}));
  CHECK(a.seen().wait([&](const record::state& x) { return refusals(x) > before; }));
}

TEST_CASE("a node is not ready while its seed closes its connections for a reason of TLS") {
  certs made;
  auto shared = made.make("a");
  shared.any_name = true;
  const std::string cause =
      GENERATE("it speaks TLS", "name is not in its certificate", "max-connections-per-certificate");
  const bool is_full = cause.starts_with("max");
  node a{"a", {}, [&](endpoint_config& c) {
           c.identity = shared;
           c.identity.any_name = is_full;
           c.limits.max_connections_per_certificate = 2;
         }};
  std::optional<node> b, c;
  if (is_full) {
    b.emplace("b", std::vector{a.address()}, with(shared));
    c.emplace("c", std::vector{a.address()}, with(shared));
    REQUIRE(a.wait_links({"b", "c"}));
  }
  const bool is_plain = cause == "it speaks TLS";
  node late{"late", {a.address()}, is_plain ? node::edit{} : with(shared)};
  REQUIRE(late.wait_refusal(is_plain ? errc::bad_frame : errc::unreachable, cause));
  const auto verdict = readiness{0s, 5s}.evaluate({"t", late.peers().contacts, {}}, 1h);
  CHECK(mentions(verdict.missing, cause));
}

TEST_CASE("a node starts alone behind a proxy that has no backend") {
  const closing_listener proxy;
  node a{"a", {proxy.address()}};
  REQUIRE(a.wait_refusal(errc::unreachable, "closes them at once"));
  CHECK(readiness{0s, 5s}.evaluate({"t", a.peers().contacts, {}}, 5s).ready());
}
