# The protocol and the links. Only runtime/ and caf/ link CAF, so no other folder can use it.
add_subdirectory(wire)
add_subdirectory(gossip)
add_subdirectory(mesh)
if(ROLLCALL_WITH_CAF)
  add_subdirectory(runtime)
  add_subdirectory(caf)
endif()
