# The protocol of a shard, as a pure machine.
rollcall_sources(sources *.cpp)
add_library(rollcall_gossip STATIC ${sources})
target_link_libraries(rollcall_gossip PUBLIC rollcall_wire)
rollcall_target(rollcall_gossip)
rollcall_together(rollcall_gossip)
