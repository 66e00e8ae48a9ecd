// Fuzzes the input of `rollcall node`: bytes, lines, commands and their members.
//
// The lines do not depend on how the stream is divided into reads. Every answer is one line of
// JSON. An accepted meta is the same after a round trip.
#include "base/text.hpp"
#include "json/read.hpp"
#include "json/to_meta.hpp"
#include "json/writer.hpp"
#include "test/support/fuzz/target.hpp"
#include "cli/commands/arguments.hpp"

namespace rollcall::fuzz::of_json_lines {

namespace {

using namespace tool;
namespace json = boost::json;

json::value as_json(const std::string& text) {
  must(text.find('\n') == std::string::npos, "an answer is one line");
  auto read = read_json(text, 2 * max_json_depth);
  must(read.has_value(), "an answer is JSON");
  return std::move(*read);
}

void members(const command& cmd) {
  arguments in(cmd);
  for (auto name : {"as", "topic", "key", "peer", "direction", "prefix"}) {
    arguments each(cmd);
    const auto text = each.maybe_text(name);
    must(text.has_value() == (each.has(name)), "a member that exists has a text");
    must(each.ok() || !each.problem().message.empty(), "an error has a message");
    in.text(name);
  }
  arguments process(cmd);
  process.maybe_integer("process");
  arguments keys(cmd);
  const auto [first, count] = keys.range("keys");
  must(first >= 0 && count >= 0 && first + count >= first, "a range does not overflow");
  arguments meta_of(cmd);
  const auto m = meta_of.meta("meta");
  if (meta_of.ok() && m.valid()) {
    const auto text = m.view().to_json();
    const auto back = to_meta_value(as_json(text));
    must(back.has_value(), "a meta as JSON is a meta");
    // The first conversion replaces bytes that are no UTF-8. Further ones change nothing.
    const meta once{*back};
    must(once.view().to_json() == text, "a meta is the same after a round trip");
    must(meta::from_bytes(m.bytes()) == m, "a meta's bytes are canonical");
  } else if (meta_of.ok()) {
    must(m.why() != errc::none, "a bad meta says why");
  }
  json_writer out;
  out.open('{').member("key", std::string{cmd.op}).member("meta", "x").close('}');
  as_json(out.take());
}

void line(std::string_view text, bool too_long) {
  if (too_long) return;
  auto parsed = parse_command(text);
  if (auto* bad = std::get_if<bad_line>(&parsed)) {
    const auto answer = as_json(error_answer(bad->id, bad->why));
    must(answer.as_object().contains("error") && answer.as_object().contains("message"),
         "an error has a code and a message");
    must(answer.as_object().contains("id") == !bad->id.empty(),
         "an error has the id of its command");
    return;
  }
  auto& cmd = std::get<command>(parsed);
  if (!cmd.id.empty()) as_json(error_answer(cmd.id, {"unknown_op", cmd.op}));
  members(cmd);
}

using lines = std::vector<std::pair<std::string, bool>>;

lines cut(std::string_view bytes, std::size_t limit, std::size_t chunk) {
  line_splitter in(limit);
  lines all;
  const auto add = [&](std::string_view text, bool too_long) { all.emplace_back(text, too_long); };
  for (; !bytes.empty(); bytes.remove_prefix(std::min(chunk, bytes.size())))
    in.feed(bytes.substr(0, chunk), add);
  in.finish(add);
  return all;
}

} // namespace

static void run(std::string_view input) {
  source in{input};
  const auto how = in.byte();
  const auto stream = in.rest();
  const auto limit = (how & 1) != 0 ? 16 : max_line_bytes;
  const auto all = cut(stream, limit, stream.size() + 1);
  must(all == cut(stream, limit, 1 + how / 2), "the same lines for any division into reads");
  for (auto& [text, too_long] : all) line(text, too_long);
}

static std::vector<std::string> seeds() {
  const std::string zero(1, '\0');
  return {
      zero
          + R"({"id":7,"op":"track","as":"x","topic":"lobby","key":"ada","meta":{"status":"online","n":[1,1.0,null,true,{"a":-3}]}})",
      zero
          + R"({"op":"track_many","as":"x","topic":"t","keys":[0,1000],"meta":{}})"
            "\n"
            R"({"op":"untrack","as":"x"})"
            "\n",
      zero + R"({"id":"a","op":"block","peer":"b","direction":"in"})",
      zero
          + R"({"op":"track","process":123,"topic":"t","key":"\u00e9\ud83d\ude00","meta":{"x":1e308}})",
      zero + R"({"id":{"a":[1]},"op":7})",
      "\x09"
      "{\"op\":\"topics\"}\n{\"op\":\"quit\"}\nno json\n{}",
  };
}

static const target me{"json_lines", run, seeds};

} // namespace rollcall::fuzz::of_json_lines
