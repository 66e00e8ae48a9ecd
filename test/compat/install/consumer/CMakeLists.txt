# A project of a user, which finds rollcall by find_package.
cmake_minimum_required(VERSION 4.4)
project(consumer LANGUAGES CXX)
find_package(rollcall 0.1 REQUIRED COMPONENTS simulation testing)
enable_testing()

# rollcall's headers must compile without the warnings that users may enable, also if they are not
# included as system headers.
add_executable(lobby ${LOBBY})
target_link_libraries(lobby PRIVATE rollcall::rollcall)
set_target_properties(lobby PROPERTIES NO_SYSTEM_FROM_IMPORTED ON)
# CAF's own headers have such warnings.
target_include_directories(lobby SYSTEM PRIVATE $<TARGET_PROPERTY:CAF::core,INTERFACE_INCLUDE_DIRECTORIES>)
target_compile_options(lobby PRIVATE -Wall -Wextra -Wpedantic -Wconversion -Wshadow -Werror)
add_test(NAME lobby COMMAND lobby)

add_executable(simulation simulation.cpp)
target_link_libraries(simulation PRIVATE rollcall::simulation)
add_test(NAME simulation COMMAND simulation)

add_executable(partition_test partition_test.cpp)
target_link_libraries(partition_test PRIVATE rollcall::testing)
add_test(NAME partition_test COMMAND partition_test)
# Other programs get none of the virtual cluster's code.
add_test(NAME without_testing COMMAND sh -c [[! "$0" -C "$1" | grep -E 'rollcall::(testing|cluster::simulated)::']]
                                      ${CMAKE_NM} $<TARGET_FILE:lobby>)

# The program must be linked with the requested kind of library, static or shared.
find_program(LDD ldd REQUIRED)
add_test(NAME linked COMMAND ${LDD} $<TARGET_FILE:lobby>)
if(BUILD_SHARED_LIBS)
  set_tests_properties(linked PROPERTIES PASS_REGULAR_EXPRESSION "librollcall\\.so\\.[0-9]+\\.[0-9]+ => /")
else()
  set_tests_properties(linked PROPERTIES FAIL_REGULAR_EXPRESSION "librollcall")
endif()
