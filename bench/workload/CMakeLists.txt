# rollcall_workload_node: one server of the application that `run` starts. `run` also configures this
# directory as a project of its own, to build it optimized against any installed release.
if(CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR)
  cmake_minimum_required(VERSION 4.4)
  project(workload LANGUAGES CXX)
  find_package(rollcall 0.9 REQUIRED)
endif()
add_executable(rollcall_workload_node node.cpp)
target_link_libraries(rollcall_workload_node PRIVATE rollcall::rollcall)
if(PROJECT_NAME STREQUAL "rollcall")
  rollcall_target(rollcall_workload_node)
  rollcall_light(rollcall_workload_node)
  add_test(NAME workload
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run --short --build $<TARGET_FILE:rollcall_workload_node>)
  add_test(NAME workload_impostor
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run --short --build $<TARGET_FILE:rollcall_workload_node> visits
                   --set impostors=1 --set burst=0 --set duration_ms=100)
  set_tests_properties(workload_impostor PROPERTIES PASS_REGULAR_EXPRESSION "FAILED: [^\n]*absent_senders")
  set_tests_properties(workload workload_impostor PROPERTIES TIMEOUT 900)
  add_test(NAME workload_criteria COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/criteria-test)
endif()
