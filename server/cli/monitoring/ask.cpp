#include "cli/monitoring/ask.hpp"

#include "base/address.hpp"
#include "cli/monitoring/http_server.hpp"
#include "cli/output/printable.hpp"
#include "cli/settings/options.hpp"
#include "json/read.hpp"

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <string_view>
#include <utility>

namespace rollcall::tool {

namespace {

namespace json = boost::json;

constexpr int ok = 0, no_answer = 1;
constexpr const char* usual_address = "127.0.0.1:9100";

constexpr const char* peers_usage =
    "Usage: rollcall peers | stats [--json] [--health HOST:PORT]\n"
    "Queries a node on this host that was started with --health HOST:PORT. Run it as the\n"
    "node's user, or as root.\n"
    "\n"
    "  peers               print one line per peer: name, address, link state, rollcall version\n"
    "                      (\"-\" if unknown), and the reason if the link is down or relayed\n"
    "  stats               print the node's counters\n"
    "\n"
    "  --health HOST:PORT  the node's health address (default: $ROLLCALL_HEALTH, or "
    "127.0.0.1:9100)\n"
    "  --json              print the reply as JSON\n"
    "\n"
    "The exit code is 1 if the node does not respond.\n";

/// A node that listens everywhere is asked by way of loopback.
std::string reachable(const std::string& text) {
  auto where = parse_address(text);
  if (!where || !is_any(where->host)) return text;
  where->host = !where->host.contains(':') ? "127.0.0.1" : "::1";
  return rollcall::to_string(*where);
}

/// Returns true, after it has printed why, if the value of `--health` is not an address.
bool rejects_address(const std::string& command, const std::string& address) {
  const auto where = parse_address(address);
  if (!where)
    fmt::print(stderr, "rollcall {0}: --health: {1} (see rollcall {0} --help)\n", command,
               where.error().message);
  return !where;
}

/// Returns the field in a form that is safe to print.
std::string string_in(const json::object& x, std::string_view name) {
  const auto* value = x.if_contains({name.data(), name.size()});
  if (value == nullptr || !value->is_string()) return {};
  return printable({value->get_string().data(), value->get_string().size()});
}

/// Returns the empty object if the text is none.
json::object object_in(const std::string& text) {
  auto value = read_json(text, 64);
  return value && value->is_object() ? std::move(value->get_object()) : json::object{};
}

/// Asks the node at this health address through its Unix socket. Returns an object; or nothing,
/// after it has printed why.
json::object get(const std::string& address, const std::string& target) {
  const auto fail = [](const std::string& why) {
    fmt::print(stderr, "rollcall: {}\n", why);
    return json::object{};
  };
  const auto health = http_get(address, "/health");
  if (health.status == 0)
    return fail(fmt::format("no node responds at {} ({}): start the node with --health HOST:PORT, "
                            "and pass the same option here",
                            address, health.body));
  const auto node = object_in(health.body);
  const auto socket = string_in(node, "socket");
  if (socket.empty())
    return fail(address
                + ": this is not the --health address of a node, or the node runs an older "
                  "release: ask it with the rollcall of that release, or restart it");
  const auto answer = socket_get(socket, target);
  if (answer.status == 0)
    return fail(fmt::format("cannot use the socket of the node at {} ({}): run this command on the "
                            "node's host or in its container, as its user or as root",
                            address, answer.body));
  auto all = object_in(answer.body);
  return answer.status == 200 ? all : fail(address + ": " + string_in(all, "message"));
}

const json::array& list_in(const json::object& x, std::string_view name) {
  static const json::array none;
  const auto* value = x.if_contains({name.data(), name.size()});
  return value != nullptr && value->is_array() ? value->get_array() : none;
}

void print_peers(const json::object& all) {
  const auto& peers = list_in(all, "peers");
  std::size_t name = 0, address = 0, version = 1;
  for (const auto& x : peers) {
    name = std::max(name, string_in(x.get_object(), "name").size());
    address = std::max(address, string_in(x.get_object(), "address").size());
    version = std::max(version, string_in(x.get_object(), "version").size());
  }
  for (const auto& x : peers) {
    const auto& p = x.get_object();
    auto text = string_in(p, "via").empty() ? std::string{} : "via " + string_in(p, "via");
    if (const auto why = string_in(p, "reason"); !why.empty())
      text += (text.empty() ? "" : ": ") + why;
    if (const auto more = string_in(p, "warning"); !more.empty())
      text += (text.empty() ? "" : "; ") + more;
    const auto release = string_in(p, "version");
    auto line = fmt::format("{:{}}  {:{}}  {:11}  {:{}}  {}", string_in(p, "name"), name,
                            string_in(p, "address"), address, string_in(p, "state"),
                            release.empty() ? "-" : release, version, text);
    line.erase(line.find_last_not_of(' ') + 1);
    fmt::print("{}\n", line);
  }
  if (peers.empty())
    fmt::print("{} has no peers: start it with --seed, or give other nodes its address as a seed\n",
               string_in(all, "name"));
}

void print_counters(const json::object& all, const std::string& before) {
  for (const auto& x : all) {
    const auto name = before + printable({x.key().data(), x.key().size()});
    if (x.value().is_object())
      print_counters(x.value().get_object(), name + ".");
    else
      fmt::print("{} {}\n", name, printable(json::serialize(x.value())));
  }
}

} // namespace

std::string take_health_address(std::vector<std::string>& args) {
  const char* set = std::getenv("ROLLCALL_HEALTH");
  std::string address = set != nullptr && *set != '\0' ? set : usual_address;
  constexpr std::string_view option = "--health=";
  for (auto i = args.begin(); i != args.end();) {
    if (i->rfind(option, 0) == 0) {
      address = i->substr(option.size());
      i = args.erase(i);
    } else if (*i == "--health" && i + 1 != args.end()) {
      address = *(i + 1);
      i = args.erase(i, i + 2);
    } else {
      ++i;
    }
  }
  return reachable(address);
}

int run_ask(const std::string& command, const std::vector<std::string>& given) {
  auto args = given;
  const auto address = take_health_address(args);
  const bool as_json = std::erase(args, "--json") != 0;
  if (args.size() == 1 && (args[0] == "--help" || args[0] == "-h")) {
    std::fputs(peers_usage, stdout);
    return ok;
  }
  if (!args.empty()) {
    fmt::print(stderr, "rollcall {}: unknown argument \"{}\" (see rollcall {} --help)\n", command,
               args.front(), command);
    return exit_bad_arguments;
  }
  if (rejects_address(command, address)) return exit_bad_arguments;
  const auto all = get(address, "/" + command);
  if (all.empty()) return no_answer;
  if (as_json)
    fmt::print("{}\n", printable(json::serialize(all)));
  else if (command == "peers")
    print_peers(all);
  else
    print_counters(all, {});
  return ok;
}

int ask_why(const std::string& address, const std::string& topic, const std::string& key) {
  if (rejects_address("why", address)) return exit_bad_arguments;
  const auto all =
      get(address, "/why?topic=" + percent_encoded(topic) + "&key=" + percent_encoded(key));
  if (all.empty()) return no_answer;
  const auto& story = list_in(all, "story");
  for (const auto& x : story)
    fmt::print("{} {}\n", string_in(x.get_object(), "at").substr(0, 10),
               string_in(x.get_object(), "text"));
  if (story.empty())
    fmt::print("nothing is known of \"{}\" in \"{}\": this node never saw the key, or no longer "
               "has its history\n",
               printable(key), printable(topic));
  return ok;
}

} // namespace rollcall::tool
