# Bytes: frames, envelopes, hellos, packets and the greeting. Pure.
rollcall_sources(sources *.cpp)
add_library(rollcall_wire STATIC ${sources})
target_link_libraries(rollcall_wire PUBLIC rollcall_crdt)
rollcall_target(rollcall_wire)
rollcall_together(rollcall_wire)
rollcall_hot(rollcall_wire)
