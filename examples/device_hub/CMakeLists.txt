# Builds a copy of this directory with an installed rollcall.
cmake_minimum_required(VERSION 3.22)
project(device_hub LANGUAGES CXX)
find_package(rollcall REQUIRED COMPONENTS testing)

if(TARGET CAF::net)
  add_executable(device_hub server.cpp)
  target_link_libraries(device_hub PRIVATE rollcall::rollcall CAF::net)
else()
  message(WARNING "the server is not built: it needs CAF 1.x with its net module")
endif()

include(CTest) # With -DBUILD_TESTING=OFF, Catch2 is not needed.
if(BUILD_TESTING)
  find_package(Catch2 REQUIRED)
  add_executable(actors_test actors_test.cpp)
  target_link_libraries(actors_test PRIVATE rollcall::testing Catch2::Catch2WithMain)
  add_test(NAME actors COMMAND actors_test)
endif()
