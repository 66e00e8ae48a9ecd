# What script/test builds, and how it orders the tests. This directory must be added last.

# CMake cannot set properties of tests in other directories, but CTest can.
set_property(DIRECTORY PROPERTY TEST_INCLUDE_FILES ${CMAKE_CURRENT_SOURCE_DIR}/schedule.cmake)

# default_tests builds everything, except for what only `script/test --extended` needs.
set(extended_only ${PROJECT_SOURCE_DIR}/bench ${PROJECT_SOURCE_DIR}/test/exhaustive)
set(extended_targets test_mesh_canaries test_net_portable test_phoenix_node)
add_custom_target(default_tests)
if(TARGET rollcall_workload_node) # the one program of bench/ that a regular test runs
  add_dependencies(default_tests rollcall_workload_node)
endif()
set(directories ${PROJECT_SOURCE_DIR})
while(directories)
  list(POP_FRONT directories directory)
  get_directory_property(below DIRECTORY ${directory} SUBDIRECTORIES)
  list(REMOVE_ITEM below ${extended_only})
  list(APPEND directories ${below})
  get_directory_property(targets DIRECTORY ${directory} BUILDSYSTEM_TARGETS)
  list(REMOVE_ITEM targets ${extended_targets})
  foreach(target IN LISTS targets)
    get_target_property(type ${target} TYPE)
    get_target_property(excluded ${target} EXCLUDE_FROM_ALL)
    if(type MATCHES "^(EXECUTABLE|STATIC_LIBRARY|SHARED_LIBRARY|MODULE_LIBRARY)$" AND NOT excluded)
      add_dependencies(default_tests ${target})
    endif()
  endforeach()
endwhile()
