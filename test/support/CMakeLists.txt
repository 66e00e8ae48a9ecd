# What the tests of the library and of the server share. It uses only what an installed library has.
cmake_path(SET root NORMALIZE ${CMAKE_CURRENT_SOURCE_DIR}/../..)
string(REGEX REPLACE "/$" "" root ${root})
add_library(rollcall_support INTERFACE)
target_include_directories(rollcall_support INTERFACE ${root})
target_link_libraries(rollcall_support INTERFACE rollcall::host Threads::Threads)

add_library(rollcall_relay STATIC EXCLUDE_FROM_ALL relay.cpp proxy.cpp socket_owner.cpp)
target_link_libraries(rollcall_relay PUBLIC rollcall_support)
target_compile_options(rollcall_relay PRIVATE $<$<CONFIG:Release>:-O1>)
rollcall_target(rollcall_relay)
rollcall_together(rollcall_relay)

if(NOT ROLLCALL_BUILD_TESTS)
  return()
endif()
if(PROJECT_IS_TOP_LEVEL)
  set_property(DIRECTORY ${PROJECT_SOURCE_DIR} PROPERTY TEST_INCLUDE_FILES ${CMAKE_CURRENT_SOURCE_DIR}/isolate.cmake)
endif()

add_library(rollcall_test_main INTERFACE)
target_link_libraries(rollcall_test_main INTERFACE rollcall_support Catch2::Catch2WithMain)
# clang warns inside RapidCheck, which uses std::aligned_storage.
target_compile_options(rollcall_test_main INTERFACE $<$<CXX_COMPILER_ID:Clang>:-Wno-deprecated-declarations>)
target_compile_definitions(rollcall_test_main INTERFACE CATCH_CONFIG_FAST_COMPILE
                           ROLLCALL_SOURCE_DIR="${root}")

# rollcall_test_settings(<layer>...): how the tests in this directory and below it are compiled.
# Instrumented code is slow to optimize, so the sanitizers' builds optimize neither the tests nor these layers.
function(rollcall_test_settings)
  add_compile_options($<$<CONFIG:Release>:-O1>) # Tests need no better code, and compile in four fifths of the time.
  rollcall_link_quickly()
  if(ROLLCALL_SANITIZE AND CMAKE_BUILD_TYPE STREQUAL "Debug" AND NOT ROLLCALL_FUZZ)
    add_compile_options(-O0)
    foreach(layer IN LISTS ARGN)
      if(TARGET rollcall_${layer})
        rollcall_unoptimized(rollcall_${layer})
      endif()
    endforeach()
  endif()
endfunction()

# Builds all tests with the label pure, and nothing else.
add_custom_target(pure_tests)
# The same for the label decoders: the fuzz targets of pure code.
add_custom_target(decoder_tests)

# Tells script/retest which program has the tests of a directory.
file(WRITE ${PROJECT_BINARY_DIR}/test/programs.txt "")

# rollcall_test(<area> [PURE [LARGE]] [SHORT | ACTORS] [FOLDERS <folders>...] LIBS <libraries>... [ALONE <files>...])
# FOLDERS: the folders of its files, if not <area>.
# PURE: no CAF in it; `ctest -L pure` runs these, under the sanitizers too.
# LARGE: it has cases with the tag [large]. Under the sanitizers, these run only with `ctest -C all`.
# SHORT: it runs for less time than the optimizer would take, so it is not optimized.
# ACTORS: it includes CAF (rollcall_light).
# ALONE: files with names that others have, too (rollcall_together).
function(rollcall_test area)
  cmake_parse_arguments(arg "PURE;LARGE;SHORT;ACTORS" "" "FOLDERS;LIBS;ALONE" ${ARGN})
  if(NOT arg_FOLDERS)
    set(arg_FOLDERS ${area})
  endif()
  list(TRANSFORM arg_FOLDERS PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
  list(TRANSFORM arg_FOLDERS APPEND /*.test.cpp)
  rollcall_sources(sources ${arg_FOLDERS})
  if(NOT sources)
    return()
  endif()
  foreach(source IN LISTS sources)
    cmake_path(GET source PARENT_PATH directory)
    cmake_path(RELATIVE_PATH directory BASE_DIRECTORY ${PROJECT_SOURCE_DIR})
    file(APPEND ${PROJECT_BINARY_DIR}/test/programs.txt "test_${area} ${directory}\n")
  endforeach()
  add_executable(test_${area} ${sources})
  target_link_libraries(test_${area} PRIVATE ${arg_LIBS} rollcall_test_main)
  rollcall_target(test_${area})
  rollcall_together(test_${area} ALONE ${arg_ALONE})
  if(arg_ACTORS)
    rollcall_light(test_${area})
  elseif(arg_SHORT)
    rollcall_unoptimized(test_${area})
  endif()
  set(tests ${area})
  set(filter)
  if(arg_LARGE AND ROLLCALL_SANITIZE)
    add_test(NAME ${area}_large CONFIGURATIONS all COMMAND test_${area} --order decl "[large]")
    list(APPEND tests ${area}_large)
    set(filter "~[large]~[.]") # With a filter, Catch2 2 would also run hidden cases.
  endif()
  # Catch2 3 would shuffle the cases, and RapidCheck would draw a seed. script/properties tries new seeds.
  add_test(NAME ${area} COMMAND test_${area} --order decl ${filter})
  set_tests_properties(${tests} PROPERTIES TIMEOUT 600 ENVIRONMENT RC_PARAMS=seed=1)
  if(arg_PURE) # these only compute, at a low priority and also under the sanitizers
    set_tests_properties(${tests} PROPERTIES LABELS pure TIMEOUT 900)
    if(ROLLCALL_SANITIZE) # ten times slower
      set_tests_properties(${tests} PROPERTIES TIMEOUT 3600)
    endif()
    add_dependencies(pure_tests test_${area})
  endif()
endfunction()

# rollcall_fuzz(<target> <program> [PURE] LIBS <libraries>...): a test for <target>.fuzz.cpp.
# With ROLLCALL_FUZZ (preset `fuzz`, clang) it becomes a libFuzzer program fuzz_<target>. Else it is part of
# <program>, which replays corpus/<target>.txt and mutations of it.
function(rollcall_fuzz target program)
  cmake_parse_arguments(arg "PURE" "" "LIBS" ${ARGN})
  set(main replay.cpp)
  if(ROLLCALL_FUZZ)
    set(program fuzz_${target})
    set(main libfuzzer.cpp)
  endif()
  if(NOT TARGET ${program})
    add_executable(${program} ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/fuzz/${main})
    target_link_libraries(${program} PRIVATE rollcall_support)
    target_compile_definitions(${program} PRIVATE ROLLCALL_FUZZ_CORPUS="${CMAKE_CURRENT_SOURCE_DIR}/corpus")
    rollcall_target(${program})
    rollcall_together(${program})
    if(NOT arg_PURE AND TARGET rollcall::rollcall)
      rollcall_light(${program})
    endif()
  endif()
  target_sources(${program} PRIVATE ${target}.fuzz.cpp)
  target_link_libraries(${program} PRIVATE ${arg_LIBS})
  if(ROLLCALL_FUZZ)
    target_link_options(${program} PRIVATE -fsanitize=fuzzer)
    add_test(NAME fuzz_${target}
             COMMAND sh -c [[FUZZ_SEEDS=$1 "$0" && exec "$0" -runs=0 "$1"]] $<TARGET_FILE:${program}> inputs/${target})
  else()
    add_test(NAME fuzz_${target} COMMAND ${program} ${target})
  endif()
  set_tests_properties(fuzz_${target} PROPERTIES TIMEOUT 1800 LABELS fuzz)
  if(arg_PURE)
    set_tests_properties(fuzz_${target} PROPERTIES LABELS "fuzz;pure;decoders")
    add_dependencies(pure_tests ${program})
    add_dependencies(decoder_tests ${program})
  endif()
endfunction()
