# The simulation of gateways and their clients: `rollcall_sim gateway`. It is not installed. The program
# links the simulated cluster, or its copy that has bugs.
rollcall_sources(sources ${CMAKE_CURRENT_LIST_DIR}/*.cpp)
add_library(rollcall_gateway_sim OBJECT ${sources})
target_link_libraries(rollcall_gateway_sim PUBLIC rollcall_gateway_protocol)
target_compile_definitions(rollcall_gateway_sim INTERFACE ROLLCALL_GATEWAY_SIM)
# It then compiles in three quarters of the time, and runs almost as fast.
target_compile_options(rollcall_gateway_sim PRIVATE $<$<CONFIG:Release>:-O1>)
rollcall_target(rollcall_gateway_sim)
rollcall_together(rollcall_gateway_sim)
