# Configures parent projects that bring their own fmt or CAF. SOURCE is this project.
file(REMOVE_RECURSE ${SCRATCH})

# configure(<commands before rollcall> <options>...)
function(configure commands)
  file(WRITE ${SCRATCH}/CMakeLists.txt "cmake_minimum_required(VERSION 4.4)\nproject(parent CXX)\n"
                                       "${commands}\nadd_subdirectory([[${SOURCE}]] rollcall)\n")
  execute_process(COMMAND ${CMAKE_COMMAND} -S ${SCRATCH} -B ${SCRATCH}/build -DCMAKE_CXX_COMPILER=${COMPILER}
                          -DCMAKE_BUILD_TYPE=Release -DCMAKE_EXPORT_COMPILE_COMMANDS=ON ${ARGN}
                  OUTPUT_QUIET COMMAND_ERROR_IS_FATAL ANY)
endfunction()

function(expect name part)
  file(GLOB_RECURSE path ${SCRATCH}/build/${name})
  file(READ ${path} text)
  string(FIND "${text}" "${part}" position)
  if(position EQUAL -1)
    message(SEND_ERROR "${path} lacks '${part}'")
  endif()
endfunction()

# Conan's targets have no location, and their directories depend on the configuration.
set(caf ${SCRATCH}/caf)
file(WRITE ${caf}/include/caf/config.hpp "#define CAF_VERSION 10100\n")
file(WRITE ${caf}/lib/libcaf_core.a "")
configure([[
  add_library(CAF::core INTERFACE IMPORTED)
  add_library(CAF::io INTERFACE IMPORTED)
  target_include_directories(CAF::core INTERFACE $<$<CONFIG:Release>:${PROJECT_SOURCE_DIR}/caf/include>)]])
expect(rollcall.pc " -I${caf}/include")
expect(rollcall.pc " -L${caf}/lib ")

# A parent's -ffast-math must not remove the checks for NaN.
configure("add_compile_options(-ffast-math)")
file(STRINGS ${SCRATCH}/build/compile_commands.json unsafe REGEX "-ffast-math")
list(FILTER unsafe EXCLUDE REGEX "-ffast-math.* -fno-finite-math-only")
if(unsafe)
  message(SEND_ERROR "these commands assume that no number is NaN: ${unsafe}")
endif()

foreach(hide_installed_fmt OFF ON)
  foreach(install_rules "" "install(TARGETS fmt EXPORT own)\ninstall(EXPORT own NAMESPACE fmt:: DESTINATION lib)")
    configure("add_library(fmt INTERFACE)
               add_library(fmt::fmt ALIAS fmt)
               target_compile_definitions(fmt INTERFACE PARENTS_FMT)
               ${install_rules}" -DCMAKE_DISABLE_FIND_PACKAGE_fmt=${hide_installed_fmt} --no-warn-unused-cli)
    expect(compile_commands.json -DPARENTS_FMT)
    expect(rollcall-targets.cmake fmt::fmt)
  endforeach()
endforeach()

# Conan's header-only fmt has no target fmt::fmt.
file(WRITE ${SCRATCH}/fmt/fmt-config.cmake "add_library(fmt::fmt-header-only INTERFACE IMPORTED)
     target_compile_definitions(fmt::fmt-header-only INTERFACE HEADER_ONLY_FMT)")
foreach(search "" "find_package(fmt REQUIRED)")
  configure("${search}" -DCMAKE_DISABLE_FIND_PACKAGE_fmt=OFF -Dfmt_DIR=${SCRATCH}/fmt)
  expect(compile_commands.json -DHEADER_ONLY_FMT)
  expect(rollcall-targets.cmake fmt::fmt-header-only)
endforeach()
