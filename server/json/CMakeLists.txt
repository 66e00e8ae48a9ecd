# JSON of users and of answers. Only its reading needs Boost.JSON.
rollcall_sources(sources *.cpp)
add_library(rollcall_json STATIC ${sources})
target_link_libraries(rollcall_json PUBLIC rollcall_server Boost::json)
rollcall_target(rollcall_json)
rollcall_together(rollcall_json)
