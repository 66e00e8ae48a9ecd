// Decides whose asks an overloaded shard still serves: those of a topic that makes few of them.
// Otherwise one flooded service would make the requests to all others fail.
//
// Pure. Thread-safety: none.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <string>

namespace rollcall::actors {

class ask_shares {
public:
  /// Counts an ask that has waited for long. Returns true if it must not be rejected.
  bool spares(const std::string& topic) {
    if (total_ == window) halve();
    ++total_;
    // Many small topics together can overload a shard, too, so most asks must stay rejectable.
    const bool is_spared = ++by_topic_[topic] * 8 <= total_ && spared_ * 4 < total_;
    if (is_spared) ++spared_;
    return is_spared;
  }

private:
  /// The counts are halved at this total. That bounds the topics, and forgets an earlier flood.
  static constexpr std::size_t window = 4096;

  void halve() {
    total_ /= 2;
    spared_ /= 2;
    for (auto& [topic, count] : by_topic_) count /= 2;
    std::erase_if(by_topic_, [](const auto& entry) { return entry.second == 0; });
  }

  std::map<std::string, std::size_t, std::less<>> by_topic_;
  std::size_t total_ = 0;
  std::size_t spared_ = 0;
};

} // namespace rollcall::actors
