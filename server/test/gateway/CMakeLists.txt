# Real clients against real gateways: npm's phoenix under Node.js, and Chromium.
find_program(NODE node)
file(GLOB parts CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/clients clients/*.test.mjs)
list(TRANSFORM parts REPLACE "\\.test\\.mjs$" "")
list(REMOVE_ITEM parts model) # it runs another program: see below
foreach(part IN LISTS parts)
  set(program rollcall_program)
  if(part STREQUAL "web_chat")
    set(program example_web_chat)
    if(NOT ROLLCALL_BUILD_EXAMPLES)
      continue()
    endif()
  endif()
  if(part STREQUAL "tour")
    add_executable(tour_node tour_node.cpp) # The test finds it beside the CLI.
    target_link_libraries(tour_node PRIVATE rollcall::rollcall rollcall_support)
    rollcall_target(tour_node)
    rollcall_light(tour_node)
  endif()
  add_test(NAME gateway_${part}
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/clients/run $<TARGET_FILE:${program}>
                   ${CMAKE_CURRENT_BINARY_DIR}/clients ${part}.test.mjs)
  set_tests_properties(gateway_${part} PROPERTIES LABELS gateway TIMEOUT 600
                       SKIP_REGULAR_EXPRESSION "SKIPPED: no Node.js;SKIPPED: no Chromium;SKIPPED: no nginx;SKIPPED: no older program")
endforeach()
set_property(TEST gateway_restarts APPEND PROPERTY LABELS extended) # nginx and HAProxy
set_property(TEST gateway_bans gateway_saved_bans gateway_bad_start APPEND PROPERTY LABELS extended) # They wait for timeouts.

foreach(name forgotten_gateway forgotten_gateway_and_tracker)
  add_executable(spawn_${name} ${name}.cpp)
  add_test(NAME spawn_${name} COMMAND spawn_${name})
  set_tests_properties(spawn_${name} PROPERTIES LABELS full TIMEOUT 300)
endforeach()
# The tests find this one beside the CLI. It also shows that wrong_calls.cpp compiles otherwise.
add_executable(gateway_application application.cpp wrong_calls.cpp)
foreach(program gateway_application spawn_forgotten_gateway spawn_forgotten_gateway_and_tracker)
  target_link_libraries(${program} PRIVATE rollcall::gateway)
  rollcall_target(${program})
  rollcall_light(${program})
endforeach()
add_test(NAME gateway_wrong_calls COMMAND_EXPAND_LISTS
         COMMAND ${CMAKE_CXX_COMPILER} -std=c++20 -fsyntax-only -DWRONG_CALLS
                 "-I$<JOIN:$<TARGET_PROPERTY:gateway_application,INCLUDE_DIRECTORIES>,;-I>"
                 ${CMAKE_CURRENT_SOURCE_DIR}/wrong_calls.cpp)
set_tests_properties(gateway_wrong_calls PROPERTIES LABELS "compute;full"
                     PASS_REGULAR_EXPRESSION "warning[^\n]*nodiscard.*warning[^\n]*nodiscard")

# This test case ends its process, so it is hidden from the suite.
add_test(NAME gateway_exit COMMAND test_gateway_sockets "[exit]")
set_tests_properties(gateway_exit PROPERTIES LABELS gateway TIMEOUT 300)

# The simulation of gateways (sim/gateway), and the comparison of its clients with the real packages.
add_test(NAME gateway_sim COMMAND rollcall_gateway_sim --seeds 1000)
add_test(NAME gateway_sim_bans COMMAND rollcall_gateway_sim --bans --seeds 1000)
add_test(NAME gateway_sim_tokens COMMAND rollcall_gateway_sim --tokens --seeds 500)
add_test(NAME gateway_sim_canaries CONFIGURATIONS all COMMAND rollcall_gateway_sim --canaries --seeds 2000)
set_tests_properties(gateway_sim PROPERTIES LABELS "gateway;compute" TIMEOUT 600)
set_tests_properties(gateway_sim_bans gateway_sim_tokens gateway_sim_canaries
                     PROPERTIES LABELS "gateway;extended;compute" TIMEOUT 600)
add_test(NAME gateway_model COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/clients/run $<TARGET_FILE:rollcall_gateway_sim>
                                    ${CMAKE_CURRENT_BINARY_DIR}/clients model.test.mjs)
set_tests_properties(gateway_model PROPERTIES LABELS gateway TIMEOUT 600 SKIP_REGULAR_EXPRESSION "SKIPPED: no Node.js")

function(rollcall_gateway_seed name seed)
  add_test(NAME gateway_sim_${name} COMMAND rollcall_gateway_sim --seeds 1 --from ${seed})
  set_tests_properties(gateway_sim_${name} PROPERTIES LABELS "gateway;compute" TIMEOUT 600)
endfunction()
# A restarted seed holds a long poll until its peers have dialed it.
rollcall_gateway_seed(held_poll 940071173)
# It does not wait for them if the poll's session was one of its predecessor.
rollcall_gateway_seed(own_poll 1231040276)
# A slow client gets the reply to its join after the backend has removed it.
rollcall_gateway_seed(late_reply 1231028609)
# A gateway that has exited is not among the drained presences that its successor gets from a peer.
rollcall_gateway_seed(lost_bye 1231092043)
# Two nodes start at the same time and draw the same salt.
rollcall_gateway_seed(same_salt 1251022585)
# A client leaves one session on a ready gateway, and one on a gateway that has no link yet.
rollcall_gateway_seed(two_reloads 1251085325)
# The presence of a crashed gateway arrives together with that of its successor.
rollcall_gateway_seed(seen_too_late 1300236598)
# A slow long poll waits at a starting gateway, which stops during the response.
rollcall_gateway_seed(slow_held_poll 1400087778)
# Two gateways stop without a drain, and one has just got a lease from the other.
rollcall_gateway_seed(returned_lease 1520003491)
rollcall_gateway_seed(moving_user 1610015223)
# No peer runs for 8 s after a start, so a slow reader's close waits behind its events.
rollcall_gateway_seed(no_peer_runs 1610032185)
# A user loses her connection on both ends of a link that stalls.
rollcall_gateway_seed(mutual_successors 1800010565)
# In a stall, a starting gateway hears of an update that its peer lacks, and a lease is handed over twice.
rollcall_gateway_seed(missed_update 1800023431)
rollcall_gateway_seed(two_handovers 1800034721)
# A long-poll client returns to one of its topics well before another.
rollcall_gateway_seed(slow_rejoin 1800104361)
# A profile comes just before its room gets too large to list, and is overdue when the room is small again.
rollcall_gateway_seed(stale_profile 1800204255)
# A long-poll session whose client has moved on has a rejected track to repeat.
rollcall_gateway_seed(absent_client 1800304154)
# A link stalls after the heir of a lease has confirmed it, and before its join has crossed.
rollcall_gateway_seed(unseen_heir 1900006280)
# An heir stops without a drain while it is tracking the lease of a drained gateway.
rollcall_gateway_seed(stopping_heir 1900018947)
# A stalled link delivers a forwarded join long after its client has moved on.
rollcall_gateway_seed(late_join 1910012480)
# A stalled link delivers the join and the leave of an earlier tab during the grace of a later one.
rollcall_gateway_seed(earlier_tab 1910027472)
# A stalled link delivers the join of an old tab after its successor's node has begun to drain.
rollcall_gateway_seed(late_predecessor 1930025331)
# A renewal reaches a stopping gateway that has waited long for the successor of that lease.
rollcall_gateway_seed(long_overlap 1940042238)
# Two gateways have one lease, and one gives it up during a renewal.
rollcall_gateway_seed(yielded_lease 9113344)
