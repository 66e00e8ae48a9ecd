# The CAF actors around the pure machines; connections are in cluster/caf. The library's tests
# link this target and reach all layers. Users and the server link rollcall::rollcall
# (cmake/rollcall_library.cmake), with the same objects.
rollcall_sources(sources */*.cpp shard/routing/*.cpp ${PROJECT_SOURCE_DIR}/host/*.cpp)
add_library(rollcall_actors STATIC ${sources})
target_link_libraries(rollcall_actors PUBLIC rollcall_gossip rollcall_caf fmt::fmt)
rollcall_target(rollcall_actors)
# Each group parses CAF's headers and instantiates its templates again, so there are few groups, and files
# that use the same message types share one. A larger group would need more than 2 GB to compile.
rollcall_together(rollcall_actors GROUPS shard "^(shard/|subscriptions/follower_batch|messages/|tracker/reader)")
