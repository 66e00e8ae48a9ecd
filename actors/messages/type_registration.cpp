#include "actors/messages/type_registration.hpp"

#include "actors/callbacks/notices.hpp"
#include "actors/messages/call.hpp"
#include "base/platform.hpp"
#include "rollcall/config.hpp"

#include <caf/io/middleman.hpp>

#include <mutex>
#include <string>
#include <utility>

namespace rollcall {

namespace {

constexpr int type_id_count = 128;

/// The block of the type with that number in type_ids.hpp.
template <int Number>
struct one_type {
  static constexpr caf::type_id_t begin = ROLLCALL_FIRST_TYPE_ID + Number;
  static constexpr caf::type_id_t end = begin + 1;
};

/// Calls `visit` with the block of each number that has a type.
template <class Visitor, int... Numbers>
void for_each_type(Visitor visit, std::integer_sequence<int, Numbers...> /*numbers*/) {
  const auto if_used = [&]<class Block>(Block block) {
    if constexpr (requires { typename caf::type_by_id<Block::begin>::type; }) visit(block);
  };
  (if_used(one_type<Numbers>{}), ...);
}

std::string render_error_code(errc code, const std::string& text) {
  auto result = "rollcall: " + to_string(code);
  if (!text.empty()) result += " (" + text + ")";
  return result;
}

} // namespace

void init_types() {
  platform::open_standard_descriptors(); // CAF has not opened its own pipes yet.
  static std::once_flag done;
  std::call_once(done, [] {
    compat::init_core_types<caf::io::middleman>();
    for_each_type([]<class Block>(Block) { compat::init_types<Block>(); },
                  std::make_integer_sequence<int, type_id_count>{});
  });
}

void detail::add_types(caf::actor_system_config& cfg) {
  if (compat::is_prepared<errc>(cfg)) return;
  platform::open_standard_descriptors(); // With CAF 0.17, a program need not call `init_types`.
  for_each_type([&]<class Block>(Block) { compat::add_types<Block>(cfg); },
                std::make_integer_sequence<int, type_id_count>{});
  compat::add_error_category<errc>(cfg, render_error_code);
}

caf::error actors::check_types_are_registered() {
  if (compat::is_registered<actors::call_msg>()) return {};
  return caf::make_error(caf::sec::unknown_type,
                         std::string{"rollcall's message types are not registered: write "
                                     "CAF_MAIN(caf::id_block::rollcall), or call "
                                     "rollcall::init_types() before you create the config"});
}

void actors::report_failed_start(const std::string& node, const std::string& tracker,
                                 const caf::error& failure) {
  const auto code = code_of(failure);
  if (!failure || code == errc::shutting_down || code == errc::ignored) return;
  const notice message{
      notice_level::error, "start_failed", code, node, tracker, text_of(failure), true};
  if (check_types_are_registered())
    platform::write_standard_error(to_string(message) + "\n");
  else
    notify(message);
}

} // namespace rollcall
