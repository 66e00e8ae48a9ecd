# A project of a user of rollcall 0.8.0, with what was new in it. The outer project
# (test/released/CMakeLists.txt) sets CMAKE_PREFIX_PATH.
cmake_minimum_required(VERSION 3.22)
project(users_of_0_8_0 LANGUAGES CXX)
find_package(rollcall 0.8 REQUIRED)
enable_testing()

add_executable(peers peers.cpp)
target_include_directories(peers PRIVATE ../../0.1.0/library) # check.hpp
target_link_libraries(peers PRIVATE rollcall::rollcall)
add_test(NAME peers COMMAND peers)
