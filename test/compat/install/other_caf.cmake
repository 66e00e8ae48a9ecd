# Checks that a CAF that rollcall can not use is refused in one clear line: SOURCE is this project's
# folder, SCRATCH one for headers that say which CAF they are.
unset(ENV{CMAKE_PREFIX_PATH}) # it would find the CAF of the build instead
foreach(case 1706,yes 10100,yes 10200,yes 10000,no 10002,no 1705,no 1807,no 1907,no 20000,no)
  string(REGEX MATCH "^([0-9]+),(.*)$" _ ${case})
  set(number ${CMAKE_MATCH_1})
  set(good ${CMAKE_MATCH_2})
  file(WRITE ${SCRATCH}/${number}/caf/config.hpp "#define CAF_VERSION ${number}\n")
  # A script can not look for threads, which comes after the check.
  execute_process(COMMAND ${CMAKE_COMMAND} -DCAF_INCLUDE_DIR=${SCRATCH}/${number}
                          -DCAF_CORE_LIBRARY=core -DCAF_IO_LIBRARY=io -DCAF_FIND_REQUIRED=ON
                          -P ${SOURCE}/cmake/FindCAF.cmake
                  OUTPUT_VARIABLE said ERROR_VARIABLE said)
  if(said MATCHES "rollcall needs CAF 1.x .1.1 or later. or 0.17.6, and found [0-9.]+ in|cannot use CAF 1.0[^\n]*out of memory")
    set(refused yes)
  else()
    set(refused no)
  endif()
  if(refused STREQUAL good)
    message(FATAL_ERROR "CAF ${number}: refused: ${refused}:\n${said}")
  endif()
endforeach()
