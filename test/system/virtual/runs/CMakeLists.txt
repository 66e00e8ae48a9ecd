# Random runs of real actors in a virtual cluster. main.cpp says how to run more of them.
rollcall_sources(sources *.cpp)
add_executable(test_virtual_runs ${sources})
target_link_libraries(test_virtual_runs PRIVATE rollcall_virtual)
rollcall_target(test_virtual_runs)
rollcall_together(test_virtual_runs)

if(ROLLCALL_SANITIZE)
  add_test(NAME virtual_runs COMMAND test_virtual_runs 1 20)
else()
  add_test(NAME virtual_runs COMMAND test_virtual_runs 1 300)
endif()
add_test(NAME virtual_runs_repeat COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/repeat $<TARGET_FILE:test_virtual_runs>)
# A seed outside the range above. test/cluster/gossip/frame_batch.test.cpp has the case that it is named after.
add_test(NAME virtual_runs_earlier_leave COMMAND test_virtual_runs 127004001 1)
# With CAF 0.17, jitter delays a restarted node's subscribe in this seed until its peers' presences have arrived.
add_test(NAME virtual_runs_late_subscriber COMMAND test_virtual_runs 901004890 1)
set_tests_properties(virtual_runs virtual_runs_repeat virtual_runs_earlier_leave virtual_runs_late_subscriber
                     PROPERTIES LABELS "compute;full" TIMEOUT 900)
