# A project of a user of rollcall 0.11.0, with what was new in it. The outer project
# (test/released/CMakeLists.txt) sets CMAKE_PREFIX_PATH, and COMPONENTS, which is "gateway" where that
# was built.
cmake_minimum_required(VERSION 3.22)
project(users_of_0_11_0 LANGUAGES CXX)
find_package(rollcall 0.11 REQUIRED COMPONENTS ${COMPONENTS})
enable_testing()

# The shared library must export what the templates of the headers call.
add_library(objects OBJECT actors.cpp)
target_link_libraries(objects PRIVATE rollcall::rollcall)
foreach(kind static shared)
  if(TARGET rollcall::${kind})
    add_executable(actors_${kind} $<TARGET_OBJECTS:objects>)
    target_link_libraries(actors_${kind} PRIVATE rollcall::${kind})
    add_test(NAME actors_${kind} COMMAND actors_${kind})
  endif()
endforeach()

if("gateway" IN_LIST COMPONENTS)
  add_executable(gateway gateway.cpp)
  target_link_libraries(gateway PRIVATE rollcall::gateway)
  add_test(NAME gateway COMMAND gateway)
endif()
