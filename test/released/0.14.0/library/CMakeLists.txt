# A project of a user of rollcall 0.14.0, with what was new in it. The outer project
# (test/released/CMakeLists.txt) sets CMAKE_PREFIX_PATH, and COMPONENTS, which is "gateway" where that
# was built.
cmake_minimum_required(VERSION 3.22)
project(users_of_0_14_0 LANGUAGES CXX)
find_package(rollcall 0.14 REQUIRED COMPONENTS ${COMPONENTS})
enable_testing()

# The shared library must export what the templates of the headers call.
add_library(objects OBJECT service.cpp)
target_link_libraries(objects PRIVATE rollcall::rollcall)
foreach(kind static shared)
  if(TARGET rollcall::${kind})
    add_executable(service_${kind} $<TARGET_OBJECTS:objects>)
    target_link_libraries(service_${kind} PRIVATE rollcall::${kind})
    add_test(NAME service_${kind} COMMAND service_${kind})
  endif()
endforeach()

foreach(component testing ${COMPONENTS})
  add_executable(${component} ${component}.cpp)
  target_link_libraries(${component} PRIVATE rollcall::${component})
  add_test(NAME ${component} COMMAND ${component})
endforeach()
