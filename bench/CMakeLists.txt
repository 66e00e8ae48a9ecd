# rollcall_bench: one file for each subject. Files named caf_* measure through actors, and are built
# only with CAF.
find_package(benchmark REQUIRED)
rollcall_sources(sources *.cpp)
if(NOT ROLLCALL_WITH_CAF)
  list(FILTER sources EXCLUDE REGEX "/caf_[^/]*\\.cpp$")
endif()
add_executable(rollcall_bench ${sources})
target_link_libraries(rollcall_bench PRIVATE rollcall_gossip benchmark::benchmark)
if(ROLLCALL_WITH_CAF)
  target_link_libraries(rollcall_bench PRIVATE rollcall_actors)
  target_sources(rollcall_bench PRIVATE ${PROJECT_SOURCE_DIR}/program/commands/lease_names.cpp) # pure, and measured
endif()
rollcall_target(rollcall_bench)
rollcall_together(rollcall_bench)
if(TARGET rollcall_tool)
  add_subdirectory(cluster)
  add_subdirectory(gateway)
endif()
