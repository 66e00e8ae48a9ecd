# The examples of the previous release, with that release's own tests of them. `run` sets TREE (the
# sources of that release) and INSTALLED (an installation of this tree).
cmake_minimum_required(VERSION 4.4)
project(previous LANGUAGES CXX)
list(PREPEND CMAKE_PREFIX_PATH ${INSTALLED})
find_package(rollcall REQUIRED COMPONENTS gateway testing OPTIONAL_COMPONENTS prometheus)
enable_testing()

# The release's CMake files expect these variables and targets.
set(PROJECT_SOURCE_DIR ${TREE})
set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
set(ROLLCALL_BUILD_TESTS ON)
set(ROLLCALL_WITH_CAF ON)
add_executable(rollcall_program IMPORTED)
set_target_properties(rollcall_program PROPERTIES IMPORTED_LOCATION ${INSTALLED}/bin/rollcall)
add_library(rollcall_gateway_component ALIAS rollcall::gateway)
list(APPEND CMAKE_MODULE_PATH ${TREE}/cmake)
include(rollcall_target)
# Without a build type nothing is optimized, and all examples share one precompiled header.
add_subdirectory(${TREE}/examples examples)

# `run` leaves out the hub's own test, which waits for minutes in faults that this tree tests, too.
add_test(NAME example_device_hub_deploys COMMAND ${TREE}/test/system/device_hub/run.py
                                                 $<TARGET_FILE:example_device_hub> rolling_deploys ordinary_requests)
add_test(NAME example_web_chat COMMAND ${TREE}/test/tree/docs/expect "http://127.0.0.1:[0-9]+"
                                       $<TARGET_FILE:example_web_chat>)
# These pages run the README's program and the steps of the tutorial.
file(MAKE_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
file(CREATE_LINK ${INSTALLED}/bin/rollcall ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/rollcall SYMBOLIC)
foreach(page README.md docs/cpp/tutorial.md)
  add_test(NAME ${page} COMMAND python3 ${TREE}/test/tree/docs/terminals.py ${TREE}/${page} ${PROJECT_BINARY_DIR})
endforeach()
