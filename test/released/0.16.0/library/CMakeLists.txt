# A project of a user of rollcall 0.16.0, with what was new in it. The outer project
# (test/released/CMakeLists.txt) sets CMAKE_PREFIX_PATH.
cmake_minimum_required(VERSION 3.22)
project(users_of_0_16_0 LANGUAGES CXX)
find_package(rollcall 0.16 REQUIRED)
enable_testing()

add_executable(notices notices.cpp)
target_link_libraries(notices PRIVATE rollcall::testing)
add_test(NAME notices COMMAND notices)
