// Says which keys and nodes of a topic are busy, so that `ask_any` can skip them.
//
// The load is the open requests of this shard. A request that has failed counts for a while longer,
// so a key that fails at once does not look idle. A key or a node is busy if it has more than 1.5
// times its share. With the share itself as the limit, all others would look busy beside a key that
// reports its failures in quick, ordinary replies.
//
// Pure: no CAF, no clock. Thread-safety: none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <utility>

namespace rollcall::actors {

/// The load of a key, of a node, or of several nodes.
struct request_load {
  std::size_t open = 0;
  std::size_t failed = 0;

  std::size_t sum() const noexcept { return open + failed; }
};

/// Returns the highest load at which `keys` of `all_keys` are not busy.
constexpr std::size_t allowed_load(std::size_t all_load, std::size_t keys, std::size_t all_keys) {
  return 3 * all_load * keys / (2 * all_keys);
}

/// It is shared with the key's open requests, which may outlast the key and its node.
class key_load {
public:
  explicit key_load(const std::shared_ptr<request_load>& of_node) : node_(of_node) {}

  std::size_t sum() const noexcept { return own_.sum(); }
  bool is_listed() const noexcept { return !node_.expired(); }

  void add(std::size_t request_load::*part) noexcept {
    ++(own_.*part);
    if (const auto node = node_.lock()) ++((*node).*part);
  }
  void remove(std::size_t request_load::*part) noexcept {
    --(own_.*part);
    if (const auto node = node_.lock()) --((*node).*part);
  }
  /// From now on, the key's load does not count for its node.
  void leave() noexcept {
    if (const auto node = std::exchange(node_, {}).lock()) {
      node->open -= own_.open;
      node->failed -= own_.failed;
    }
  }

private:
  request_load own_;
  std::weak_ptr<request_load> node_;
};

/// Counts the requests to the keys of one topic.
class topic_load {
public:
  struct request {
    std::shared_ptr<key_load> key;
    std::uint64_t penalty = 0; ///< A failure counts until that many further requests have begun.
  };

  /// `round` is the number of the topic's keys plus their open requests. By Little's law, as many
  /// requests begin during an average one as are open, so the penalty needs no clock.
  request begin(std::shared_ptr<key_load> key, std::uint64_t round) {
    ++begun_;
    while (!failures_.empty() && failures_.begin()->first < begun_)
      failures_.extract(failures_.begin()).mapped()->remove(&request_load::failed);
    key->add(&request_load::open);
    return {std::move(key), failure_factor * (round + 1)};
  }

  void add_failure(const request& failed) {
    failed.key->add(&request_load::failed);
    failures_.emplace(begun_ + failed.penalty, failed.key);
  }

private:
  /// A failure counts like a request that takes that many times as long as the average one.
  static constexpr std::uint64_t failure_factor = 16;

  std::uint64_t begun_ = 0;
  std::multimap<std::uint64_t, std::shared_ptr<key_load>> failures_; ///< By their last request.
};

} // namespace rollcall::actors
