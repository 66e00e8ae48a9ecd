# What all of rollcall's actors share: their threads, errors as caf::error, and requests to several actors.
rollcall_sources(sources *.cpp)
add_library(rollcall_runtime STATIC ${sources})
target_link_libraries(rollcall_runtime PUBLIC rollcall_base CAF::core CAF::io fmt::fmt Threads::Threads)
rollcall_target(rollcall_runtime)
rollcall_together(rollcall_runtime)
