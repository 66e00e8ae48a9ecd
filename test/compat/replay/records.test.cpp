// The checks of recorded hashes.
#include "test/compat/replay/records.hpp"

#include "test/support/catch.hpp"

#include <string>

using namespace rollcall::replay;

namespace {

std::string with(std::string text, const std::string& old, const std::string& other) {
  const auto at = text.find(old);
  REQUIRE(at != std::string::npos);
  return text.replace(at, old.size(), other);
}

} // namespace

TEST_CASE("a record of a hash passes if all results agree; otherwise the message names one") {
  const std::string record = "6b6b6b6b6b6b\t108223495\t0\t1\t2\t3\t7\t9\t7\t19\t7\t319\t23559";
  CHECK(check_phash2_record(record).empty());
  CHECK(check_phash2_record(record + "\r").empty());
  CHECK(check_phash2_record("\t13708901\t0\t1\t1\t1\t5\t9\t5\t29\t101\t629\t11877").empty());
  CHECK(check_phash2_record(with(record, "108223495", "108223494")) == "phash2/1 differs");
  CHECK(check_phash2_record(with(record, "319", "320")) == "phash2/2 differs for range 1000");
  CHECK_FALSE(check_phash2_record("6b6").empty());
  CHECK_FALSE(check_phash2_record("6b6b6b6b6b6b\t108223495").empty());
}
