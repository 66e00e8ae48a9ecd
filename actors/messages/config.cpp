#include "rollcall/config.hpp"

#include "actors/callbacks/notices.hpp"
#include "actors/messages/unread_options.hpp"
#include "base/option_table.hpp"
#include "base/text.hpp"
#include "base/user_file.hpp"
#include "cluster/caf/middleman.hpp"
#include "cluster/caf/tls.hpp"
#include "cluster/runtime/caf_system.hpp"
#include "cluster/runtime/caf_workers.hpp"
#include "cluster/runtime/simulator.hpp"

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <map>
#include <memory>
#include <sstream>
#include <system_error>
#include <type_traits>
#include <utility>

namespace rollcall {

namespace {

constexpr const char* passphrase_key = "rollcall.tls-passphrase";

std::atomic<bool> has_read_cluster_options{false};
std::atomic<bool> has_read_tracker_options{false};

void set_unless_set(caf::actor_system_config& cfg, const std::string& key, caf::timespan value) {
  const auto now = compat::config_value<caf::timespan>(cfg, key);
  if (!now || now->count() == 0) compat::set_config(cfg, key, value);
}

} // namespace

caf::error load(caf::actor_system_config& cfg, const tls_options& tls) {
  using namespace std::chrono_literals;
  if (!compat::is_prepared<errc>(cfg)) { // a module must not be loaded twice
    detail::add_types(cfg);
    cluster::load_middleman(cfg);
    // The defaults of CAF 1.x; on CAF 0.17 both are off. Our links have signs of life of
    // their own (cluster/mesh): these are for an application's connections beside them.
    // Not shorter: CAF sends a packet over each connection, whatever else is sent.
    set_unless_set(cfg, compat::config_key("middleman.heartbeat-interval"), 10s);
    set_unless_set(cfg, compat::config_key("middleman.connection-timeout"), 30s);
  }
  if (!tls.any()) return {};
  // Checked now, so that errors are reported where the files are given.
  if (auto wrong = cluster::tls_context::load(tls).problem)
    return make_error(wrong.code, wrong.message);
  caf::put(cfg.content, "rollcall.tls-cert", tls.certificate);
  caf::put(cfg.content, "rollcall.tls-key", tls.key);
  caf::put(cfg.content, "rollcall.tls-ca", tls.ca);
  if (!tls.crl.empty()) caf::put(cfg.content, "rollcall.tls-crl", tls.crl);
  if (tls.any_name) caf::put(cfg.content, "rollcall.tls-any-name", true);
  if (!tls.passphrase.empty()) caf::put(cfg.content, std::string{passphrase_key}, tls.passphrase);
  return {};
}

namespace {

template <class T>
void declare(caf::config_option_set& all, std::span<const option_row<T>> rows) {
  for (const auto& row : rows) {
    T fresh;
    const auto value = row.at(fresh);
    const auto as = [&]<class Kind>(std::type_identity<Kind>) {
      compat::declare_option<Kind>(all, "rollcall", row.key, row.help);
    };
    if (std::holds_alternative<std::string*>(value))
      as(std::type_identity<std::string>{});
    else if (std::holds_alternative<std::vector<std::string>*>(value))
      as(std::type_identity<std::vector<std::string>>{});
    else if (std::holds_alternative<std::size_t*>(value))
      as(std::type_identity<std::size_t>{});
    else if (std::holds_alternative<double*>(value))
      as(std::type_identity<double>{});
    else if (std::holds_alternative<bool*>(value))
      as(std::type_identity<bool>{});
    else
      as(std::type_identity<caf::timespan>{});
  }
}

} // namespace

config::config() {
  declare(custom_options_, tracker_option_table());
  declare(custom_options_, node_option_table());
  compat::prefer_quick_workers(*this);
  (void)rollcall::load(*this);
}

namespace {

/// Adds the defaults of options that are not set. One without a default is left out.
template <class T>
void put_defaults(caf::settings& to, std::span<const option_row<T>> rows, T defaults) {
  for (const auto& row : rows) {
    const auto put = [&](auto value) {
      to.emplace(std::string{row.key}, caf::config_value{std::move(value)});
    };
    struct {
      const decltype(put)& to;
      void operator()(const std::string* x) const {
        if (!x->empty()) to(*x);
      }
      void operator()(const std::vector<std::string>*) const {}
      void operator()(const std::size_t* x) const { to(static_cast<std::int64_t>(*x)); }
      void operator()(const double* x) const { to(*x); }
      void operator()(const bool* x) const { to(*x); }
      void operator()(const millis* x) const { to(caf::timespan{*x}); }
      void operator()(const std::optional<millis>* x) const {
        if (*x) to(caf::timespan{**x});
      }
    } const add{put};
    std::visit(add, row.at(defaults));
  }
}

} // namespace

#if ROLLCALL_CAF_0
namespace {

/// Removes arguments such as `--rollcall.passages=false`, because a switch of CAF 0.17 takes no
/// value. Returns them by key.
std::map<std::string, bool> take_switches(std::vector<std::string>& args,
                                          const caf::config_option_set& declared) {
  std::map<std::string, bool> result;
  for (auto i = args.begin(); i != args.end() && *i != "--";) {
    const auto key = i->starts_with("--rollcall.") ? i->substr(2, i->find('=') - 2) : "";
    const auto* option = key.empty() ? nullptr : declared.qualified_name_lookup(key);
    const bool is_on = *i == "--" + key || *i == "--" + key + "=true";
    if (option != nullptr && option->is_flag() && (is_on || *i == "--" + key + "=false")) {
      result[key] = is_on;
      if (is_on) *i = "--" + key;
      i = is_on ? i + 1 : args.erase(i);
    } else {
      ++i;
    }
  }
  return result;
}

} // namespace

caf::error config::parse(string_list args, const char* file) {
  const auto switches = take_switches(args, custom_options_);
  const auto parse_with = [&](auto& source) {
    for (const auto& [key, value] : switches) caf::put(content, key, value); // for --dump-config
    auto result = caf::actor_system_config::parse(args, source);
    for (const auto& [key, value] : switches) caf::put(content, key, value); // over the file's
    return result;
  };
  auto why = parse_with(file);
  const auto is_in_file = [&] { return text_of(why).starts_with("line "); };
  const auto& path = config_file_path;
  std::error_code none;
  if (why ? !is_in_file() : !std::filesystem::is_regular_file(path, none)) return why;
  const auto found = read_user_file(path, std::size_t{16} << 20);
  if (why && !found) return make_error(errc::bad_option, path + ": " + found.error());
  std::string text{found ? without_mark(*found) : ""};
  // To CAF it is one line: a comment, and no error, if it begins with one.
  if (text.find('\n') == text.npos && text.find('\r') != text.npos)
    return make_error(errc::bad_option,
                      path + ": its lines end with a bare carriage return: save it with Unix "
                             "line endings");
  if (!why) return why;
  for (auto i = text.find("\r\n"); i != text.npos; i = text.find("\r\n", i)) text.erase(i, 1);
  if (text.size() != found->size()) {
    std::istringstream in{text};
    why = parse_with(in);
  }
  return is_in_file() ? make_error(errc::bad_option, path + ", " + text_of(why)) : why;
}

caf::error config::parse(int argc, char** argv, const char* file) {
  return parse(argc > 1 ? string_list(argv + 1, argv + argc) : string_list{}, file);
}
#endif

caf::settings config::dump_content() const {
  auto result = caf::actor_system_config::dump_content();
  auto& ours = result["rollcall"].as_dictionary();
  if (const auto secret = ours.find("tls-passphrase"); secret != ours.end())
    ours.container().erase(secret);
  put_defaults(ours, tracker_option_table(), tracker_options{});
  node_settings node;
  node.reachable = "handed-out";
  put_defaults(ours, node_option_table(), std::move(node));
#if !ROLLCALL_CAF_0
  cluster::put_worker_settings(*this, result);
  // CAF would write 1500 ms as 1.5s, which it cannot read. It does read a duration from a string.
  for (auto& [key, value] : ours)
    if (const auto* time = caf::get_if<caf::timespan>(&value);
        time != nullptr && to_string(value).find('.') != std::string::npos)
      value = std::to_string(std::chrono::duration_cast<millis>(*time).count()) + "ms";
#endif
  return result;
}

// -- options out of a config ----------------------------------------------------------

problem actors::check_section_place(const caf::actor_system_config& cfg) {
  if (!compat::config_has(cfg, "caf.rollcall")) return {};
  return {errc::bad_option, "the section rollcall is inside the section caf, where it has no effect: "
                            "move it to the top level, as in caf { ... } rollcall { ... }"};
}

namespace {

/// Reads options from a config, and remembers the first value of a wrong type. CAF 0.17 does
/// not check types in a file, and later series check only declared options: without this,
/// `broadcast-period = 1500` would be ignored.
class option_reader {
public:
  explicit option_reader(const caf::actor_system_config& cfg) : cfg_(cfg) { check_names(); }

  template <class T>
  void read(std::span<const option_row<T>> rows, T& to) {
    for (const auto& row : rows)
      std::visit([&](auto* value) { read(row.key, *value); }, row.at(to));
  }
  void read(const char* key, std::string& to) { take(key, to, "a string: \"...\""); }
  void read(const char* key, std::size_t& to) { take(key, to, "a number, 0 or more"); }
  void read(const char* key, double& to) { take(key, to, "a number"); }
  void read(const char* key, bool& to) { take(key, to, "true or false"); }
  void read(const char* key, std::vector<std::string>& to) {
    take(key, to, "a list of strings: [\"...\"]");
  }
  void read(const char* key, millis& to) {
    if (const auto x = period(key)) to = *x;
  }
  void read(const char* key, std::optional<millis>& to) {
    if (const auto x = period(key)) to = x;
  }

  const problem& wrong() const noexcept { return wrong_; }

private:
  /// Without this, a misspelt name would be ignored, too.
  void check_names() {
    wrong_ = actors::check_section_place(cfg_);
    if (wrong_) return;
    const auto names = compat::config_names(cfg_, "rollcall");
    if (!names) {
      wrong_ = {errc::bad_option, "rollcall must be a section: rollcall { name = \"...\" }"};
      return;
    }
    std::vector<std::string_view> known;
    for (const auto& row : tracker_option_table()) known.emplace_back(row.key);
    for (const auto& row : node_option_table()) known.emplace_back(row.key);
    for (const auto& x : *names) {
      if ("rollcall." + x == passphrase_key || std::ranges::count(retired_options, x) != 0) continue;
      if (std::find(known.begin(), known.end(), x) != known.end()) continue;
      const auto meant = nearest_name(x, known);
      wrong_ = {errc::bad_option,
                "rollcall." + x.substr(0, 64) + " is not an option of rollcall: "
                    + (meant.empty() ? "correct the name or remove it"
                                     : "did you mean " + std::string{meant} + "?")
                    + " (docs/reference/options.md lists them)"};
      return;
    }
  }
  std::optional<millis> period(const char* key) {
    caf::timespan x{0};
    if (!take(key, x, "a duration such as 1500ms")) return std::nullopt;
    const auto result = std::chrono::duration_cast<millis>(x);
    if (result != x && !wrong_)
      wrong_ = {errc::bad_option, std::string{"rollcall."} + key + " must be in whole milliseconds"};
    return result;
  }
  template <class T>
  bool take(const char* key, T& to, const char* what) {
    const auto name = std::string{"rollcall."} + key;
    if (auto x = compat::config_value<T>(cfg_, name)) {
      to = std::move(*x);
      return true;
    }
    if (compat::config_has(cfg_, name) && !wrong_)
      wrong_ = {errc::bad_option, name + " must be " + what};
    return false;
  }

  const caf::actor_system_config& cfg_;
  problem wrong_;
};

caf::error error_of(const problem& x) { return make_error(x.code, x.message); }

} // namespace

expected<tracker_options> read_tracker_options(const caf::actor_system_config& cfg,
                                               tracker_options x) {
  has_read_tracker_options = true;
  option_reader in{cfg};
  in.read(tracker_option_table(), x);
  if (in.wrong()) return error_of(in.wrong());
  if (const auto wrong = validate(x)) return error_of(wrong);
  return x;
}

namespace {

expected<node_settings> read_node_settings(const caf::actor_system_config& cfg, node_settings x) {
  option_reader in{cfg};
  in.read(node_option_table(), x);
  in.read("tls-passphrase", x.tls.passphrase);
  if (in.wrong()) return error_of(in.wrong());
  if (x.reachable == "none")
    x.cluster.reachable = remote_actors::none;
  else if (x.reachable == "handed-out")
    x.cluster.reachable = remote_actors::handed_out;
  else if (x.reachable == "all")
    x.cluster.reachable = remote_actors::all;
  else if (!x.reachable.empty())
    return make_error(errc::bad_option, "rollcall.reachable must be none, handed-out or all");
  if (const auto wrong = read_passphrase(x.passphrase_file, x.tls)) return error_of(wrong);
  if (const auto wrong = validate(x.cluster)) return error_of(wrong);
  return x;
}

/// Returns the names of the options that differ, as a list for a message.
template <class Options>
std::string differences(std::span<const option_row<Options>> rows, Options set, Options used) {
  std::string names;
  for (const auto& row : rows)
    if (std::visit([&](auto* x) { return *x != *std::get<decltype(x)>(row.at(used)); }, row.at(set)))
      names.append(names.empty() ? "rollcall." : ", rollcall.").append(row.key);
  return names;
}

} // namespace

expected<tls_options> read_tls_options(const caf::actor_system_config& cfg) {
  auto x = read_node_settings(cfg, {});
  if (!x) return std::move(x.error());
  return std::move(x->tls);
}

expected<cluster_options> read_cluster_options(const caf::actor_system_config& cfg,
                                               cluster_options defaults) {
  has_read_cluster_options = true;
  node_settings before;
  before.cluster = std::move(defaults);
  auto x = read_node_settings(cfg, std::move(before));
  if (!x) return std::move(x.error());
  auto& result = x->cluster;
  result.tls = result.tls || x->tls.any();
  if (result.node_name.empty())
    return make_error(errc::bad_option,
                      "node-name must not be empty: give each node a name of its own");
  return std::move(result);
}

void actors::warn_of_unread_options(const caf::actor_system_config& cfg,
                                    const cluster_options& in_use) {
  // A virtual cluster puts its options into the config, and also passes them to the program.
  if (has_read_cluster_options || cluster::simulator::current() != nullptr) return;
  node_settings used;
  used.cluster = in_use;
  used.reachable = in_use.reachable == remote_actors::none  ? "none"
                   : in_use.reachable == remote_actors::all ? "all"
                                                            : "handed-out";
  auto set = used;
  option_reader{cfg}.read(node_option_table(), set);
  used.tls = set.tls; // A node reads these itself, and `load` may have set them.
  used.passphrase_file = set.passphrase_file;
  const auto names = differences(node_option_table(), set, used);
  if (names.empty()) return;
  notify_misuse(in_use.node_name, {},
                "this node ignores " + names
                    + ", because the program does not read the cluster's options: start the node "
                      "with the result of read_cluster_options");
}

void actors::warn_of_unread_options(const caf::actor_system_config& cfg,
                                    const tracker_options& in_use, const std::string& node) {
  if (has_read_tracker_options || cluster::simulator::current() != nullptr) return;
  auto set = in_use;
  option_reader{cfg}.read(tracker_option_table(), set);
  const auto names = differences(tracker_option_table(), set, in_use);
  if (names.empty()) return;
  notify_misuse(node, in_use.name,
                "this tracker ignores " + names
                    + ", because the program has not read the tracker's options: if they are meant "
                      "for this tracker, start it with the result of read_tracker_options");
}

} // namespace rollcall
