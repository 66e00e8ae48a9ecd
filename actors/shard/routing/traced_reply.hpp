// Adds an ask or a dispatch, and later its result, to the trace of a virtual cluster:
//
//     5.000 a ask lobby room ada
//     5.001 a ask lobby room ada -> replied
#pragma once

#include "actors/messages/call.hpp"
#include "actors/shard/routing/service_calls.hpp"
#include "cluster/runtime/simulator.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <string_view>

namespace rollcall::actors {

/// Outside a virtual cluster, it only refers to the given reply.
template <class Message, class Reply>
class traced_reply {
public:
  using reply = reply_to<Reply>;

  traced_reply(std::string_view tracker, const Message& call, const reply_to<Reply>& plain)
      : plain_(plain) {
    auto* const simulation = cluster::simulator::current();
    if (simulation == nullptr) return;
    auto line = fmt::format("{} {} {}", name_of(call), tracker, call.topic);
    if constexpr (requires { call.key; }) line += call.key.empty() ? "" : " " + call.key;
    simulation->trace_message(line);
    traced_ = [simulation, line, plain](expected<Reply> result) {
      simulation->trace_message(line + " -> "
                                + (result ? summary(*result) : render(result.error())));
      plain(std::move(result));
    };
  }

  const reply& get() const noexcept { return traced_ ? traced_ : plain_; }

private:
  static const char* name_of(const ask_msg& /*call*/) { return "ask"; }
  static const char* name_of(const ask_any_msg& /*call*/) { return "ask_any"; }
  static const char* name_of(const service_ask& /*call*/) { return "service"; }
  static const char* name_of(const ask_all_msg& /*call*/) { return "ask_all"; }
  static const char* name_of(const dispatch_msg& /*call*/) { return "dispatch"; }
  static const char* name_of(const dispatch_except_msg& /*call*/) { return "dispatch_except"; }
  static const char* name_of(const dispatch_key_msg& /*call*/) { return "dispatch_key"; }

  static std::string summary(const ask_reply& /*result*/) { return "replied"; }
  static std::string summary(const ask_all_reply& result) {
    const auto has_replied = [](const auto& one) { return static_cast<bool>(one.second); };
    return fmt::format("{} of {} replied", std::ranges::count_if(result.replies, has_replied),
                       result.replies.size());
  }
  static std::string summary(const dispatch_reply& result) {
    return fmt::format("nodes={} actors={}", result.nodes, result.actors);
  }

  const reply& plain_;
  reply traced_;
};

} // namespace rollcall::actors
