# rollcall_faults: clusters of real processes with scheduled faults. The pure part (schedule, load,
# history, checker) is a library, for its tests.
add_compile_options($<$<CONFIG:Release>:-O1>) # it waits for other processes most of the time
add_library(rollcall_faults_lib STATIC checker.cpp key_watch.cpp load.cpp recorder.cpp schedule.cpp incidents.cpp)
target_link_libraries(rollcall_faults_lib PUBLIC rollcall_server rollcall_support fmt::fmt)
rollcall_target(rollcall_faults_lib)
rollcall_together(rollcall_faults_lib)

add_executable(rollcall_faults main.cpp arguments.cpp campaign.cpp cluster.cpp
                               cluster_faults.cpp cluster_going.cpp cluster_start.cpp member.cpp namespaces.cpp
                               detection.cpp recording.cpp)
target_link_libraries(rollcall_faults PRIVATE rollcall_faults_lib rollcall_relay rollcall_tool OpenSSL::Crypto)
add_dependencies(rollcall_faults rollcall_program)
rollcall_target(rollcall_faults)
rollcall_together(rollcall_faults)
