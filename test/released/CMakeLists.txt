# Builds and runs the programs of each release against what this build installs. README.md says what
# the folders are.
set(prefix ${CMAKE_CURRENT_BINARY_DIR}/prefix)
set(parts runtime development tools)
set(components) # of the CMake package, for projects of users
if(TARGET rollcall_gateway_component)
  list(APPEND parts gateway)
  set(components gateway)
endif()
foreach(part IN LISTS parts)
  add_test(NAME released_${part} COMMAND ${CMAKE_COMMAND} --install ${PROJECT_BINARY_DIR}
                                         --prefix ${prefix} --component ${part})
  set_tests_properties(released_${part} PROPERTIES FIXTURES_SETUP released_${part} LABELS released)
  if(NOT part STREQUAL "tools") # script/test runs a fixture in the same group as the tests that need it
    set_property(TEST released_${part} APPEND PROPERTY LABELS install)
  endif()
endforeach()

# The programs begin with these two headers, which take two thirds of their compile time. g++ compiles
# them once for all programs, from the installed files, and reads the text if the flags do not match.
set(speed_up ${CMAKE_CURRENT_BINARY_DIR}/speed_up.cmake)
set(commands "")
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  set(header ${CMAKE_CURRENT_BINARY_DIR}/common.hpp)
  file(CONFIGURE OUTPUT ${header} CONTENT "#include <rollcall/error.hpp>\n#include <caf/all.hpp>\n")
  set(directories ${prefix}/${CMAKE_INSTALL_INCLUDEDIR} ${CAF_HEADERS})
  list(REMOVE_ITEM directories ${CMAKE_CXX_IMPLICIT_INCLUDE_DIRECTORIES})
  list(TRANSFORM directories PREPEND -isystem)
  add_test(NAME released_common_header
           COMMAND ${CMAKE_CXX_COMPILER} -std=gnu++20 ${directories} -x c++-header ${header} -o ${header}.gch)
  set_tests_properties(released_common_header PROPERTIES FIXTURES_REQUIRED released_development
                       FIXTURES_SETUP released_common_header LABELS "install;released")
  # The program of 0.5.0 begins with another header, which must compile by itself.
  string(APPEND commands "if(NOT PROJECT_NAME STREQUAL users_of_0_5_0)\n"
                         "  add_compile_options(\"--include=${header}\")\nendif()\n")
  if(ROLLCALL_GOLD) # test/compat/install links with the default linker
    string(APPEND commands "add_link_options(-fuse-ld=gold)\n")
  endif()
endif()
file(CONFIGURE OUTPUT ${speed_up} CONTENT "${commands}")

file(GLOB releases RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS [0-9]*)
list(SORT releases COMPARE NATURAL)
list(GET releases -1 latest)
foreach(release IN LISTS releases)
  set(folder ${CMAKE_CURRENT_SOURCE_DIR}/${release})
  set(work ${CMAKE_CURRENT_BINARY_DIR}/${release})
  # The programs of 0.7.0 take CAF 1.x for 0.17, since CAF_VERSION is smaller there.
  if(release STREQUAL "0.7.0" AND CAF_VERSION VERSION_GREATER_EQUAL 1)
    continue()
  endif()
  add_test(NAME released_${release}_library
           COMMAND ${CMAKE_CTEST_COMMAND} --build-and-test ${folder}/library ${work}/library
                   --build-generator ${CMAKE_GENERATOR}
                   --build-options -DCMAKE_PREFIX_PATH=${prefix}
                                   -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER}
                                   -DCMAKE_PROJECT_INCLUDE=${speed_up}
                                   -DCERTS=${PROJECT_SOURCE_DIR}/script/certs
                                   -DCOMPONENTS=${components} -DBoost_DIR=${Boost_DIR}
                   --test-command ${CMAKE_CTEST_COMMAND} --output-on-failure --timeout 300)
  set_tests_properties(released_${release}_library PROPERTIES
    FIXTURES_REQUIRED "released_runtime;released_development;released_gateway;released_common_header"
    LABELS "install;released" TIMEOUT 600)
  if(NOT release STREQUAL latest) # so that script/test does not get slower with each release
    set_property(TEST released_${release}_library APPEND PROPERTY LABELS extended)
  endif()
  if(EXISTS ${folder}/parent)
    add_test(NAME released_${release}_parent
             COMMAND ${CMAKE_COMMAND} -S ${folder}/parent -B ${work}/parent -G ${CMAKE_GENERATOR}
                     -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER} -DROLLCALL=${PROJECT_SOURCE_DIR})
    set_tests_properties(released_${release}_parent PROPERTIES LABELS "install;released")
  endif()
  if(TARGET rollcall_program AND EXISTS ${folder}/programs)
    add_test(NAME released_${release}_programs
             COMMAND ${folder}/programs/run ${prefix}/bin ${work}/programs)
    set_tests_properties(released_${release}_programs PROPERTIES
      FIXTURES_REQUIRED released_tools LABELS released TIMEOUT 600
      SKIP_REGULAR_EXPRESSION "SKIPPED: no Node.js")
  endif()
endforeach()
if(TEST released_0.1.0_programs)
  set_tests_properties(released_0.1.0_programs PROPERTIES ENVIRONMENT
                       "NODE_OPTIONS=--import \"${CMAKE_CURRENT_SOURCE_DIR}/output_before_exit.mjs\"")
endif()

add_test(NAME released_later_versions
         COMMAND ${CMAKE_COMMAND} -DFILE=${PROJECT_BINARY_DIR}/rollcall-config-version.cmake
                 -P ${CMAKE_CURRENT_SOURCE_DIR}/later_versions.cmake)
set_tests_properties(released_later_versions PROPERTIES LABELS "install;released")

# What programs wrote before 0.1.0.
add_executable(released_earlier earlier.cpp)
target_link_libraries(released_earlier PRIVATE rollcall::rollcall)
rollcall_target(released_earlier)
rollcall_light(released_earlier)
# They call `request` as on CAF 0.17; CAF 1.x has another way, and still this one.
target_compile_options(released_earlier PRIVATE -Wno-deprecated-declarations)
add_test(NAME released_earlier COMMAND released_earlier)
set_tests_properties(released_earlier PROPERTIES LABELS released)

rollcall_tests_find_caf()
