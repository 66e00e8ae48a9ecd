# An application with connections of its own beside rollcall's.
add_executable(beside_application application.cpp)
target_link_libraries(beside_application PRIVATE rollcall::rollcall)
target_include_directories(beside_application PRIVATE ${PROJECT_SOURCE_DIR})
rollcall_target(beside_application)
rollcall_light(beside_application)
target_compile_definitions(test_own_connections PRIVATE BESIDE_APPLICATION="$<TARGET_FILE:beside_application>")
add_dependencies(test_own_connections beside_application)
