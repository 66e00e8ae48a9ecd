# Builds a copy of this directory with an installed rollcall.
cmake_minimum_required(VERSION 4.4)
project(device_hub LANGUAGES CXX)
find_package(rollcall REQUIRED COMPONENTS testing)

find_package(Boost 1.81 CONFIG QUIET)
if(Boost_FOUND)
  add_executable(device_hub server.cpp sockets.cpp)
  target_link_libraries(device_hub PRIVATE rollcall::rollcall Boost::headers)
else()
  message(WARNING " the server is left out: install the headers of Boost 1.81 or later (Debian 12: libboost1.81-dev)")
endif()

include(CTest) # With -DBUILD_TESTING=OFF, Catch2 is not needed.
if(BUILD_TESTING)
  find_package(Catch2 REQUIRED)
  add_executable(actors_test actors_test.cpp)
  target_link_libraries(actors_test PRIVATE rollcall::testing Catch2::Catch2WithMain)
  add_test(NAME actors COMMAND actors_test)
endif()
