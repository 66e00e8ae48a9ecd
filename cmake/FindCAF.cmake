# Finds CAF 0.17.6, or 1.x from 1.1 on, and offers its libraries as CAF::core, CAF::io and, where they are
# installed, CAF::openssl and CAF::net (1.x only). Sets CAF_VERSION, and CAF_HEADERS to the directory
# that contains caf/. CAF has its own CMake package since 0.18.
#
# A CAF that rollcall cannot use counts as not found, and CAF_NOT_FOUND_MESSAGE says why. An installed
# rollcall sets _caf_built_with to the only version that it can use.
#
# A message that starts with a space is not wrapped by CMake.
if(NOT TARGET CAF::core) # otherwise the parent project builds it or has found it
  find_package(CAF CONFIG QUIET COMPONENTS core io)
endif()
set(CAF_HEADERS)
set(_caf_roots) # A CAF that the project builds has its generated headers in a second directory.
if(TARGET CAF::core)
  get_target_property(_caf_directories CAF::core INTERFACE_INCLUDE_DIRECTORIES)
  foreach(_caf_directory IN LISTS _caf_directories)
    # Conan names the directories for each configuration.
    string(REGEX REPLACE "^\\$<(BUILD_INTERFACE|\\$<CONFIG:[^>]*>):|>$" "" _caf_directory "${_caf_directory}")
    list(APPEND _caf_roots "${_caf_directory}")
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
  foreach(root IN LISTS CAF_HEADERS _caf_roots)
    if(EXISTS "${root}/caf/${header}")
      file(STRINGS "${root}/caf/${header}" line REGEX "${pattern}" LIMIT_COUNT 1)
      break()
    endif()
  endforeach()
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

# CAF's development branch calls itself 1.1.0, but has the incompatible API of the next major version.
_caf_header_line(_caf_next_api fwd.hpp "^enum class type_id_t")
_caf_header_line(_caf_no_exceptions detail/build_config.hpp "^#define CAF_NO_EXCEPTIONS|#undef CAF_ENABLE_EXCEPTIONS")

set(_caf_needed "rollcall needs CAF 1.x (1.1 or later) or 0.17.6")
set(_caf_problem "")
if(NOT TARGET CAF::core AND NOT (CAF_INCLUDE_DIR AND CAF_CORE_LIBRARY))
  set(_caf_problem "${_caf_needed}, and found none: install CAF (Debian: libcaf-dev), or add its prefix to "
                   "CMAKE_PREFIX_PATH. A project that fetches CAF must add it before rollcall.")
elseif(CAF_VERSION AND NOT CAF_VERSION VERSION_EQUAL 0.17.6
       AND (CAF_VERSION VERSION_LESS 1 OR CAF_VERSION VERSION_GREATER_EQUAL 2))
  set(_caf_problem "${_caf_needed}, and found ${CAF_VERSION} in ${CAF_HEADERS}: "
                   "add the prefix of a supported CAF to CMAKE_PREFIX_PATH")
elseif(CAF_VERSION MATCHES "^1\\.0\\.")
  set(_caf_problem "rollcall cannot use CAF ${CAF_VERSION} in ${CAF_HEADERS}, which runs the compiler out of "
                   "memory on a typed actor with as many handlers as a tracker: use the latest 1.x release")
elseif(_caf_next_api)
  set(_caf_problem "${_caf_needed}, and found CAF's development branch in ${CAF_HEADERS}: "
                   "use a release of CAF, such as 1.2.0")
elseif(NOT TARGET CAF::io AND (TARGET CAF::core OR NOT CAF_IO_LIBRARY))
  set(_caf_problem "rollcall needs CAF's I/O module, which the CAF in ${CAF_HEADERS} does not have: "
                   "build CAF with CAF_ENABLE_IO_MODULE=ON (0.17: CAF_NO_IO=OFF)")
elseif(_caf_no_exceptions)
  set(_caf_problem "rollcall restarts a shard that throws, but the CAF in ${CAF_HEADERS} was built without "
                   "exceptions: build CAF with CAF_ENABLE_EXCEPTIONS=ON (0.17: CAF_NO_EXCEPTIONS=OFF)")
elseif(CAF_VERSION AND _caf_built_with AND NOT CAF_VERSION VERSION_EQUAL _caf_built_with)
  # No two versions of CAF are binary compatible.
  set(_caf_problem "this rollcall was built with CAF ${_caf_built_with}, but CMake found CAF ${CAF_VERSION} in "
                   "${CAF_HEADERS}: select CAF ${_caf_built_with} with CMAKE_PREFIX_PATH, or rebuild rollcall with your CAF")
endif()
if(_caf_problem)
  string(CONCAT CAF_NOT_FOUND_MESSAGE " " ${_caf_problem})
  if(CAF_FIND_REQUIRED)
    message(FATAL_ERROR "${CAF_NOT_FOUND_MESSAGE}")
  endif()
  set(CAF_FOUND FALSE)
  return()
endif()

set(CAF_FOUND TRUE)
include(FindPackageHandleStandardArgs)
if(NOT TARGET CAF::core)
  find_package_handle_standard_args(CAF REQUIRED_VARS CAF_INCLUDE_DIR VERSION_VAR CAF_VERSION)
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
  # CAF 0.17 dereferences a null pointer to an empty tuple when it spawns a function without arguments.
  # libstdc++ would detect that in code that is not optimized, and abort.
  if(CAF_VERSION VERSION_LESS 1)
    target_compile_definitions(CAF::core INTERFACE _GLIBCXX_NO_ASSERTIONS)
  endif()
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
if(NOT TARGET libcaf_core)
  cmake_language(EVAL CODE
    "cmake_language(DEFER DIRECTORY [[${CMAKE_SOURCE_DIR}]] CALL _caf_refuse_second [[${CAF_HEADERS}]])")
endif()
