// An actor asks several others, and answers with the sum of their replies.
//
//     const auto all = std::make_shared<gathering<stats_reply>>(answer);
//     for (...) all->ask<stats_reply>(self, to, caf::infinite, stats_msg{}, add, failed);
//     all->asked();
//
// Thread-safety: none. The handlers of the replies own it, and run in the actor that asks.
#pragma once

#include "rollcall/detail/caf_compat.hpp"
#include "rollcall/error.hpp"

#include <cstddef>
#include <functional>
#include <memory>
#include <type_traits>
#include <utility>
#include <variant>

namespace rollcall::cluster {

template <class T>
class gathering : public std::enable_shared_from_this<gathering<T>> {
public:
  /// `answer` is called once.
  explicit gathering(std::function<void(expected<T>)> answer) : answer_(std::move(answer)) {}

  std::conditional_t<std::is_void_v<T>, std::monostate, T> sum{};
  caf::error failure; ///< if set, it is the answer after the last reply

  /// Calls `add(reply)` or `failed(error)`.
  template <class Reply, class Self, class To, class Time, class Message, class Add, class Failed>
  void ask(Self* self, const To& to, Time limit, Message&& x, Add add, Failed failed) {
    ++left_;
    const auto no_reply = [me = this->shared_from_this(), failed](const caf::error& e) {
      failed(e);
      me->one_less();
    };
    auto request = compat::request(self, to, limit, std::forward<Message>(x));
    if constexpr (std::is_void_v<Reply>)
      std::move(request).then(
          [me = this->shared_from_this(), add] {
            add();
            me->one_less();
          },
          no_reply);
    else
      std::move(request).then(
          [me = this->shared_from_this(), add](const Reply& reply) {
            add(reply);
            me->one_less();
          },
          no_reply);
  }
  /// No more questions follow.
  void asked() { one_less(); }
  /// Answers with this error now, without the replies that are missing.
  void give_up(caf::error why) { finish(std::move(why)); }

private:
  void one_less() {
    if (--left_ != 0) return;
    if (failure)
      finish(std::move(failure));
    else if constexpr (std::is_void_v<T>)
      finish({});
    else
      finish(std::move(sum));
  }
  void finish(expected<T> x) {
    if (answer_) std::exchange(answer_, nullptr)(std::move(x));
  }

  std::function<void(expected<T>)> answer_;
  std::size_t left_ = 1; // one for `asked`
};

} // namespace rollcall::cluster
