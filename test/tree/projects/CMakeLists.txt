# Each project stands without the other's sources.
if(TARGET rollcall_program AND TARGET rollcall_shared AND CMAKE_GENERATOR STREQUAL "Ninja")
  foreach(project library server)
    add_test(NAME ${project}_alone COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run --${project} ${PROJECT_BINARY_DIR})
    set_tests_properties(${project}_alone PROPERTIES LABELS "install;extended" TIMEOUT 900)
  endforeach()
  rollcall_tests_find_caf()
endif()
