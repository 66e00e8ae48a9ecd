# Whole programs, for what shows only in a process of its own: `main`, the registration of types, and
# the exit.
function(rollcall_spawn_test name)
  add_executable(spawn_${name} ${name}.cpp)
  target_link_libraries(spawn_${name} PRIVATE rollcall::rollcall ${ARGN})
  rollcall_target(spawn_${name})
  rollcall_light(spawn_${name})
  add_test(NAME spawn_${name} COMMAND spawn_${name})
  set_tests_properties(spawn_${name} PROPERTIES TIMEOUT 300)
endfunction()

rollcall_spawn_test(caf_main)
set_tests_properties(spawn_caf_main PROPERTIES PASS_REGULAR_EXPRESSION "ada has joined.*ada has left")
rollcall_spawn_test(stop_at_exit)
set_tests_properties(spawn_stop_at_exit PROPERTIES ENVIRONMENT
                     "MALLOC_PERTURB_=165;GLIBC_TUNABLES=glibc.malloc.tcache_count=0")
rollcall_spawn_test(failed_start)
set_tests_properties(spawn_failed_start PROPERTIES PASS_REGULAR_EXPRESSION "bad_option.*pool_size.*tracker_failed")
rollcall_spawn_test(unknown_message)
target_include_directories(spawn_unknown_message PRIVATE ${PROJECT_SOURCE_DIR})
set_tests_properties(spawn_unknown_message PROPERTIES PASS_REGULAR_EXPRESSION "message_lost.*know its type")
rollcall_spawn_test(program_end)
foreach(variant unprivileged no_await await_all await_others)
  add_test(NAME spawn_program_end_${variant} COMMAND spawn_program_end ${variant})
endforeach()
rollcall_spawn_test(system_end)
rollcall_spawn_test(own_names)
rollcall_spawn_test(kept_signals)
add_test(NAME spawn_kept_signals_process_1
         COMMAND sh -c [[unshare --pid --fork true || exit 77
                         unshare --pid --kill-child "$0" 1; test $? = 130]] $<TARGET_FILE:spawn_kept_signals>)
set_tests_properties(spawn_kept_signals_process_1 PROPERTIES TIMEOUT 300 SKIP_RETURN_CODE 77)
rollcall_spawn_test(flat_memory)
# What the threads cache would count as in use.
set_tests_properties(spawn_flat_memory PROPERTIES SKIP_RETURN_CODE 77
                     ENVIRONMENT GLIBC_TUNABLES=glibc.malloc.tcache_count=0)

if(CAF_VERSION VERSION_LESS 1)
  rollcall_spawn_test(testing_scheduler)
else()
  rollcall_spawn_test(unregistered_types)
  rollcall_spawn_test(handles_in_messages)
  set_tests_properties(spawn_handles_in_messages PROPERTIES PASS_REGULAR_EXPRESSION "<ada>.*all is well")
  if(TARGET CAF::test)
    rollcall_spawn_test(deterministic_fixture CAF::test)
    set_tests_properties(spawn_deterministic_fixture PROPERTIES FAIL_REGULAR_EXPRESSION "warning behind")
  endif()
endif()
