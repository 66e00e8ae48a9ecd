# A project that builds rollcall as a subdirectory, in C++23, and exports a library
# that links it. The test sets FETCHCONTENT_SOURCE_DIR_ROLLCALL, so nothing is downloaded.
cmake_minimum_required(VERSION 4.4)
project(parent VERSION 1.0 LANGUAGES CXX)
set(CMAKE_CXX_STANDARD 23)
set(ROLLCALL_BUILD_SIMULATION ON)
set(ROLLCALL_FIRST_TYPE_ID 3000 CACHE STRING "")
include(FetchContent)
FetchContent_Declare(rollcall GIT_REPOSITORY "${ROLLCALL_REPOSITORY}" GIT_TAG main)
FetchContent_MakeAvailable(rollcall)
if(NOT TARGET rollcall::simulation)
  message(FATAL_ERROR "ROLLCALL_BUILD_SIMULATION has not added rollcall::simulation")
endif()

add_library(guests guests.cpp)
target_link_libraries(guests PUBLIC rollcall::rollcall)
add_executable(program program.cpp)
target_link_libraries(program PRIVATE guests)
add_executable(partition_test ../consumer/partition_test.cpp)
target_link_libraries(partition_test PRIVATE rollcall::testing)

file(WRITE ${PROJECT_BINARY_DIR}/parent-config.cmake
     "include(CMakeFindDependencyMacro)\nfind_dependency(rollcall)\n"
     "include(\${CMAKE_CURRENT_LIST_DIR}/parent-targets.cmake)\n")
install(TARGETS guests EXPORT parent-targets)
target_include_directories(guests PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}> $<INSTALL_INTERFACE:include>)
install(FILES guests.hpp DESTINATION include)
install(EXPORT parent-targets NAMESPACE parent:: DESTINATION lib/cmake/parent)
install(FILES ${PROJECT_BINARY_DIR}/parent-config.cmake DESTINATION lib/cmake/parent)

# Settings that parent_keeps_its_settings.cmake checks.
get_property(tests DIRECTORY ${rollcall_SOURCE_DIR} PROPERTY TESTS)
file(WRITE ${PROJECT_BINARY_DIR}/seen.cmake
     "set(build_type \"${CMAKE_BUILD_TYPE}\")\nset(standard \"${CMAKE_CXX_STANDARD}\")\n"
     "set(flags \"${CMAKE_CXX_FLAGS}\")\nset(bin \"${CMAKE_RUNTIME_OUTPUT_DIRECTORY}\")\n"
     "set(tests \"${tests}\")\n")
