# Installs rollcall, and builds the examples against it in projects as users have them. Tests in the
# configuration "all" run with `ctest -C all` (script/test --all).
set(prefix ${CMAKE_CURRENT_BINARY_DIR}/prefix)
add_test(NAME install COMMAND sh -c [[rm -rf "$0" && exec "$@" --prefix "$0"]] ${prefix}
                              ${CMAKE_COMMAND} --install ${PROJECT_BINARY_DIR})
set_tests_properties(install PROPERTIES FIXTURES_SETUP installed LABELS install)

# The projects that these tests configure would keep a former CAF in their caches.
if(NOT "${CAF_HEADERS}" STREQUAL "${INSTALL_TESTS_CAF}")
  file(GLOB_RECURSE caches ${CMAKE_CURRENT_BINARY_DIR}/CMakeCache.txt)
  foreach(cache IN LISTS caches)
    file(REMOVE ${cache})
  endforeach()
  set(INSTALL_TESTS_CAF "${CAF_HEADERS}" CACHE INTERNAL "The CAF that the install tests have used")
endif()

# An older clang cannot compile the standard library that rollcall was built with.
cmake_path(GET CMAKE_CXX_COMPILER PARENT_PATH compilers)
find_program(CLANG NAMES clang++-22 clang++ PATHS ${compilers} NO_DEFAULT_PATH)
find_program(CLANG clang++-22)

# rollcall_consumer(<compiler> <standard> <static|shared> [CONFIGURATIONS all])
function(rollcall_consumer compiler standard kind)
  cmake_path(GET compiler FILENAME name)
  set(test installed_${name}_cxx${standard}_${kind})
  set(shared OFF)
  if(kind STREQUAL "shared")
    set(shared ON)
  endif()
  add_test(NAME ${test} ${ARGN}
           COMMAND ${CMAKE_CTEST_COMMAND} --build-and-test ${CMAKE_CURRENT_SOURCE_DIR}/consumer
                   ${CMAKE_CURRENT_BINARY_DIR}/${test} --build-generator ${CMAKE_GENERATOR}
                   --build-options -DCMAKE_PREFIX_PATH=${prefix} -DBUILD_SHARED_LIBS=${shared}
                   -DCMAKE_CXX_COMPILER=${compiler} -DCMAKE_CXX_STANDARD=${standard}
                   -DLOBBY=${PROJECT_SOURCE_DIR}/examples/lobby.cpp
                   --test-command ${CMAKE_CTEST_COMMAND} --output-on-failure)
  set_tests_properties(${test} PROPERTIES FIXTURES_REQUIRED installed LABELS install)
endfunction()
rollcall_consumer(${CMAKE_CXX_COMPILER} 20 static)
rollcall_consumer(${CMAKE_CXX_COMPILER} 23 shared CONFIGURATIONS all)
if(CLANG AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  rollcall_consumer(${CLANG} 23 shared)
  rollcall_consumer(${CLANG} 20 static CONFIGURATIONS all)
elseif(NOT CLANG)
  message(STATUS "no clang++-22: the installed library is not tested with clang")
endif()

# The projects above build this example. The target gives script/lint its flags.
add_executable(partition_test EXCLUDE_FROM_ALL consumer/partition_test.cpp)
target_link_libraries(partition_test PRIVATE rollcall::testing)

# A copy of the device hub builds by itself.
add_test(NAME installed_device_hub CONFIGURATIONS all
         COMMAND sh -c [[cp -R "$0" . && exec "$@"]] ${PROJECT_SOURCE_DIR}/examples/device_hub
                 ${CMAKE_CTEST_COMMAND} --build-and-test device_hub device_hub/build --build-generator ${CMAKE_GENERATOR}
                 --build-options -DCMAKE_PREFIX_PATH=${prefix} -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER}
                 --test-command ${CMAKE_CTEST_COMMAND} --output-on-failure)
set_tests_properties(installed_device_hub PROPERTIES FIXTURES_REQUIRED installed LABELS install)

# A gateway in a program of the user's.
function(rollcall_gateway_consumer kind shared)
  set(test installed_gateway_${kind})
  add_test(NAME ${test} ${ARGN}
           COMMAND ${CMAKE_CTEST_COMMAND} --build-and-test ${CMAKE_CURRENT_SOURCE_DIR}/gateway
                   ${CMAKE_CURRENT_BINARY_DIR}/${test} --build-generator ${CMAKE_GENERATOR}
                   --build-options -DCMAKE_PREFIX_PATH=${prefix} -DBUILD_SHARED_LIBS=${shared}
                   -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER} -DBoost_DIR=${Boost_DIR}
                   -DWEB_CHAT=${PROJECT_SOURCE_DIR}/examples/web_chat.cpp
                   --test-command ${CMAKE_CTEST_COMMAND} --output-on-failure)
  set_tests_properties(${test} PROPERTIES FIXTURES_REQUIRED installed LABELS install)
endfunction()
if(TARGET rollcall_gateway_component)
  rollcall_gateway_consumer(static OFF)
  rollcall_gateway_consumer(shared ON CONFIGURATIONS all)
endif()

# README's steps, with README's program and the system's compiler, whichever has built the library.
add_test(NAME newcomer COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/newcomer ${CMAKE_COMMAND} ${prefix}
                               ${CMAKE_CURRENT_SOURCE_DIR} ${PROJECT_BINARY_DIR}/examples/readme.cpp
                               ${CMAKE_CURRENT_BINARY_DIR}/newcomer)
set_tests_properties(newcomer PROPERTIES FIXTURES_REQUIRED installed LABELS install)

# The tutorial's finished project builds by itself.
add_test(NAME installed_tutorial CONFIGURATIONS all
         COMMAND ${CMAKE_CTEST_COMMAND} --build-and-test ${PROJECT_SOURCE_DIR}/examples/tutorial tutorial
                 --build-generator ${CMAKE_GENERATOR}
                 --build-options -DCMAKE_PREFIX_PATH=${prefix} -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER}
                 --test-command rooms_test)
set_tests_properties(installed_tutorial PROPERTIES FIXTURES_REQUIRED installed LABELS install)

# The examples, the README and the tutorial of the previous release work with this build.
if(TARGET rollcall_gateway_component AND TARGET rollcall_program)
  add_test(NAME previous_release
           COMMAND ${PROJECT_SOURCE_DIR}/test/compat/previous/run ${PROJECT_BINARY_DIR} ${CMAKE_CURRENT_BINARY_DIR}/previous
                   -G ${CMAKE_GENERATOR} -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER} -DBoost_DIR=${Boost_DIR})
  set_tests_properties(previous_release PROPERTIES LABELS install TIMEOUT 3600 SKIP_RETURN_CODE 77)
endif()

# The package also works in a project that asks for old policies.
file(CONFIGURE OUTPUT old_policies/CMakeLists.txt
     CONTENT "cmake_minimum_required(VERSION 3.5)\nproject(x CXX)\nfind_package(rollcall REQUIRED)\n")
add_test(NAME installed_with_old_policies
         COMMAND ${CMAKE_COMMAND} -S old_policies -B old_policies/build -DCMAKE_PREFIX_PATH=${prefix})
set_tests_properties(installed_with_old_policies PROPERTIES FIXTURES_REQUIRED installed LABELS install)

# The same without CMake.
find_program(PKG_CONFIG pkg-config)
if(PKG_CONFIG)
  add_test(NAME installed_pkg_config CONFIGURATIONS all
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/pkg-config ${prefix}/${CMAKE_INSTALL_LIBDIR}
                   ${CMAKE_CXX_COMPILER} ${PROJECT_SOURCE_DIR}/examples/lobby.cpp
                   ${CMAKE_CURRENT_BINARY_DIR}/pkg_config_lobby)
  set_tests_properties(installed_pkg_config PROPERTIES FIXTURES_REQUIRED installed LABELS install)
  # The two compilers initialize CAF's statics differently: see rollcall_clang_programs.
  find_program(GXX g++ PATHS ${compilers} NO_DEFAULT_PATH)
  if(GXX AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND TARGET rollcall_static)
    add_test(NAME installed_pkg_config_static
             COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/pkg-config ${prefix}/${CMAKE_INSTALL_LIBDIR}
                     ${GXX} ${PROJECT_BINARY_DIR}/examples/readme.cpp
                     ${CMAKE_CURRENT_BINARY_DIR}/pkg_config_static static)
    set_tests_properties(installed_pkg_config_static PROPERTIES FIXTURES_REQUIRED installed LABELS install)
  endif()
endif()

# Each public header by itself.
add_test(NAME headers CONFIGURATIONS all
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/headers ${prefix}/${CMAKE_INSTALL_INCLUDEDIR}
                 ${CMAKE_CXX_COMPILER})
set_tests_properties(headers PROPERTIES FIXTURES_REQUIRED installed LABELS install TIMEOUT 900)

# No header is installed that only the library needs.
add_test(NAME reachable_headers COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/reachable-headers ${prefix}/${CMAKE_INSTALL_INCLUDEDIR})
set_tests_properties(reachable_headers PROPERTIES FIXTURES_REQUIRED installed LABELS install)

# The installed tools run.
if(TARGET rollcall_program AND TARGET rollcall_sim AND TARGET rollcall_replay)
  add_test(NAME installed_tools
           COMMAND sh -c [[for x in rollcall rollcall_sim rollcall_replay; do "$0/$x" --version | grep -F "$1" || exit; done
                           "$0/rollcall_sim" gateway --seeds 1 || exit
                           rm -rf certs && "$0/rollcall-certs" certs a && test -s certs/a.pem]]
                   ${prefix}/${CMAKE_INSTALL_BINDIR} ${PROJECT_VERSION})
  set_tests_properties(installed_tools PROPERTIES FIXTURES_REQUIRED installed LABELS install)
endif()

# One clear error without C++20, which clang does not use by itself.
add_test(NAME headers_need_cxx20
         COMMAND ${CMAKE_CXX_COMPILER} -std=c++17 -fsyntax-only -I${PROJECT_SOURCE_DIR}/include
                 -x c++ ${PROJECT_SOURCE_DIR}/include/rollcall/rollcall.hpp)
set_tests_properties(headers_need_cxx20 PROPERTIES
                     PASS_REGULAR_EXPRESSION "rollcall needs C[+][+]20: compile with"
                     FAIL_REGULAR_EXPRESSION "error:.*type_identity")

# CAF's development branch differs from its releases in this type.
file(CONFIGURE OUTPUT development/caf/type_id.hpp CONTENT "namespace caf { enum class type_id_t {}; }\n")
add_test(NAME headers_need_caf_release
         COMMAND ${CMAKE_CXX_COMPILER} -std=c++20 -fsyntax-only -Wfatal-errors -Idevelopment
                 -I${PROJECT_SOURCE_DIR}/include -x c++ ${PROJECT_SOURCE_DIR}/include/rollcall/detail/caf_includes.hpp)
set_tests_properties(headers_need_caf_release PROPERTIES PASS_REGULAR_EXPRESSION "found CAF's development branch")

add_test(NAME compile_time CONFIGURATIONS all
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/compile-time ${prefix}/${CMAKE_INSTALL_INCLUDEDIR}
                 ${CMAKE_CXX_COMPILER})
set_tests_properties(compile_time PROPERTIES FIXTURES_REQUIRED installed LABELS install)
if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "GNU") # it reads a report of g++
  set_tests_properties(compile_time PROPERTIES DISABLED TRUE)
endif()

# The systemd unit starts the program that was installed.
if(TARGET rollcall_program)
  add_test(NAME systemd_unit COMMAND grep -q "^ExecStart=${prefix}/${CMAKE_INSTALL_BINDIR}/rollcall "
                                     ${prefix}/lib/systemd/system/rollcall.service)
  set_tests_properties(systemd_unit PROPERTIES FIXTURES_REQUIRED installed LABELS install)
endif()

add_test(NAME other_caf COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR}
                                -DSCRATCH=${CMAKE_CURRENT_BINARY_DIR}/other_caf
                                -P ${CMAKE_CURRENT_SOURCE_DIR}/other_caf.cmake)
add_test(NAME scripts_help COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/scripts-help
                                   ${PROJECT_SOURCE_DIR}/script)
add_test(NAME release_check COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/release-check)
set_tests_properties(other_caf scripts_help release_check PROPERTIES LABELS install)
if(CMAKE_GENERATOR STREQUAL "Ninja" AND ROLLCALL_BUILD_EXAMPLES AND TARGET rollcall_program)
  add_test(NAME retest COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/retest ${CMAKE_MAKE_PROGRAM} ${PROJECT_BINARY_DIR}/build.ninja)
  set_tests_properties(retest PROPERTIES LABELS install)
endif()
if(TARGET rollcall_program) # It also configures the demo and the bridge.
  add_test(NAME presets COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/presets ${CMAKE_COMMAND})
  set_tests_properties(presets PROPERTIES LABELS "install;extended")
endif()

# A program never links two CAFs, or another CAF than rollcall was built with. An optional search fails
# without harm, and directories may be absolute.
set(tests one_caf optional_package)
if(TARGET rollcall_program) # It also checks where the programs go.
  list(APPEND tests absolute_directories)
endif()
foreach(test IN LISTS tests)
  add_test(NAME ${test} COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DPREFIX=${prefix}
                                -DBUILT_WITH=${CAF_VERSION} -DCOMPILER=${CMAKE_CXX_COMPILER}
                                -DSCRATCH=${CMAKE_CURRENT_BINARY_DIR}/${test}
                                -P ${CMAKE_CURRENT_SOURCE_DIR}/${test}.cmake)
  set_tests_properties(${test} PROPERTIES FIXTURES_REQUIRED installed LABELS install)
endforeach()

# Only clang's programs need a file from the directory of the CMake package.
if(CLANG)
  add_test(NAME moved_package COMMAND ${CMAKE_COMMAND} -DPREFIX=${prefix} -DLIBDIR=${CMAKE_INSTALL_LIBDIR}
                                      -DCOMPILER=${CLANG} -DSCRATCH=${CMAKE_CURRENT_BINARY_DIR}/moved_package
                                      -P ${CMAKE_CURRENT_SOURCE_DIR}/moved_package.cmake)
  set_tests_properties(moved_package PROPERTIES FIXTURES_REQUIRED installed LABELS install)
endif()

# vcpkg builds the port again only if one of its files has changed.
add_test(NAME vcpkg_port_version COMMAND grep -F "\"version\": \"${PROJECT_VERSION}\""
                                         ${PROJECT_SOURCE_DIR}/packaging/vcpkg/rollcall/vcpkg.json)
set_tests_properties(vcpkg_port_version PROPERTIES LABELS install)

add_test(NAME own_dependencies COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR}
                                       -DCOMPILER=${CMAKE_CXX_COMPILER}
                                       -DSCRATCH=${CMAKE_CURRENT_BINARY_DIR}/own_dependencies
                                       -P ${CMAKE_CURRENT_SOURCE_DIR}/own_dependencies.cmake)
set_tests_properties(own_dependencies PROPERTIES LABELS install)

# Other systems get no options that only GNU linkers know.
add_test(NAME other_systems COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR}
                                    -DCOMPILER=${CMAKE_CXX_COMPILER}
                                    -DSCRATCH=${CMAKE_CURRENT_BINARY_DIR}/other_systems
                                    -P ${CMAKE_CURRENT_SOURCE_DIR}/other_systems.cmake)
set_tests_properties(other_systems PROPERTIES LABELS install)

# A machine lacks some packages, or apt.
add_test(NAME missing_packages COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR}
                                       -DCOMPILER=${CMAKE_CXX_COMPILER}
                                       -DSCRATCH=${CMAKE_CURRENT_BINARY_DIR}/missing_packages
                                       -DWITH_SERVER=$<TARGET_EXISTS:rollcall_program>
                                       -P ${CMAKE_CURRENT_SOURCE_DIR}/missing_packages.cmake)
add_test(NAME without_apt COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/without-apt ${PROJECT_SOURCE_DIR}/script/bootstrap)
add_test(NAME no_servers COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/no-servers ${PROJECT_SOURCE_DIR}/script/bootstrap)
set_tests_properties(no_servers PROPERTIES SKIP_RETURN_CODE 77)
set_tests_properties(missing_packages without_apt no_servers PROPERTIES LABELS install)

# The shared library exports the public names only.
add_test(NAME exported_names COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/exported-names ${CMAKE_NM}
                                     ${prefix}/${CMAKE_INSTALL_LIBDIR}/librollcall.so)
set_tests_properties(exported_names PROPERTIES FIXTURES_REQUIRED installed LABELS install)

# A parent project that adds rollcall as a subdirectory, and installs and exports a library that
# links it. It is always configured, but built only in "all", since that takes minutes.
set(parent ${CMAKE_CURRENT_BINARY_DIR}/parent)
add_test(NAME parent_configures
         COMMAND ${CMAKE_COMMAND} -S ${CMAKE_CURRENT_SOURCE_DIR}/parent -B ${parent}
                 -G ${CMAKE_GENERATOR} -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER}
                 -DFETCHCONTENT_SOURCE_DIR_ROLLCALL=${PROJECT_SOURCE_DIR})
set_tests_properties(parent_configures PROPERTIES FIXTURES_SETUP parent LABELS install)
add_test(NAME parent_keeps_its_settings
         COMMAND ${CMAKE_COMMAND} -DPARENT=${parent}
                 -P ${CMAKE_CURRENT_SOURCE_DIR}/parent_keeps_its_settings.cmake)
set_tests_properties(parent_keeps_its_settings PROPERTIES FIXTURES_REQUIRED parent LABELS install)
add_test(NAME parent_is_used CONFIGURATIONS all
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/parent-is-used ${CMAKE_COMMAND} ${parent}
                 ${CMAKE_CURRENT_SOURCE_DIR}/user_of_parent)
set_tests_properties(parent_is_used PROPERTIES FIXTURES_REQUIRED parent LABELS install TIMEOUT 1800)

rollcall_tests_find_caf()
if(NOT CAF_HEADERS IN_LIST CMAKE_CXX_IMPLICIT_INCLUDE_DIRECTORIES) # these call the compiler directly
  set_property(TEST headers headers_need_cxx20 headers_need_caf_release compile_time
               APPEND PROPERTY ENVIRONMENT_MODIFICATION CPLUS_INCLUDE_PATH=path_list_append:${CAF_HEADERS})
endif()
