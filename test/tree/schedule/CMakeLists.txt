# What script/test builds, and how it orders the tests. This directory must be added last.

# rollcall_programs(<name> <target>...): a target that builds those of the targets that this build has.
function(rollcall_programs name)
  add_custom_target(${name})
  foreach(target IN LISTS ARGN)
    if(TARGET ${target})
      add_dependencies(${name} ${target})
    endif()
  endforeach()
endfunction()

# `cmake --install` and script/packages need these. The test default_suites fails if one is missing.
rollcall_programs(installed_targets
  rollcall_static rollcall_shared rollcall_testing rollcall_simulation rollcall_gateway_component
  rollcall_program rollcall_sim rollcall_gateway_sim rollcall_replay)

# Without options, script/test builds only default_tests, and with --server only server_tests. It compiles the
# second group of each while the real-time suites run. A test that needs another program must have the label
# full or extended.
rollcall_programs(default_real_time_tests test_actors test_net keys_hub)
rollcall_programs(default_tests default_real_time_tests test_crdt test_protocols test_virtual)
if(TARGET rollcall_program)
  rollcall_programs(server_real_time_tests
    rollcall_demo rollcall_program gateway_application rollcall_faults test_process test_guarantees example_readme)
  rollcall_programs(server_tests server_real_time_tests installed_targets)
endif()

if(PROJECT_IS_TOP_LEVEL AND CMAKE_GENERATOR STREQUAL "Ninja" AND TARGET rollcall_demo AND NOT ROLLCALL_SANITIZE)
  add_test(NAME default_suites COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/default-suites ${CMAKE_CTEST_COMMAND}
                                       ${CMAKE_MAKE_PROGRAM} ${PROJECT_BINARY_DIR})
  add_test(NAME demo_build COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/demo-build ${CMAKE_COMMAND} ${CMAKE_MAKE_PROGRAM}
                                   ${CMAKE_CXX_COMPILER})
  set_tests_properties(demo_build PROPERTIES LABELS "install;full")
  rollcall_tests_find_caf()
endif()

if(PROJECT_IS_TOP_LEVEL)
  add_test(NAME own_network COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/own-network "" "a;[b")
  set_tests_properties(own_network PROPERTIES SKIP_RETURN_CODE 77)
endif()

# All tests in these directories, and in those below them, get the label full. Those in server/ get the label server.
string(CONCAT full_directories "^(bench|examples|server/(bench|test/(fuzz|with_library))|test/(actors/schedules"
                               "|compat/(conformance|install)|system/(fuzz|host_process|spawn)))(/|$)")
set(full_tests)
set(server_tests)
set(compiled)
set(directories ${PROJECT_SOURCE_DIR})
while(directories)
  list(POP_FRONT directories directory)
  get_directory_property(below DIRECTORY ${directory} SUBDIRECTORIES)
  list(APPEND directories ${below})
  cmake_path(RELATIVE_PATH directory BASE_DIRECTORY ${PROJECT_SOURCE_DIR} OUTPUT_VARIABLE name)
  get_directory_property(tests DIRECTORY ${directory} TESTS)
  if(name MATCHES "${full_directories}")
    list(APPEND full_tests ${tests})
  endif()
  if(name MATCHES "^server/")
    list(APPEND server_tests ${tests})
  endif()
  get_directory_property(targets DIRECTORY ${directory} BUILDSYSTEM_TARGETS)
  foreach(target IN LISTS targets)
    get_property(sources TARGET ${target} PROPERTY SOURCES)
    foreach(source IN LISTS sources)
      cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY ${directory})
      string(APPEND compiled "${target} ${source}\n")
    endforeach()
  endforeach()
endwhile()
file(CONFIGURE OUTPUT full_tests.cmake CONTENT "set(full_tests ${full_tests})\nset(server_tests ${server_tests})\n")

# Only a build with all parts has all suites. The bridge to Phoenix is optional, since it needs Erlang.
if(PROJECT_IS_TOP_LEVEL AND ROLLCALL_BUILD_TOOLS AND ROLLCALL_BUILD_EXAMPLES AND TARGET rollcall_gateway
   AND NOT ROLLCALL_SANITIZE)
  set(left_out)
  if(NOT TARGET rollcall_phoenix)
    list(APPEND left_out server/test/phoenix/)
  endif()
  file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/compiled.txt "${compiled}")
  add_test(NAME sources_used COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/sources-used ${PROJECT_BINARY_DIR}
                                     ${CMAKE_CURRENT_BINARY_DIR}/compiled.txt ${left_out})
endif()

# CMake cannot set properties of tests in other directories, but CTest can.
set_property(DIRECTORY PROPERTY TEST_INCLUDE_FILES ${CMAKE_CURRENT_BINARY_DIR}/full_tests.cmake
                                                   ${CMAKE_CURRENT_SOURCE_DIR}/schedule.cmake)
