# Checks that CMake refuses, in one line, each way to get the wrong CAF into a program. SOURCE is this
# project, PREFIX has an installed rollcall, BUILT_WITH is the version of its CAF.
file(REMOVE_RECURSE ${SCRATCH})

# configure(<name> <project> <PASS|FAIL> <regular expression for one line> <options>...)
function(configure name project result line)
  execute_process(COMMAND ${CMAKE_COMMAND} -S ${SOURCE}/test/compat/install/${project} -B ${SCRATCH}/${name}
                          -DCMAKE_CXX_COMPILER=${COMPILER} ${ARGN}
                  RESULT_VARIABLE status OUTPUT_VARIABLE output ERROR_VARIABLE output)
  set(got FAIL)
  if(status EQUAL 0)
    set(got PASS)
  endif()
  if(NOT got STREQUAL result OR NOT output MATCHES "${line}")
    message(FATAL_ERROR "${name}: expected ${result} and '${line}', but got ${got} and:\n${output}")
  endif()
endfunction()

# An installed CAF of a version that rollcall supports, but was not built with.
set(other 1.2.0)
if(BUILT_WITH STREQUAL other)
  set(other 1.1.0)
endif()
set(caf ${SCRATCH}/caf)
file(WRITE ${caf}/caf/config.hpp "")
file(WRITE ${caf}/caf/detail/build_config.hpp "#define CAF_VERSION_STR \"${other}\"\n")
file(WRITE ${caf}/CAFConfig.cmake [[
  add_library(CAF::core INTERFACE IMPORTED)
  add_library(CAF::io INTERFACE IMPORTED)
  target_include_directories(CAF::core INTERFACE ${CMAKE_CURRENT_LIST_DIR})]])
configure(package readme FAIL
          "built with CAF ${BUILT_WITH}, but CMake found CAF ${other} in [^\n]*: [^\n]*rebuild rollcall with your CAF"
          -DCMAKE_PREFIX_PATH=${PREFIX} -DCAF_DIR=${caf})

# The same CAF with the declaration that marks the development branch.
file(WRITE ${caf}/caf/fwd.hpp "enum class type_id_t : uint16_t;\n")
configure(package readme FAIL "found CAF's development branch in [^\n]*: use a release of CAF")

# rollcall's own build gives the reason, too.
file(REMOVE ${caf}/caf/fwd.hpp)
file(APPEND ${caf}/caf/detail/build_config.hpp "/* #undef CAF_ENABLE_EXCEPTIONS */\n")
configure(no_exceptions parent FAIL "was built without exceptions: build CAF with"
          -DFETCHCONTENT_SOURCE_DIR_ROLLCALL=${SOURCE} -DCAF_DIR=${caf})

set(sources -DFETCHCONTENT_SOURCE_DIR_ROLLCALL=${SOURCE}
            -DFETCHCONTENT_SOURCE_DIR_CAF=${SOURCE}/test/compat/install/stand_in_caf)
configure(caf_first fetch PASS "rollcall links the fetched CAF" ${sources})
file(WRITE ${SCRATCH}/order.cmake "set(ORDER rollcall caf CACHE STRING \"\")")
configure(rollcall_first fetch FAIL "this project builds another one: [^\n]*MakeAvailable.caf rollcall."
          ${sources} -C ${SCRATCH}/order.cmake)
