# The folders here are those of the sources. The functions are those of test/support.
find_package(Catch2 REQUIRED)
rollcall_test_settings(json gateway_protocol gateway faults_lib)

rollcall_test(json PURE SHORT LIBS rollcall_json)
rollcall_test(phoenix PURE LARGE LIBS rollcall_phoenix_protocol)
rollcall_test(gateway PURE SHORT LIBS rollcall_gateway_protocol rollcall::simulation
              FOLDERS gateway/auth gateway/basics gateway/channels gateway/engine gateway/follow gateway/load
                      gateway/peers gateway/rooms gateway/sessions gateway/shell gateway/transport)
add_subdirectory(fuzz)
if(NOT with_caf)
  return()
endif()

rollcall_test(faults PURE SHORT LIBS rollcall_faults_lib rollcall_relay)
add_subdirectory(process)
rollcall_test(process ACTORS FOLDERS process cli/* ALONE process/input.test.cpp LIBS rollcall_process_harness)
rollcall_test(guarantees ACTORS LIBS rollcall_process_harness)
add_test(NAME sync_mixed CONFIGURATIONS all
         COMMAND sh -c [=[test -n "$OLDER_ROLLCALL" || exit 77
                          exec "$0" "[older]"]=] $<TARGET_FILE:test_process>)
set_tests_properties(sync_mixed PROPERTIES TIMEOUT 300 SKIP_RETURN_CODE 77)
find_program(UNSHARE unshare)
if(UNSHARE AND NOT ROLLCALL_SANITIZE)
  set(cases [slow-dns])
  if(CAF_VERSION VERSION_GREATER_EQUAL 1 OR NOT TARGET rollcall_mesh) # the other case is in with_library/, and needs CAF 0.17
    set(cases "look-ups that take minutes*")
  endif()
  add_test(NAME process_slow_dns COMMAND ${UNSHARE} --net --mount
           $<TARGET_FILE:test_process> ${cases})
  set_tests_properties(process_slow_dns PROPERTIES TIMEOUT 200 SKIP_REGULAR_EXPRESSION
                       "SKIPPED: no network namespace;unshare failed;unshare: ")
endif()
rollcall_test(stored ACTORS LIBS rollcall_process_harness rollcall_gateway)
target_sources(test_stored PRIVATE ${server}/cli/gateway/command.cpp) # its options
set_source_files_properties(${server}/cli/gateway/command.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

# These forge or patch what the library sends, so they need its private sources.
if(TARGET rollcall_mesh)
  target_sources(test_process PRIVATE with_library/dead_book.test.cpp ${repository}/test/cluster/caf/member.cpp)
  add_subdirectory(with_library/upgrade)
  if(NOT ROLLCALL_SANITIZE)
    add_subdirectory(with_library/hostile)
  endif()
endif()

if(TARGET rollcall_phoenix)
  rollcall_test(phoenix_node ACTORS FOLDERS phoenix/node LIBS rollcall_phoenix)
endif()
if(TARGET rollcall_phoenix AND NOT ROLLCALL_SANITIZE)
  # A real Erlang node with the real pg.
  add_test(NAME phoenix_live COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/phoenix/live/run
                                     $<TARGET_FILE:rollcall_program>)
  set_tests_properties(phoenix_live PROPERTIES TIMEOUT 180
                       SKIP_REGULAR_EXPRESSION "SKIPPED: no Erlang")
  add_test(NAME phoenix_scenarios COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/phoenix/live/scenarios
                                          $<TARGET_FILE:rollcall_program>)
  add_test(NAME phoenix_mixed CONFIGURATIONS all
           COMMAND sh -c [[test -n "$OLDER_ROLLCALL" || exit 77
                           exec "$0" "$1" --previous "$OLDER_ROLLCALL" --only upgrade]]
                   ${CMAKE_CURRENT_SOURCE_DIR}/phoenix/live/scenarios $<TARGET_FILE:rollcall_program>)
  set_tests_properties(phoenix_scenarios phoenix_mixed PROPERTIES TIMEOUT 1200 SKIP_RETURN_CODE 77
                       SKIP_REGULAR_EXPRESSION "SKIPPED: no Erlang")
endif()

rollcall_test(gateway_sockets ACTORS FOLDERS gateway/server LIBS rollcall_gateway)
if(ROLLCALL_SANITIZE STREQUAL "thread")
  # Without this, each word that memmove copies out of CAF's uninstrumented mailboxes is a suppressed
  # report, and a test that sends megabytes takes many minutes.
  set_tests_properties(gateway_sockets PROPERTIES ENVIRONMENT_MODIFICATION
                       TSAN_OPTIONS=string_append::ignore_interceptors_accesses=1)
endif()
if(NOT ROLLCALL_SANITIZE)
  add_subdirectory(gateway)
endif()

# Faults in clusters of real processes, about two minutes in all. The runs end after a
# fixed time, so a busy machine runs fewer cycles. `rollcall_faults --help` describes longer runs.
# A failure prints the command that replays it. Each run loads the machine, so one runs at a time.
function(rollcall_fault_run name)
  add_test(NAME ${name} COMMAND rollcall_faults ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS faults RESOURCE_LOCK fault_run TIMEOUT 600
                       SKIP_REGULAR_EXPRESSION "SKIPPED: no network namespaces")
endfunction()
if(NOT ROLLCALL_SANITIZE)
  rollcall_fault_run(faults_loopback --nodes 4 --duration 60s --seed 1)
  rollcall_fault_run(faults_tls --nodes 3 --duration 15s --tls --faults corrupt,kill,reset,cut)
  rollcall_fault_run(faults_namespaces --nodes 3 --duration 20s --network namespaces --faults cut,cut-one-way,kill,link-flap,bottleneck)
  rollcall_fault_run(faults_new_address --nodes 3 --cycles 1 --rate 20 --network namespaces --faults new-address --broadcast-period 300ms --down-period 10s --permdown-period 60s)
  # Two of four nodes are cut from each other, and the others are killed in turn.
  rollcall_fault_run(faults_around_a_cut --nodes 4 --cycles 1 --rate 40 --network namespaces --faults kill-between --broadcast-period 300ms --down-period 10s --permdown-period 60s)
  rollcall_fault_run(faults_stalls --nodes 4 --stalls 4 --broadcast-period 300ms --down-period 10s --permdown-period 60s)
  rollcall_fault_run(faults_replay_command --nodes 3 --cycles 1 --faults reset --program $<TARGET_FILE:rollcall_program>)
  set_tests_properties(faults_replay_command PROPERTIES PASS_REGULAR_EXPRESSION "replay: [^\n]* --program /")
  # Two of the nodes run the previous release, which script/test --all builds.
  add_test(NAME faults_mixed CONFIGURATIONS all
           COMMAND sh -c [[test -n "$OLDER_ROLLCALL" || exit 77
                           exec "$0" --nodes 4 --duration 60s --seed 3 --next-nodes 2 --next-program "$OLDER_ROLLCALL"]]
                   $<TARGET_FILE:rollcall_faults>)
  set_tests_properties(faults_mixed PROPERTIES LABELS faults RESOURCE_LOCK fault_run TIMEOUT 600 SKIP_RETURN_CODE 77)
  if(TARGET rollcall_next)
    rollcall_fault_run(faults_upgrade --nodes 4 --duration 15s --seed 2 --next-nodes 2 --next-program $<TARGET_FILE:rollcall_next>)
  endif()
endif()
add_subdirectory(schedule)
