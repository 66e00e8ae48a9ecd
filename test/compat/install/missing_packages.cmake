# Configures SOURCE while some packages are hidden from CMake. The runs share one cache in SCRATCH.
file(REMOVE_RECURSE ${SCRATCH})

# configure(<exit status> <regular expression> <options>...)
function(configure expected pattern)
  execute_process(COMMAND ${CMAKE_COMMAND} -S ${SOURCE} -B ${SCRATCH} -G Ninja ${ARGN}
                  RESULT_VARIABLE status OUTPUT_VARIABLE output ERROR_VARIABLE output)
  if(NOT status EQUAL expected OR NOT output MATCHES "${pattern}")
    message(FATAL_ERROR "${ARGN}: expected ${expected} and '${pattern}', but got ${status} and:\n${output}")
  endif()
endfunction()

set(hide -DCMAKE_DISABLE_FIND_PACKAGE_)
configure(0 "the tests[^\n]*Catch2.*the benchmarks[^\n]*Google Benchmark"
          -DCMAKE_CXX_COMPILER=${COMPILER} ${hide}Boost=ON ${hide}Catch2=ON ${hide}benchmark=ON)

if(WITH_SERVER)
  configure(0 "leaves out the programs[^\n]*Boost")
  # Boost is installed later.
  configure(0 "leaves out the tests, for lack of: Catch2\n" ${hide}Boost=OFF)
  file(STRINGS ${SCRATCH}/build.ninja program REGEX "^build bin/rollcall:")
  if(NOT program)
    message(FATAL_ERROR "the programs are still left out, although Boost is there")
  endif()
endif()

configure(1 "for the benchmarks .ROLLCALL_BUILD_BENCH.: Google Benchmark" -DROLLCALL_BUILD_BENCH=ON)
configure(1 "for the library: CAF[^\n]*, fmt\n.*for the tests[^\n]*Catch2" --preset release ${hide}CAF=ON ${hide}fmt=ON)
