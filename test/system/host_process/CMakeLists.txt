# rollcall as a guest in an application's process: its threads, and `exit()` at any moment.
foreach(name exit late_stop network_thread thread_end threads)
  add_executable(guest_${name} ${name}.cpp)
  target_link_libraries(guest_${name} PRIVATE rollcall::rollcall)
  rollcall_target(guest_${name})
  rollcall_light(guest_${name})
endforeach()
target_include_directories(guest_threads PRIVATE ${PROJECT_SOURCE_DIR})

add_test(NAME guest_network_thread COMMAND guest_network_thread)

add_library(guest_registry SHARED registry.cpp)
target_link_libraries(guest_registry PRIVATE CAF::core)
rollcall_target(guest_registry)
target_link_libraries(guest_late_stop PRIVATE guest_registry)
add_test(NAME guest_late_stop COMMAND guest_late_stop)
set_tests_properties(guest_late_stop PROPERTIES TIMEOUT 120)

set(certificates ${CMAKE_CURRENT_BINARY_DIR}/certificates)
add_test(NAME guest_certificates COMMAND ${PROJECT_SOURCE_DIR}/script/certs ${certificates} node)
set_tests_properties(guest_certificates PROPERTIES FIXTURES_SETUP guest_certificates)
foreach(variant plain tls shared_openssl burst)
  add_test(NAME guest_exit_${variant} COMMAND guest_exit ${variant} 40 ${certificates})
  add_test(NAME guest_exit_${variant}_long CONFIGURATIONS all COMMAND guest_exit ${variant} 2000 ${certificates})
  set_tests_properties(guest_exit_${variant} guest_exit_${variant}_long PROPERTIES
                       FIXTURES_REQUIRED guest_certificates TIMEOUT 1800)
endforeach()
add_test(NAME guest_thread_end COMMAND guest_thread_end ${certificates})
set_tests_properties(guest_thread_end PROPERTIES FIXTURES_REQUIRED guest_certificates)

if(NOT ROLLCALL_SANITIZE)
  # A plugin that exports the unique symbols of C++ is never unloaded.
  file(CONFIGURE OUTPUT plugin.map CONTENT "{ global: load_certificates; local: *; };\n")
  add_library(guest_plugin MODULE plugin.cpp)
  target_link_libraries(guest_plugin PRIVATE rollcall::rollcall)
  target_link_options(guest_plugin PRIVATE LINKER:--version-script=${CMAKE_CURRENT_BINARY_DIR}/plugin.map)
  rollcall_target(guest_plugin)
  add_test(NAME guest_unload COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/unload $<TARGET_FILE:guest_plugin> ${certificates})
  set_tests_properties(guest_unload PROPERTIES FIXTURES_REQUIRED guest_certificates TIMEOUT 120)
endif()

add_library(guest_large_host MODULE large_host.cpp)
rollcall_target(guest_large_host)
set(on_large_host env LD_PRELOAD=$<TARGET_FILE:guest_large_host>)
add_test(NAME guest_threads COMMAND ${on_large_host} $<TARGET_FILE:guest_threads>)
if(TARGET rollcall_program)
  add_test(NAME guest_cli_threads
           COMMAND ${on_large_host} ${CMAKE_CURRENT_SOURCE_DIR}/cli-threads $<TARGET_FILE:rollcall_program>)
endif()
