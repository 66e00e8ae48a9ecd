# Replication: slices, deltas, merge. It links the table and nothing above it.
add_subdirectory(table)
rollcall_sources(sources *.cpp)
add_library(rollcall_crdt STATIC ${sources})
target_link_libraries(rollcall_crdt PUBLIC rollcall_table)
rollcall_target(rollcall_crdt)
rollcall_together(rollcall_crdt)
rollcall_hot(rollcall_crdt)
