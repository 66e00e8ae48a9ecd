// The headers of CAF that rollcall needs, as system headers, so that their warnings do not
// appear.
#pragma once
#pragma GCC system_header

#include <caf/type_id.hpp>

#include <type_traits>

// That branch calls itself 1.1.0, but has the API of the next major version.
static_assert(!std::is_enum_v<caf::type_id_t>,
              "rollcall needs CAF 1.x (1.1 or later) or 0.17.6, and "
              "found CAF's development branch: use a release of CAF, such as 1.2.0");

#include <caf/actor.hpp>
#include <caf/actor_addr.hpp>
#include <caf/actor_cast.hpp>
#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/binary_deserializer.hpp>
#include <caf/binary_serializer.hpp>
#include <caf/blocking_actor.hpp>
#include <caf/config.hpp>
#include <caf/error.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/exit_reason.hpp>
#include <caf/expected.hpp>
#include <caf/init_global_meta_objects.hpp>
#include <caf/is_error_code_enum.hpp>
#include <caf/mailbox_element.hpp>
#include <caf/message_id.hpp>
#include <caf/response_promise.hpp>
#include <caf/result.hpp>
#include <caf/resumable.hpp>
#include <caf/scoped_actor.hpp>
#include <caf/sec.hpp>
#include <caf/send.hpp>
#include <caf/system_messages.hpp>
#include <caf/type_id.hpp>
#include <caf/typed_actor.hpp>
#include <caf/typed_event_based_actor.hpp>
#include <caf/typed_response_promise.hpp>
#if CAF_MAJOR_VERSION < 1
#  include <caf/message_view.hpp>
#  include <caf/meta/load_callback.hpp>
#  include <caf/meta/type_name.hpp>
#  include <caf/scheduler/abstract_coordinator.hpp>
#  include <caf/scoped_execution_unit.hpp>
#else
#  include <caf/anon_mail.hpp>
#  include <caf/byte_buffer.hpp>
#  include <caf/scheduler.hpp>
#  include <caf/span.hpp>
#endif
