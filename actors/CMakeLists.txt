# The CAF actors around the pure machines; connections are in cluster/caf. Programs and tests of
# this project link this target and reach all layers. Users link rollcall::rollcall
# (cmake/rollcall_library.cmake), with the same objects.
rollcall_sources(sources */*.cpp)
add_library(rollcall_actors STATIC ${sources})
target_link_libraries(rollcall_actors PUBLIC rollcall_gossip rollcall_caf fmt::fmt)
rollcall_target(rollcall_actors)
# An edit recompiles one group. The groups take similar times to compile, and each adds the time for
# CAF's headers. A file that matches no pattern joins the group "other".
rollcall_together(rollcall_actors GROUPS behaviors "^(shard_behavior|reader)"
                                         shard "^(shard|actor_monitors|exit_hooks|inbound_|subscri|change_|receiver_|open_|dispatch|resolver|sync_|load_)"
                                         supervisor "^(supervisor|pool|router|observers|actor_work)"
                                         callbacks "^(callback|roster|notices)"
                                         tracker "^(tracker|call|async)"
                                         node "^(cluster|node|ready|config)")
