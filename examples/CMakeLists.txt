# Programs that use only the public headers, as users do. Each has a test of its name with the label
# examples.

rollcall_link_quickly()

# rollcall_example(<name> [<source>] [NO_TEST] [EXPECT <regular expression>] [LIBS <libraries>...])
# Without EXPECT, the exit code must be 0. The default source is <name>.cpp.
function(rollcall_example name)
  cmake_parse_arguments(arg "NO_TEST" "EXPECT" "LIBS" ${ARGN})
  set(source ${name}.cpp)
  if(arg_UNPARSED_ARGUMENTS)
    set(source ${arg_UNPARSED_ARGUMENTS})
  endif()
  if(NOT arg_LIBS)
    set(arg_LIBS rollcall::rollcall)
  endif()
  add_executable(example_${name} ${source})
  target_link_libraries(example_${name} PRIVATE ${arg_LIBS})
  rollcall_target(example_${name})
  if(NOT name STREQUAL "simulation") # it needs no CAF
    rollcall_light(example_${name})
  endif()
  if(ROLLCALL_BUILD_TESTS AND NOT arg_NO_TEST)
    rollcall_example_test(example_${name} "${arg_EXPECT}" $<TARGET_FILE:example_${name}>)
  endif()
endfunction()

# rollcall_example_test(<test> <regular expression or ""> <command>...)
function(rollcall_example_test test expect)
  add_test(NAME ${test} COMMAND ${PROJECT_SOURCE_DIR}/test/tree/docs/expect "${expect}" ${ARGN})
  set_tests_properties(${test} PROPERTIES LABELS examples TIMEOUT 300)
endfunction()

if(TARGET rollcall_sim_lib)
  rollcall_example(simulation LIBS rollcall::simulation)
  if(ROLLCALL_BUILD_TESTS)
    set_tests_properties(example_simulation PROPERTIES LABELS "pure;examples")
    add_dependencies(pure_tests example_simulation)
  endif()
endif()
if(NOT ROLLCALL_WITH_CAF)
  return()
endif()

# The program in README.md, extracted from it.
set(readme ${CMAKE_CURRENT_BINARY_DIR}/readme.cpp)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/README.md)
file(READ ${PROJECT_SOURCE_DIR}/README.md text)
string(FIND "${text}" "<!-- test: program -->\n```cpp\n" begin)
if(begin EQUAL -1)
  message(FATAL_ERROR "README.md shows no program")
endif()
string(SUBSTRING "${text}" ${begin} -1 text)
string(REPLACE "<!-- test: program -->\n```cpp\n" "" text "${text}")
string(FIND "${text}" "\n```" end)
string(SUBSTRING "${text}" 0 ${end} text)
file(CONFIGURE OUTPUT ${readme} CONTENT "${text}\n" @ONLY)
rollcall_example(readme ${readme} NO_TEST) # test/tree/docs replays the pages that run these three
rollcall_example(first_steps NO_TEST)
rollcall_example(chat NO_TEST)

rollcall_example(lobby EXPECT "room:2: ada left")
rollcall_example(single EXPECT "copy-17: 1\nscan-3: 0\nleft: scan-3")
rollcall_example(registry EXPECT "instance-1 says 42\ninstance-2 says 42")
rollcall_example(device_hub EXPECT "start done on node a\npump-7 has moved to node b\nstop done on node b\npump-8 is offline")
rollcall_example(guide_handler guide/handler.cpp EXPECT "init_failed.*Sunday, census_shard")
rollcall_example(guide_subscribe guide/subscribe.cpp EXPECT "at first: 1.*room:2: ada joins.*room:3: ada joins")
rollcall_example(guide_watch guide/watch.cpp EXPECT "rollcall_presences.*replica_permdown b")
rollcall_example(guide_dispatch guide/dispatch.cpp EXPECT "ada hears: tea is ready")
rollcall_example(guide_roster guide/roster.cpp
                 EXPECT "ada is {\"name\":\"Ada Lovelace\"}, on 2 devices.*left")
rollcall_example(guide_meta guide/meta.cpp EXPECT "36.*37\nnot equal\nfalse: too_large")
rollcall_example(guide_typed_meta guide/typed_meta.cpp EXPECT "ada is rated 1500")
rollcall_example(guide_actor guide/actor.cpp EXPECT "1 present")
rollcall_example(guide_async guide/async.cpp EXPECT "sensor-1 is tracked\n1 sensor")
rollcall_example(guide_online guide/online.cpp
                 EXPECT "^ada is online\n(closing a tab\n){3}ada is offline\n$")
rollcall_example(guide_recipes guide/recipes.cpp EXPECT "job-17 is done\nw1: cleanup is done")
rollcall_example(guide_restart guide/restart.cpp EXPECT "started.*started.*given up")
rollcall_example(remote_query EXPECT "the client sees ada")
if(CAF_VERSION VERSION_GREATER_EQUAL 1)
  rollcall_example(guide_mail guide/mail.cpp EXPECT "ada joins")
  if(TARGET CAF::test)
    rollcall_example(actor_test LIBS rollcall::rollcall CAF::test)
  endif()
endif()

rollcall_example(fleet EXPECT "all: sensor-1 .*sensor-3 is silent: sensor-1 \\(15 %\\) sensor-2 \\(90 %\\)\nand back: sensor-1 \\(100 %\\).*sensor-3.*after a stop: shutting_down")
if(TARGET rollcall_simulation)
  rollcall_example(handler_test LIBS rollcall::rollcall rollcall::simulation)
endif()
if(TARGET CAF::net) # CAF 1.x
  rollcall_example(flow_to_browser NO_TEST LIBS rollcall::rollcall CAF::net)
  find_package(Python3 COMPONENTS Interpreter QUIET)
  if(ROLLCALL_BUILD_TESTS AND Python3_FOUND)
    rollcall_example_test(example_flow_to_browser "ada saw bob join and leave"
                          ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run_flow_to_browser.py
                          $<TARGET_FILE:example_flow_to_browser>)
  endif()
endif()
if(TARGET rollcall_gateway_component)
  rollcall_example(web_chat NO_TEST LIBS rollcall::gateway) # test/apps/gateway/clients
endif()
rollcall_example(config NO_TEST)
rollcall_example(match NO_TEST)
rollcall_example(service NO_TEST)
if(TARGET CAF::openssl)
  set(beside caf-0)
  if(CAF_VERSION VERSION_GREATER_EQUAL 0.18)
    set(beside caf-1)
  endif()
  rollcall_example(beside beside/beside.cpp NO_TEST LIBS rollcall::rollcall CAF::openssl)
  target_include_directories(example_beside PRIVATE beside/${beside})
endif()
if(NOT ROLLCALL_BUILD_TESTS)
  return()
endif()
foreach(name readme chat)
  rollcall_example_test(example_${name}_bad_option "bad_option.*status 1"
                        sh -c [["$0" --rollcall.node-name=a --rollcall.pool-size=0 </dev/null 2>&1 || echo "status $?"]]
                        $<TARGET_FILE:example_${name}>)
endforeach()
rollcall_example_test(example_service "broadcast-period = \"?1"
                      ${CMAKE_CURRENT_SOURCE_DIR}/run-service $<TARGET_FILE:example_service>)
if(TARGET example_beside)
  rollcall_example_test(example_beside "tea costs 250 cents" ${CMAKE_CURRENT_SOURCE_DIR}/beside/run
                        ${PROJECT_SOURCE_DIR}/script/certs $<TARGET_FILE:example_beside>)
endif()
set(config_file caf-application.ini)
if(CAF_VERSION VERSION_GREATER_EQUAL 0.18) # defined if CAF has a CMake package
  set(config_file caf-application.conf)
endif()
foreach(way plain derived own)
  rollcall_example_test(example_config_${way} "lobby on a: 8 shards, a period of 750 ms, 2 seeds"
                        $<TARGET_FILE:example_config> ${way} --config-file=${CMAKE_CURRENT_SOURCE_DIR}/config/${config_file})
endforeach()
if(TARGET rollcall_program)
  find_package(Python3 COMPONENTS Interpreter QUIET)
  if(Python3_FOUND)
    rollcall_example_test(example_drive_node "b sees it leave: backup"
                          ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/drive_node.py
                          $<TARGET_FILE:rollcall_program>)
    rollcall_example_test(example_make_token "Accepted as the user .ada" sh -c
                          [[head -c 32 /dev/urandom | base64 >token.secret &&
                            "$0" "$1" token.secret ada | "$2" token --explain - --jwt-secret-file token.secret]]
                          ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/make_token.py
                          $<TARGET_FILE:rollcall_program>)
    rollcall_example_test(example_match "table-1: ada and bob\n.*table-2: bob and eve"
                          ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/run_match.py
                          $<TARGET_FILE:rollcall_program> $<TARGET_FILE:example_match>)
  endif()
endif()
