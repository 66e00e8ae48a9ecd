# rollcall_fanout_bench: a load generator for real gateway processes on loopback, and a bare relay.
set(Boost_NO_WARN_NEW_VERSIONS ON)
find_package(Boost 1.74 REQUIRED COMPONENTS program_options)
find_package(OpenSSL REQUIRED)
find_package(Threads REQUIRED)
rollcall_sources(sources *.cpp)
add_executable(rollcall_fanout_bench ${sources} ${PROJECT_SOURCE_DIR}/apps/program/process/child_process.cpp)
target_include_directories(rollcall_fanout_bench PRIVATE ${PROJECT_SOURCE_DIR})
target_compile_features(rollcall_fanout_bench PRIVATE cxx_std_20)
target_link_libraries(rollcall_fanout_bench PRIVATE Boost::program_options fmt::fmt OpenSSL::SSL
                                                    Threads::Threads)
target_compile_definitions(rollcall_fanout_bench
                           PRIVATE ROLLCALL_PROGRAM="$<TARGET_FILE:rollcall_program>"
                                   ROLLCALL_CERTS="${PROJECT_SOURCE_DIR}/script/certs")
add_dependencies(rollcall_fanout_bench rollcall_program)
rollcall_target(rollcall_fanout_bench)
rollcall_together(rollcall_fanout_bench)
