# rollcall_fanout_bench: a load generator for real gateway processes on loopback, and a bare relay.
rollcall_sources(sources *.cpp)
add_executable(rollcall_fanout_bench ${sources} ${server}/cli/process/child_process.cpp)
target_link_libraries(rollcall_fanout_bench PRIVATE rollcall_server fmt::fmt)
target_compile_definitions(rollcall_fanout_bench PRIVATE ROLLCALL_PROGRAM="$<TARGET_FILE:rollcall_program>")
add_dependencies(rollcall_fanout_bench rollcall_program)
rollcall_target(rollcall_fanout_bench)
rollcall_together(rollcall_fanout_bench)
