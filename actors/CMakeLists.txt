# The CAF actors around the pure machines; connections are in cluster/caf. Programs and tests of
# this project link this target and reach all layers. Users link rollcall::rollcall
# (cmake/rollcall_library.cmake), with the same objects.
rollcall_sources(sources *.cpp)
add_library(rollcall_actors STATIC ${sources})
target_link_libraries(rollcall_actors PUBLIC rollcall_gossip rollcall_caf fmt::fmt)
rollcall_target(rollcall_actors)
# An edit recompiles one group. The behaviors of shard and supervisor take longest to compile.
rollcall_together(rollcall_actors GROUPS behavior "^shard_behavior"
                                         shard "^(shard|actor_monitors|subscri|change_|receiver_|open_)"
                                         supervisor "^(supervisor|pool|reader|spawn)"
                                         tracker "^(tracker|call|async|roster)"
                                         node "^(cluster|node|ready|config)")
