# `rollcall`: node, gateway, bridge and demo. All but main.cpp is a library, so that tests and
# fuzzers can use the parts.
rollcall_sources(sources *.cpp commands/*.cpp demo/*.cpp monitoring/*.cpp output/*.cpp process/*.cpp settings/*.cpp)
list(FILTER sources EXCLUDE REGEX "/(demo_)?main\\.cpp$")
add_library(rollcall_tool STATIC ${sources})
target_link_libraries(rollcall_tool PUBLIC rollcall_gateway_protocol ${library} PRIVATE Boost::program_options)
rollcall_target(rollcall_tool)
rollcall_together(rollcall_tool)

# rollcall_demo: what script/demo shows in the terminal, which needs no HTTP. It shares the library's
# objects with all other programs. Its files of this directory are not optimized, because the optimizer
# would take longer than the demo runs.
list(FILTER sources EXCLUDE REGEX "/(demo/web|monitoring/(ask|http_server|why))\\.cpp$")
add_executable(rollcall_demo ${sources} demo_main.cpp)
if(NOT ROLLCALL_BUILD_TESTS)
  set_target_properties(rollcall_demo PROPERTIES EXCLUDE_FROM_ALL ON)
endif()
target_link_libraries(rollcall_demo PRIVATE rollcall_json ${library} Boost::program_options)
rollcall_target(rollcall_demo)
rollcall_together(rollcall_demo)
rollcall_unoptimized(rollcall_demo)

rollcall_sources(gateway gateway/*.cpp)
add_executable(rollcall_program main.cpp ${gateway})
set_target_properties(rollcall_program PROPERTIES OUTPUT_NAME rollcall)
target_link_libraries(rollcall_program PRIVATE rollcall_tool rollcall_gateway Boost::program_options)
if(TARGET rollcall_phoenix)
  rollcall_sources(phoenix phoenix/*.cpp)
  target_sources(rollcall_program PRIVATE ${phoenix})
  target_link_libraries(rollcall_program PRIVATE rollcall_phoenix)
  target_compile_definitions(rollcall_program PRIVATE ROLLCALL_PHOENIX)
endif()
rollcall_target(rollcall_program)
rollcall_together(rollcall_program)
