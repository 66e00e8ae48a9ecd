# The harness of all tests with real processes. ../CMakeLists.txt collects the tests themselves.
add_library(rollcall_process_harness STATIC harness.cpp)
target_link_libraries(rollcall_process_harness PUBLIC rollcall_tool rollcall_relay rollcall_test_main)
target_compile_definitions(rollcall_process_harness PUBLIC ROLLCALL_PROGRAM="$<TARGET_FILE:rollcall_program>")
add_dependencies(rollcall_process_harness rollcall_program)
rollcall_target(rollcall_process_harness)

# The program that script/demo builds. It rejects what it was built without.
set(expect ${repository}/test/support/expect)
add_test(NAME demo COMMAND ${expect} "all agree" $<TARGET_FILE:rollcall_demo> --pace 0)
add_test(NAME demo_without_http
         COMMAND ${expect} "run script/demo --web.*no HTTP server" sh -c
                 [[! "$0" --web 2>&1 && ! "$0" node --name a --health 127.0.0.1:0 2>&1]] $<TARGET_FILE:rollcall_demo>)
set_tests_properties(demo demo_without_http PROPERTIES LABELS process TIMEOUT 300)

# What operators use: health, metrics, and commands to a running node.
add_test(NAME on_call COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/on-call $<TARGET_FILE:rollcall_program>)
if(CMAKE_SYSTEM_NAME STREQUAL "Linux" AND NOT ROLLCALL_PORTABLE)
  add_test(NAME other_user COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/other-user $<TARGET_FILE:rollcall_program>
                                   ${repository}/script/certs)
  set_tests_properties(other_user PROPERTIES LABELS process TIMEOUT 600 SKIP_RETURN_CODE 77)
endif()
# The image and the composition in packaging/container.
add_test(NAME container COMMAND ${repository}/packaging/container/try --short $<TARGET_FILE:rollcall_program>)
add_test(NAME reports COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/reports $<TARGET_FILE:rollcall_program>)
set_tests_properties(on_call reports container PROPERTIES LABELS process TIMEOUT 600)
# The manifest for Kubernetes, with a renewed secret and a rolling update.
add_test(NAME kubernetes COMMAND ${repository}/packaging/container/try $<TARGET_FILE:rollcall_program>)
# The alert rules: against written series, against recordings of rollcall_faults, and against real
# nodes and a real Prometheus.
set(prometheus ${repository}/packaging/prometheus)
add_test(NAME alert_rules COMMAND sh -c "command -v promtool >/dev/null || exec echo SKIPPED: no promtool
                                         exec promtool test rules rules.test.yml"
         WORKING_DIRECTORY ${prometheus})
add_test(NAME alerts_recorded COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/alerts-recorded)
add_test(NAME alerts_staged COMMAND ${prometheus}/try $<TARGET_FILE:rollcall_program>)
add_test(NAME turnover COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/turnover $<TARGET_FILE:rollcall_program>)
set_tests_properties(alert_rules alerts_recorded PROPERTIES LABELS process TIMEOUT 600)
set_tests_properties(kubernetes alerts_staged turnover PROPERTIES LABELS "process;extended" TIMEOUT 600)
set_tests_properties(container kubernetes alert_rules alerts_recorded alerts_staged
                     PROPERTIES SKIP_REGULAR_EXPRESSION "^SKIPPED")
if(NOT ROLLCALL_SANITIZE)
  # A node has no link for half a minute. These mostly wait.
  set(abandon --nodes 3 --cycles 1 --rate 20 --faults abandon --broadcast-period 300ms --down-period 10s
              --permdown-period 60s)
  add_test(NAME faults_abandon COMMAND rollcall_faults ${abandon})
  add_test(NAME faults_abandon_tls COMMAND rollcall_faults ${abandon} --tls)
  set_tests_properties(faults_abandon faults_abandon_tls PROPERTIES LABELS "faults;extended" TIMEOUT 600)
  add_test(NAME faults_detection COMMAND rollcall_faults --detection)
  set_tests_properties(faults_detection PROPERTIES LABELS faults TIMEOUT 600)
  # A fresh recording, so that the kept ones cannot hide a change of the metrics.
  add_test(NAME alerts_fresh
           COMMAND sh -c "\"$0\" --record fresh.series --seed 2 --cycles 1 --speed 12 && exec \"$1\" --missed-only fresh.series"
                   $<TARGET_FILE:rollcall_faults> ${prometheus}/judge)
  set_tests_properties(alerts_fresh PROPERTIES LABELS "process;extended" TIMEOUT 600 SKIP_REGULAR_EXPRESSION "SKIPPED")
endif()

# The operator's pages of the manual agree with the program.
add_test(NAME docs_metrics COMMAND ${repository}/script/metrics-page --check $<TARGET_FILE:rollcall_program>)
add_test(NAME docs_ops COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/ops-documented ${repository})
set_tests_properties(docs_metrics docs_ops PROPERTIES LABELS docs TIMEOUT 600)
if(TARGET rollcall_mesh) # It reads the library's sources.
  add_test(NAME docs_operations COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/pages $<TARGET_FILE:rollcall_program>)
  set_tests_properties(docs_operations PROPERTIES LABELS docs TIMEOUT 600)
endif()
