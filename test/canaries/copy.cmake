# Writes a copy of one source file with the bugs of bugs.cmake in it. Stops if one no longer fits.
#
#   cmake -DSOURCE=<root of the project> -DCOPIED=crdt/merge.cpp -DTO=<file> -P copy.cmake
file(READ ${SOURCE}/${COPIED} text)

function(canary bug file was becomes)
  if(NOT file STREQUAL COPIED)
    return()
  endif()
  string(FIND "${text}" "${was}" first)
  string(FIND "${text}" "${was}" last REVERSE)
  if(first EQUAL -1)
    set(why "is not there")
  elseif(NOT first EQUAL last)
    set(why "is there more than once")
  endif()
  if(why)
    message(FATAL_ERROR "The bug '${bug}' no longer fits ${file}. Change its entry in "
                        "test/canaries/bugs.cmake. Its text ${why}:\n${was}")
  endif()
  string(REPLACE "${was}" "${becomes}" text "${text}")
  set(text "${text}" PARENT_SCOPE)
endfunction()

include(${CMAKE_CURRENT_LIST_DIR}/bugs.cmake)
file(WRITE ${TO} "#include \"tools/sim/canary.hpp\"\n#line 1 \"${SOURCE}/${COPIED}\"\n${text}")
