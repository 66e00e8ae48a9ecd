# The table of presences in memory. It includes crdt/delta.hpp (dots and births as values), and
# links nothing of crdt/.
rollcall_sources(sources *.cpp)
add_library(rollcall_table STATIC ${sources})
target_link_libraries(rollcall_table PUBLIC rollcall_base)
rollcall_target(rollcall_table)
rollcall_together(rollcall_table)
rollcall_hot(rollcall_table)
