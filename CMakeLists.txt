cmake_minimum_required(VERSION 4.4)
project(rollcall VERSION 1.0.0 LANGUAGES CXX
        DESCRIPTION "Distributed presence tracking for the C++ Actor Framework")

if((CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
   OR (CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 22))
  message(FATAL_ERROR "rollcall needs GCC 16 or Clang 22, but ${CMAKE_CXX_COMPILER} is ${CMAKE_CXX_COMPILER_VERSION}: "
                      "set CXX to a newer compiler, and configure again with --fresh")
endif()

# These settings are for this project alone: a parent that adds it as a subdirectory keeps its own
# build type, standard, flags and output folders.
if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "" FORCE)
endif()
option(BUILD_SHARED_LIBS "rollcall::rollcall is the shared library" OFF)
option(ROLLCALL_BOTH_LIBRARIES "build and install the static and the shared library"
       ${PROJECT_IS_TOP_LEVEL})
option(ROLLCALL_INSTALL "install rollcall (off: targets that link it can not be exported)" ON)
option(ROLLCALL_BUILD_EXAMPLES "build the examples" ${PROJECT_IS_TOP_LEVEL})
option(ROLLCALL_BUILD_SIMULATION "build and install the simulation (std only), for users' tests"
       ${PROJECT_IS_TOP_LEVEL})
option(ROLLCALL_WITH_CAF "build what needs CAF (off: crdt, gossip and their tests only)" ON)
option(ROLLCALL_PORTABLE "use only POSIX calls on Linux, as on other systems (base/platform.cpp)" OFF)
option(ROLLCALL_WERROR "warnings are errors" OFF)
option(ROLLCALL_FUZZ "build the fuzz targets for libFuzzer (clang)" OFF)
set(ROLLCALL_FIRST_TYPE_ID "" CACHE STRING "first of rollcall's CAF type ids (include/rollcall/detail/caf_compat.hpp)")
set(ROLLCALL_SANITIZE "" CACHE STRING "address,undefined or thread")

# The sources need C++23. The installed headers need only C++20, so that a program can keep its standard.
if(NOT CMAKE_CXX_STANDARD MATCHES "^2[3-9]$")
  set(CMAKE_CXX_STANDARD 23)
endif()
set(CMAKE_CXX_SCAN_FOR_MODULES OFF) # There are none, and a scan rules out unity builds.
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
if(PROJECT_IS_TOP_LEVEL)
  set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
  set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
  if(NOT DEFINED CMAKE_INSTALL_RPATH_USE_LINK_PATH)
    set(CMAKE_INSTALL_RPATH_USE_LINK_PATH ON) # installed programs find a CAF outside the system's directories
  endif()
endif()
list(PREPEND CMAKE_MODULE_PATH ${CMAKE_CURRENT_SOURCE_DIR}/cmake)
include(GNUInstallDirs)
include(rollcall_target)

# script/bootstrap unpacks Boost there if it can not install it. Its archives are linked, since the
# system does not find its shared libraries.
if(PROJECT_IS_TOP_LEVEL AND EXISTS ${PROJECT_SOURCE_DIR}/build/boost/usr/include/boost/version.hpp)
  list(PREPEND CMAKE_PREFIX_PATH ${PROJECT_SOURCE_DIR}/build/boost/usr)
  set(Boost_USE_STATIC_LIBS ON)
endif()

configure_file(cmake/version.hpp.in ${PROJECT_BINARY_DIR}/generated/rollcall/version.hpp @ONLY)
include(rollcall_dependencies) # also has the options for the gateway, tools, tests and benchmarks

# An assertion or a sanitizer would detect a canary before the simulation can, so builds with either
# have no canaries.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" OR ROLLCALL_SANITIZE)
  set(with_canaries OFF)
else()
  set(with_canaries ${ROLLCALL_BUILD_TOOLS})
endif()
option(ROLLCALL_CANARIES "build the libraries with bugs, too, for rollcall_sim --canaries" ${with_canaries})
if(ROLLCALL_CANARIES STREQUAL "IGNORE")
  message(STATUS "rollcall: script/test has left out the seeded bugs: script/build adds them again")
endif()

# Ninja starts compilers in the order of these directories, and this one takes longest.
if(ROLLCALL_WITH_CAF)
  add_subdirectory(actors)
endif()
# The other layers, lowest first. test/tree/layers checks that each includes only those below it.
add_subdirectory(base)
if(ROLLCALL_PORTABLE)
  target_compile_definitions(rollcall_base PUBLIC ROLLCALL_PORTABLE)
endif()
add_subdirectory(crdt)
add_subdirectory(cluster)
if(ROLLCALL_WITH_CAF)
  include(rollcall_library)
  add_subdirectory(sim/cluster)
endif()
include_directories(apps) # for all that is built on the library
if(ROLLCALL_BUILD_SIMULATION OR ROLLCALL_BUILD_TOOLS OR ROLLCALL_BUILD_TESTS)
  add_subdirectory(sim)
  if(ROLLCALL_CANARIES)
    add_subdirectory(test/tree/canaries canaries)
  endif()
endif()
if(ROLLCALL_BUILD_TOOLS OR ROLLCALL_BUILD_TESTS OR ROLLCALL_BUILD_GATEWAY)
  add_subdirectory(server/json)
endif()
if((ROLLCALL_BUILD_TOOLS OR ROLLCALL_BUILD_GATEWAY) AND ROLLCALL_WITH_CAF)
  add_subdirectory(server/gateway)
endif()
if(ROLLCALL_BUILD_TOOLS)
  add_subdirectory(server/phoenix)
  if(ROLLCALL_WITH_CAF)
    add_subdirectory(server/cli)
  endif()
  add_subdirectory(tools)
endif()
if(ROLLCALL_BUILD_TESTS)
  enable_testing()
  add_subdirectory(test)
endif()
if(ROLLCALL_BUILD_BENCH)
  add_subdirectory(bench)
endif()
if(ROLLCALL_BUILD_EXAMPLES)
  add_subdirectory(examples)
endif()
if(ROLLCALL_BUILD_TESTS)
  add_subdirectory(test/tree/schedule) # after all tests
endif()
if(ROLLCALL_WITH_CAF AND ROLLCALL_INSTALL)
  include(rollcall_install)
  if(PROJECT_IS_TOP_LEVEL)
    include(rollcall_packages)
  endif()
endif()
