// Answers about all topics, for all who ask.
//
// Pages ask every two seconds, and among very many topics an answer takes long to find. It is kept
// for ten times as long as that took: however many ask, one kind of question takes a tenth of a
// thread.
//
// Thread-safety: the thread for blocking calls only.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <map>
#include <string>
#include <utility>

namespace rollcall::gateway {

class kept_answers {
public:
  using clock = std::chrono::steady_clock;

  explicit kept_answers(clock::time_point (*now)() = clock::now) : now_(now) {}

  /// Returns the answer that `find` gives, or has given lately.
  template <class F>
  std::string get(const std::string& question, F find) {
    const auto began = now_();
    std::erase_if(all_, [&](const auto& x) { return x.second.until <= began; });
    if (const auto found = all_.find(question); found != all_.end()) return found->second.text;
    auto text = find();
    const auto now = now_();
    const auto took = now - began;
    if (took > worth_it && !text.empty() && all_.size() < most)
      all_.emplace(question, answer{now + std::min<clock::duration>(10 * took, longest), text});
    return text;
  }

private:
  static constexpr std::chrono::milliseconds worth_it{5};
  static constexpr std::chrono::seconds longest{10};
  static constexpr std::size_t most = 64;

  struct answer {
    clock::time_point until;
    std::string text;
  };
  clock::time_point (*now_)();
  std::map<std::string, answer> all_;
};

} // namespace rollcall::gateway
