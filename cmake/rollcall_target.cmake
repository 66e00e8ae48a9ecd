# rollcall_target(<target>): the warnings, sanitizers and include paths that
# every target of this project has.
function(rollcall_target target)
  target_compile_options(${target} PRIVATE -Wall -Wextra -Wpedantic -Wconversion -Wshadow)
  # The -ffast-math of a parent project or a toolchain would remove checks of input.
  target_compile_options(${target} PRIVATE -fno-finite-math-only -fno-associative-math -fsigned-zeros)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CAF_VERSION VERSION_GREATER_EQUAL 1)
    # g++ reports a use after free that cannot happen when it inlines CAF 1.x's reference counting.
    target_compile_options(${target} PRIVATE -Wno-use-after-free)
  endif()
  # The macros of CAF and Catch2 use __COUNTER__.
  target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:Clang>:-Wno-c2y-extensions>)
  if(ROLLCALL_WERROR)
    target_compile_options(${target} PRIVATE -Werror)
  endif()
  if(ROLLCALL_FUZZ)
    target_compile_options(${target} PRIVATE -fsanitize=fuzzer-no-link)
  endif()
  if(ROLLCALL_SANITIZE)
    target_compile_options(${target} PRIVATE -fsanitize=${ROLLCALL_SANITIZE} -fno-omit-frame-pointer
                                             -fno-sanitize-recover=all)
    target_link_options(${target} PRIVATE -fsanitize=${ROLLCALL_SANITIZE})
  endif()
  if(ROLLCALL_SANITIZE STREQUAL "thread" AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    target_compile_options(${target} PRIVATE -Wno-tsan) # Boost.Asio has fences, which this sanitizer ignores.
  endif()
endfunction()

# rollcall_clang_programs(<library>): for programs that link the library, if clang has built
# either of them. Debian's CAF is built by g++, which fills most of a config option's
# table at compile time; clang fills all of it when the program runs. If both have the
# table, CAF's library uses the program's, fills only the part that g++ left, and
# calls a null pointer in the constructor of rollcall::config or any other
# caf::actor_system_config.
function(rollcall_clang_programs library)
  rollcall_statics_option(option ${PROJECT_SOURCE_DIR}/cmake)
  target_link_options(${library} INTERFACE "$<BUILD_INTERFACE:${option}>")
endfunction()

# rollcall_statics_option(<var> <directory of caf_statics.map>): the link option for those programs.
# An installed rollcall gets it from rollcall-config.cmake, which knows where the package is now.
function(rollcall_statics_option var directory)
  set(${var} "" PARENT_SCOPE)
  if(CMAKE_SYSTEM_NAME STREQUAL "Linux")
    set(program $<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>)
    set(clang $<OR:$<CXX_COMPILER_ID:Clang>,$<STREQUAL:${CMAKE_CXX_COMPILER_ID},Clang>>)
    set(${var} "$<$<AND:${clang},${program}>:-Wl,--version-script=${directory}/caf_statics.map>" PARENT_SCOPE)
  endif()
endfunction()

# rollcall_together(<target> [ALONE <sources>...] [GROUPS <name> <pattern>...]): makes the target a unity
# build, since the headers of CAF and Boost take longer to compile than the files. If CMAKE_UNITY_BUILD
# is set, it decides instead.
# ALONE: files that are compiled by themselves, like those that script/retest lists in ROLLCALL_EDITED.
# GROUPS: each file joins the first group whose regular expression matches its path in this directory, or
# the group "other".
function(rollcall_together target)
  cmake_parse_arguments(arg "" "" "ALONE;GROUPS" ${ARGN})
  get_target_property(type ${target} TYPE)
  if(NOT DEFINED CMAKE_UNITY_BUILD)
    set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 48)
  endif()
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # It takes the files of a group for headers, which should not use anonymous namespaces.
    target_compile_options(${target} PRIVATE -Wno-subobject-linkage)
    # g++ would collect garbage several times before a large unit has any. The code stays the same.
    target_compile_options(${target} PRIVATE --param=ggc-min-heapsize=786432)
  endif()
  if(type STREQUAL "EXECUTABLE") # where a local name may be that of a constant in another file
    target_compile_options(${target} PRIVATE -Wno-shadow $<$<CXX_COMPILER_ID:GNU>:-Wshadow=local>)
  endif()
  set_source_files_properties(${arg_ALONE} ${ROLLCALL_EDITED} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  if(arg_GROUPS)
    set_target_properties(${target} PROPERTIES UNITY_BUILD_MODE GROUP)
    get_target_property(sources ${target} SOURCES)
    foreach(source IN LISTS sources)
      cmake_path(RELATIVE_PATH source OUTPUT_VARIABLE name)
      set(groups ${arg_GROUPS} other .)
      list(POP_FRONT groups group pattern)
      while(NOT name MATCHES "${pattern}")
        list(POP_FRONT groups group pattern)
      endwhile()
      set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${group})
    endforeach()
  endif()
endfunction()

# rollcall_hot(<target>): for code that runs for each presence. In position-independent code g++ does not
# inline a function that another library might replace. Ours are not meant to be replaced.
function(rollcall_hot target)
  if(NOT APPLE) # Mach-O has no interposition, and clang warns of the option there
    target_compile_options(${target} PRIVATE -fno-semantic-interposition)
  endif()
endfunction()

# rollcall_unoptimized(<target>): for tests and examples that run for less time than the optimizer would take.
function(rollcall_unoptimized target)
  if(ROLLCALL_SANITIZE)
    target_compile_options(${target} PRIVATE -O0)
  else()
    target_compile_options(${target} PRIVATE $<$<CONFIG:Release>:-O0>)
  endif()
endfunction()

# rollcall_precompile(): compiles rollcall/rollcall.hpp, with all of CAF, once for all programs of rollcall_light.
function(rollcall_precompile)
  set(empty ${PROJECT_BINARY_DIR}/generated/empty.cpp)
  file(CONFIGURE OUTPUT ${empty} CONTENT "// for CMake, which compiles headers for targets with sources\n")
  add_library(rollcall_header OBJECT EXCLUDE_FROM_ALL ${empty})
  target_link_libraries(rollcall_header PRIVATE rollcall::rollcall)
  rollcall_target(rollcall_header)
  target_compile_options(rollcall_header PRIVATE -fPIE) # as the programs
  rollcall_unoptimized(rollcall_header)
  target_precompile_headers(rollcall_header PRIVATE <rollcall/rollcall.hpp>)
endfunction()

# rollcall_light(<target>): for a program that includes rollcall/rollcall.hpp and computes little. A
# release build does not optimise it.
function(rollcall_light target)
  rollcall_unoptimized(${target})
  if(NOT CMAKE_DISABLE_PRECOMPILE_HEADERS) # CMake would warn for each target.
    target_precompile_headers(${target} REUSE_FROM rollcall_header)
  endif()
endfunction()

# rollcall_link_quickly(): the linker gold, where it works, links the programs of this folder, in half
# the time. What users install is linked by the usual one.
function(rollcall_link_quickly)
  include(CheckLinkerFlag)
  check_linker_flag(CXX -fuse-ld=gold ROLLCALL_GOLD)
  if(ROLLCALL_GOLD AND PROJECT_IS_TOP_LEVEL AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND NOT ROLLCALL_SANITIZE)
    add_link_options(-fuse-ld=gold)
  endif()
endfunction()

# rollcall_tests_find_caf(): lets the CMake projects that the tests of this directory configure find the
# same CAF as this build. Call it after the tests are added.
function(rollcall_tests_find_caf)
  set(changes)
  foreach(prefix IN LISTS CMAKE_PREFIX_PATH CAF_ROOT CAF_DIR)
    if(prefix)
      list(APPEND changes CMAKE_PREFIX_PATH=path_list_append:${prefix})
    endif()
  endforeach()
  get_directory_property(tests TESTS)
  set_property(TEST ${tests} APPEND PROPERTY ENVIRONMENT_MODIFICATION ${changes})
endfunction()

# rollcall_sources(<var> <glob>...): the sources in a folder.
function(rollcall_sources var)
  file(GLOB found CONFIGURE_DEPENDS ${ARGN})
  set(${var} ${found} PARENT_SCOPE)
endfunction()
