# The gateway for browsers, in two libraries: its logic (no IO, no CAF), and the server on Boost.Beast.
find_package(Boost 1.81 REQUIRED COMPONENTS json)
set(rollcall_boost ${Boost_VERSION_MAJOR}.${Boost_VERSION_MINOR} PARENT_SCOPE) # for the package
set(rollcall_boost_release ${Boost_VERSION_STRING} PARENT_SCOPE) # for Boost, an exact 1.81 is not 1.81.0
find_package(OpenSSL REQUIRED)

rollcall_sources(pure auth/*.cpp basics/*.cpp channels/*.cpp engine/*.cpp events/*.cpp follow/*.cpp load/*.cpp
                 peers/*.cpp rooms/*.cpp sessions/*.cpp transport/*.cpp)
add_library(rollcall_gateway_protocol STATIC ${pure})
target_link_libraries(rollcall_gateway_protocol PUBLIC rollcall_table rollcall_json Boost::headers Boost::json
                                                PRIVATE OpenSSL::Crypto fmt::fmt)
rollcall_target(rollcall_gateway_protocol)

set(page ${CMAKE_CURRENT_BINARY_DIR}/page_files.cpp)
file(GLOB_RECURSE page_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/page/*)
add_custom_command(OUTPUT ${page}
                   COMMAND ${CMAKE_COMMAND} -DFOLDER=${CMAKE_CURRENT_SOURCE_DIR}/page -DOUTPUT=${page}
                           -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
                   DEPENDS ${page_sources} ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake)

rollcall_sources(sources *.cpp api/*.cpp net/*.cpp server/*.cpp shell/*.cpp)
add_library(rollcall_gateway STATIC ${sources} ${page})
target_link_libraries(rollcall_gateway PUBLIC rollcall_gateway_protocol rollcall_actors Boost::headers
                                              Threads::Threads
                                       PRIVATE OpenSSL::SSL)
rollcall_target(rollcall_gateway)

# rollcall::gateway: the same in one archive for other programs, which have the rest from
# rollcall::rollcall.
set(objects)
foreach(part gateway gateway_protocol json)
  list(APPEND objects $<TARGET_OBJECTS:rollcall_${part}>)
endforeach()
add_library(rollcall_gateway_component STATIC ${objects})
set_target_properties(rollcall_gateway_component PROPERTIES OUTPUT_NAME rollcall-gateway
                      EXPORT_NAME gateway LINKER_LANGUAGE CXX)
target_link_libraries(rollcall_gateway_component PUBLIC
  $<BUILD_INTERFACE:rollcall::rollcall> $<INSTALL_INTERFACE:rollcall::rollcall>
  OpenSSL::SSL OpenSSL::Crypto Threads::Threads)
if(TARGET Boost::json)
  target_link_libraries(rollcall_gateway_component PUBLIC Boost::json)
endif()
add_library(rollcall::gateway ALIAS rollcall_gateway_component)

rollcall_together(rollcall_gateway_protocol GROUPS all .)
rollcall_together(rollcall_gateway ALONE ${page})
