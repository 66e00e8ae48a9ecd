# Checks that gateway.tsv names a test for each field of `load_limits`, and that these tests exist.
#   cmake -DTABLE=gateway.tsv -DPROGRAMS=build/release/bin -P gateway.cmake
cmake_minimum_required(VERSION 3.22)
include(${CMAKE_CURRENT_LIST_DIR}/../upstream/test_names.cmake)

file(READ ${CMAKE_CURRENT_LIST_DIR}/../../gateway/basics/load_limits.hpp header)
string(REGEX MATCHALL "\n  std::size_t [a-z_]+ =" untested "${header}")
list(TRANSFORM untested REPLACE "\n  std::size_t ([a-z_]+) =" "\\1")
if(NOT untested)
  message(FATAL_ERROR "no limits found")
endif()
require_tests_of(${TABLE} tested)
list(REMOVE_ITEM untested ${tested})
if(untested)
  message(SEND_ERROR "no test is named for: ${untested}")
endif()
