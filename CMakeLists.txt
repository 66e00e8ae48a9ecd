cmake_minimum_required(VERSION 3.22)
project(rollcall VERSION 0.9.0 LANGUAGES CXX
        DESCRIPTION "Distributed presence tracking for the C++ Actor Framework")

if(POLICY CMP0167)
  cmake_policy(SET CMP0167 NEW) # CMake 3.30 and later: Boost's own package is used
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
option(ROLLCALL_BUILD_TESTS "build the tests" ${PROJECT_IS_TOP_LEVEL})
option(ROLLCALL_BUILD_TOOLS "build the programs" ${PROJECT_IS_TOP_LEVEL})
option(ROLLCALL_BUILD_GATEWAY "build the library rollcall::gateway (needs Boost)"
       ${ROLLCALL_BUILD_TOOLS})
option(ROLLCALL_BUILD_BENCH "build the benchmarks" ${PROJECT_IS_TOP_LEVEL})
option(ROLLCALL_BUILD_EXAMPLES "build the examples" ${PROJECT_IS_TOP_LEVEL})
option(ROLLCALL_BUILD_SIMULATION "build and install the simulation (std only), for users' tests"
       ${PROJECT_IS_TOP_LEVEL})
option(ROLLCALL_WITH_CAF "build what needs CAF (off: crdt, gossip and their tests only)" ON)
option(ROLLCALL_WERROR "warnings are errors" OFF)
option(ROLLCALL_FUZZ "build the fuzz targets for libFuzzer (clang)" OFF)
set(ROLLCALL_FIRST_TYPE_ID "" CACHE STRING "first of rollcall's CAF type ids (include/rollcall/detail/caf_compat.hpp)")
set(ROLLCALL_SANITIZE "" CACHE STRING "address,undefined or thread")
# An assertion or a sanitizer would detect a canary before the simulation can, so builds with either
# have no canaries.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" OR ROLLCALL_SANITIZE)
  set(with_canaries OFF)
else()
  set(with_canaries ${ROLLCALL_BUILD_TOOLS})
endif()
option(ROLLCALL_CANARIES "build the libraries with bugs, too, for rollcall_sim --canaries" ${with_canaries})

if(NOT CMAKE_CXX_STANDARD)
  set(CMAKE_CXX_STANDARD 20)
endif()
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
if(PROJECT_IS_TOP_LEVEL)
  set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
  set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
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
find_package(Threads REQUIRED)

# The layers, lowest first. Each links only the layers below it. All but cluster/caf
# and actors build without CAF on their link line, which proves that they do not need
# it.
if(ROLLCALL_WITH_CAF)
  find_package(OpenSSL REQUIRED) # CAF's own package names it and does not look for it
  find_package(CAF MODULE REQUIRED) # cmake/FindCAF.cmake
  find_package(fmt REQUIRED)
endif()
add_subdirectory(base)
add_subdirectory(crdt)
add_subdirectory(cluster)
if(ROLLCALL_WITH_CAF)
  add_subdirectory(actors)
  include(rollcall_library)
endif()
if(ROLLCALL_BUILD_SIMULATION OR ROLLCALL_BUILD_TOOLS OR ROLLCALL_BUILD_TESTS)
  add_subdirectory(sim)
  if(ROLLCALL_CANARIES)
    add_subdirectory(test/canaries canaries)
  endif()
endif()
if(ROLLCALL_BUILD_TOOLS OR ROLLCALL_BUILD_TESTS OR ROLLCALL_BUILD_GATEWAY)
  add_subdirectory(json)
endif()
if((ROLLCALL_BUILD_TOOLS OR ROLLCALL_BUILD_GATEWAY) AND ROLLCALL_WITH_CAF)
  add_subdirectory(gateway)
endif()
if(ROLLCALL_BUILD_TOOLS)
  add_subdirectory(phoenix)
  if(ROLLCALL_WITH_CAF)
    add_subdirectory(program)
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
if(ROLLCALL_WITH_CAF AND ROLLCALL_INSTALL)
  include(rollcall_install)
  if(PROJECT_IS_TOP_LEVEL)
    include(rollcall_packages)
  endif()
endif()
