# Links what the parent installed, and through it rollcall.
cmake_minimum_required(VERSION 4.4)
project(user_of_parent LANGUAGES CXX)
find_package(parent REQUIRED)
add_executable(program program.cpp)
target_link_libraries(program PRIVATE parent::guests)
