#include "phoenix/erlang_cluster.hpp"

#include "phoenix/limits.hpp"
#include "phoenix/remote_calls.hpp"

#include <algorithm>
#include <unistd.h>
#include <utility>

namespace rollcall::phoenix {

namespace {

constexpr auto dial_period = std::chrono::seconds{1};
/// In a rolling deploy, the bridge must learn of a new node before the last old one stops.
constexpr auto question_period = std::chrono::seconds{1};
constexpr auto rediscovery_period = std::chrono::seconds{5};
constexpr auto discovery_period = std::chrono::milliseconds{250};
constexpr auto forget_after = std::chrono::minutes{10};

bool is_node_name(const std::string& name) {
  const auto parts = split_node_name(name);
  return !parts.alive.empty() && !parts.host.empty() && name.size() <= 255
         && std::all_of(name.begin(), name.end(),
                        [](char c) { return static_cast<unsigned char>(c) > ' '; });
}

std::shared_ptr<const std::string> shared(const term& x) {
  return std::make_shared<const std::string>(encode_message(x));
}

/// Other bridges take a connection under the real name for an active bridge.
std::string probe_name(const std::string& name) {
  constexpr std::size_t room = 55; // libei allows 63 bytes before the '@'.
  const auto [alive, host] = split_node_name(name);
  return "standby-" + alive.substr(alive.size() - std::min(alive.size(), room)) + "@" + host;
}

} // namespace

erlang_cluster::erlang_cluster(role r, const phoenix_options& o, const std::string& cookie,
                               std::uint32_t creation, inbox& in, handlers on)
    : role_(r),
      options_(o),
      timeouts_(o.down_period),
      self_{r == role::probe ? probe_name(o.erlang_name) : o.erlang_name, 1, 0, creation},
      scope_(o.pubsub, self_),
      on_(std::move(on)),
      dialer_({self_.node, cookie, creation, o.insecure},
              [&in, r](std::string node, int fd, std::string why) {
                in.put(dialed{std::move(node), fd, std::move(why), r == role::probe});
              }) {
  if (r == role::probe) {
    const auto ignore = [](const auto&...) {};
    on_ = {ignore, ignore, ignore, ignore, ignore, ignore, ignore, on_.not_reached};
  }
  disconnect();
}

void erlang_cluster::disconnect() {
  nodes_.clear();
  scope_ = pg_scope{options_.pubsub, self_};
  unlinked_since_.reset();
  has_fallen_back_ = false;
  for (const auto& node : options_.erlang_nodes)
    if (node != options_.erlang_name) nodes_[node].seed = true;
}

/// The configured nodes come first, because the others may belong to another Erlang cluster.
void erlang_cluster::fall_back_to(const std::vector<std::string>& names) {
  const auto linked = pubsub_nodes();
  const bool seed_responds = std::any_of(linked.begin(), linked.end(), [&](const auto& name) {
    return nodes_.at(name).seed && nodes_.at(name).explored;
  });
  if (role_ == role::probe && seed_responds && std::exchange(has_fallen_back_, false))
    std::erase_if(nodes_, [&](const auto& x) {
      if (x.second.seed || x.second.listed_by_seed) return false;
      scope_.forget(x.first);
      return true;
    });
  if (!linked.empty()) return unlinked_since_.reset();
  if (!unlinked_since_) unlinked_since_ = clock::now();
  const bool all_failed = !is_exploring() && counters().links == 0;
  if (!all_failed && clock::now() - *unlinked_since_ < dial_period) return;
  for (const auto& name : names) {
    has_fallen_back_ = has_fallen_back_ || !nodes_.contains(name);
    add_node(name);
  }
}

void erlang_cluster::take(const dialed& x) {
  const auto found = nodes_.find(x.node);
  if (found == nodes_.end() || !found->second.dialing) {
    if (x.fd >= 0) ::close(x.fd);
    return;
  }
  auto& n = found->second;
  n.dialing = false;
  n.next_dial = clock::now() + dial_period;
  n.explored = x.fd < 0;
  n.dial_error = x.why;
  if (x.fd < 0) return on_.not_reached(x.node, x.why);
  n.connection = std::make_unique<link>(x.fd, x.node);
  call(n, start_timeout_setup(self_));
  discover(n);
  ask(n);
  on_.up(x.node);
}

void erlang_cluster::call(known& n, const term& x) { n.connection->send(self_, "rex", shared(x)); }

/// Requests the nodes that the peer knows. Repeated regularly, since nodes come and go.
void erlang_cluster::ask(known& n) {
  n.next_question = clock::now() + question_period;
  for (const auto* which : {"visible", "hidden"}) call(n, list_nodes(self_, which));
  if (!n.unanswered_since) n.unanswered_since = clock::now();
  ask_tracker(n.connection->node());
}

void erlang_cluster::ask_tracker(const std::string& node) {
  // A missing echo does not tell a shard that has stopped from one that is busy.
  call(nodes_[node], find_process(self_, shard_name(options_.tracker, options_.pool_size - 1)));
  for (const auto shard : {options_.pool_size, options_.pool_size - 1})
    send(node, write_forward(shard_topic(options_.tracker, shard),
                             write_echo(self_, {shard, 0, echo::kind::shard_exists})));
}

void erlang_cluster::on_echo(const std::string& node, const term& tag) {
  const auto x = read_echo(tag);
  if (!x || x->what != echo::kind::shard_exists) return on_.answer(node, tag);
  auto& n = nodes_[node];
  (x->shard < options_.pool_size ? n.last_shard_until : n.extra_shard_until) =
      clock::now() + timeouts_.progress;
}

void erlang_cluster::on_pubsub_found(const std::string& node) {
  nodes_[node].pubsub_found = clock::now();
  ask_tracker(node);
  on_.pubsub_found(node);
}

/// The scope of a node starts with its application, later than the node. A restarted scope does not
/// look for hidden nodes.
void erlang_cluster::discover(known& n) {
  n.next_discovery = clock::now() + (n.in_scope ? rediscovery_period : discovery_period);
  n.connection->send(self_, pg_scope_name, shared(scope_.discover()));
}

void erlang_cluster::add_descriptors(std::vector<pollfd>& all) const {
  for (const auto& [name, n] : nodes_) {
    if (n.connection == nullptr) continue;
    const auto what = static_cast<short>(POLLIN | (n.connection->wants_to_write() ? POLLOUT : 0));
    all.push_back({n.connection->fd(), what, 0});
  }
}

void erlang_cluster::serve(const std::vector<pollfd>& all) {
  // A message may add nodes, so collect the current links first.
  std::vector<link*> links;
  for (auto& [name, n] : nodes_)
    if (n.connection != nullptr) links.push_back(n.connection.get());
  // Each node may request a large state. The timers must run between two of those.
  const auto end = clock::now() + question_period;
  for (auto left = links.size(); left != 0 && clock::now() < end; --left) {
    auto* l = links[next_served_++ % links.size()];
    for (const auto& p : all) {
      if (p.fd != l->fd()) continue;
      if ((p.revents & POLLOUT) != 0) l->write();
      if ((p.revents & (POLLIN | POLLHUP | POLLERR)) != 0)
        l->read([&](term&& x) { on_message(l->node(), std::move(x)); });
    }
  }
  drop_broken();
}

void erlang_cluster::on_message(const std::string& node, term&& x) {
  if (x.is_tuple(4) && x.items[0].is_atom("forward_to_local"))
    return on_.forward(node, std::move(x));
  if (x.is_tuple(2) && x.items[0].is_tuple(3)) return on_echo(node, x.items[0]);
  std::vector<pg_scope::reply> replies;
  const bool had_pubsub = !scope_.worker_on(node).empty();
  if (!scope_.receive(x, replies)) {
    if (x.is_tuple(2)) on_reply(node, x.items[0].text, x.items[1]);
    return;
  }
  nodes_[node].in_scope = true;
  if (role_ == role::probe) replies.clear();
  for (const auto& r : replies) {
    if (r.to_all) {
      for (auto& [name, n] : nodes_)
        if (n.connection != nullptr) send_to(*n.connection, r);
    } else {
      send_to(*nodes_[node].connection, r);
    }
  }
  if (!had_pubsub && !scope_.worker_on(node).empty()) on_pubsub_found(node);
}

void erlang_cluster::send_to(link& l, const pg_scope::reply& r) {
  if (r.to_all)
    l.send(self_, pg_scope_name, shared(r.what));
  else
    l.send(r.to, shared(r.what));
}

void erlang_cluster::on_reply(const std::string& node, const std::string& tag, const term& result) {
  if (tag == "visible") {
    nodes_[node].explored = true;
    nodes_[node].unanswered_since.reset();
    for (const auto& name : result.items) {
      add_node(name.text);
      if (nodes_[node].seed && nodes_.contains(name.text)) nodes_[name.text].listed_by_seed = true;
    }
  } else if (tag == "whereis") {
    if (result.is_atom("undefined")) nodes_[node].last_shard_until = nodes_[node].pubsub_found = {};
  } else if (tag == "hidden") {
    if (!result.is(term::kind::list) || scope_.worker_on(node).empty()) return;
    std::set<std::string> names;
    for (const auto& name : result.items) names.insert(name.text);
    on_.hidden(node, names);
  } else {
    const auto step = continue_timeout_setup(self_, tag, result);
    if (step.next_call) call(nodes_[node], *step.next_call);
    if (step.failed) on_.no_timeout(node);
  }
}

void erlang_cluster::add_node(const std::string& name) {
  if (!is_node_name(name) || name == options_.erlang_name) return;
  if (nodes_.size() < limit::nodes || nodes_.contains(name)) nodes_[name].seen = clock::now();
}

std::set<std::string> erlang_cluster::pubsub_nodes() const {
  std::set<std::string> names;
  for (const auto& [name, n] : nodes_)
    if (!scope_.worker_on(name).empty()) names.insert(name);
  return names;
}

std::set<std::string> erlang_cluster::tracker_nodes() const {
  std::set<std::string> names;
  for (const auto& [name, n] : nodes_)
    if (n.runs_tracker(clock::now())) names.insert(name);
  return names;
}

/// Requires a link.
bool erlang_cluster::responds(const known& n) const {
  return !n.unanswered_since
         || clock::now() - std::max(*n.unanswered_since, n.connection->last_transfer())
                < timeouts_.detection;
}

std::size_t erlang_cluster::reached() const {
  return static_cast<std::size_t>(std::count_if(nodes_.begin(), nodes_.end(), [&](const auto& x) {
    return x.second.runs_tracker(clock::now()) && responds(x.second);
  }));
}

std::string erlang_cluster::problem() const {
  constexpr int max_named = 3; // The text goes into the response of /ready.
  const auto problem_of = [&](const std::string& name, const known& n) -> std::string {
    if (n.connection == nullptr)
      return n.dial_error.empty() ? "it is being dialed" : n.dial_error;
    if (!responds(n)) return "it does not respond: check the network";
    if (scope_.worker_on(name).empty()) return "it does not run the PubSub: check --pubsub";
    if (n.runs_tracker(clock::now())) return {};
    return "no tracker of that name and size responds: check --phoenix-tracker and "
           "--phoenix-pool-size";
  };
  // The nodes that were seen last come first, because the others have probably been replaced.
  std::multimap<clock::time_point, std::string, std::greater<>> all;
  for (const auto& [name, n] : nodes_)
    if (const auto why = problem_of(name, n); !why.empty()) all.emplace(n.seen, name + ": " + why);
  std::string text = counters().links == 0 || all.empty() ? "check --erlang-node" : "";
  int named = 0;
  for (const auto& [seen, why] : all)
    if (named++ < max_named) text += (text.empty() ? "" : "; ") + why;
  return text;
}

bool erlang_cluster::is_exploring() const {
  const auto now = clock::now();
  return std::any_of(nodes_.begin(), nodes_.end(), [&](const auto& x) {
    const auto& n = x.second;
    if (n.connection == nullptr) return !n.explored;
    if (!n.explored) return responds(n);
    return now >= n.last_shard_until && now - n.pubsub_found < timeouts_.detection;
  });
}

void erlang_cluster::tick() {
  const auto now = clock::now();
  for (auto& [name, n] : nodes_) {
    if (n.connection != nullptr) {
      n.seen = now;
      n.connection->tick(now);
      if (n.runs_tracker(now) && n.unanswered_since) // The shard is not to blame for a slow link.
        n.last_shard_until =
            std::max(n.last_shard_until, n.connection->last_transfer() + timeouts_.progress);
      if (now >= n.next_question) ask(n);
      if (now >= n.next_discovery) discover(n);
    } else if (!n.dialing && now >= n.next_dial) {
      n.dialing = true;
      dialer_.dial(name);
    }
  }
  std::erase_if(nodes_, [&](const auto& x) {
    const auto& n = x.second;
    return !n.seed && !n.dialing && n.connection == nullptr && now - n.seen > forget_after;
  });
  drop_broken();
}

void erlang_cluster::drop_broken() {
  for (auto& [name, n] : nodes_) {
    if (n.connection == nullptr || n.connection->broken().empty()) continue;
    const auto why = n.connection->broken();
    counters_.unreadable += n.connection->unreadable();
    ++counters_.links_lost;
    n.connection.reset();
    n.in_scope = false;
    n.unanswered_since.reset();
    n.last_shard_until = n.extra_shard_until = {};
    scope_.forget(name);
    n.next_dial = clock::now() + std::chrono::milliseconds{200};
    on_.down(name, why);
  }
}

void erlang_cluster::send(const std::string& node, const term& forward, traffic kind) {
  std::shared_ptr<const std::string> bytes;
  for (auto& [name, n] : nodes_) {
    if (n.connection == nullptr || (!node.empty() && name != node)) continue;
    const auto worker = scope_.worker_on(name);
    if (worker.empty()) continue;
    if (bytes == nullptr) bytes = shared(forward);
    n.connection->send(self_, worker, bytes, kind);
  }
}

erlang_counters erlang_cluster::counters() const {
  auto all = counters_;
  for (const auto& [name, n] : nodes_) {
    if (n.connection == nullptr) continue;
    ++all.links;
    all.transfer_bytes += n.connection->transfer_bytes();
    all.unreadable += n.connection->unreadable();
  }
  return all;
}

void erlang_cluster::drain() {
  std::vector<link*> links;
  for (auto& [name, n] : nodes_)
    if (n.connection != nullptr) links.push_back(n.connection.get());
  finish_links(links, clock::now() + std::chrono::seconds{1});
}

} // namespace rollcall::phoenix
