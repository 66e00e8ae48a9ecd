# The finished project of docs/cpp/tutorial.md. It builds with an installed rollcall.
cmake_minimum_required(VERSION 4.4)
project(rooms LANGUAGES CXX)
find_package(rollcall REQUIRED)
add_executable(rooms main.cpp)
target_link_libraries(rooms PRIVATE rollcall::rollcall)

find_package(Catch2 REQUIRED)
add_executable(rooms_test test.cpp)
target_link_libraries(rooms_test PRIVATE rollcall::testing Catch2::Catch2WithMain)
