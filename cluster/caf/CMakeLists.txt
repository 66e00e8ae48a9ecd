# The links: the only code that knows CAF's middleman.
rollcall_sources(sources *.cpp)
add_library(rollcall_caf STATIC ${sources})
target_link_libraries(rollcall_caf PUBLIC rollcall_mesh rollcall_runtime OpenSSL::SSL OpenSSL::Crypto ${CMAKE_DL_LIBS})
rollcall_target(rollcall_caf)
rollcall_together(rollcall_caf)
