# The simulation of gateways and their clients. `rollcall_sim gateway` starts this program.
rollcall_sources(sources *.cpp)
add_executable(rollcall_gateway_sim ${sources})
target_link_libraries(rollcall_gateway_sim PRIVATE rollcall_gateway_protocol rollcall::simulation rollcall_support)
# It then compiles in three quarters of the time, and runs almost as fast.
target_compile_options(rollcall_gateway_sim PRIVATE $<$<CONFIG:Release>:-O1>)
rollcall_target(rollcall_gateway_sim)
rollcall_together(rollcall_gateway_sim)
