# A project of a user of rollcall 0.15.0, with what was new in it. The outer project
# (test/released/CMakeLists.txt) sets CMAKE_PREFIX_PATH, and COMPONENTS, which is "gateway" where that
# was built.
cmake_minimum_required(VERSION 3.22)
project(users_of_0_15_0 LANGUAGES CXX)
find_package(rollcall 0.15 REQUIRED COMPONENTS ${COMPONENTS})
enable_testing()

# The shared library must export the new functions.
add_library(objects OBJECT signals.cpp)
target_link_libraries(objects PRIVATE rollcall::rollcall)
foreach(kind static shared)
  if(TARGET rollcall::${kind})
    add_executable(signals_${kind} $<TARGET_OBJECTS:objects>)
    target_link_libraries(signals_${kind} PRIVATE rollcall::${kind})
    add_test(NAME signals_${kind} COMMAND signals_${kind})
  endif()
endforeach()

foreach(component testing ${COMPONENTS})
  add_executable(${component} ${component}.cpp)
  target_link_libraries(${component} PRIVATE rollcall::${component})
  add_test(NAME ${component} COMMAND ${component})
endforeach()
