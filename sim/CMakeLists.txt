# The simulation: whole clusters of the real machine in one thread. A library
# that the tests, rollcall_sim and users of rollcall share.
rollcall_sources(sources ${CMAKE_CURRENT_LIST_DIR}/*.cpp)
add_library(rollcall_sim_lib STATIC ${sources})
target_include_directories(rollcall_sim_lib PUBLIC ${CMAKE_CURRENT_LIST_DIR}/include)
target_link_libraries(rollcall_sim_lib PUBLIC rollcall_gossip)
rollcall_target(rollcall_sim_lib)
rollcall_together(rollcall_sim_lib)

# The installed library: the simulation and the layers below it, in one archive.
add_library(rollcall_simulation STATIC $<TARGET_OBJECTS:rollcall_sim_lib>)
foreach(part gossip wire crdt table base)
  target_sources(rollcall_simulation PRIVATE $<TARGET_OBJECTS:rollcall_${part}>)
endforeach()
set_target_properties(rollcall_simulation PROPERTIES EXPORT_NAME simulation LINKER_LANGUAGE CXX)
add_library(rollcall::simulation ALIAS rollcall_simulation)
target_compile_features(rollcall_simulation PUBLIC cxx_std_20)
target_include_directories(
  rollcall_simulation PUBLIC $<BUILD_INTERFACE:${CMAKE_CURRENT_LIST_DIR}/include>
                             $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>
                             $<BUILD_INTERFACE:${PROJECT_BINARY_DIR}/generated>
                             $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}>
                             $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}/rollcall-simulation>
                             $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}/rollcall-host>
                             $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
target_link_libraries(rollcall_simulation PUBLIC Threads::Threads)
