# rollcall_cluster_bench: real `rollcall node` processes on loopback.
add_compile_options($<$<CONFIG:Release>:-O1>) # it waits for other processes most of the time
rollcall_sources(sources *.cpp)
add_executable(rollcall_cluster_bench ${sources})
target_link_libraries(rollcall_cluster_bench PRIVATE rollcall_tool Boost::program_options Boost::headers)
target_compile_definitions(rollcall_cluster_bench
                           PRIVATE ROLLCALL_PROGRAM="$<TARGET_FILE:rollcall_program>")
add_dependencies(rollcall_cluster_bench rollcall_program)
rollcall_target(rollcall_cluster_bench)
rollcall_together(rollcall_cluster_bench)
if(NOT ROLLCALL_SANITIZE)
  # Checks that all nodes see all others after failures; it does not check times.
  add_test(NAME crowd COMMAND rollcall_cluster_bench --only crowd --nodes 8 --crowd-joins 10
                              --crowd-seconds 1)
  set_tests_properties(crowd PROPERTIES TIMEOUT 600)
endif()
