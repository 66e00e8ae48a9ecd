#include "gateway/channels/frame.hpp"

#include "gateway/channels/plain_frame.hpp"
#include "test/support/catch.hpp"

using namespace rollcall::gateway;

TEST_CASE("frame: a reply repeats the references and the topic of a request exactly", "[gateway]") {
  const auto x = decode_frame(R"(["4","7","room:\u00e9","phx_join",{"key":"a"}])");
  const auto* f = std::get_if<frame>(&x);
  REQUIRE(f != nullptr);
  CHECK(f->join_ref == "\"4\"");
  CHECK(f->ref == "\"7\"");
  CHECK(f->topic == "room:\u00e9");
  CHECK(f->event == "phx_join");
  CHECK(encode_reply(f->join_ref, f->ref, f->topic, true, "{}")
        == "[\"4\",\"7\",\"room:\u00e9\",\"phx_reply\",{\"status\":\"ok\",\"response\":{}}]");
}

TEST_CASE("frame: references may be null or numbers, and more elements are ignored", "[gateway]") {
  const auto x = decode_frame(R"([null,12,"t","e",null,"more"])");
  const auto* f = std::get_if<frame>(&x);
  REQUIRE(f != nullptr);
  CHECK(f->join_ref == "null");
  CHECK(f->ref == "12");
}

TEST_CASE("frame: the payload keeps every digit, and half of an emoji closes nothing",
          "[gateway]") {
  const auto payload = [](std::string_view json) {
    const auto x = decode_frame("[\"1\", \"]\\\"\",\"a,b\",\"e\"," + std::string{json} + ",[6],7]");
    REQUIRE(std::holds_alternative<frame>(x));
    return std::get<frame>(x).payload_text;
  };
  for (auto text : {R"({"x":12.917521550408111,"id":123456789012345678901234567890})", "[[],{}]",
                    R"("]")", "null", "1.0"})
    CHECK(payload(text) == text);
  CHECK(payload(R"({"s":"cut \ud83d"})") == R"({"s":"cut \ufffd"})");
}

TEST_CASE("frame: an invalid frame is refused with a reason", "[gateway]") {
  const std::string deep =
      "[null,null,\"t\",\"e\"," + std::string(200, '[') + std::string(200, ']') + "]";
  const std::string long_ref = "[null,\"" + std::string(63, 'r') + "\",\"t\",\"e\",{}]";
  for (const std::string& text :
       {std::string{}, std::string{"["}, std::string{"{}"}, std::string{"[1,2,3,4]"},
        std::string{R"([{},null,"t","e",{}])"}, std::string{R"([null,null,1,"e",{}])"},
        std::string{R"([null,null,"t",null,{}])"}, std::string{R"([null,null,"t","e",{}]x)"},
        std::string{"[null,1.5,\"t\",\"e\",{}]"}, deep, long_ref}) {
    INFO(text.substr(0, 60));
    const auto x = decode_frame(text);
    REQUIRE(std::holds_alternative<bad_frame>(x));
    CHECK_FALSE(std::get<bad_frame>(x).why.empty());
  }
}

TEST_CASE("frame: the shortcut for usual frames gives what the parser gives", "[gateway]") {
  const auto describe = [](const std::variant<frame, bad_frame>& x) {
    if (const auto* bad = std::get_if<bad_frame>(&x)) return "bad: " + bad->why + bad->ref;
    const auto& f = std::get<frame>(x);
    static_cast<void>(f.parse_payload());
    return f.join_ref + '|' + f.ref + '|' + f.topic + '|' + f.event + '|' + f.payload_text + '|'
           + std::to_string(f.bytes);
  };
  const auto check = [&](const std::string& text) {
    INFO(text);
    REQUIRE(describe(decode_frame(text)) == describe(parse_frame(text, serializer::v2)));
  };
  const std::string usual = R"([null,"17","room:1","cursor",{"x":[1.5,"\ud83d\ude00"]}])";
  REQUIRE(split_plain_frame(usual));
  for (std::size_t at = 0; at < usual.size(); ++at) {
    check(usual.substr(0, at) + usual.substr(at + 1));
    for (int byte = 0; byte < 256; ++byte) {
      check(std::string{usual}.insert(at, 1, static_cast<char>(byte)));
      check(std::string{usual}.replace(at, 1, 1, static_cast<char>(byte)));
    }
  }
  for (std::size_t n = 60; n < 132; ++n) {
    const std::string name(n, 'n');
    check("[\"" + name + R"(",null,"t","e",{}])");
    check("[null,\"" + name + R"(","t","e",{}])");
    check(R"([null,null,"t",")" + name + "\",{}]");
    check(R"([null,null,"t","e",)" + std::string(n, '[') + std::string(n, ']') + "]");
  }
}

TEST_CASE("frame: a payload that cannot be written as JSON again is refused", "[gateway]") {
  const auto x = decode_frame(
      R"({"topic":"t","event":"e","p\u0061yload":{"n":123456789012345678901234567890}})",
      serializer::v1);
  REQUIRE(std::holds_alternative<bad_frame>(x));
  CHECK(std::get<bad_frame>(x).why.find("too large") != std::string::npos);
}

TEST_CASE("frame: version 1 has objects", "[gateway]") {
  const auto read = [](std::string_view text) { return decode_frame(text, serializer::v1); };
  const auto x =
      read(R"({ "topic":"t", "payload" : {"x":1.50,"payload":2} , "ref":7,"event":"phx_join" })");
  const auto* f = std::get_if<frame>(&x);
  REQUIRE(f != nullptr);
  CHECK(f->topic == "t");
  CHECK(f->event == "phx_join");
  CHECK(f->ref == "7");
  CHECK(f->join_ref == "7"); // its replies and its end have this one
  CHECK(f->payload_text == R"({"x":1.50,"payload":2})");
  const auto escaped = read(R"({"topic":"t","\u0070ayload":[1],"ref":"1","event":"e"})");
  CHECK(std::get<frame>(escaped).payload_text == "[1]");
  CHECK(std::get<frame>(escaped).join_ref == "null");
  for (const auto* bad : {"[]", R"({"topic":"t"})", R"(["1","1","t","e",{}])", "7"})
    CHECK(std::holds_alternative<bad_frame>(read(bad)));
  CHECK(to_version_1(R"(["4","7","a\",b","e",{"a":[1,2]}])")
        == R"({"topic":"a\",b","event":"e","ref":"7","payload":{"a":[1,2]}})");
  CHECK(serializer_of("") == serializer::v1);
  CHECK(serializer_of("1.0.0") == serializer::v1);
  CHECK(serializer_of("2.0.0") == serializer::v2);
  for (const auto* other : {"2", "2.0.", "3.0.0", "1.1.0", "x"}) CHECK_FALSE(serializer_of(other));
}

TEST_CASE("frame: a binary broadcast of realtime-js becomes an event", "[gateway]") {
  const auto encode = [](std::string_view payload, char encoding) {
    std::string out{"\3\1\2\1\3\2", 6};
    return out + encoding + "1" + "42" + "t" + "say" + "{}" + std::string{payload};
  };
  const auto x = decode_binary(encode(R"({"n":1.50})", 1));
  const auto* f = std::get_if<frame>(&x);
  REQUIRE(f != nullptr);
  CHECK(f->join_ref == "\"1\"");
  CHECK(f->ref == "\"42\"");
  CHECK(f->event == "broadcast");
  CHECK(f->payload_text == R"({"type":"broadcast","event":"say","payload":{"n":1.50}})");
  for (const auto& bad : {encode("bytes", 0), encode("{", 1), encode("", 1)}) {
    const auto why = decode_binary(bad);
    REQUIRE(std::holds_alternative<bad_frame>(why));
    CHECK(std::get<bad_frame>(why).ref == "\"42\"");
  }
}

TEST_CASE("frame: the error for a binary frame does not repeat a reference that is too long") {
  const auto decode = [](const std::string& join_ref, const std::string& ref) {
    const std::string head{3, char(join_ref.size()), char(ref.size()), 1, 3, 0, 1};
    return decode_binary(head + join_ref + ref + "t" + "say" + "{}");
  };
  const std::string longest(62, 'x');
  CHECK(std::holds_alternative<frame>(decode(longest, longest)));
  // Control characters take six bytes each in JSON.
  for (const auto& too_long : {longest + "x", std::string(11, '\1')}) {
    const auto first = std::get<bad_frame>(decode(too_long, "42"));
    CHECK(first.join_ref == "null");
    CHECK(first.ref == "\"42\"");
    CHECK(first.why.find("at most 62 bytes") != std::string::npos);
    const auto second = std::get<bad_frame>(decode("1", too_long));
    CHECK(second.join_ref == "\"1\"");
    CHECK(second.ref == "null");
  }
}
