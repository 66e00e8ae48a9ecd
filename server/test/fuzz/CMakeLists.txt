# The parts of the gateway and of the bridge that read data of browsers and of Erlang nodes.
foreach(target gateway access web_socket keys)
  rollcall_fuzz(${target} fuzz_replay_server PURE LIBS rollcall_gateway_protocol)
endforeach()
rollcall_fuzz(phoenix fuzz_replay_server PURE LIBS rollcall_phoenix_protocol)

# The parts of `rollcall node` that take text from users. They need no CAF, so the preset `fuzz` compiles
# them by themselves.
if(NOT TARGET rollcall_tool)
  set(sources commands/arguments commands/json_lines output/line_output output/log output/systemd
              settings/environment settings/option_reader settings/options settings/settings_file)
  list(TRANSFORM sources REPLACE ".+" "${server}/cli/\\0.cpp")
  add_library(rollcall_tool STATIC ${sources})
  target_link_libraries(rollcall_tool PUBLIC rollcall_json fmt::fmt PRIVATE Boost::program_options)
  rollcall_target(rollcall_tool)
endif()
rollcall_fuzz(json_lines fuzz_replay_cli LIBS rollcall_tool)
if(TARGET rollcall_gossip)
  add_subdirectory(../with_library/fuzz with_library)
endif()
