// The first packet on a link: the name and life of a node, its versions, its trackers, and
// what it knows of other nodes.
//
// Every version can read every hello, since readers skip unknown fields. So a node of an
// incompatible version is distinguished from one that sends garbage, and is refused with a
// message that says what to do. Check `common_version` before using any other field.
#pragma once

#include "cluster/wire/frame.hpp"
#include "rollcall/errc.hpp"
#include "rollcall/options.hpp"
#include "rollcall/presence.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace rollcall::cluster {

// -- digests of members -------------------------------------------------------
//
// Two nodes compare what they know of others without listing it (cluster/mesh/members.cpp). A member
// belongs to one of N buckets by its hash. Each bucket has the sum of the hashes of its members, and
// the root is the sum of all. Equal sums mean, most likely, equal sets. A difference that the sums
// hide is only delayed: another peer reports it. (Compare Merkle trees, which Dynamo uses for
// anti-entropy; one level is enough here.)

/// The other nodes that the sender of a hello knows, without the receiver.
struct hello_knowledge {
  std::uint64_t root = 0;             ///< the digest of all
  std::uint32_t count = 0;            ///< how many
  std::vector<std::uint16_t> buckets; ///< empty, or a power of two of them

  void add(std::uint64_t member_hash) noexcept;
  friend bool operator==(const hello_knowledge&, const hello_knowledge&) = default;
};

/// The hash of a member: the same in every process.
std::uint64_t member_hash(std::string_view name, std::string_view address) noexcept;
/// Returns the bucket of that member. Requires a power of two of them.
std::size_t bucket_of(std::uint64_t member_hash, std::size_t buckets) noexcept;
/// Returns the number of buckets for a set of that size: about one for two members.
std::size_t buckets_for(std::size_t members) noexcept;
/// Returns the numbers of the buckets that differ. Requires equal sizes.
std::vector<std::uint16_t> differing(const std::vector<std::uint16_t>& a,
                                     const std::vector<std::uint16_t>& b);

/// The sender of a hello asks for the members in these of so many buckets.
struct hello_question {
  std::uint32_t of = 0; ///< a power of two
  std::vector<std::uint16_t> buckets;
  friend bool operator==(const hello_question&, const hello_question&) = default;
};

// -- hellos -------------------------------------------------------------------

/// The oldest release that this one links with.
inline constexpr std::string_view oldest_peer_release = "1.0.0";

struct hello {
  /// A tracker that runs on the node. The pool size must be the same on all nodes, and the
  /// periods should be.
  struct tracker {
    std::string name; ///< 1 to 256 bytes
    std::uint32_t pool_size = 1;
    millis broadcast_period{0};
    millis down_period{0}; ///< see `shortest_down_period`
    millis permdown_period{0};
    friend bool operator==(const tracker&, const tracker&) = default;
  };
  /// Another node and its advertised address, for peer exchange.
  struct member {
    std::string name;
    std::string address;
    friend bool operator==(const member&, const member&) = default;
  };

  std::uint8_t version = wire_version;         ///< the newest that the node speaks
  std::uint8_t version_min = wire_version_min; ///< the lowest that it understands
  std::string cluster;                         ///< at most 256 bytes
  std::string node;                            ///< 1 to 256 bytes
  incarnation inc;
  std::string address; ///< advertised HOST:PORT; empty: the node accepts no connections
  std::string caf;     ///< release of CAF, such as "0.17", which must be compatible
  std::vector<tracker> trackers;
  std::vector<member> members;

  /// Number of nodes that the sender has a link with.
  std::uint32_t links = 0;
  using knowledge = hello_knowledge;
  using question = hello_question;
  std::optional<knowledge> known{};
  std::optional<question> asks{};
  std::string release{oldest_peer_release}; ///< of rollcall; empty if the sender has not sent it
  bool passages = false; ///< the node asks for passages, and gives them
  /// Set in the hello or welcome of a node that may not know all members yet: how much longer it
  /// waits to be dialed.
  std::optional<millis> discovery_left{};
  std::vector<member> departed{}; ///< members that have just shut down

  /// Returns true if the sender has links: a node that has just started has none.
  bool has_links() const noexcept { return links != 0 || !members.empty(); }

  friend bool operator==(const hello&, const hello&) = default;
};

inline constexpr std::size_t max_hello_trackers = 256;
inline constexpr std::size_t max_hello_members = 4096;
inline constexpr std::size_t max_hello_buckets = 1024;
inline constexpr std::size_t max_hello_text = max_name_bytes; ///< bytes of any name or address

/// Writes at most max_hello_members members; the receiver learns of the others from other nodes.
/// Requires at most max_hello_trackers trackers.
std::string encode(const hello&);

struct decoded_hello {
  errc code = errc::bad_frame; ///< none or bad_frame
  cluster::hello hello;
};
/// Throws nothing for malformed bytes; takes memory in proportion to them.
decoded_hello decode_hello(std::string_view bytes);

/// Returns the highest version that both sides understand; 0 if there is none
/// (`version_mismatch`).
std::uint8_t common_version(const hello& theirs, std::uint8_t ours = wire_version,
                            std::uint8_t ours_min = wire_version_min) noexcept;

/// Returns true if the sender runs `oldest_peer_release` or a later one (else `version_mismatch`).
bool has_supported_release(const hello&) noexcept;

} // namespace rollcall::cluster
