# A project of a user of rollcall 0.13.0, with what was new in it. The outer project
# (test/released/CMakeLists.txt) sets CMAKE_PREFIX_PATH.
cmake_minimum_required(VERSION 3.22)
project(users_of_0_13_0 LANGUAGES CXX)
find_package(rollcall 0.13 REQUIRED)
enable_testing()

# The shared library must export what the templates of the headers call.
add_library(objects OBJECT claims.cpp)
target_link_libraries(objects PRIVATE rollcall::rollcall)
foreach(kind static shared)
  if(TARGET rollcall::${kind})
    add_executable(claims_${kind} $<TARGET_OBJECTS:objects>)
    target_link_libraries(claims_${kind} PRIVATE rollcall::${kind})
    add_test(NAME claims_${kind} COMMAND claims_${kind})
  endif()
endforeach()
