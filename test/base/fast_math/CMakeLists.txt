# A parent project whose -ffast-math also reaches rollcall's sources. Only the layer with the metas is built.
cmake_minimum_required(VERSION 4.4)
project(fast_math LANGUAGES CXX)
string(APPEND CMAKE_CXX_FLAGS " -O1 -ffast-math")
add_subdirectory(../../.. rollcall EXCLUDE_FROM_ALL)
add_executable(metas metas.cpp)
target_link_libraries(metas PRIVATE rollcall_base)
