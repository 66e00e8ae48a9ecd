// A program learns of its mistakes and of a freeze, and relies on the new defaults.
#include "../../0.1.0/library/check.hpp"

#include <caf/all.hpp>

#include <algorithm>
#include <rollcall/metrics.hpp>
#include <rollcall/rollcall.hpp>
#include <rollcall/service.hpp>
#include <rollcall/testing.hpp>
#include <set>
#include <vector>

using namespace caf; // `expected` is in both namespaces.
using namespace rollcall;
using namespace std::chrono_literals;

namespace {

struct doorman : tracker_handler {
  explicit doorman(std::string* out) : said(out) {}
  void handle_diff(const diff& changes) override {
    for (const auto& topic : changes) {
      for (const auto& one : topic.leaves) *said += one.last ? "L" : "l";
      for (const auto& one : topic.joins) *said += one.first ? "J" : "j";
    }
  }
  std::string* said;
};

struct office {
  office() {
    send_notices_to([this](const notice& x) { notices.insert(x.what); });
  }
  office(const office&) = delete;
  office& operator=(const office&) = delete;
  ~office() { send_notices_to(nullptr); }

  tracker start(const std::string& name, handler_factory handler = {}) {
    auto& sys = net.system(name);
    nodes.push_back(must(start_cluster(sys, must(read_cluster_options(sys.config())))));
    return must(start_tracker(sys, std::move(handler), {.name = "lobby"}, nodes.back()));
  }
  bool has_logged(const std::string& kind) {
    net.advance(10s);
    return notices.contains(kind);
  }

  std::set<std::string> notices;
  testing::cluster net{1, 2, [](actor_system& /*sys*/, const cluster_options& /*options*/) {}};
  std::vector<cluster_node> nodes;
};

void use_the_defaults() {
  std::string said;
  office here;
  const auto a = here.start("a", make_handler<doorman>(&said));
  here.net.delay("a", "b", 100ms);
  for (const auto time : {1h, 2h}) must(a.track_lease("room", "ada", {}, time));
  const auto b = here.start("b");
  const expected<void> ready = wait_until_ready(b);
  CHECK(ready && b.count("room") == 2);
  here.net.advance(3h);
  CHECK(said == "JjlL");
  CHECK(!here.has_logged("misuse"));
}

void make_mistakes() {
  office here;
  const auto a = here.start("a");
  here.start("b");
  CHECK(!here.has_logged("change_rejected") && !here.has_logged("misuse"));
  must(a.async(track_lease_msg{"room", "", {}, 1000}, nullptr));
  CHECK(here.has_logged("change_rejected"));
  const auto follower = here.net.system("a").spawn([a](event_based_actor* self) -> behavior {
    follow(self, a, on_topic("room:*"));
    return {[](const diff_msg& /*changes*/) {}};
  });
  CHECK(here.has_logged("misuse"));
}

void freeze() {
  office here;
  here.start("a");
  CHECK(!here.has_logged("frozen"));
  here.net.pause("a");
  here.net.advance(2s);
  here.net.resume("a");
  CHECK(here.has_logged("frozen"));
  const auto all = metrics_of(here.nodes.at(0));
  const auto found = std::ranges::find(all, "rollcall_frozen_seconds_total", &metric::name);
  CHECK(found != all.end() && found->value > 1);
}

void query_a_crowd() {
  office here;
  const auto a =
      must(start_tracker(here.net.system("a"), {}, {.name = "hall", .limits = {.batch = 8}}));
  std::vector<actor> users;
  for (int wave = 0; wave < 20; ++wave) {
    for (int i = 0; i < 20; ++i) {
      users.push_back(here.net.system("a").spawn([a](event_based_actor* self) -> behavior {
        const own_presence me{self, a};
        follow(self, a, on_topic("room"));
        me.set("room", std::to_string(self->id()));
        send_request(self, a, count_msg{"room"}).then([](const count_reply& /*reply*/) {});
        return {[me](const diff_msg& /*changes*/) {}};
      }));
    }
    here.net.advance(1ms);
  }
  CHECK(here.has_logged("crowd_query") && a.count("room") == users.size());
}

} // namespace

int main() {
  use_the_defaults();
  make_mistakes();
  freeze();
  query_a_crowd();
  return failures;
}
