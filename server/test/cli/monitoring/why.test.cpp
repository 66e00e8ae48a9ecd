// `rollcall why` with the files that people give it.
#include "test/process/harness.hpp"
#include "test/support/catch.hpp"

#include <cstdlib>
#include <filesystem>
#include <fstream>

using namespace rollcall::test;

namespace {

/// A folder with journals, removed at the end.
class folder {
public:
  folder() {
    std::string name = "/tmp/rollcall-why-XXXXXX";
    REQUIRE(::mkdtemp(name.data()) != nullptr);
    path_ = name;
  }
  ~folder() { std::filesystem::remove_all(path_); }
  folder(const folder&) = delete;
  folder& operator=(const folder&) = delete;

  std::string save(const std::string& name, std::string_view text) const {
    std::ofstream(path_ / name, std::ios::binary) << text;
    return path_ / name;
  }
  std::string path() const { return path_; }

private:
  std::filesystem::path path_;
};

std::string line(int second, std::string_view what) {
  return R"({"at":"2026-11-28T12:03:0)" + std::to_string(second) + R"(.120Z","wall":179586738)"
         + std::to_string(second) + R"(120,"steady":1,"topic":"room:1","key":"ada","what":")"
         + std::string{what}
         + R"(","reason":"untracked","cause":"operation","from":"a","replica":"a",)"
           R"("incarnation":[1,2],"actor":17,"ref_incarnation":[1,2],"ref_clock":1})"
           "\n";
}

auto why(const std::string& journal) { return run({"why", "--journal", journal, "room:1", "ada"}); }

} // namespace

TEST_CASE("why tells the changes in order of time, and what it could not read") {
  const folder here;
  // Two files, joined in the wrong order, as Windows saves them, with a line that was cut.
  auto joined = "\xEF\xBB\xBF" + line(5, "left") + "\n" + line(1, "joined") + "{\"at\":\"2026\n";
  const auto result = why(here.save("journal", joined));
  CHECK(result.code == 0);
  CHECK(result.out.find(" joined") < result.out.find(" left"));
  CHECK(mentions(result.err, "1 lines of the file cannot be read"));
  CHECK(mentions(result.err, "line 4, column "));
}

TEST_CASE("why takes numbers as other tools write them, and no change without its time") {
  const folder here;
  auto saved = line(1, "joined");
  saved.insert(saved.find(",\"steady"), ".0");
  auto quoted = line(5, "left");
  quoted.replace(quoted.find("\"wall\":") + 7, 1, "null,\"x\":1");
  const auto result = why(here.save("journal", saved + quoted));
  CHECK(result.out == "2026-11-28 12:03:01.120 joined on a (a#17)\n");
  CHECK(mentions(result.err, "line 2: the time is missing"));
}

TEST_CASE("why refuses a file that is no journal, and says what form it must have") {
  const folder here;
  const auto refused = [&](const std::string& journal, std::string_view reason) {
    const auto result = why(journal);
    CHECK(result.code == 2);
    CHECK(result.out.empty());
    CHECK(mentions(result.err, reason));
  };
  refused(here.path(), "directory");
  refused(here.path() + "/none", "No such file");
  refused(here.save("j.gz", "\x1f\x8b\x08 packed"), "must be uncompressed");
  refused(here.save("utf16", std::string_view{"\xff\xfe{\0\"\0", 6}), "must be uncompressed");
  refused(here.save("docker.log", "node-1  | " + line(1, "joined")), "must be uncompressed");
  refused(here.save("other.jsonl", "{\"event\":\"ready\"}\n"), "must be uncompressed");
}
