# rollcall_replay: compares conformance recordings with rollcall. All but main() is a library, so
# that tests can run it on wrong recordings.
add_compile_options($<$<CONFIG:Release>:-O1>) # it reads recordings of seconds
find_package(Boost 1.81 REQUIRED COMPONENTS json program_options)
rollcall_sources(sources *.cpp)
list(FILTER sources EXCLUDE REGEX "/main\\.cpp$")
add_library(rollcall_replay_lib STATIC ${sources})
target_link_libraries(rollcall_replay_lib PUBLIC rollcall_gossip rollcall_json Boost::json)
rollcall_target(rollcall_replay_lib)
rollcall_together(rollcall_replay_lib)

add_executable(rollcall_replay main.cpp)
target_link_libraries(rollcall_replay PRIVATE rollcall_replay_lib Boost::program_options)
rollcall_target(rollcall_replay)
