#include "cluster/runtime/user_code.hpp"

#include "cluster/runtime/simulator.hpp"
#include "rollcall/error.hpp"

#include <cstdlib>
#include <cxxabi.h>
#include <memory>
#include <string_view>
#include <typeinfo>

namespace rollcall {

namespace {

/// Requires that an exception is being handled.
std::string current_exception_type() {
  const auto* type = abi::__cxa_current_exception_type();
  if (type == nullptr) return "unknown";
  int status = 0;
  const std::unique_ptr<char, void (*)(void*)> name{
      abi::__cxa_demangle(type->name(), nullptr, nullptr, &status), std::free};
  return name ? name.get() : type->name();
}

std::string message_or_empty(const std::exception_ptr& thrown) {
  try {
    std::rethrow_exception(thrown);
  } catch (const std::exception& x) {
    return x.what();
  } catch (const caf::error& x) {
    return render(x);
  } catch (const errc& x) {
    return render(make_error(x));
  } catch (const std::string& x) {
    return x;
  } catch (const std::string_view& x) {
    return std::string{x};
  } catch (const char* x) {
    return x == nullptr ? "" : x;
  } catch (...) {
    return "an exception that is not a std::exception, of type " + current_exception_type();
  }
}

} // namespace

std::string exception_message(const std::exception_ptr& thrown) {
  auto message = message_or_empty(thrown);
  return message.empty() ? "an exception without a message" : message;
}

std::string on_user_exception(const std::exception_ptr& thrown) {
  auto message = exception_message(thrown);
  if (auto* const simulation = cluster::simulator::current())
    simulation->report_exception("a callback", message);
  return message;
}

} // namespace rollcall
