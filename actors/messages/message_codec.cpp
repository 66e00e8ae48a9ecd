#include "actors/messages/message_codec.hpp"

#include "base/encoding.hpp"
#include "cluster/runtime/exit_barrier.hpp"

#include <array>
#include <span>

// `read_values` and `write_message` use details of CAF, which a later release may change.
#if CAF_MAJOR_VERSION == 1 && (CAF_MINOR_VERSION == 1 || CAF_MINOR_VERSION == 2)
#  define ROLLCALL_CAF_REUSES_TYPES
#  include <caf/detail/message_data.hpp>
#  include <caf/detail/meta_object.hpp>
#endif

namespace rollcall::actors {

#ifdef ROLLCALL_CAF_REUSES_TYPES

namespace {

/// CAF's serializer takes longer for these few bytes than for a short string.
template <class Bytes>
void append_types(Bytes& bytes, caf::type_id_list types) {
  using byte = typename Bytes::value_type;
  std::array<char, crdt::max_varint_bytes> count{};
  for (const auto x : std::span{count.data(), crdt::put_varint(count.data(), types.size())})
    bytes.push_back(static_cast<byte>(x));
  for (const auto id : types) {
    bytes.push_back(static_cast<byte>(id >> 8U));
    bytes.push_back(static_cast<byte>(id & 0xffU));
  }
}

bool write_message(caf::actor_system& system, const caf::message& content,
                   caf::byte_buffer& bytes) {
  const auto types = content.types();
  append_types(bytes, types);
  caf::binary_serializer sink{system, bytes};
  std::size_t offset = 0;
  for (const auto id : types) {
    const auto& type = caf::detail::global_meta_object(id);
    const auto* const value =
        content.cdata().storage() + std::exchange(offset, offset + type.padded_size);
    if (!type.save_binary(sink, value)) return false;
  }
  return true;
}

std::optional<caf::message> read_values(caf::actor_system& system, caf::type_id_list types,
                                        std::string_view bytes) {
  caf::binary_deserializer source{system, bytes.data(), bytes.size()};
  auto values = caf::detail::message_data::make_uninitialized(types);
  std::size_t offset = 0;
  for (const auto id : types) {
    const auto& type = caf::detail::global_meta_object(id);
    auto* const value = values->storage() + std::exchange(offset, offset + type.padded_size);
    type.default_construct(value);
    values->inc_constructed_elements();
    if (!type.load_binary(source, value)) return std::nullopt;
  }
  if (source.remaining() != 0) return std::nullopt;
  return caf::message{caf::message::data_ptr{std::move(values)}};
}

} // namespace

/// CAF looks up the types of each message in a global table, which takes two allocations and a
/// lock. Most messages have the types of the one before.
std::optional<caf::message> message_codec::read(std::string_view bytes) {
  if (!types_.empty() && bytes.starts_with(header_))
    return read_values(system_, types_, bytes.substr(header_.size()));
  auto content = compat::load_message(system_, bytes);
  if (!content) return content;
  types_ = content->types();
  header_.clear();
  append_types(header_, types_);
  return content;
}

#else

namespace {

template <class Bytes>
bool write_message(caf::actor_system& system, const caf::message& content, Bytes& bytes) {
  caf::binary_serializer sink{system, bytes};
#  if ROLLCALL_CAF_0
  return !content.save(sink);
#  else
  return sink.apply(content);
#  endif
}

} // namespace

std::optional<caf::message> message_codec::read(std::string_view bytes) {
  return compat::load_message(system_, bytes);
}

#endif

template <class Convert>
bool message_codec::succeeds(const Convert& convert) {
  auto failed = cluster::guard_inspect(convert);
  if (failed) failure_ = std::move(*failed);
  return !failed;
}

std::optional<caf::message> message_codec::decode(std::string_view bytes) {
  const cluster::caf_use in_use;
  std::optional<caf::message> content;
  succeeds([&] {
    if (in_use) content = read(bytes);
    return content.has_value();
  });
  return content;
}

std::optional<std::string_view> message_codec::write(const caf::message& content, buffer& bytes) {
  bytes.clear();
  if (!succeeds([&] { return write_message(system_, content, bytes); })) return std::nullopt;
  return std::string_view{reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

} // namespace rollcall::actors
