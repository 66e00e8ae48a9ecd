// The jobs of a `sticky` ID that wait for its former worker.
#include "test/actors/virtual_nodes.hpp"
#include "test/system/virtual/notice_log.hpp"

#include <deque>

namespace virtual_waiting_jobs {
namespace {

using namespace fixture;
using namespace rollcall;

using job_actor = compat::typed_actor<caf::result<std::uint64_t>(std::string)>;
using self_ptr = caf::event_based_actor*;

/// The caller is on "a". A worker on "b" has left with an open job of each of the first IDs, and a
/// worker on "c" has taken over.
struct handover {
  static constexpr caf::actor_id former_number = caf::actor_id{1} << 40; ///< In CAF's registry.

  void begin(int ids) {
    net.advance(6s);
    const auto former = net.system("b").spawn([this](self_ptr self) -> caf::behavior {
      const own_presence me{self, on("b")};
      me.set("pool", "former");
      return {[this, self](const std::string& /*job*/) -> caf::result<std::uint64_t> {
                open.push_back(self->make_response_promise());
                return caf::delegated<std::uint64_t>{};
              },
              [me](caf::close_atom) { me.untrack(); },
              [this](caf::ok_atom) {
                for (auto& one : std::exchange(open, {})) one.deliver(std::uint64_t{0});
              }};
    });
    net.system("b").registry().put(former_number, former);
    net.advance(1s);
    for (int id = 0; id < ids; ++id) submit(id, 1);
    net.advance(1s);
    const auto next = net.system("c").spawn([this](self_ptr self) -> caf::behavior {
      own_presence{self, on("c")}.set("pool", "next");
      return {[](const std::string& job) { return std::uint64_t{job.size()}; }};
    });
    net.system("c").registry().put(next.id(), next);
  }

  tracker on(const std::string& node) { return find_tracker(net.system(node), "office").value(); }
  caf::actor former() { return net.system("b").registry().get<caf::actor>(former_number); }
  template <class Atom>
  void tell_former(Atom what) {
    compat::anon_send(former(), what);
    net.advance(1s);
  }
  void submit(int id, std::size_t bytes) {
    net.system("a").spawn([&](self_ptr self) {
      send_request(self, pool.sticky(on("a"), std::to_string(id)), std::string(bytes, 'x'),
                   caf::infinite)
          .then([this](std::uint64_t /*size*/) { ++results[errc::none]; },
                [this](const caf::error& why) { ++results[code_of(why)]; });
    });
    net.advance(1ms);
  }

  const service<job_actor> pool{"pool"};
  notice_log notices;
  std::map<errc, int> results;
  testing::cluster net{1, 3, [](caf::actor_system& system, const cluster_options& options) {
                         system.spawn<tracker_impl>(tracker_options{.name = "office"},
                                                    system.spawn<node_impl>(options));
                       }};
  std::deque<caf::response_promise> open; ///< They outlive the former worker, but not its node.
};

TEST_CASE_METHOD(handover, "sticky: jobs that have waited do not overflow their link", "[large]") {
  const int ids = GENERATE(1, 100);
  begin(ids);
  tell_former(caf::close_atom_v);
  net.delay("a", "c", 20ms);
  for (int i = 0; i < 400; ++i) submit(i % ids, 128 << 10); // A link holds 256 of them.
  CHECK(results.empty());
  tell_former(caf::ok_atom_v);
  net.advance(2s);
  CHECK(results == std::map<errc, int>{{errc::none, ids + 400}});
}

TEST_CASE_METHOD(handover, "sticky: jobs that wait leave room for the other IDs", "[large]") {
  const int ids = GENERATE(1, 100);
  begin(ids);
  tell_former(caf::close_atom_v);
  for (int i = 0; i < 300; ++i) submit(i % ids, 512 << 10);
  CHECK(results[errc::not_delivered] != 0);
  for (int i = 0; i < 10; ++i) submit(ids + i, 512 << 10);
  net.advance(1s);
  CHECK(results[errc::none] == 10);
  tell_former(caf::ok_atom_v);
}

TEST_CASE_METHOD(handover, "sticky: an ID does not wait for a worker that has crashed") {
  begin(1);
  if (GENERATE(false, true)) tell_former(caf::close_atom_v);
  if (GENERATE(false, true))
    caf::anon_send_exit(former(), caf::exit_reason::kill);
  else // An actor exits like this if it has no error handler for its own request.
    compat::anon_send(former(), caf::make_error(caf::sec::request_timeout));
  net.advance(1s);
  submit(0, 1);
  SECTION("its job fails") {
    net.advance(3s);
    CHECK(results == std::map<errc, int>{{errc::none, 1}, {errc::outcome_unknown, 1}});
  }
  SECTION("an actor that has taken over its job can still reply") {
    open.front().deliver(std::uint64_t{0});
    net.advance(1s);
    CHECK(results == std::map<errc, int>{{errc::none, 2}});
  }
}

TEST_CASE_METHOD(handover, "sticky: a long wait for the former worker is logged") {
  begin(1);
  tell_former(caf::close_atom_v);
  submit(0, 1);
  net.advance(5s);
  CHECK(notices.count("wait for the former worker") == 0);
  net.advance(1min);
  CHECK(notices.count("wait for the former worker") == 1);
  tell_former(caf::ok_atom_v);
  CHECK(results == std::map<errc, int>{{errc::none, 2}});
}

TEST_CASE_METHOD(handover, "a job that a worker has passed on outlasts its orderly exit") {
  begin(1);
  caf::anon_send_exit(former(), caf::exit_reason::user_shutdown);
  net.advance(1min);
  open.front().deliver(std::uint64_t{0});
  net.advance(1s);
  CHECK(results == std::map<errc, int>{{errc::none, 1}});
}

} // namespace
} // namespace virtual_waiting_jobs
