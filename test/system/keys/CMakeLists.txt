# Claims and requests to a key, with a device hub in three processes.
add_executable(keys_hub hub.cpp)
target_link_libraries(keys_hub PRIVATE rollcall::rollcall)
rollcall_target(keys_hub)
rollcall_light(keys_hub)
add_test(NAME keys COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run.py $<TARGET_FILE:keys_hub>)
add_test(NAME keys_mixed CONFIGURATIONS all
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run.py $<TARGET_FILE:keys_hub> --older)
# The same processes are killed and suspended.
add_test(NAME failures COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/failures.py $<TARGET_FILE:keys_hub>)
set_tests_properties(keys keys_mixed failures PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77)

# A typed service in three processes. Its program also shows that wrong_worker.cpp and
# wrong_calls.cpp compile otherwise.
add_executable(keys_worker worker.cpp wrong_worker.cpp wrong_calls.cpp)
target_link_libraries(keys_worker PRIVATE rollcall::rollcall)
rollcall_target(keys_worker)
rollcall_light(keys_worker)
add_test(NAME services COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/rolling.py $<TARGET_FILE:keys_worker>)
add_test(NAME services_mixed CONFIGURATIONS all
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/rolling.py $<TARGET_FILE:keys_worker> --older)
add_test(NAME services_wrong_worker COMMAND_EXPAND_LISTS
         COMMAND ${CMAKE_CXX_COMPILER} -std=c++20 -fsyntax-only -DWRONG_WORKER
                 "-I$<JOIN:$<TARGET_PROPERTY:keys_worker,INCLUDE_DIRECTORIES>,;-I>"
                 ${CMAKE_CURRENT_SOURCE_DIR}/wrong_worker.cpp)
set_tests_properties(services services_mixed PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77 LABELS full)
set_tests_properties(services_wrong_worker PROPERTIES LABELS "compute;full"
                     PASS_REGULAR_EXPRESSION "error[^\n]*lacks a signature of the service")

add_test(NAME wrong_calls COMMAND_EXPAND_LISTS
         COMMAND ${CMAKE_CXX_COMPILER} -std=c++20 -fsyntax-only -DWRONG_CALLS
                 "-I$<JOIN:$<TARGET_PROPERTY:keys_worker,INCLUDE_DIRECTORIES>,;-I>"
                 ${CMAKE_CURRENT_SOURCE_DIR}/wrong_calls.cpp)
set(diagnostics "warning[^\n]*nodiscard" "warning[^\n]*nodiscard" "error[^\n]*deleted[^\n]*begin"
                "error[^\n]*deleted[^\n]*lower_bound" "error[^\n]*deleted[^\n]*upper_bound"
                "error[^\n]*a typed follower needs" "error[^\n]*a typed subscriber needs"
                "error[^\n]*a typed claimer needs")
list(JOIN diagnostics ".*" diagnostics)
set_tests_properties(wrong_calls PROPERTIES LABELS "compute;full" PASS_REGULAR_EXPRESSION "${diagnostics}")
