# Finds the dependencies, and decides which optional parts are built. The option of such a part is ON,
# OFF or AUTO. With AUTO, the part is left out if a package is missing. One error lists everything that
# is missing for the library and for the parts that are ON.
set(unmet "")
set(missing "")

# rollcall_need(<description> <condition>...): notes a missing dependency of the current part.
macro(rollcall_need description)
  if(NOT (${ARGN}))
    list(APPEND missing "${description}")
  endif()
endmacro()

# rollcall_part(<option> <default> <name>): declares the option of a part.
macro(rollcall_part option default name)
  set(${option} "${default}" CACHE STRING "build ${name}: ON, OFF, or AUTO (if the packages are installed)")
  set(part ${option})
  set(part_name "${name}")
endmacro()

# rollcall_decide(): sets the option of the current part to ON or OFF. The cache keeps AUTO, so that the
# next run of CMake finds packages that were installed since.
macro(rollcall_decide)
  list(JOIN missing ", " missing)
  if(NOT missing)
    set(${part} ON)
  elseif("${${part}}" STREQUAL "AUTO")
    message(NOTICE "rollcall leaves out ${part_name}, for lack of: ${missing}")
    set(${part} OFF)
  else()
    string(APPEND unmet "\n   for ${part_name} (${part}): ${missing}")
  endif()
  set(missing "")
endmacro()

# rollcall_need_boost(<component>)
macro(rollcall_need_boost component)
  find_package(Boost 1.81 QUIET COMPONENTS ${component})
  rollcall_need("Boost 1.81 or later with ${component}" Boost_FOUND)
endmacro()

find_package(Threads REQUIRED)
find_path(XXHASH_INCLUDE_DIR xxhash.h DOC "the headers of xxHash (Debian: libxxhash-dev)")
rollcall_need("xxHash" XXHASH_INCLUDE_DIR)
if(ROLLCALL_WITH_CAF)
  find_package(OpenSSL 3) # CAF's own package names it and does not look for it
  rollcall_need("OpenSSL 3 or later" OpenSSL_FOUND)
  find_package(CAF MODULE) # cmake/FindCAF.cmake
  rollcall_need("CAF" CAF_FOUND)
  # A parent project may build fmt, or may have found it.
  if(NOT TARGET fmt::fmt AND NOT TARGET fmt::fmt-header-only)
    find_package(fmt QUIET)
  endif()
  set(rollcall_fmt fmt::fmt) # the target that programs link
  if(NOT TARGET fmt::fmt AND TARGET fmt::fmt-header-only) # as with Conan's option header_only
    set(rollcall_fmt fmt::fmt-header-only)
    add_library(fmt::fmt INTERFACE IMPORTED) # for rollcall's own directories
    target_link_libraries(fmt::fmt INTERFACE ${rollcall_fmt})
  endif()
  rollcall_need("fmt" TARGET fmt::fmt)
endif()
if(missing)
  list(JOIN missing ", " missing)
  string(APPEND unmet "\n   for the library: ${missing}")
  set(missing "")
endif()

set(by_default OFF)
if(PROJECT_IS_TOP_LEVEL)
  set(by_default AUTO)
endif()

set(has_server OFF) # A copy without server/ is the library alone.
if(EXISTS ${PROJECT_SOURCE_DIR}/server/CMakeLists.txt)
  set(has_server ON)
endif()

rollcall_part(ROLLCALL_BUILD_TOOLS ${by_default} "the programs")
set(like_tools ${ROLLCALL_BUILD_TOOLS})
if(NOT has_server)
  set(like_tools OFF)
elseif(ROLLCALL_BUILD_TOOLS)
  rollcall_need_boost(json)
  rollcall_need_boost(program_options)
  rollcall_decide()
endif()

rollcall_part(ROLLCALL_BUILD_GATEWAY "${like_tools}" "the library rollcall::gateway")
if(ROLLCALL_BUILD_GATEWAY)
  rollcall_need("the directory server/" has_server)
  rollcall_need_boost(json)
  rollcall_decide()
endif()

rollcall_part(ROLLCALL_BUILD_TESTS ${by_default} "the tests")
if(ROLLCALL_BUILD_TESTS)
  find_package(Catch2 QUIET)
  rollcall_need("Catch2" TARGET Catch2::Catch2WithMain)
  find_path(RAPIDCHECK_INCLUDE_DIR rapidcheck.h)
  rollcall_need("RapidCheck" RAPIDCHECK_INCLUDE_DIR)
  rollcall_decide()
endif()

rollcall_part(ROLLCALL_BUILD_BENCH ${by_default} "the benchmarks")
if(ROLLCALL_BUILD_BENCH)
  find_package(benchmark QUIET)
  rollcall_need("Google Benchmark" benchmark_FOUND)
  rollcall_decide()
endif()

if(unmet) # CMake does not wrap a line that starts with a space.
  if(NOT CAF_FOUND AND CAF_NOT_FOUND_MESSAGE)
    string(APPEND unmet "\n${CAF_NOT_FOUND_MESSAGE}")
  endif()
  message(FATAL_ERROR " rollcall did not find these dependencies:${unmet}\n"
                      " Install the dependencies (see docs/install.md), or add their prefixes to CMAKE_PREFIX_PATH.")
endif()
