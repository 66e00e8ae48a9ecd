# Lets `run` link the tests of an earlier release with the layers of this build.
set(internals)
foreach(name base table crdt wire gossip mesh runtime caf actors json gateway_protocol gateway phoenix_protocol
             phoenix tool virtual sim_lib mesh_storms faults_lib replay_lib demo next)
  if(TARGET rollcall_${name})
    list(APPEND internals rollcall_${name})
  endif()
endforeach()
export(TARGETS ${internals} FILE ${PROJECT_BINARY_DIR}/internals.cmake)
# What `run` needs.
rollcall_programs(for_previous_tests ${internals} installed_targets)
