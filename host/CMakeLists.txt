# rollcall::host: the headers of base/ and host.hpp, for the server. rollcall::rollcall has their code.
add_library(rollcall_host INTERFACE)
add_library(rollcall::host ALIAS rollcall_host)
set_target_properties(rollcall_host PROPERTIES EXPORT_NAME host)
target_include_directories(
  rollcall_host INTERFACE $<BUILD_INTERFACE:$<TARGET_PROPERTY:rollcall_base,INTERFACE_INCLUDE_DIRECTORIES>>
                          $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}/rollcall-host>
                          $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
if(ROLLCALL_FIRST_TYPE_ID)
  target_compile_definitions(rollcall_host INTERFACE ROLLCALL_FIRST_TYPE_ID=${ROLLCALL_FIRST_TYPE_ID})
endif()
