# Finds CAF 0.17.6, or 1.x from 1.1 on, and offers its libraries as CAF::core, CAF::io and, where they are
# installed, CAF::openssl and CAF::net (1.x only). Sets CAF_VERSION, and CAF_HEADERS to the directory
# that contains caf/. CAF has its own CMake package since 0.18.
#
# A message that starts with a space is not wrapped by CMake.
if(NOT TARGET CAF::core) # otherwise the parent project builds it or has found it
  find_package(CAF CONFIG QUIET COMPONENTS core io)
endif()
set(CAF_HEADERS)
if(TARGET CAF::core)
  get_target_property(_caf_directories CAF::core INTERFACE_INCLUDE_DIRECTORIES)
  foreach(_caf_directory IN LISTS _caf_directories)
    # Conan names the directories for each configuration.
    string(REGEX REPLACE "^\\$<(BUILD_INTERFACE|\\$<CONFIG:[^>]*>):|>$" "" _caf_directory "${_caf_directory}")
    if(NOT CAF_HEADERS AND EXISTS "${_caf_directory}/caf/config.hpp")
      set(CAF_HEADERS "${_caf_directory}")
    endif()
  endforeach()
else()
  find_path(CAF_INCLUDE_DIR caf/all.hpp)
  find_library(CAF_CORE_LIBRARY caf_core)
  find_library(CAF_IO_LIBRARY caf_io)
  find_library(CAF_OPENSSL_LIBRARY caf_openssl)
  mark_as_advanced(CAF_INCLUDE_DIR CAF_CORE_LIBRARY CAF_IO_LIBRARY CAF_OPENSSL_LIBRARY)
  if(CAF_INCLUDE_DIR)
    set(CAF_HEADERS "${CAF_INCLUDE_DIR}")
  endif()
endif()

# _caf_header_line(<variable> <header> <regular expression>): the first line that matches, or "".
function(_caf_header_line variable header pattern)
  set(line "")
  if(CAF_HEADERS AND EXISTS "${CAF_HEADERS}/caf/${header}")
    file(STRINGS "${CAF_HEADERS}/caf/${header}" line REGEX "${pattern}" LIMIT_COUNT 1)
  endif()
  set(${variable} "${line}" PARENT_SCOPE)
endfunction()

# The headers know the version even if CAF was found in another scope. 1706 is 0.17.6.
_caf_header_line(_caf_string detail/build_config.hpp "^#define CAF_VERSION_STR ")
_caf_header_line(_caf_number config.hpp "^#define CAF_VERSION [0-9]+$")
if(_caf_string MATCHES "\"([0-9.]+)\"")
  set(CAF_VERSION ${CMAKE_MATCH_1})
elseif(_caf_number MATCHES "([0-9]+)$")
  math(EXPR _caf_major "${CMAKE_MATCH_1} / 10000")
  math(EXPR _caf_minor "${CMAKE_MATCH_1} / 100 % 100")
  math(EXPR _caf_patch "${CMAKE_MATCH_1} % 100")
  set(CAF_VERSION ${_caf_major}.${_caf_minor}.${_caf_patch})
endif()

set(_caf_advice "add the prefix of a supported CAF to CMAKE_PREFIX_PATH")
if(CAF_VERSION AND NOT CAF_VERSION VERSION_EQUAL 0.17.6
   AND (CAF_VERSION VERSION_LESS 1 OR CAF_VERSION VERSION_GREATER_EQUAL 2))
  message(FATAL_ERROR
          " rollcall needs CAF 0.17.6 or 1.1, and found ${CAF_VERSION} in ${CAF_HEADERS}: ${_caf_advice}")
endif()
if(CAF_VERSION MATCHES "^1\\.0\\.")
  message(FATAL_ERROR " rollcall cannot use CAF ${CAF_VERSION} in ${CAF_HEADERS}, which runs the compiler out of "
                      "memory on a typed actor with as many handlers as a tracker: use CAF 1.1.0 or later")
endif()
# CAF's development branch calls itself 1.1.0, but has the incompatible API of the next major version.
_caf_header_line(_caf_next_api fwd.hpp "^enum class type_id_t")
if(_caf_next_api)
  message(FATAL_ERROR " rollcall needs CAF 0.17.6 or 1.1, and found CAF's development branch in "
                      "${CAF_HEADERS}: use a release of CAF, such as 1.1.0")
endif()

include(FindPackageHandleStandardArgs)
if(TARGET CAF::core)
  if(NOT TARGET CAF::io)
    message(FATAL_ERROR " rollcall needs CAF's I/O module, which the CAF in ${CAF_HEADERS} does not have: "
                        "build CAF with CAF_ENABLE_IO_MODULE=ON")
  endif()
  set(CAF_FOUND TRUE)
else()
  find_package_handle_standard_args(
    CAF REQUIRED_VARS CAF_INCLUDE_DIR CAF_CORE_LIBRARY CAF_IO_LIBRARY VERSION_VAR CAF_VERSION
    REASON_FAILURE_MESSAGE "Install CAF (Debian: libcaf-dev), or add its prefix to CMAKE_PREFIX_PATH. A project that fetches CAF must add it before rollcall.")
endif()
if(CAF_FOUND AND NOT TARGET CAF::core)
  find_package(Threads REQUIRED)
  foreach(_caf_part core io openssl)
    string(TOUPPER ${_caf_part} _caf_upper)
    if(CAF_${_caf_upper}_LIBRARY)
      add_library(CAF::${_caf_part} UNKNOWN IMPORTED)
      set_target_properties(CAF::${_caf_part} PROPERTIES IMPORTED_LOCATION ${CAF_${_caf_upper}_LIBRARY}
                                                         INTERFACE_INCLUDE_DIRECTORIES ${CAF_INCLUDE_DIR})
    endif()
  endforeach()
  target_link_libraries(CAF::core INTERFACE Threads::Threads)
  target_link_libraries(CAF::io INTERFACE CAF::core)
  if(TARGET CAF::openssl)
    find_package(OpenSSL REQUIRED)
    target_link_libraries(CAF::openssl INTERFACE CAF::io OpenSSL::SSL OpenSSL::Crypto)
  endif()
endif()

# A project that builds CAF after this point would link two CAFs: its own, and through rollcall the
# installed one. That shows only when all its directories are read.
function(_caf_refuse_second installed)
  if(TARGET libcaf_core)
    message(FATAL_ERROR " rollcall uses the CAF in ${installed}, but this project builds another one: "
                        "add CAF before rollcall, as in FetchContent_MakeAvailable(caf rollcall)")
  endif()
endfunction()
if(CAF_FOUND AND NOT TARGET libcaf_core)
  cmake_language(EVAL CODE
    "cmake_language(DEFER DIRECTORY [[${CMAKE_SOURCE_DIR}]] CALL _caf_refuse_second [[${CAF_HEADERS}]])")
endif()
