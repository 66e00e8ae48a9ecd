# The gateway for browsers, in two libraries: its logic (no IO, no CAF), and the server on Boost.Beast.
rollcall_sources(pure auth/*.cpp basics/*.cpp channels/*.cpp engine/*.cpp events/*.cpp follow/*.cpp load/*.cpp
                 peers/*.cpp rooms/*.cpp sessions/*.cpp transport/*.cpp)
add_library(rollcall_gateway_protocol STATIC ${pure})
target_link_libraries(rollcall_gateway_protocol PUBLIC rollcall_json PRIVATE OpenSSL::Crypto fmt::fmt)
rollcall_target(rollcall_gateway_protocol)
rollcall_together(rollcall_gateway_protocol GROUPS all .)
if(NOT with_caf)
  return()
endif()

set(page ${CMAKE_CURRENT_BINARY_DIR}/page_files.cpp)
file(GLOB_RECURSE page_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/page/*)
add_custom_command(OUTPUT ${page}
                   COMMAND ${CMAKE_COMMAND} -DFOLDER=${CMAKE_CURRENT_SOURCE_DIR}/page -DOUTPUT=${page}
                           -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
                   DEPENDS ${page_sources} ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake)

rollcall_sources(sources *.cpp api/*.cpp net/*.cpp server/*.cpp shell/*.cpp)
add_library(rollcall_gateway STATIC ${sources} ${page})
target_link_libraries(rollcall_gateway PUBLIC rollcall_gateway_protocol ${library})
rollcall_target(rollcall_gateway)
rollcall_together(rollcall_gateway ALONE ${page})

# rollcall::gateway: the same in one archive for other programs, which have the rest from
# rollcall::rollcall.
set(objects)
foreach(part gateway gateway_protocol json)
  list(APPEND objects $<TARGET_OBJECTS:rollcall_${part}>)
endforeach()
add_library(rollcall_gateway_component STATIC ${objects})
set_target_properties(rollcall_gateway_component PROPERTIES OUTPUT_NAME rollcall-gateway
                      EXPORT_NAME gateway LINKER_LANGUAGE CXX)
target_include_directories(rollcall_gateway_component PUBLIC $<BUILD_INTERFACE:${server}/include>
                                                             $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
target_link_libraries(rollcall_gateway_component PUBLIC
  $<BUILD_INTERFACE:rollcall::rollcall> $<INSTALL_INTERFACE:rollcall::rollcall>
  Boost::json OpenSSL::SSL OpenSSL::Crypto Threads::Threads)
add_library(rollcall::gateway ALIAS rollcall_gateway_component)

if(ROLLCALL_INSTALL)
  set(package_dir ${CMAKE_INSTALL_LIBDIR}/cmake/rollcall)
  set(boost_series ${Boost_VERSION_MAJOR}.${Boost_VERSION_MINOR}) # as in the names of Debian's packages
  configure_file(rollcall-gateway.cmake.in rollcall-gateway.cmake @ONLY)
  install(TARGETS rollcall_gateway_component EXPORT rollcall-gateway-targets
          ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT gateway)
  install(EXPORT rollcall-gateway-targets NAMESPACE rollcall:: DESTINATION ${package_dir} COMPONENT gateway)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/rollcall-gateway.cmake DESTINATION ${package_dir} COMPONENT gateway)
  install(DIRECTORY ${server}/include/rollcall DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT gateway)
endif()
