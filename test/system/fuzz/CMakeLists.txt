# Fuzz targets: <target>.fuzz.cpp, each a function over bytes (target.hpp).
#
# With ROLLCALL_FUZZ (preset `fuzz`, clang) each becomes a libFuzzer program fuzz_<target>. Else
# fuzz_replay has all that are pure, and fuzz_replay_caf the others: each target is a test that replays
# corpus/<target>.txt and mutations of it.
if(NOT TARGET fmt::fmt)
  find_package(fmt REQUIRED)
endif()
find_package(Boost 1.81 COMPONENTS program_options OPTIONAL_COMPONENTS json)

# rollcall_fuzz(<target> [PURE] LIBS <libraries>...)
function(rollcall_fuzz target)
  cmake_parse_arguments(arg "PURE" "" "LIBS" ${ARGN})
  if(ROLLCALL_FUZZ)
    set(program fuzz_${target})
    add_executable(${program} libfuzzer.cpp)
    target_link_options(${program} PRIVATE -fsanitize=fuzzer)
    add_test(NAME fuzz_${target}
             COMMAND sh -c [[FUZZ_SEEDS=$1 "$0" && exec "$0" -runs=0 "$1"]] $<TARGET_FILE:${program}> inputs/${target})
  else()
    set(program fuzz_replay)
    if(NOT arg_PURE)
      set(program fuzz_replay_caf)
    endif()
    if(NOT TARGET ${program})
      add_executable(${program} replay.cpp)
    endif()
    add_test(NAME fuzz_${target} COMMAND ${program} ${target})
  endif()
  target_sources(${program} PRIVATE ${target}.fuzz.cpp)
  target_link_libraries(${program} PRIVATE ${arg_LIBS})
  set_tests_properties(fuzz_${target} PROPERTIES TIMEOUT 1800 LABELS fuzz)
  if(arg_PURE)
    set_tests_properties(fuzz_${target} PROPERTIES LABELS "fuzz;pure")
    add_dependencies(pure_tests ${program})
  endif()
endfunction()

foreach(target wire merge hello mesh gossip)
  rollcall_fuzz(${target} PURE LIBS rollcall_gossip rollcall_mesh)
endforeach()

# The parts of `rollcall node` that take text from users. They need no CAF, so the
# preset `fuzz` compiles them, and those of the gateway, by themselves.
if(TARGET rollcall_tool)
  add_library(rollcall_fuzz_tool ALIAS rollcall_tool)
elseif(TARGET Boost::program_options)
  set(tool ${PROJECT_SOURCE_DIR}/server/cli)
  add_library(rollcall_fuzz_tool STATIC ${tool}/commands/arguments.cpp
              ${tool}/settings/environment.cpp ${tool}/commands/json_lines.cpp ${tool}/output/line_output.cpp ${tool}/output/log.cpp
              ${tool}/settings/option_reader.cpp ${tool}/settings/options.cpp ${tool}/settings/settings_file.cpp
              ${tool}/output/systemd.cpp)
  target_link_libraries(rollcall_fuzz_tool PUBLIC rollcall_gossip rollcall_mesh rollcall_json Boost::headers fmt::fmt
                                                  $<TARGET_NAME_IF_EXISTS:Boost::json>
                                           PRIVATE Boost::program_options)
  rollcall_target(rollcall_fuzz_tool)
endif()
if(TARGET rollcall_fuzz_tool)
  rollcall_fuzz(json_lines LIBS rollcall_fuzz_tool)
  rollcall_fuzz(options LIBS rollcall_fuzz_tool)
endif()

# The parts of the gateway that read data of browsers.
if(TARGET rollcall_gateway_protocol)
  add_library(rollcall_fuzz_gateway ALIAS rollcall_gateway_protocol)
  add_library(rollcall_fuzz_keys ALIAS rollcall_gateway_protocol)
elseif(TARGET Boost::json)
  set(gateway ${PROJECT_SOURCE_DIR}/server/gateway)
  file(GLOB channels CONFIGURE_DEPENDS ${gateway}/channels/*.cpp)
  add_library(rollcall_fuzz_gateway STATIC ${channels}
              ${gateway}/transport/message_reader.cpp ${gateway}/auth/origin.cpp
              ${gateway}/auth/rights.cpp ${gateway}/basics/url.cpp ${gateway}/auth/claims.cpp
              ${gateway}/auth/rules.cpp ${gateway}/auth/sender.cpp ${gateway}/auth/authorizer.cpp
              ${gateway}/auth/mistakes.cpp ${gateway}/auth/explain.cpp)
  target_link_libraries(rollcall_fuzz_gateway PUBLIC rollcall_json Boost::headers Boost::json)
  rollcall_target(rollcall_fuzz_gateway)
  find_package(OpenSSL QUIET)
  if(OPENSSL_FOUND)
    add_library(rollcall_fuzz_keys STATIC ${gateway}/auth/json_web_key.cpp ${gateway}/auth/signing_keys.cpp
                ${gateway}/auth/key_url.cpp)
    target_link_libraries(rollcall_fuzz_keys PUBLIC rollcall_json OpenSSL::Crypto)
    rollcall_target(rollcall_fuzz_keys)
  endif()
endif()
if(TARGET rollcall_fuzz_gateway)
  rollcall_fuzz(gateway PURE LIBS rollcall_fuzz_gateway)
  rollcall_fuzz(access PURE LIBS rollcall_fuzz_gateway)
  rollcall_fuzz(web_socket PURE LIBS rollcall_fuzz_gateway)
endif()
if(TARGET rollcall_fuzz_keys)
  rollcall_fuzz(keys PURE LIBS rollcall_fuzz_keys)
endif()

# The parts of the Phoenix bridge that read data of Erlang nodes.
if(TARGET rollcall_phoenix_protocol)
  rollcall_fuzz(phoenix PURE LIBS rollcall_phoenix_protocol)
endif()

# The reader of CAF's config. The preset `fuzz` builds the layers that need CAF only for this
# target, and omits it if CAF is not found.
if(TARGET rollcall_actors)
  rollcall_fuzz(config LIBS rollcall_actors)
elseif(ROLLCALL_FUZZ)
  find_package(OpenSSL QUIET)
  find_package(CAF MODULE QUIET)
  if(CAF_FOUND AND OPENSSL_FOUND)
    foreach(layer cluster/runtime cluster/caf actors)
      add_subdirectory(${PROJECT_SOURCE_DIR}/${layer} ${layer} EXCLUDE_FROM_ALL)
    endforeach()
    foreach(layer runtime caf actors) # optimizing them would take minutes
      target_compile_options(rollcall_${layer} PRIVATE -O0)
    endforeach()
    rollcall_clang_programs(rollcall_actors)
    rollcall_fuzz(config LIBS rollcall_actors)
  endif()
endif()

get_property(programs DIRECTORY PROPERTY BUILDSYSTEM_TARGETS)
list(FILTER programs INCLUDE REGEX "^fuzz_")
foreach(program IN LISTS programs)
  target_include_directories(${program} PRIVATE ${PROJECT_SOURCE_DIR})
  target_compile_definitions(${program} PRIVATE ROLLCALL_FUZZ_CORPUS="${CMAKE_CURRENT_SOURCE_DIR}/corpus")
  rollcall_target(${program})
  rollcall_together(${program})
endforeach()
if(TARGET fuzz_replay_caf AND TARGET rollcall::rollcall)
  rollcall_light(fuzz_replay_caf)
endif()
