# Claims and requests to a key, with a device hub in three processes.
add_executable(keys_hub hub.cpp)
target_link_libraries(keys_hub PRIVATE rollcall::rollcall)
rollcall_target(keys_hub)
rollcall_light(keys_hub)
add_test(NAME keys COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run.py $<TARGET_FILE:keys_hub>)
add_test(NAME keys_mixed CONFIGURATIONS all
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run.py $<TARGET_FILE:keys_hub> --older)
set_tests_properties(keys keys_mixed PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77)
