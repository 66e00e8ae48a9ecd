// States and diffs as a CAF flow. Requires CAF 1.x; with CAF 0.17 this header is empty.
//
//     rollcall::subscribe_flow(self, tracker.as_actor(), rollcall::on_topic("room:1"))
//         .for_each([](const rollcall::presence_event& x) {
//           if (x.state)
//             show(*x.state);
//           else
//             apply(*x.changes);
//         });
//
// Each shard sends its state first, and then each diff, without gap or overlap. There is no order
// between shards. One topic is in one shard.
//
// Back-pressure: the tracker sends diffs only as fast as the observer requests them. An observer
// that stops costs at most `limits::subscriber_credit` diffs for each shard. When it continues, it
// gets these, and then the state in place of the diffs that it missed.
// So do not follow this flow with an operator that drops items or buffers them without a limit.
//
// rollcall.hpp does not include this header, because CAF's flow headers are slow to compile.
#pragma once

#include "rollcall/detail/caf_compat.hpp"

#if !ROLLCALL_CAF_0

#  include "rollcall/presence.hpp"
#  include "rollcall/subscription.hpp"
#  include "rollcall/tracker.hpp"

#  include <caf/flow/observable.hpp>
#  include <caf/scheduled_actor.hpp>
#  include <caf/scheduled_actor/flow.hpp>

#  include <cstdint>
#  include <memory>
#  include <type_traits>
#  include <utility>
#  include <vector>

namespace rollcall {

/// The state of a shard, or one diff. Exactly one of the pointers is set. Copies are cheap.
struct presence_event {
  std::uint32_t shard = 0;
  /// Replaces everything that this shard has reported. Ordered by topic, then key, then ref.
  std::shared_ptr<const std::vector<presence>> state{};
  std::shared_ptr<const diff> changes{};
};

namespace detail {

caf::flow::observable<presence_event> make_presence_flow(caf::scheduled_actor*, caf::actor source,
                                                         selector);

template <class Inspector, class T>
auto shared_field(Inspector& f, const char* name, std::shared_ptr<const T>& x) {
  return f.field(
      name, [&x] { return x != nullptr; }, [&x]() -> const T& { return *x; }, [&x] { x.reset(); },
      [&x](T value) {
        x = std::make_shared<const T>(std::move(value));
        return true;
      });
}

} // namespace detail

/// As JSON: {"shard": 0, "state": [...]} or {"shard": 0, "changes": [...]}.
template <class Inspector>
bool inspect(Inspector& f, presence_event& x) {
  return f.object(x)
      .pretty_name("rollcall::presence_event")
      .fields(f.field("shard", x.shard), detail::shared_field(f, "state", x.state),
              detail::shared_field(f, "changes", x.changes));
}

/// Returns an observable of the selected topics, which runs in the actor `self`. `source` is any
/// typed handle that accepts `subscribe_msg`, in this process or another one. It does not block.
///
/// Each observer gets a subscription of its own, which ends when that observer is disposed or the
/// actor exits. The flow completes when the tracker stops. It fails with the error of
/// `subscribe_msg`, with the exit reason of a tracker that has failed, or with CAF's error for a
/// lost connection.
///
/// An actor with a behavior still ends with its last handle. An actor without one runs as long as
/// its flows.
template <class... Signatures>
[[nodiscard]] caf::flow::observable<presence_event>
subscribe_flow(caf::scheduled_actor* self, const caf::typed_actor<Signatures...>& source,
               selector what = on_all()) {
  static_assert((std::is_same_v<Signatures, caf::result<subscribe_reply>(subscribe_msg)> || ...),
                "subscribe_flow needs the handle of an actor that accepts subscribe_msg");
  return detail::make_presence_flow(self, caf::actor_cast<caf::actor>(source), std::move(what));
}

[[nodiscard]] inline caf::flow::observable<presence_event>
subscribe_flow(caf::scheduled_actor* self, const tracker& source, selector what = on_all()) {
  return subscribe_flow(self, source.as_actor(), std::move(what));
}

} // namespace rollcall

#endif
