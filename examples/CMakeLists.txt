# Programs that use only the public headers, as users do. Each has a test of its name with the label
# examples.

rollcall_link_quickly()

# rollcall_example(<name> [<sources>...] [NO_TEST] [EXPECT <regular expression>] [LIBS <libraries>...])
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
  rollcall_light(example_${name})
  if(ROLLCALL_BUILD_TESTS AND NOT arg_NO_TEST)
    rollcall_example_test(example_${name} "${arg_EXPECT}" $<TARGET_FILE:example_${name}>)
  endif()
endfunction()

# rollcall_example_test(<test> <regular expression or ""> <command>...)
function(rollcall_example_test test expect)
  add_test(NAME ${test} COMMAND ${PROJECT_SOURCE_DIR}/test/support/expect "${expect}" ${ARGN})
  set_tests_properties(${test} PROPERTIES LABELS examples TIMEOUT 300)
endfunction()

if(NOT ROLLCALL_WITH_CAF)
  return()
endif()

include(rollcall_readme)
rollcall_readme_program(readme)
rollcall_example(readme ${readme} NO_TEST) # test/tree/docs replays the pages that run these
foreach(step step1 step2 main)
  rollcall_example(tutorial_${step} tutorial/${step}.cpp NO_TEST)
endforeach()

rollcall_example(lobby EXPECT "ada is online\n.*ada is offline")
rollcall_example(guide_dispatch guide/dispatch.cpp
                 EXPECT "welcome, ada\n.*(ada hears: tea is ready\n){3}2 actors .*welcome, bob\n(bob hears: tea is ready\n){2}")
set(receivers callback actor)
if(CAF_VERSION VERSION_GREATER_EQUAL 1)
  list(APPEND receivers flow)
endif()
list(TRANSFORM receivers REPLACE ".+" "(?=.*the \\0 starts with a list of 1.*the \\0 gets 0 leaves and 1 joins)")
list(JOIN receivers "" subscribed)
rollcall_example(guide_changes guide/changes.cpp LIBS rollcall::testing EXPECT
                 "^${subscribed}(?!.*has gone.*has gone).*Ada Lovelace\"}, with 2 tabs\n.*on b drops its cache of users\n.*node b has gone .node_down")
rollcall_example(guide_recipes guide/recipes.cpp
                 EXPECT "the client sees w1\n.*the client sees w1\n.*(resize is done\nreboot|reboot is done\nresize) is done\ninvoice is done\njob-17 is done\nbackup is done\nreport is done\n.*pump-7 has a newer session on b\n.*w1: cleanup is done")
rollcall_example(guide_operating guide/operating.cpp NO_TEST)
if(TARGET rollcall::prometheus AND TARGET prometheus-cpp::pull)
  target_link_libraries(example_guide_operating PRIVATE rollcall::prometheus prometheus-cpp::pull)
  target_compile_definitions(example_guide_operating PRIVATE WITH_PROMETHEUS)
endif()
rollcall_example(contact_center LIBS rollcall::testing EXPECT "grace: free\ngrace: 1-ada\n(grace: free\n)?grace: 3-eve")
if(CAF_VERSION VERSION_GREATER_EQUAL 1 AND TARGET CAF::test)
  rollcall_example(actor_test LIBS rollcall::rollcall CAF::test)
endif()

rollcall_example(fleet EXPECT "all: sensor-1 .*sensor-3 is silent: sensor-1 \\(15 %\\) sensor-2 \\(90 %\\)\nand back: sensor-1 \\(100 %\\).*sensor-3.*after a stop: shutting_down")
find_package(Boost 1.81 QUIET)
if(Boost_FOUND) # test/compat/install uses the directory's own CMakeLists.txt.
  rollcall_example(device_hub device_hub/server.cpp device_hub/sockets.cpp NO_TEST LIBS rollcall::rollcall Boost::headers)
  set_source_files_properties(device_hub/sockets.cpp PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
else()
  message(STATUS "rollcall leaves out the device hub's server, for lack of: Boost 1.81 or later")
endif()
if(TARGET CAF::net) # CAF 1.x
  rollcall_example(http_route NO_TEST LIBS rollcall::rollcall CAF::net)
endif()
if(TARGET rollcall_gateway_component)
  rollcall_example(web_chat NO_TEST LIBS rollcall::gateway) # server/test/gateway/clients
endif()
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
rollcall_example_test(example_lobby_queries "ada .\"status\":\"here.*ada .\"status\":\"away" $<TARGET_FILE:example_lobby>)
rollcall_example_test(example_lobby_metas
                      "door is shut.*roof is unknown.*window is shut.*x is 1 .*copy is ..name.:.bob.*too_large.*Eve is rated 1500"
                      $<TARGET_FILE:example_lobby>)
rollcall_example_test(example_guide_operating
                      "^(?=.*received hello.*has thrown)(?=.*\nhandler_failed: )(?=.*\nevent: ).*\nrollcall_presences.*\nrollcall_links"
                      sh -c [[cd "$(mktemp -d)" && "$0" tls a && "$1" && rm -r "$PWD"]]
                      ${PROJECT_SOURCE_DIR}/script/certs $<TARGET_FILE:example_guide_operating>)
rollcall_example_test(examples_linked "" ${PROJECT_SOURCE_DIR}/test/tree/docs/examples-linked ${PROJECT_SOURCE_DIR})
find_package(Catch2 REQUIRED)
rollcall_example(device_hub_actors device_hub/actors_test.cpp LIBS rollcall::testing Catch2::Catch2WithMain)
set_tests_properties(example_device_hub_actors PROPERTIES LABELS "examples;compute" TIMEOUT 600)
if(TARGET example_http_route)
  rollcall_example_test(example_http_route "" ${PROJECT_SOURCE_DIR}/test/system/device_hub/http_route.py
                        $<TARGET_FILE:example_http_route>)
endif()
if(TARGET example_device_hub)
  rollcall_example_test(example_device_hub "" ${PROJECT_SOURCE_DIR}/test/system/device_hub/run.py
                        $<TARGET_FILE:example_device_hub>)
  set_tests_properties(example_device_hub PROPERTIES TIMEOUT 900)
endif()
rollcall_example(tutorial_test tutorial/test.cpp LIBS rollcall::testing Catch2::Catch2WithMain)
foreach(name readme service)
  rollcall_example_test(example_${name}_bad_option "bad_option.*status 1"
                        sh -c [["$0" --rollcall.node-name=a --rollcall.max-unfinished=0 </dev/null 2>&1 || echo "status $?"]]
                        $<TARGET_FILE:example_${name}>)
endforeach()
if(TARGET example_beside)
  rollcall_example_test(example_beside "tea costs 250 cents" ${CMAKE_CURRENT_SOURCE_DIR}/beside/run
                        ${PROJECT_SOURCE_DIR}/script/certs $<TARGET_FILE:example_beside>)
endif()
set(config_file caf-application.ini)
if(CAF_VERSION VERSION_GREATER_EQUAL 0.18) # defined if CAF has a CMake package
  set(config_file caf-application.conf)
endif()
rollcall_example_test(example_service "broadcast-period = \"?1" ${CMAKE_CURRENT_SOURCE_DIR}/run-service
                      $<TARGET_FILE:example_service> ${CMAKE_CURRENT_SOURCE_DIR}/config/${config_file})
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
