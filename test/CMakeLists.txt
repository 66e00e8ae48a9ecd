# The folders here are those of the sources; each becomes one program test_<area>.
find_package(Catch2 REQUIRED)
find_package(rapidcheck QUIET)

# Tests need no better code, and compile in four fifths of the time.
add_compile_options($<$<CONFIG:Release>:-O1>)
rollcall_link_quickly()

# Instrumented code is slow to optimize, so only the layers that compute most are optimized.
if(ROLLCALL_SANITIZE AND CMAKE_BUILD_TYPE STREQUAL "Debug" AND NOT ROLLCALL_FUZZ)
  add_compile_options(-O0)
  foreach(layer runtime caf actors virtual json gateway_protocol gateway faults_lib)
    if(TARGET rollcall_${layer})
      rollcall_unoptimized(rollcall_${layer})
    endif()
  endforeach()
endif()

add_library(rollcall_test_main INTERFACE)
target_link_libraries(rollcall_test_main INTERFACE Catch2::Catch2WithMain)
target_include_directories(rollcall_test_main INTERFACE ${PROJECT_SOURCE_DIR})
# clang warns inside RapidCheck, which uses std::aligned_storage.
target_compile_options(rollcall_test_main INTERFACE $<$<CXX_COMPILER_ID:Clang>:-Wno-deprecated-declarations>)
target_compile_definitions(rollcall_test_main INTERFACE CATCH_CONFIG_FAST_COMPILE
                           ROLLCALL_SOURCE_DIR="${PROJECT_SOURCE_DIR}")

add_library(rollcall_relay STATIC EXCLUDE_FROM_ALL system/process/relay.cpp ../test/support/proxy.cpp
                                                   ../test/support/socket_owner.cpp)
target_include_directories(rollcall_relay PUBLIC ${PROJECT_SOURCE_DIR})
target_link_libraries(rollcall_relay PUBLIC Threads::Threads)
rollcall_target(rollcall_relay)
rollcall_together(rollcall_relay)

# Builds all tests with the label pure, and nothing else.
add_custom_target(pure_tests)

# Tells script/retest which program has the tests of a directory.
set(programs_file ${CMAKE_CURRENT_BINARY_DIR}/programs.txt)
file(WRITE ${programs_file} "")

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
    file(APPEND ${programs_file} "test_${area} ${directory}\n")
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

# rollcall_portable_test(<area> [<test>...]): runs test_<area> again, with the portable system calls.
# The linker prefers the program's own platform.cpp to the one in the library.
function(rollcall_portable_test area)
  set(program test_${area}_portable)
  add_executable(${program} $<TARGET_OBJECTS:test_${area}> ${PROJECT_SOURCE_DIR}/base/platform.cpp)
  target_compile_definitions(${program} PRIVATE ROLLCALL_PORTABLE)
  get_target_property(libraries test_${area} LINK_LIBRARIES)
  target_link_libraries(${program} PRIVATE ${libraries})
  rollcall_target(${program})
  add_test(NAME ${area}_portable COMMAND ${program} --order decl ${ARGN})
  set_tests_properties(${area}_portable PROPERTIES TIMEOUT 600)
endfunction()

add_subdirectory(tree/layers)
rollcall_test(base PURE SHORT LIBS rollcall_base rapidcheck)
if(ROLLCALL_SANITIZE STREQUAL "thread")
  # Unoptimized, the destructor of the deepest meta needs more than this sanitizer's 65,536 frames.
  target_compile_options(test_base PRIVATE -O1)
endif()
rollcall_portable_test(base "every descriptor is*,a wakeup is*")
add_executable(test_fast_math base/fast_math/metas.cpp)
target_link_libraries(test_fast_math PRIVATE rollcall_base)
rollcall_target(test_fast_math)
target_compile_options(test_fast_math PRIVATE -ffast-math)
target_link_options(test_fast_math PRIVATE -ffast-math)
add_dependencies(pure_tests test_fast_math)
add_test(NAME fast_math COMMAND test_fast_math)
set_tests_properties(fast_math PROPERTIES LABELS "pure;extended")
if(NOT ROLLCALL_SANITIZE)
  add_test(NAME fast_math_parent
           COMMAND ${CMAKE_CTEST_COMMAND} --build-and-test ${CMAKE_CURRENT_SOURCE_DIR}/base/fast_math
                   ${CMAKE_CURRENT_BINARY_DIR}/fast_math --build-generator ${CMAKE_GENERATOR}
                   --build-options -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER} -DROLLCALL_WITH_CAF=OFF
                   --test-command metas)
  set_tests_properties(fast_math_parent PROPERTIES LABELS "install;extended" TIMEOUT 600)
endif()
rollcall_test(crdt PURE LARGE FOLDERS crdt crdt/table LIBS rollcall_crdt rapidcheck)
rollcall_test(cluster PURE LARGE FOLDERS cluster/wire cluster/mesh LIBS rollcall_mesh rollcall_gossip rapidcheck)
target_sources(test_cluster PRIVATE $<TARGET_OBJECTS:rollcall_mesh_storms>)
add_subdirectory(cluster/mesh)
rollcall_test(simulation PURE LARGE FOLDERS cluster/gossip sim LIBS rollcall_sim_lib rapidcheck)
# The short form of these two suites, for script/test. Optimizing it would take much longer than it runs.
rollcall_sources(sources cluster/gossip/*.test.cpp cluster/mesh/*.test.cpp cluster/wire/*.test.cpp)
add_executable(test_protocols ${sources})
target_link_libraries(test_protocols PRIVATE rollcall_mesh_storms rollcall_mesh rollcall_sim_lib rapidcheck
                                             rollcall_test_main)
rollcall_target(test_protocols)
rollcall_together(test_protocols GROUPS gossip /gossip/)
rollcall_unoptimized(test_protocols)
add_test(NAME protocols COMMAND test_protocols --order decl "~[large]~[.]")
set_tests_properties(protocols PROPERTIES LABELS compute ENVIRONMENT "RC_PARAMS=seed=1;ROLLCALL_TEST_PERCENT=1")
rollcall_test(upstream PURE SHORT FOLDERS compat/upstream LIBS rollcall_sim_lib)
rollcall_test(regression PURE SHORT FOLDERS system/regression LIBS rollcall_sim_lib)
if(TARGET rollcall_sim AND NOT ROLLCALL_SANITIZE)
  # 200 nodes for ten virtual minutes; 1000 by hand: rollcall_sim --scale 1000
  add_test(NAME simulation_scale CONFIGURATIONS all COMMAND rollcall_sim --scale 200)
  add_test(NAME simulation_scale_small COMMAND rollcall_sim --scale 50)
  set_tests_properties(simulation_scale simulation_scale_small PROPERTIES LABELS scale TIMEOUT 1800)
  add_test(NAME simulation_seeds COMMAND rollcall_sim --seeds 2000 --from 100000)
  add_test(NAME simulation_loads COMMAND rollcall_sim --loads --seeds 50 --from 1)
  add_test(NAME simulation_same_deadline COMMAND rollcall_sim --loads --seed 1231930126)
  add_test(NAME simulation_leaves_in_pieces COMMAND rollcall_sim --seed 1700034242)
  add_test(NAME simulation_keys COMMAND rollcall_sim --keys --seeds 500 --from 1)
  set(small --replicas 3 --shards 1 --ops 20 --faults loss,crash)
  add_test(NAME simulation_options COMMAND rollcall_sim --seeds 5 --from 100 --no-shrink ${small})
  add_test(NAME simulation_options_of_a_seed COMMAND rollcall_sim --seed 17 --verbose --shrink ${small})
  set_tests_properties(simulation_options simulation_options_of_a_seed PROPERTIES LABELS compute)
  if(CMAKE_BUILD_TYPE STREQUAL "Release")
    # If a known seed fails, a change broke it. New seeds differ in each run, to find unknown errors.
    add_test(NAME simulation_known_seeds_1 COMMAND rollcall_sim --seeds 7000 --from 120000000)
    add_test(NAME simulation_known_seeds_2 COMMAND rollcall_sim --seeds 7000 --from 120007000)
    add_test(NAME simulation_new_seeds CONFIGURATIONS all
             COMMAND sh -c [[exec "$0" --seeds 3000 --from "$(date +%s)000000"]] $<TARGET_FILE:rollcall_sim>)
  endif()
endif()
if(TARGET rollcall_canaries AND TARGET rollcall_sim)
  # It runs one thread per core.
  add_test(NAME canaries COMMAND rollcall_sim --canaries)
  set_tests_properties(canaries PROPERTIES LABELS canaries TIMEOUT 600 PROCESSORS 2)
endif()
if(TARGET rollcall_phoenix_protocol)
  rollcall_test(phoenix PURE LARGE FOLDERS server/phoenix LIBS rollcall_phoenix_protocol)
endif()
if(TARGET rollcall_json)
  rollcall_test(json PURE SHORT FOLDERS server/json LIBS rollcall_json)
endif()
add_subdirectory(system/exhaustive)
add_subdirectory(actors/service/search)
add_subdirectory(system/fuzz)
if(TARGET rollcall_replay)
  rollcall_test(conformance SHORT FOLDERS test/compat/replay LIBS rollcall_replay_lib)
  add_subdirectory(compat/conformance)
endif()
if(TARGET rollcall_faults_lib)
  rollcall_test(faults PURE SHORT FOLDERS server/faults LIBS rollcall_faults_lib rollcall_relay)
endif()
if(ROLLCALL_WITH_CAF)
  rollcall_test(actors ACTORS FOLDERS actors/* actors/shard/routing LIBS rollcall_virtual)
  rollcall_together(test_actors GROUPS shard "^actors/(shard|state|node|service)/") # halves of a similar size, which end together
  add_test(NAME actors_unread_options COMMAND test_actors "[unread-options]")
  add_subdirectory(actors/schedules)
  rollcall_test(idle_queries ACTORS FOLDERS actors/shard/idle LIBS rollcall_virtual rollcall_relay)
  set_tests_properties(idle_queries PROPERTIES LABELS threads)
  add_dependencies(thread_tests test_idle_queries)
  if(ROLLCALL_SANITIZE MATCHES undefined AND CAF_VERSION VERSION_LESS 1)
    # CAF 0.17 binds a reference to null when these two spawn a function without arguments.
    target_compile_options(test_idle_queries PRIVATE -fno-sanitize=null)
    target_compile_options(rollcall_virtual PRIVATE -fno-sanitize=null)
  endif()
  rollcall_test(virtual ACTORS FOLDERS system/virtual LIBS rollcall_virtual rollcall_sim_lib
                ALONE system/virtual/simulation_handler.test.cpp)
  set_tests_properties(virtual PROPERTIES LABELS compute)
  add_subdirectory(system/virtual/runs)
  rollcall_test(application_code ACTORS FOLDERS system/application_code LIBS rollcall_virtual)
  add_subdirectory(system/virtual/story)
  rollcall_test(net ACTORS FOLDERS cluster/caf LIBS rollcall_actors rollcall_relay OpenSSL::SSL OpenSSL::Crypto)
  target_sources(test_net PRIVATE system/hostile/member.cpp)
  rollcall_portable_test(net)
  rollcall_test(upstream_actors ACTORS FOLDERS compat/upstream_actors LIBS rollcall_virtual)
  rollcall_test(own_connections SHORT FOLDERS system/own_connections LIBS rollcall_relay)
  add_subdirectory(system/own_connections)
  add_subdirectory(system/spawn)
  add_subdirectory(system/keys)
  if(TARGET rollcall_program)
    add_subdirectory(system/process)
    rollcall_test(process ACTORS FOLDERS system/process server/cli/* ALONE system/process/input.test.cpp
                  LIBS rollcall_process_harness rollcall_mesh OpenSSL::SSL OpenSSL::Crypto)
    target_sources(test_process PRIVATE system/hostile/member.cpp)
    rollcall_test(guarantees ACTORS FOLDERS system/guarantees LIBS rollcall_process_harness rollcall_actors)
    add_test(NAME reports COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/system/process/reports $<TARGET_FILE:rollcall_program>)
    set_tests_properties(reports PROPERTIES LABELS process TIMEOUT 600)
    add_test(NAME sync_mixed CONFIGURATIONS all
             COMMAND sh -c [=[test -n "$OLDER_ROLLCALL" || exit 77
                              exec "$0" "[older]"]=] $<TARGET_FILE:test_process>)
    set_tests_properties(sync_mixed PROPERTIES TIMEOUT 300 SKIP_RETURN_CODE 77)
    find_program(UNSHARE unshare)
    if(UNSHARE AND NOT ROLLCALL_SANITIZE)
      set(cases [slow-dns])
      if(CAF_VERSION VERSION_GREATER_EQUAL 1) # the other case needs the hostile member of CAF 0.17
        set(cases "look-ups that take minutes*")
      endif()
      add_test(NAME process_slow_dns COMMAND ${UNSHARE} --net --mount
               $<TARGET_FILE:test_process> ${cases})
      set_tests_properties(process_slow_dns PROPERTIES TIMEOUT 200 SKIP_REGULAR_EXPRESSION
                           "SKIPPED: no network namespace;unshare failed;unshare: ")
    endif()
    rollcall_test(stored ACTORS FOLDERS compat/stored LIBS rollcall_process_harness rollcall_gateway)
    target_sources(test_stored PRIVATE ${PROJECT_SOURCE_DIR}/server/cli/gateway/command.cpp) # its options
    set_source_files_properties(${PROJECT_SOURCE_DIR}/server/cli/gateway/command.cpp
                                PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
    add_subdirectory(compat/upgrade)
    if(NOT ROLLCALL_SANITIZE)
      add_subdirectory(system/hostile)
    endif()
  endif()
  if(TARGET rollcall_phoenix)
    rollcall_test(phoenix_node ACTORS FOLDERS server/phoenix/node LIBS rollcall_phoenix)
  endif()
  if(TARGET rollcall_phoenix AND TARGET rollcall_program AND NOT ROLLCALL_SANITIZE)
    # A real Erlang node with the real pg.
    add_test(NAME phoenix_live COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/server/phoenix/live/run
                                       $<TARGET_FILE:rollcall_program>)
    set_tests_properties(phoenix_live PROPERTIES TIMEOUT 180
                         SKIP_REGULAR_EXPRESSION "SKIPPED: no Erlang")
    add_test(NAME phoenix_scenarios COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/server/phoenix/live/scenarios
                                            $<TARGET_FILE:rollcall_program>)
    add_test(NAME phoenix_mixed CONFIGURATIONS all
             COMMAND sh -c [[test -n "$OLDER_ROLLCALL" || exit 77
                             exec "$0" "$1" --previous "$OLDER_ROLLCALL" --only upgrade]]
                     ${CMAKE_CURRENT_SOURCE_DIR}/server/phoenix/live/scenarios $<TARGET_FILE:rollcall_program>)
    set_tests_properties(phoenix_scenarios phoenix_mixed PROPERTIES TIMEOUT 1200 SKIP_RETURN_CODE 77
                         SKIP_REGULAR_EXPRESSION "SKIPPED: no Erlang")
  endif()
  if(TARGET rollcall_gateway)
    rollcall_test(gateway PURE SHORT LIBS rollcall_gateway_protocol
                  FOLDERS server/gateway/auth server/gateway/basics server/gateway/channels server/gateway/engine
                          server/gateway/follow server/gateway/load server/gateway/peers server/gateway/rooms
                          server/gateway/sessions server/gateway/shell server/gateway/transport)
    rollcall_test(gateway_sockets ACTORS FOLDERS server/gateway/server LIBS rollcall_gateway OpenSSL::SSL)
    if(ROLLCALL_SANITIZE STREQUAL "thread")
      # Without this, each word that memmove copies out of CAF's uninstrumented mailboxes is a suppressed
      # report, and a test that sends megabytes takes many minutes.
      set_tests_properties(gateway_sockets PROPERTIES ENVIRONMENT_MODIFICATION
                           TSAN_OPTIONS=string_append::ignore_interceptors_accesses=1)
    endif()
    if(NOT ROLLCALL_SANITIZE)
      add_subdirectory(server/gateway)
    endif()
  endif()
  if(PROJECT_IS_TOP_LEVEL AND NOT ROLLCALL_SANITIZE)
    add_subdirectory(system/host_process)
    add_subdirectory(compat/install)
    add_subdirectory(tree/docs)
  endif()
endif()

# Faults in clusters of real processes, about two minutes in all. The runs end after a
# fixed time, so a busy machine runs fewer cycles. `rollcall_faults --help` describes longer runs.
# A failure prints the command that replays it. Each run loads the machine, so one runs at a time.
function(rollcall_fault_run name)
  add_test(NAME ${name} COMMAND rollcall_faults ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS faults RESOURCE_LOCK fault_run TIMEOUT 600
                       SKIP_REGULAR_EXPRESSION "SKIPPED: no network namespaces")
endfunction()
if(TARGET rollcall_faults AND NOT ROLLCALL_SANITIZE)
  rollcall_fault_run(faults_loopback --nodes 4 --duration 60s --seed 1)
  rollcall_fault_run(faults_tls --nodes 3 --duration 15s --tls --faults corrupt,kill,reset,cut)
  rollcall_fault_run(faults_namespaces --nodes 3 --duration 20s --network namespaces --faults cut,cut-one-way,kill,link-flap,bottleneck)
  rollcall_fault_run(faults_new_address --nodes 3 --cycles 1 --rate 20 --network namespaces --faults new-address --broadcast-period 300ms --down-period 10s --permdown-period 60s)
  # Two of four nodes are cut from each other, and the others are killed in turn.
  rollcall_fault_run(faults_around_a_cut --nodes 4 --cycles 1 --rate 40 --network namespaces --faults kill-between --broadcast-period 300ms --down-period 10s --permdown-period 60s)
  rollcall_fault_run(faults_stalls --nodes 4 --stalls 4 --broadcast-period 300ms --down-period 10s --permdown-period 60s)
  rollcall_fault_run(faults_replay_command --nodes 3 --cycles 1 --faults reset --program $<TARGET_FILE:rollcall_program>)
  set_tests_properties(faults_replay_command PROPERTIES PASS_REGULAR_EXPRESSION "replay: [^\n]* --program /")
  # Two of the nodes run the previous release, which script/test --all builds.
  add_test(NAME faults_mixed CONFIGURATIONS all
           COMMAND sh -c [[test -n "$OLDER_ROLLCALL" || exit 77
                           exec "$0" --nodes 4 --duration 60s --seed 3 --next-nodes 2 --next-program "$OLDER_ROLLCALL"]]
                   $<TARGET_FILE:rollcall_faults>)
  set_tests_properties(faults_mixed PROPERTIES LABELS faults RESOURCE_LOCK fault_run TIMEOUT 600 SKIP_RETURN_CODE 77)
  if(TARGET rollcall_next)
    rollcall_fault_run(faults_upgrade --nodes 4 --duration 15s --seed 2 --next-nodes 2 --next-program $<TARGET_FILE:rollcall_next>)
  endif()
endif()
