// Certificates as companies have them: intermediate CAs, lists of several CAs, a change of the CA,
// and lists of revoked certificates. Two ends shake hands over a socket.
#include "cluster/caf/tls.hpp"
#include "test/cluster/caf/certs.hpp"
#include "test/support/catch.hpp"

#include <chrono>
#include <openssl/ssl.h>
#include <string>
#include <sys/socket.h>
#include <unistd.h>

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::test;

namespace {

/// Returns why a node with the files `there` refuses one that shows `shown`; empty if it does not.
std::string refusal_of(const tls_options& there, const tls_options& shown) {
  const auto server_files = tls_context::load(there);
  const auto client_files = tls_context::load(shown);
  if (server_files.problem) return "at the start: " + server_files.problem.message;
  if (client_files.problem) return "the other one: " + client_files.problem.message;
  int fds[2];
  REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds) == 0);
  std::string why = "no end";
  {
    tls_session server{*server_files.context, fds[0], tls_role::server};
    tls_session client{*client_files.context, fds[1], tls_role::client};
    for (int i = 0; i < 100 && why == "no end"; ++i) {
      const auto other = client.handshake();
      const auto own = server.handshake();
      if (own == tls_session::result::failed) why = server.why();
      if (other == tls_session::result::failed) why = client.why();
      if (own == tls_session::result::done && other == tls_session::result::done) why = "";
    }
  }
  ::close(fds[0]);
  ::close(fds[1]);
  return why.starts_with("its certificate is revoked") ? "revoked" : why;
}

std::string problem_of(const tls_options& x) { return tls_context::load(x).problem.message; }

bool says(const std::string& text, const std::string& part) {
  INFO(text);
  return text.contains(part);
}

/// Nodes under a CA that a root has signed. Each shows the certificate of that CA, too.
struct company : certs {
  company() { make_ca("cluster", {.ca = "root"}); }

  tls_options node(const std::string& name, const std::string& ca = "cluster") {
    auto x = make(name, {.ca = ca});
    write(name + ".pem", read(name + ".pem") + read(ca + ".pem"));
    x.ca = path("root.pem");
    return x;
  }
};

} // namespace

TEST_CASE("a node whose certificate is revoked by an intermediate CA does not get in") {
  company made;
  auto a = made.node("a");
  const auto b = made.node("b");
  const auto c = made.node("c");
  CHECK(refusal_of(a, b) == "");
  a.crl = made.write("crl", made.revoke("root", {}) + made.revoke("cluster", {"b"}));
  CHECK(refusal_of(a, b) == "revoked");
  CHECK(refusal_of(a, c) == "");
  made.write("crl", made.revoke("cluster", {"b"}) + made.revoke("root", {}));
  CHECK(refusal_of(a, b) == "revoked");
  made.write("crl", made.revoke("root", {"cluster"}));
  CHECK(says(problem_of(a), "is revoked")); // its own CA is
}

TEST_CASE("a CA that is trusted itself is revoked with the one above it") {
  company made;
  made.make_ca("site", {.ca = "cluster"});
  auto a = made.make("a", {.ca = "root"});
  const auto b = made.make("b", {.ca = "site"});
  a.ca =
      made.write("all", made.read("site.pem") + made.read("cluster.pem") + made.read("root.pem"));
  auto shown = b;
  shown.ca = a.ca;
  CHECK(refusal_of(a, shown) == "");
  a.crl = made.write("crl", made.revoke("root", {"cluster"}));
  CHECK(refusal_of(a, shown) == "revoked");
}

TEST_CASE("a list of revoked certificates that cannot be checked is refused with its name") {
  company made;
  auto a = made.node("a");
  made.make_ca("other", {.ca = "root"});
  const auto own = made.revoke("root", {}) + made.revoke("cluster", {});
  a.crl = made.write("crl", own + made.revoke("other", {}));
  auto why = problem_of(a);
  CHECK(says(why, "a list issued by \"CA other\""));
  CHECK(says(why, "add the certificate of \"CA other\" to \"" + a.certificate + "\""));
  made.write("a.pem", made.read("a.pem") + made.read("other.pem")); // as it says
  CHECK(problem_of(a) == "");
  // A CA that was made anew under its name does not speak for the old one.
  const auto old = made.revoke("root", {});
  const auto before = made.read("root.pem");
  made.make_ca("root", {.ca = "root"});
  made.write("crl", made.revoke("root", {}));
  made.write("root.pem", before);
  CHECK(says(problem_of(a), "\"CA root\", but the CA of that name"));
  made.write("crl", old);
  CHECK(problem_of(a) == "");
}

TEST_CASE("a list of 40,000 revoked certificates is read whole, also behind a small one") {
  company made;
  auto a = made.node("a");
  const auto b = made.node("b");
  const auto large = made.revoke("cluster", {"b"}, 40'000);
  REQUIRE(large.size() > (1U << 20));
  a.crl = made.write("crl", large);
  CHECK(refusal_of(a, b) == "revoked");
  made.write("crl", made.revoke("root", {}) + large);
  CHECK(refusal_of(a, b) == "revoked");
}

TEST_CASE("a CA file or a list that was not copied to its end is refused") {
  company made;
  auto a = made.node("a");
  made.make_ca("second", {.ca = "second"});
  const auto second = made.read("second.pem");
  a.ca = made.write("all", made.read("root.pem") + second);
  CHECK(problem_of(a) == "");
  for (const auto size : {second.size() - 30, second.size() / 2, std::size_t{30}}) {
    made.write("all", made.read("root.pem") + second.substr(0, size));
    CHECK(says(problem_of(a), "is not valid PEM"));
  }
  auto damaged = second;
  damaged[damaged.size() / 2] = '!';
  made.write("all", made.read("root.pem") + damaged);
  CHECK(says(problem_of(a), "is not valid PEM"));
  a.ca = made.path("root.pem");
  const auto list = made.revoke("cluster", {"a"});
  a.crl = made.write("crl", made.revoke("root", {}) + list.substr(0, list.size() - 40));
  CHECK(says(problem_of(a), "is not valid PEM"));
}

TEST_CASE("a later block of a file is read, or the file is rejected") {
  company made;
  auto a = made.node("a");
  const auto b = made.node("b");
  const auto first = made.revoke("root", {}), list = made.revoke("cluster", {"b"});
  const auto edited = [&](const std::string& from, const std::string& to) {
    auto text = list;
    for (auto i = text.find(from); i != text.npos; i = text.find(from, i + to.size()))
      text.replace(i, from.size(), to);
    return text;
  };
  const auto verdict = [&](const std::string& second) {
    a.crl = made.write("crl", first + second);
    return refusal_of(a, b);
  };
  for (const auto& second :
       {" " + list, "\t" + edited("\n", "\n\t"), edited("\n", " \r\n"),
        "Issuer: cluster\n" + list + '\0', "# Copy all from -----BEGIN to -----END.\n" + list}) {
    INFO(second);
    CHECK(verdict(second) == "revoked");
  }
  std::string utf16;
  for (const char c : list) utf16 += {c, '\0'};
  for (const auto& second :
       {"crl: " + list, "# no line end" + list, "> " + edited("\n", "\n> "), edited("\n", " "),
        edited("-----", "----"), edited("BEGIN ", "BEGIN\t"), utf16, "\xef\xbb\xbf" + list,
        edited("\n", "\r"), edited("\n", "\\n"), edited("\nM", "\n!"), edited("-----", "#"),
        "-----BEGIN X509 CRL-----\n-----END X509 CRL-----\n" + list}) {
    INFO(second);
    CHECK(says(verdict(second), "is not valid PEM"));
  }
  CHECK(says(verdict(edited("X509 CRL", "CRL")), "unknown type \"CRL\""));
  CHECK(verdict("# " + edited("\n", "\n# ")) == "");
}

TEST_CASE("a revocation list among certificates applies unless the CRL file has one of its CA") {
  company made;
  auto a = made.node("a");
  const auto b = made.node("b");
  const auto list = made.revoke("cluster", {"b"});
  auto in_chain = a;
  in_chain.certificate = made.write("chain", made.read("a.pem") + list);
  CHECK(refusal_of(in_chain, b) == "revoked");
  a.ca = made.write("bundle", made.read("root.pem") + list);
  CHECK(refusal_of(a, b) == "revoked");
  CHECK(refusal_of(a, made.node("c")) == "");
  a.crl = made.write("crl", made.revoke("cluster", {}));
  CHECK(refusal_of(a, b) == "");
  a.crl = a.ca;
  CHECK(refusal_of(a, b) == "revoked");
}

TEST_CASE("the own CA of a cluster under the root of a company lets in only its own nodes") {
  company made;
  made.make_ca("printers", {.ca = "root"});
  auto a = made.make("a", {.ca = "cluster"});
  const auto b = made.node("b");
  const auto printer = made.node("printer", "printers");
  REQUIRE(a.ca == made.path("cluster.pem"));
  CHECK(problem_of(a) == "");
  CHECK(refusal_of(a, b) == "");
  CHECK(says(refusal_of(a, printer), "certificate was rejected"));
  // The list of the root cannot be checked without it, and it is not trusted.
  a.crl = made.write("crl", made.revoke("root", {}) + made.revoke("cluster", {"b"}));
  CHECK(says(problem_of(a), "add the certificate of \"CA root\""));
  made.write("a.pem", made.read("a.pem") + made.read("root.pem"));
  CHECK(refusal_of(a, b) == "revoked");
  CHECK(says(refusal_of(a, printer), "certificate was rejected"));
}

TEST_CASE("a CA is changed while the nodes of the old and of the new one are members") {
  certs made;
  auto a = made.make("a", {.ca = "old"});
  auto b = made.make("b", {.ca = "new"});
  const auto both = made.write("both", made.read("old.pem") + made.read("new.pem"));
  a.ca = b.ca = both;
  CHECK(refusal_of(a, b) == "");
  CHECK(refusal_of(b, a) == "");
  // The old one has ended, and is still in the file. Its nodes are out, the others go on.
  made.make_ca("old", {.ca = "old", .from_days = -400, .to_days = -1});
  const auto late = made.make("late", {.ca = "old"});
  made.write("both", made.read("old.pem") + made.read("new.pem"));
  CHECK(problem_of(b) == "");
  auto shown = late;
  shown.ca = both;
  CHECK(says(problem_of(shown), "expired"));
  const auto warnings = tls_context::load(b).context->warnings(tls_lifetime::now());
  REQUIRE(warnings.size() == 1);
  CHECK(says(warnings[0], "\"CA old\" in \"" + both + "\" has expired on "));
  // No CA is left.
  b.ca = made.path("old.pem");
  CHECK(says(problem_of(b), "has expired on"));
}

TEST_CASE("a certificate file may have the intermediate CA first, or Windows line ends") {
  company made;
  auto a = made.node("a");
  const auto b = made.node("b");
  auto c = made.make("c", {.ca = "cluster"});
  c.ca = a.ca;
  made.write("c.pem", made.read("cluster.pem") + made.read("c.pem"));
  CHECK(refusal_of(a, c) == "");
  std::string text = "\xef\xbb\xbf";
  for (const char x : made.read("a.pem")) text += x == '\n' ? "\r\n" : std::string{x};
  made.write("a.pem", text);
  CHECK(refusal_of(a, b) == "");
  CHECK(refusal_of(b, a) == "");
}

TEST_CASE("a missing intermediate CA is named") {
  company made;
  auto a = made.make("a", {.ca = "cluster"});
  a.ca = made.path("root.pem");
  const auto why = problem_of(a);
  CHECK(says(why, "\"a\" was signed by \"CA cluster\", whose certificate is missing"));
}

TEST_CASE("certificates that end soon, or have ended, are reported") {
  using namespace std::chrono;
  certs made;
  const auto files = made.make("a", {.to_days = 300});
  const auto loaded = tls_context::load(files);
  REQUIRE(loaded.context != nullptr);
  const auto now = tls_lifetime::now();
  CHECK(loaded.context->warnings(now).empty());
  const auto soon = loaded.context->warnings(now + hours{24 * 280});
  REQUIRE(soon.size() == 2); // the CA has ended long ago
  CHECK(says(soon[0], "\"" + files.certificate + "\" expires on "));
  CHECK(says(soon[1], "has expired on"));
  CHECK(says(loaded.context->warnings(now + hours{24 * 301})[0], "has expired on"));
}

// A node does not start with an expired certificate, so the peer's clock is moved instead.
TEST_CASE("a node whose certificate has expired is told to renew it") {
  certs made;
  const auto files = made.make("a", {.to_days = 1});
  const auto loaded = tls_context::load(files);
  const auto context = pki::own(SSL_CTX_new(TLS_client_method()), SSL_CTX_free, "make a context");
  REQUIRE(SSL_CTX_load_verify_locations(context.get(), files.ca.c_str(), nullptr) == 1);
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  const auto later = tls_lifetime::now() + std::chrono::days{2};
  X509_VERIFY_PARAM_set_time(SSL_CTX_get0_param(context.get()), later.time_since_epoch().count());
  int fds[2];
  REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds) == 0);
  {
    const auto other = pki::own(SSL_new(context.get()), SSL_free, "make a session");
    SSL_set_fd(other.get(), fds[1]);
    tls_session own{*loaded.context, fds[0], tls_role::server};
    for (int i = 0; i < 100 && own.handshake() != tls_session::result::failed; ++i)
      SSL_connect(other.get());
    CHECK(says(own.why(), "certificate expired): renew it"));
  }
  ::close(fds[0]);
  ::close(fds[1]);
}
