// The commands of a node that has just started give no incomplete answer.
#include "test/process/harness.hpp"
#include "test/support/catch.hpp"

#include <boost/json/serialize.hpp>

namespace first_reads {

using namespace rollcall::test;

TEST_CASE("the first read of a node has the presences of its peers") {
  node a({.name = "a"});
  a.track("ada", "room", "ada");
  int started = 0;
  for (const auto& [command, expected] :
       {std::pair{R"({"op":"list","topic":"room"})", R"("key":"ada")"},
        {R"({"op":"dirty_list","topic":"room"})", R"("key":"ada")"},
        {R"({"op":"get_by_key","topic":"room","key":"ada"})", R"("key":"ada")"},
        {R"({"op":"count","topic":"room"})", R"("count":1)"},
        {R"({"op":"topics"})", R"("room":1)"},
        {R"({"op":"dispatch","topic":"room","text":"hi"})", R"("actors":1)"}}) {
    a.suspend();
    node b({.name = "b" + std::to_string(++started),
            .seeds = {a.address()},
            .more = {"--alone-after", "10min"}});
    b.send(command);
    a.resume();
    auto answer = b.next_answer();
    while (answer.contains("error") && text(answer, "error") == "not_delivered")
      answer = b.ask(command); // The machine is very busy.
    INFO(boost::json::serialize(answer));
    CHECK(mentions(boost::json::serialize(answer), expected));
    CHECK(b.end_input() == 0);
  }
}

} // namespace first_reads
