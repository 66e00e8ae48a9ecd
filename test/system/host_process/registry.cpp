#include "registry.hpp"

#include <caf/exit_reason.hpp>

#include <utility>

namespace {

/// Makes this library depend on CAF, so that CAF is finalized later.
const auto uses_caf = to_string(caf::exit_reason::normal);
std::shared_ptr<void> registered;

} // namespace

void register_service(std::shared_ptr<void> service) { registered = std::move(service); }
