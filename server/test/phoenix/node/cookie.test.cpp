#include "phoenix/options.hpp"
#include "test/support/catch.hpp"

using rollcall::phoenix::cookie_in;

TEST_CASE("phoenix: a cookie file is read as Erlang reads it") {
  std::string why;
  for (const char* file : {"ABC", "ABC\n", "ABC\r\n", "ABC\n\n \r\n"}) {
    INFO(file);
    CHECK(cookie_in(file, why) == "ABC");
  }
  CHECK(cookie_in(" A B \n", why) == " A B "); // blanks before the end of the line belong to it
  CHECK(why == "");
  for (const char* file : {"", "\n", "ABC\nDEF", "A\tB", "\xef\xbb\xbf\x41", "\xc3\xa9"}) {
    INFO(file);
    why.clear();
    CHECK(cookie_in(file, why) == "");
    CHECK(why != "");
  }
}
