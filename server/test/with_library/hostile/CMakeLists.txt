# A hostile member against a cluster of real processes; see README.md.
rollcall_sources(sources *.cpp)
add_executable(test_hostile ${sources} ${repository}/test/cluster/caf/member.cpp)
target_link_libraries(test_hostile PRIVATE rollcall_process_harness)
rollcall_target(test_hostile)
rollcall_together(test_hostile)
# The hostile member writes its messages in the format of CAF 0.17. These cases need no link.
set(cases)
if(CAF_VERSION VERSION_GREATER_EQUAL 1)
  set(cases "a handshake of CAF*,a header that*,fuzz*,a thousand connections*")
  add_test(NAME hostile_linked COMMAND ${CMAKE_COMMAND} -E echo "SKIPPED: the other cases need CAF 0.17")
  set_tests_properties(hostile_linked PROPERTIES LABELS "hostile;extended" SKIP_REGULAR_EXPRESSION SKIPPED)
endif()
add_test(NAME hostile COMMAND test_hostile ${cases})
set_tests_properties(hostile PROPERTIES LABELS hostile TIMEOUT 600)
add_test(NAME security_commands
         COMMAND ${CMAKE_COMMAND} -DPAGE=${CMAKE_CURRENT_SOURCE_DIR}/protections.md
                 -DPROGRAMS=${CMAKE_RUNTIME_OUTPUT_DIRECTORY} -DCATCH_VERSION=${Catch2_VERSION}
                 -P ${CMAKE_CURRENT_SOURCE_DIR}/commands.cmake)
set_tests_properties(security_commands PROPERTIES LABELS scenarios)
