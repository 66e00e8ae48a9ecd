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
  add_test(NAME gateway_${part}
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/clients/run $<TARGET_FILE:${program}>
                   ${CMAKE_CURRENT_BINARY_DIR}/clients ${part}.test.mjs)
  set_tests_properties(gateway_${part} PROPERTIES LABELS gateway TIMEOUT 600
                       SKIP_REGULAR_EXPRESSION "SKIPPED: no Node.js;SKIPPED: no Chromium;SKIPPED: no nginx;SKIPPED: no older program")
endforeach()

# This test case ends its process, so it is hidden from the suite.
add_test(NAME gateway_exit COMMAND test_gateway_sockets "[exit]")
set_tests_properties(gateway_exit PROPERTIES LABELS gateway TIMEOUT 300)

# The simulation of gateways (sim/gateway), and the comparison of its clients with the real packages.
if(TARGET rollcall_gateway_sim)
  add_test(NAME gateway_sim COMMAND rollcall_sim gateway --seeds 1000)
  function(rollcall_gateway_seed name seed)
    add_test(NAME gateway_sim_${name} COMMAND rollcall_sim gateway --from ${seed} --seeds 1)
    set_tests_properties(gateway_sim_${name} PROPERTIES LABELS gateway TIMEOUT 600)
  endfunction()
  # A client drops its long poll before the diff of its own join arrives.
  rollcall_gateway_seed(own_join 6388)
  # The only gateway restarts, and gets a poll for a session of its predecessor.
  rollcall_gateway_seed(sole_restart 38704)
  # A handover is repeated while another gateway starts.
  rollcall_gateway_seed(repeated_handover 44178)
  # A shard restarts while a crashed node's presence with the same key is still shown.
  rollcall_gateway_seed(restored_ref 50254)
  # A flood takes more than 50 s to pass a tiny inbox.
  rollcall_gateway_seed(tiny_inbox 75474)
  # A slow client is removed from one topic, and joins another.
  rollcall_gateway_seed(slow_removal 9023)
  # A suspended gateway gets a lease that has gone to another one meanwhile.
  rollcall_gateway_seed(two_heirs 1060262)
  # A gateway starts during a drain, and gets an old presence of a user after the drained one.
  rollcall_gateway_seed(start_during_drain 1067942)
  add_test(NAME gateway_sim_canaries COMMAND rollcall_sim gateway --canaries --seeds 2000)
  add_test(NAME gateway_model
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/clients/run $<TARGET_FILE:rollcall_sim>
                   ${CMAKE_CURRENT_BINARY_DIR}/clients model.test.mjs)
  set_tests_properties(gateway_sim gateway_sim_canaries gateway_model PROPERTIES LABELS gateway
                       TIMEOUT 600 SKIP_REGULAR_EXPRESSION "SKIPPED: no Node.js")
endif()
