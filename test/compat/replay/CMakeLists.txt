# rollcall_replay: compares conformance recordings with rollcall. All but main() is a library, so
# that tests can run it on wrong recordings.
add_compile_options($<$<CONFIG:Release>:-O1>) # it reads recordings of seconds
find_package(Boost 1.81 QUIET COMPONENTS json)
if(NOT Boost_FOUND)
  message(STATUS "rollcall leaves out rollcall_replay, for lack of: Boost 1.81 or later with json")
  return()
endif()
rollcall_sources(sources *.cpp)
list(FILTER sources EXCLUDE REGEX "(/main|\\.test)\\.cpp$")
add_library(rollcall_replay_lib STATIC ${sources})
target_link_libraries(rollcall_replay_lib PUBLIC rollcall_gossip Boost::json)
rollcall_target(rollcall_replay_lib)
rollcall_together(rollcall_replay_lib)

add_executable(rollcall_replay main.cpp)
target_link_libraries(rollcall_replay PRIVATE rollcall_replay_lib)
rollcall_target(rollcall_replay)
