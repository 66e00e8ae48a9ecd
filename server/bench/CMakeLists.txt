find_package(benchmark REQUIRED)
rollcall_sources(sources *.cpp)
add_executable(rollcall_lease_bench ${sources} ../cli/commands/lease_names.cpp)
target_link_libraries(rollcall_lease_bench PRIVATE rollcall_server ${library} benchmark::benchmark_main)
target_include_directories(rollcall_lease_bench PRIVATE ${repository}) # for test/support
rollcall_target(rollcall_lease_bench)
add_subdirectory(cluster)
add_subdirectory(gateway)
