# The harness of all tests with real processes. ../CMakeLists.txt collects the tests themselves.
add_library(rollcall_process_harness STATIC harness.cpp relay.cpp)
target_link_libraries(rollcall_process_harness PUBLIC rollcall_tool rollcall_test_main)
target_compile_definitions(rollcall_process_harness PUBLIC ROLLCALL_PROGRAM="$<TARGET_FILE:rollcall_program>")
add_dependencies(rollcall_process_harness rollcall_program)
rollcall_target(rollcall_process_harness)
rollcall_together(rollcall_process_harness)

# What operators use: health, metrics, and commands to a running node.
add_test(NAME on_call COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/on-call $<TARGET_FILE:rollcall_program>)
# The image and the composition in packaging/container.
add_test(NAME container COMMAND ${PROJECT_SOURCE_DIR}/packaging/container/try --short $<TARGET_FILE:rollcall_program>)
set_tests_properties(on_call container PROPERTIES LABELS process TIMEOUT 600)
# The manifest for Kubernetes, with a renewed secret and a rolling update.
add_test(NAME kubernetes COMMAND ${PROJECT_SOURCE_DIR}/packaging/container/try $<TARGET_FILE:rollcall_program>)
# The alert rules: against recorded series, and against real nodes and a real Prometheus.
add_test(NAME alert_rules COMMAND sh -c "command -v promtool >/dev/null || exec echo SKIPPED: no promtool
                                         exec promtool test rules rules.test.yml"
         WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}/packaging/prometheus)
add_test(NAME alerts_staged COMMAND ${PROJECT_SOURCE_DIR}/packaging/prometheus/try $<TARGET_FILE:rollcall_program>)
set_tests_properties(kubernetes alert_rules alerts_staged PROPERTIES LABELS "process;extended" TIMEOUT 600)
set_tests_properties(container kubernetes alert_rules alerts_staged PROPERTIES SKIP_REGULAR_EXPRESSION "^SKIPPED")

# The operator's pages of the manual agree with the program.
add_test(NAME docs_operations COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/pages $<TARGET_FILE:rollcall_program>)
add_test(NAME docs_metrics COMMAND ${PROJECT_SOURCE_DIR}/script/metrics-page --check $<TARGET_FILE:rollcall_program>)
set_tests_properties(docs_operations docs_metrics PROPERTIES LABELS docs TIMEOUT 600)
