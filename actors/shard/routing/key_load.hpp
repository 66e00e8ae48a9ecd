// Says which keys and nodes of a topic are busy, so that `ask_any` can skip them.
//
// The load is the open requests of this shard. A request that has failed counts for a while longer,
// or until its key succeeds, so a key that fails at once does not look idle. A key or a node is
// busy if it has more than 1.5 times its share. With the share itself as the limit, all others
// would look busy beside a key that reports its failures in quick, ordinary replies.
//
// Pure: no CAF, no clock. Thread-safety: none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <utility>

namespace rollcall::actors {

/// The load of a key, of a node, or of several nodes.
struct request_load {
  std::size_t open = 0;
  std::size_t failed = 0;

  std::size_t sum(bool is_probe) const noexcept { return is_probe ? open : open + failed; }
};

/// Returns the highest load at which `keys` of `all_keys` are not busy.
constexpr std::size_t allowed_load(std::size_t all_load, std::size_t keys, std::size_t all_keys) {
  return 3 * all_load * keys / (2 * all_keys);
}

/// It is shared with the key's open requests, which may outlast the key and its node.
class key_load {
public:
  explicit key_load(const std::shared_ptr<request_load>& of_node) : node_(of_node) {}

  std::size_t sum(bool is_probe) const noexcept { return own_.sum(is_probe); }
  bool is_listed() const noexcept { return !node_.expired(); }

  void begin() noexcept { change(&request_load::open, own_.open + 1); }
  void end(bool has_failed) noexcept {
    change(&request_load::open, own_.open - 1);
    if (!has_failed) forgiven_ += own_.failed;
    change(&request_load::failed, has_failed ? own_.failed + 1 : 0);
  }
  /// The oldest failure no longer counts.
  void expire_failure() noexcept {
    if (forgiven_ != 0)
      --forgiven_;
    else
      change(&request_load::failed, own_.failed - 1);
  }
  /// From now on, the key's load does not count for its node.
  void leave() noexcept {
    if (const auto node = std::exchange(node_, {}).lock()) {
      node->open -= own_.open;
      node->failed -= own_.failed;
    }
  }

private:
  void change(std::size_t request_load::* part, std::size_t value) noexcept {
    if (const auto node = node_.lock()) (*node).*part += value - own_.*part;
    own_.*part = value;
  }

  request_load own_;
  std::size_t forgiven_ = 0; ///< The failures before its last success that have not expired yet.
  std::weak_ptr<request_load> node_;
};

/// Lets the failures of one topic expire.
class recent_failures {
public:
  /// Call it for each request. `round` is the number of the topic's keys plus their open requests.
  /// By Little's law, as many requests begin during an average one as are open, so this needs no
  /// clock. When the load falls, the failures of a burst expire as soon as new ones would.
  void before_request(std::uint64_t round) {
    horizon_ = ++requests_ + failure_factor * (round + 1);
    std::size_t shortened = 0;
    for (; !groups_.empty() && groups_.back().last_request > horizon_; groups_.pop_back())
      shortened += groups_.back().size;
    if (shortened != 0) groups_.push_back({horizon_, shortened});
    for (; !groups_.empty() && groups_.front().last_request < requests_; groups_.pop_front())
      for (auto left = groups_.front().size; left != 0; --left, keys_.pop_front())
        keys_.front()->expire_failure();
  }

  /// Returns true if the next request ignores the failures. Otherwise a key that has failed often
  /// and has recovered would get its next chance only when the others are overloaded.
  bool is_probe_due() const noexcept { return (requests_ + 1) % requests_per_probe == 0; }

  void add(std::shared_ptr<key_load> key) {
    keys_.push_back(std::move(key));
    groups_.push_back({horizon_, 1});
  }

private:
  /// A failure counts like a request that takes that many times as long as the average one.
  static constexpr std::uint64_t failure_factor = 16;
  /// A key that keeps failing then gets about a fifth more requests.
  static constexpr std::uint64_t requests_per_probe = 64;

  /// Consecutive failures that expire together.
  struct group {
    std::uint64_t last_request;
    std::size_t size;
  };

  std::uint64_t requests_ = 0;
  std::uint64_t horizon_ = 0;
  std::list<std::shared_ptr<key_load>> keys_; ///< One for each failure, the oldest first.
  std::list<group> groups_;
};

} // namespace rollcall::actors
