// A shared library of the application that does not depend on rollcall.
#pragma once

#include <memory>

/// Keeps `service` in a global variable, which `exit()` destroys after those of the executable.
void register_service(std::shared_ptr<void> service);
