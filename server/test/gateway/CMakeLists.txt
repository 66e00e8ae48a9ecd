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
    if(NOT ROLLCALL_BUILD_EXAMPLES)
      continue()
    endif()
    add_executable(tour_node ../../system/recipes/node.cpp) # The test finds it beside the CLI.
    target_include_directories(tour_node PRIVATE ${PROJECT_SOURCE_DIR})
    target_link_libraries(tour_node PRIVATE rollcall::rollcall)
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

add_executable(gateway_application application.cpp) # The tests find it beside the CLI.
target_link_libraries(gateway_application PRIVATE rollcall::gateway)
rollcall_target(gateway_application)
rollcall_light(gateway_application)

# This test case ends its process, so it is hidden from the suite.
add_test(NAME gateway_exit COMMAND test_gateway_sockets "[exit]")
set_tests_properties(gateway_exit PROPERTIES LABELS gateway TIMEOUT 300)

# The simulation of gateways (server/sim/gateway), and the comparison of its clients with the real packages.
if(TARGET rollcall_gateway_sim)
  add_test(NAME gateway_sim COMMAND rollcall_sim gateway --seeds 1000)
  # A restarted seed holds a long poll until its peers have dialed it.
  add_test(NAME gateway_sim_held_poll COMMAND rollcall_sim gateway --seeds 1 --from 940071173)
  # It does not wait for them if the poll's session was one of its predecessor.
  add_test(NAME gateway_sim_own_poll COMMAND rollcall_sim gateway --seeds 1 --from 1231040276)
  # A slow client gets the reply to its join after the backend has removed it.
  add_test(NAME gateway_sim_late_reply COMMAND rollcall_sim gateway --seeds 1 --from 1231028609)
  # A gateway that has exited is not among the drained presences that its successor gets from a peer.
  add_test(NAME gateway_sim_lost_bye COMMAND rollcall_sim gateway --seeds 1 --from 1231092043)
  # Two nodes start at the same time and draw the same salt.
  add_test(NAME gateway_sim_same_salt COMMAND rollcall_sim gateway --seeds 1 --from 1251022585)
  # A client leaves one session on a ready gateway, and one on a gateway that has no link yet.
  add_test(NAME gateway_sim_two_reloads COMMAND rollcall_sim gateway --seeds 1 --from 1251085325)
  # The presence of a crashed gateway arrives together with that of its successor.
  add_test(NAME gateway_sim_seen_too_late COMMAND rollcall_sim gateway --seeds 1 --from 1300236598)
  # A slow long poll waits at a starting gateway, which stops during the response.
  add_test(NAME gateway_sim_slow_held_poll COMMAND rollcall_sim gateway --seeds 1 --from 1400087778)
  # Two gateways stop without a drain, and one has just got a lease from the other.
  add_test(NAME gateway_sim_returned_lease COMMAND rollcall_sim gateway --seeds 1 --from 1520003491)
  add_test(NAME gateway_sim_moving_user COMMAND rollcall_sim gateway --seeds 1 --from 1610015223)
  # No peer runs for 8 s after a start, so a slow reader's close waits behind its events.
  add_test(NAME gateway_sim_no_peer_runs COMMAND rollcall_sim gateway --seeds 1 --from 1610032185)
  # A user loses her connection on both ends of a link that stalls.
  add_test(NAME gateway_sim_mutual_successors COMMAND rollcall_sim gateway --seeds 1 --from 1800010565)
  # In a stall, a starting gateway hears of an update that its peer lacks, and a lease is handed over twice.
  add_test(NAME gateway_sim_missed_update COMMAND rollcall_sim gateway --seeds 1 --from 1800023431)
  add_test(NAME gateway_sim_two_handovers COMMAND rollcall_sim gateway --seeds 1 --from 1800034721)
  # A long-poll client returns to one of its topics well before another.
  add_test(NAME gateway_sim_slow_rejoin COMMAND rollcall_sim gateway --seeds 1 --from 1800104361)
  # A profile comes just before its room gets too large to list, and is overdue when the room is small again.
  add_test(NAME gateway_sim_stale_profile COMMAND rollcall_sim gateway --seeds 1 --from 1800204255)
  # A long-poll session whose client has moved on has a rejected track to repeat.
  add_test(NAME gateway_sim_absent_client COMMAND rollcall_sim gateway --seeds 1 --from 1800304154)
  # A link stalls after the heir of a lease has confirmed it, and before its join has crossed.
  add_test(NAME gateway_sim_unseen_heir COMMAND rollcall_sim gateway --seeds 1 --from 1900006280)
  # An heir stops without a drain while it is tracking the lease of a drained gateway.
  add_test(NAME gateway_sim_stopping_heir COMMAND rollcall_sim gateway --seeds 1 --from 1900018947)
  # A stalled link delivers a forwarded join long after its client has moved on.
  add_test(NAME gateway_sim_late_join COMMAND rollcall_sim gateway --seeds 1 --from 1910012480)
  # A stalled link delivers the join and the leave of an earlier tab during the grace of a later one.
  add_test(NAME gateway_sim_earlier_tab COMMAND rollcall_sim gateway --seeds 1 --from 1910027472)
  # A stalled link delivers the join of an old tab after its successor's node has begun to drain.
  add_test(NAME gateway_sim_late_predecessor COMMAND rollcall_sim gateway --seeds 1 --from 1930025331)
  # A renewal reaches a stopping gateway that has waited long for the successor of that lease.
  add_test(NAME gateway_sim_long_overlap COMMAND rollcall_sim gateway --seeds 1 --from 1940042238)
  # Two gateways have one lease, and one gives it up during a renewal.
  add_test(NAME gateway_sim_yielded_lease COMMAND rollcall_sim gateway --seeds 1 --from 9113344)
  add_test(NAME gateway_sim_bans COMMAND rollcall_sim gateway --bans --seeds 1000)
  add_test(NAME gateway_sim_tokens COMMAND rollcall_sim gateway --tokens --seeds 500)
  set_tests_properties(gateway_sim_bans gateway_sim_tokens PROPERTIES LABELS "gateway;extended;compute" TIMEOUT 600)
  add_test(NAME gateway_sim_canaries COMMAND rollcall_sim gateway --canaries --seeds 2000)
  add_test(NAME gateway_model
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/clients/run $<TARGET_FILE:rollcall_sim>
                   ${CMAKE_CURRENT_BINARY_DIR}/clients model.test.mjs)
  set_tests_properties(gateway_sim gateway_sim_held_poll gateway_sim_own_poll gateway_sim_late_reply
                       gateway_sim_lost_bye gateway_sim_same_salt gateway_sim_two_reloads gateway_sim_seen_too_late
                       gateway_sim_slow_held_poll gateway_sim_returned_lease gateway_sim_moving_user gateway_sim_yielded_lease
                       gateway_sim_no_peer_runs gateway_sim_mutual_successors gateway_sim_stale_profile
                       gateway_sim_missed_update gateway_sim_two_handovers gateway_sim_slow_rejoin
                       gateway_sim_absent_client gateway_sim_unseen_heir gateway_sim_stopping_heir gateway_sim_late_join
                       gateway_sim_earlier_tab gateway_sim_late_predecessor gateway_sim_long_overlap
                       gateway_sim_canaries gateway_model
                       PROPERTIES LABELS gateway TIMEOUT 600 SKIP_REGULAR_EXPRESSION "SKIPPED: no Node.js")
endif()
