# rollcall_next: the program as a later version could be. Its wire version is one higher. Its
# frames, envelopes and hellos have a field that the current version does not know, and some of
# its frames have a kind that the current version does not know. The libraries that contain the
# version are compiled again; their objects stand before them, so the linker takes nothing from there.
rollcall_sources(sources ${PROJECT_SOURCE_DIR}/cluster/wire/*.cpp ${PROJECT_SOURCE_DIR}/cluster/mesh/*.cpp)
set(changed next_encode.cpp next_hello.cpp next_envelope.cpp) # they include encode.cpp, hello.cpp and packet.cpp
list(FILTER sources EXCLUDE REGEX "/(encode|hello|packet)\\.cpp$")
add_executable(rollcall_next $<TARGET_OBJECTS:rollcall_program> ${sources} ${changed})
target_compile_definitions(rollcall_next PRIVATE ROLLCALL_WIRE_NEXT)
target_link_libraries(rollcall_next PRIVATE $<TARGET_PROPERTY:rollcall_program,LINK_LIBRARIES>)
rollcall_target(rollcall_next)
rollcall_together(rollcall_next)

rollcall_sources(sources *.test.cpp)
add_executable(test_upgrade ${sources})
target_link_libraries(test_upgrade PRIVATE rollcall_process_harness)
target_compile_definitions(test_upgrade PRIVATE ROLLCALL_NEXT_PROGRAM="$<TARGET_FILE:rollcall_next>")
add_dependencies(test_upgrade rollcall_next)
rollcall_target(test_upgrade)
add_test(NAME upgrade COMMAND test_upgrade)
set_tests_properties(upgrade PROPERTIES TIMEOUT 600 LABELS "process")
