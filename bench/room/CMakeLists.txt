# rollcall_room_bench: a crowd in one room. This directory is also a project of its own, so that it
# can be built against an installed release.
if(CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR)
  cmake_minimum_required(VERSION 4.4)
  project(room LANGUAGES CXX)
  find_package(rollcall REQUIRED)
endif()
add_executable(rollcall_room_bench main.cpp)
target_link_libraries(rollcall_room_bench PRIVATE rollcall::rollcall)
if(PROJECT_NAME STREQUAL "rollcall")
  set_target_properties(rollcall_room_bench PROPERTIES EXCLUDE_FROM_ALL ON) # only bench/record runs it
  rollcall_target(rollcall_room_bench)
endif()
