# The README's program and a test on a virtual cluster, with the package of Conan or of vcpkg.
cmake_minimum_required(VERSION 4.4)
project(conan_test LANGUAGES CXX)
find_package(rollcall REQUIRED COMPONENTS testing)
get_target_property(library rollcall::rollcall ALIASED_TARGET)
if(NOT library STREQUAL "rollcall::${KIND}")
  message(FATAL_ERROR "the package must have the ${KIND} library, but has ${library}")
endif()
enable_testing()

include(../../../../cmake/rollcall_readme.cmake)
rollcall_readme_program(readme)
add_executable(readme ${readme})
target_link_libraries(readme PRIVATE rollcall::rollcall)
add_test(NAME readme COMMAND sh -c [["$0" --rollcall.node-name=ada </dev/null]] $<TARGET_FILE:readme>)

add_executable(partition_test ../consumer/partition_test.cpp)
target_link_libraries(partition_test PRIVATE rollcall::testing)
add_test(NAME partition_test COMMAND partition_test)
