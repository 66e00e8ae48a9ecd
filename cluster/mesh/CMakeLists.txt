# The membership of the cluster, as a pure machine.
rollcall_sources(sources *.cpp)
add_library(rollcall_mesh STATIC ${sources})
target_link_libraries(rollcall_mesh PUBLIC rollcall_wire)
rollcall_target(rollcall_mesh)
rollcall_together(rollcall_mesh)
