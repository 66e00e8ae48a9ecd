# Writes a copy of one source file with the bugs of bugs.cmake in it.
#
#   cmake -DSOURCE=<root of the project> -DCOPIED=crdt/merge.cpp -DTO=<file> -P copy.cmake
#
# If a bug no longer fits, the copy has no bugs and the build goes on with a warning. With
# -DSTRICT=ON that is an error.
cmake_minimum_required(VERSION 4.4)
file(READ ${SOURCE}/${COPIED} original)
set(text "${original}")

# Returns a regular expression that matches the code with any whitespace between its tokens.
function(pattern_of code result)
  string(REGEX REPLACE "([^A-Za-z0-9_ \t\r\n])" " \\\\\\1 " code "${code}")
  string(STRIP "${code}" code)
  string(REGEX REPLACE "[ \t\r\n]+" "[ \t\r\n]*" code "${code}")
  set(${result} "${code}" PARENT_SCOPE)
endfunction()

function(canary bug file was becomes)
  if(NOT file STREQUAL COPIED)
    return()
  endif()
  pattern_of("${was}" pattern)
  string(REGEX REPLACE "${pattern}" "<the bug>" marked "${text}")
  string(REGEX MATCHALL "<the bug>" places "${marked}")
  list(LENGTH places count)
  if(count EQUAL 1)
    string(STRIP "${becomes}" becomes) # as the pattern, so that the first line keeps its indentation
    string(REPLACE "<the bug>" "${becomes}" text "${marked}")
    set(text "${text}" PARENT_SCOPE)
  else()
    string(APPEND problems "The bug '${bug}' no longer fits ${file}: update its entry in "
           "test/tree/canaries/bugs.cmake. This code occurs ${count} times instead of once:\n  ${was}\n")
    set(problems "${problems}" PARENT_SCOPE)
  endif()
endfunction()

include(${CMAKE_CURRENT_LIST_DIR}/bugs.cmake)
if(DEFINED problems AND STRICT)
  message(FATAL_ERROR "${problems}")
elseif(DEFINED problems)
  message(WARNING "${problems}")
  set(text "${original}")
endif()
file(WRITE ${TO} "#include \"test/sim/program/canary.hpp\"\n#line 1 \"${SOURCE}/${COPIED}\"\n${text}")
