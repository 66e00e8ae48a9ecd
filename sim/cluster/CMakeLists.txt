# rollcall::testing, the virtual cluster. It is an archive of its own, so that other programs get none of
# its code. Like the gateway's, it links whichever kind of rollcall::rollcall the program uses.
rollcall_sources(sources *.cpp)
add_library(rollcall_virtual OBJECT ${sources})
target_link_libraries(rollcall_virtual PUBLIC rollcall_actors)
rollcall_target(rollcall_virtual)
rollcall_together(rollcall_virtual)

add_library(rollcall_testing STATIC $<TARGET_OBJECTS:rollcall_virtual>)
add_library(rollcall::testing ALIAS rollcall_testing)
set_target_properties(rollcall_testing PROPERTIES OUTPUT_NAME rollcall-testing EXPORT_NAME testing
                                                  LINKER_LANGUAGE CXX)
target_link_libraries(rollcall_testing INTERFACE $<1:rollcall::rollcall>)
