# One story, in a virtual cluster and on real sockets.
rollcall_sources(sources *.cpp)
add_executable(test_story ${sources})
target_link_libraries(test_story PRIVATE rollcall_virtual rollcall_relay)
rollcall_target(test_story)
rollcall_together(test_story)
rollcall_light(test_story)

add_test(NAME story_virtual COMMAND test_story virtual 40)
add_test(NAME story_sockets COMMAND test_story sockets)
set_tests_properties(story_virtual story_sockets PROPERTIES LABELS full TIMEOUT 600 COST 100)
