#include "phoenix/options.hpp"

#include "base/user_file.hpp"
#include "phoenix/dialer.hpp"
#include "phoenix/limits.hpp"

#include <algorithm>

namespace rollcall::phoenix {

namespace {

std::string node_problem(const char* option, const std::string& name, bool insecure) {
  const auto [alive, host] = split_node_name(name);
  const auto shown = std::string("--") + option + " \"" + name + "\": ";
  if (alive.empty() || host.empty() || name.size() > 255)
    return shown + "must be NAME@HOST, for example app@127.0.0.1";
  if (!insecure && !is_loopback_host(host))
    return shown
           + "Erlang's protocol is not encrypted: use a loopback address with a tunnel behind it, "
             "or set --insecure";
  return {};
}

/// Accepts names as Elixir prints them: MyApp.PubSub, :my_pubsub.
bool is_name(std::string_view x) {
  if (x.starts_with(':')) x.remove_prefix(1);
  return !x.empty() && x.size() < 200 && std::all_of(x.begin(), x.end(), [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.'
           || c == '_';
  });
}

std::string pattern_problem(const char* option, const std::vector<std::string>& patterns) {
  for (const auto& x : patterns)
    if (x.empty() || x.size() > limit::name_bytes || x.find('*') < x.size() - 1)
      return std::string("--") + option + " \"" + x.substr(0, 255)
             + "\": must be a topic, or a prefix followed by *, for example room:*";
  return {};
}

} // namespace

std::string validate(const phoenix_options& o) {
  if (o.erlang_name.empty()) return "set --erlang-name, for example bridge@127.0.0.1";
  if (o.cookie_file.empty()) return "set --erlang-cookie-file to a file that contains the cookie";
  if (o.erlang_nodes.empty()) return "set --erlang-node to a node of the cluster";
  if (auto why = node_problem("erlang-name", o.erlang_name, o.insecure); !why.empty()) return why;
  for (const auto& node : o.erlang_nodes)
    if (auto why = node_problem("erlang-node", node, o.insecure); !why.empty()) return why;
  if (!is_name(o.pubsub))
    return "set --pubsub to the name of the Phoenix.PubSub, for example MyApp.PubSub or :my_pubsub";
  if (!is_name(o.tracker))
    return "set --phoenix-tracker to the name of the Phoenix.Tracker, for example MyApp.Tracker or "
           ":my_tracker";
  if (auto why = pattern_problem("to-phoenix", o.to_phoenix); !why.empty()) return why;
  if (auto why = pattern_problem("from-phoenix", o.from_phoenix); !why.empty()) return why;
  for (const auto& key : o.atom_keys)
    if (key.size() > 255 || key.starts_with("phx_ref"))
      return "--atom-keys \"" + key.substr(0, 255)
             + "\": a field name must be at most 255 bytes long; phx_ref and phx_ref_prev are "
               "reserved";
  if (o.pool_size < 1 || o.pool_size > 1024) return "--phoenix-pool-size: must be 1 to 1024";
  if (o.broadcast_period.count() < 10) return "--phoenix-broadcast-period: must be at least 10ms";
  if (o.down_period < 2 * o.broadcast_period)
    return "down_period must be at least twice as large as the broadcast_period "
           "(--phoenix-down-period, --phoenix-broadcast-period)";
  return {};
}

std::string cookie_in(std::string_view file, std::string& why) {
  const auto is_of_cookie = [](char c) { return c >= ' ' && c <= '~'; };
  const auto end = std::find_if_not(file.begin(), file.end(), is_of_cookie);
  std::string cookie(file.begin(), end);
  const auto rest = file.substr(cookie.size());
  if (rest.find_first_not_of("\r\n ") != std::string_view::npos)
    why = "a cookie must consist of printable ASCII characters, as in Erlang: save the file with "
          "nothing else, and without a byte order mark";
  else if (cookie.empty() || cookie.size() > 255)
    why = "a cookie must have 1 to 255 characters";
  else
    return cookie;
  return {};
}

std::string read_cookie(const std::string& file, std::string& why) {
  const auto read = read_user_file(file, 64 * 1024);
  auto wrong = read.error_or("");
  auto cookie = wrong.empty() ? cookie_in(*read, wrong) : std::string{};
  if (!wrong.empty()) why = "--erlang-cookie-file \"" + file + "\": " + wrong;
  return cookie;
}

} // namespace rollcall::phoenix
