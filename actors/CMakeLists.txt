# The CAF actors around the pure machines; connections are in cluster/caf. Programs and tests of
# this project link this target and reach all layers. Users link rollcall::rollcall
# (cmake/rollcall_library.cmake), with the same objects.
rollcall_sources(sources *.cpp)
add_library(rollcall_actors STATIC ${sources})
target_link_libraries(rollcall_actors PUBLIC rollcall_gossip rollcall_caf fmt::fmt)
rollcall_target(rollcall_actors)
rollcall_together(rollcall_actors)
# g++ 12 warns of a use after free in CAF 1.x's counted pointers when they are inlined. The warning
# is false.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CAF_VERSION VERSION_GREATER_EQUAL 1)
  set_source_files_properties(shard.cpp PROPERTIES COMPILE_OPTIONS -Wno-use-after-free)
endif()
