// Converts a stream of messages to bytes and back, with fewer allocations than CAF needs for each
// message by itself. The bytes are those of `compat::message_bytes`.
//
// Thread-safety: none.
#pragma once

#include "cluster/runtime/caf_system.hpp"
#include "cluster/runtime/inspect_guard.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace rollcall::actors {

class message_codec {
public:
  explicit message_codec(caf::actor_system& system) : system_(system) {}

  /// Returns the result of `use`, which gets the bytes, or nothing if CAF cannot serialize them.
  template <class Use>
  auto encode(const caf::message& content, Use use) {
    auto bytes = std::exchange(spare_, {});
    auto result = use(write(content, bytes));
    if (bytes.capacity() <= max_spare_bytes) spare_ = std::move(bytes);
    return result;
  }
  std::optional<caf::message> decode(std::string_view bytes);
  /// Returns the cause of the latest failure.
  const cluster::inspect_failure& failure() const noexcept { return failure_; }

private:
  using buffer = std::vector<std::conditional_t<ROLLCALL_CAF_0 != 0, char, std::byte>>;
  /// Copying a larger message costs much more than allocating its buffer.
  static constexpr std::size_t max_spare_bytes = 4096;

  std::optional<std::string_view> write(const caf::message&, buffer&);
  std::optional<caf::message> read(std::string_view bytes);
  template <class Convert>
  bool succeeds(const Convert&);

  caf::actor_system& system_;
  buffer spare_;
  cluster::inspect_failure failure_;
#if !ROLLCALL_CAF_0
  std::string header_; ///< The bytes that name `types_`.
  caf::type_id_list types_ = caf::make_type_id_list();
#endif
};

} // namespace rollcall::actors
