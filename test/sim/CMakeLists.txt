# The scenarios of the simulation, and the program that runs them. ../CMakeLists.txt collects the tests.
add_compile_options($<$<CONFIG:Release>:-O1>) # the libraries do most of the work

rollcall_sources(sources scenarios/*.cpp)
add_library(rollcall_scenarios STATIC ${sources})
target_link_libraries(rollcall_scenarios PUBLIC rollcall_sim_lib)
rollcall_target(rollcall_scenarios)
rollcall_together(rollcall_scenarios)

# The random runs of the mesh. Its tests and rollcall_sim link them with the mesh or with its copy that has
# bugs.
rollcall_sources(sources mesh/*.cpp)
add_library(rollcall_mesh_storms OBJECT ${sources})
target_link_libraries(rollcall_mesh_storms PRIVATE rollcall_mesh)
rollcall_target(rollcall_mesh_storms)
rollcall_together(rollcall_mesh_storms)

# rollcall_sim: whole clusters in one thread, under a seed.
rollcall_sources(sources program/*.cpp)
add_executable(rollcall_sim ${sources} $<TARGET_OBJECTS:rollcall_mesh_storms>)
if(ROLLCALL_CANARIES)
  target_link_libraries(rollcall_sim PRIVATE rollcall_canaries Threads::Threads)
else()
  target_link_libraries(rollcall_sim PRIVATE rollcall_scenarios rollcall_mesh Threads::Threads)
endif()
rollcall_target(rollcall_sim)
rollcall_together(rollcall_sim)
