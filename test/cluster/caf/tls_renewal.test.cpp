// TLS files that change while they are in use. The tests call `reload_if_changed` in place of the
// acceptor's timer, except for the last one.
#include "cluster/caf/tls.hpp"
#include "test/cluster/caf/certs.hpp"
#include "test/cluster/caf/node.hpp"
#include "test/support/catch.hpp"

#include <chrono>
#include <filesystem>
#include <string>
#include <vector>

using namespace rollcall;
using namespace rollcall::cluster;
using namespace rollcall::cluster::test;

namespace {

long days_until(tls_lifetime::time when) {
  return std::chrono::round<std::chrono::days>(when - tls_lifetime::now()).count();
}

long days_left(const tls_source& x) { return days_until(x.current()->certificate_expiry()); }

/// Polls often enough for any change to be noticed. Returns the problems that were reported.
std::vector<std::string> poll_files(tls_source& x, int times = 2) {
  std::vector<std::string> problems;
  for (int i = 0; i < times; ++i)
    if (const auto wrong = x.reload_if_changed()) problems.push_back(wrong.message);
  return problems;
}

/// A mounted secret: each file is a link into `..data`, which links to the present version.
struct mounted_secret : certs {
  tls_options publish(long days) {
    namespace fs = std::filesystem;
    make("a", {.to_days = days});
    const auto version = "..v" + std::to_string(days);
    fs::create_directories(path("mount/" + version));
    for (const std::string file : {"a.pem", "a.key", "ca.pem"}) {
      fs::copy_file(path(file), fs::path{path("mount/" + version)} / file);
      if (!fs::is_symlink(path("mount/" + file)))
        fs::create_symlink("..data/" + file, path("mount/" + file));
    }
    fs::create_symlink(version, path("mount/..data_tmp"));
    fs::rename(path("mount/..data_tmp"), path("mount/..data"));
    return {path("mount/a.pem"), path("mount/a.key"), path("mount/ca.pem")};
  }
};

} // namespace

TEST_CASE("a certificate that is rewritten in place is loaded once it is stable") {
  certs made;
  tls_source source{made.make("a", {.to_days = 10}), "a"};
  CHECK(poll_files(source).empty());
  CHECK(source.renewals() == 0);
  made.make("a", {.to_days = 20});
  CHECK(poll_files(source, 1).empty());
  CHECK(days_left(source) == 10); // the writer may not have finished
  CHECK(poll_files(source, 5).empty());
  CHECK(days_left(source) == 20);
  CHECK(source.renewals() == 1);
}

TEST_CASE("a certificate that is swapped as the kubelet does it is loaded") {
  mounted_secret secret;
  tls_source source{secret.publish(10), "a"};
  REQUIRE_FALSE(source.problem());
  secret.publish(20);
  CHECK(poll_files(source).empty());
  CHECK(days_left(source) == 20);
}

TEST_CASE("a half-written pair changes nothing, is reported once, and is loaded when complete") {
  certs made;
  const auto files = made.make("a", {.to_days = 10});
  const auto old_key = made.read("a.key");
  tls_source source{files, "a"};
  const auto before = source.current();
  made.make("a", {.to_days = 20});
  const auto certificate = made.read("a.pem"), key = made.read("a.key");
  const struct {
    std::string certificate, key, problem;
  } steps[] = {
      {"", old_key, "contains no certificate"},
      {certificate.substr(0, 200), old_key, "a.pem\" is not valid PEM"},
      {certificate, old_key, "does not belong"},
      {certificate, key.substr(0, 100), "a.key\" is not valid PEM"},
  };
  for (const auto& x : steps) {
    made.write("a.pem", x.certificate);
    made.write("a.key", x.key);
    const auto problems = poll_files(source, 20);
    REQUIRE(problems.size() == 1);
    INFO(problems[0]);
    CHECK(problems[0].contains(x.problem));
    CHECK(problems[0].ends_with("The previous TLS files stay in use"));
    CHECK(source.current() == before);
  }
  made.write("a.key", key);
  CHECK(poll_files(source).empty());
  CHECK(days_left(source) == 20);
}

TEST_CASE("a changed CA file is loaded, and its earliest expiry is known") {
  certs made;
  auto files = made.make("a", {.to_days = 10});
  files.ca = made.write("trusted", made.read("ca.pem"));
  tls_source source{files, "a"};
  CHECK(days_until(source.current()->ca_expiry()) > 10);
  made.make_ca("other", {.ca = "other", .to_days = 2});
  made.write("trusted", made.read("ca.pem") + made.read("other.pem"));
  CHECK(poll_files(source).empty());
  CHECK(days_until(source.current()->ca_expiry()) == 2);
  CHECK(days_left(source) == 10);
}

TEST_CASE("an intermediate CA that expires first is the expiry of the certificate") {
  certs made;
  made.make_ca("middle", {.ca = "root", .to_days = 3});
  auto files = made.make("a", {.ca = "middle", .to_days = 10});
  made.write("a.pem", made.read("a.pem") + made.read("middle.pem"));
  files.ca = made.path("root.pem");
  CHECK(days_left(tls_source{files, "a"}) == 3);
}

TEST_CASE("files that were rejected are offered again, since a certificate may become valid") {
  const certs made;
  file_watch watch{{made.write("file", "one")}};
  made.write("file", "two"); // the same size, and perhaps the same time
  int offers = 0, reports = 0;
  for (int i = 0; i < 1000; ++i)
    if (watch.poll()) {
      ++offers;
      reports += watch.reject() ? 1 : 0;
    }
  CHECK(reports == 1);
  CHECK(offers > 30);
  CHECK(offers < 60);
}

TEST_CASE("a running node trusts a new CA without a signal or a call") {
  certs made;
  auto of_a = made.make("a");
  auto of_b = made.make("b", {.ca = "next"});
  const auto both = made.read("ca.pem") + made.read("next.pem");
  of_a.ca = made.write("trusted", made.read("ca.pem"));
  of_b.ca = made.write("both", both);
  node a{"a", {}, [&](endpoint_config& x) { x.identity = of_a; }};
  node b{"b", {a.address()}, [&](endpoint_config& x) { x.identity = of_b; }};
  REQUIRE(a.wait_refusal(errc::bad_tls, "certificate was rejected"));
  made.write("trusted", both);
  CHECK(a.seen().wait([](const record::state& x) { return x.links.contains("b"); }));
}
