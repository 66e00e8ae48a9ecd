// The keys of `jwt_key_url`, and what is known about tokens that none of them verifies.
//
// A provider may sign with a key as soon as it publishes it. So such a token is invalid only if its
// key was withdrawn, or is missing from a fetch that began after the token was first seen. Tokens
// are remembered, not key IDs: anyone could otherwise spoil the ID of the provider's next key.
//
// Pure. Thread-safety: none.
#pragma once

#include "gateway/auth/signing_keys.hpp"

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

namespace rollcall::gateway {

class published_keys {
public:
  /// A token or key that is forgotten only stays undecided for one more fetch.
  static constexpr std::size_t max_unknown_tokens = 4096, max_withdrawn_keys = 64;

  /// `ask_for_fetch` is called for each token whose key is unknown.
  explicit published_keys(std::function<void()> ask_for_fetch)
      : ask_for_fetch_(std::move(ask_for_fetch)) {}

  /// Returns the last good keys, which are empty before the first success.
  const signing_keys& keys() const noexcept { return keys_; }

  void begin_fetch() noexcept { ++begun_; }
  /// The fetch that began last has returned these keys.
  void replace(signing_keys fresh) {
    std::erase_if(withdrawn_, [&](const auto& id) { return fresh.has_key_id(id); });
    for (auto& id : keys_.key_ids())
      if (!fresh.has_key_id(id)) withdrawn_.push_back(std::move(id));
    while (withdrawn_.size() > max_withdrawn_keys) withdrawn_.pop_front();
    keys_ = std::move(fresh);
    succeeded_ = begun_;
  }

  /// No key verifies this token. Returns true if the provider may have one that does.
  bool on_unknown_key(std::string_view key_id, std::string_view signed_text) {
    ask_for_fetch_();
    if (std::ranges::find(withdrawn_, key_id) != withdrawn_.end()) return false;
    if (first_seen_.size() >= max_unknown_tokens) first_seen_.clear();
    const auto hash = std::hash<std::string_view>{}(signed_text);
    return succeeded_ <= first_seen_.try_emplace(hash, begun_).first->second;
  }

private:
  std::function<void()> ask_for_fetch_;
  signing_keys keys_;
  std::uint64_t begun_ = 0, succeeded_ = 0;                   ///< the numbers of the last fetches
  std::unordered_map<std::size_t, std::uint64_t> first_seen_; ///< `begun_`, by the token's hash
  std::deque<std::string> withdrawn_;
};

} // namespace rollcall::gateway
