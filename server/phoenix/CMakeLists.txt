# The bridge to a Phoenix.Tracker cluster, in two libraries: the pure part (terms, messages, state
# machine: no IO, no CAF, no libei), and the node, which is built only if Erlang's libei is
# installed (Debian's erlang-dev).
set(pure bridge.cpp bridge_peers.cpp counters.cpp election.cpp message_read.cpp message_write.cpp meta_terms.cpp
         own_slice.cpp pg_scope.cpp remote_calls.cpp remote_slice.cpp term.cpp term_decode.cpp term_encode.cpp)
add_library(rollcall_phoenix_protocol STATIC ${pure})
target_link_libraries(rollcall_phoenix_protocol PUBLIC rollcall_server)
rollcall_target(rollcall_phoenix_protocol)
rollcall_together(rollcall_phoenix_protocol ALONE term_encode.cpp)

if(NOT with_caf)
  return()
endif()
file(GLOB erlang_folders /usr/lib/erlang/usr /usr/local/lib/erlang/usr
     /usr/lib/erlang/lib/erl_interface-* /usr/local/lib/erlang/lib/erl_interface-*)
find_path(EI_INCLUDE_DIR ei.h HINTS ${erlang_folders} PATH_SUFFIXES include)
find_library(EI_LIBRARY NAMES libei.a ei HINTS ${erlang_folders} PATH_SUFFIXES lib)
if(NOT EI_INCLUDE_DIR OR NOT EI_LIBRARY)
  message(STATUS "no libei (erlang-dev): rollcall phoenix is not built")
  return()
endif()
rollcall_sources(sources *.cpp)
foreach(source IN LISTS pure)
  list(REMOVE_ITEM sources ${CMAKE_CURRENT_SOURCE_DIR}/${source})
endforeach()
add_library(rollcall_phoenix STATIC ${sources})
target_include_directories(rollcall_phoenix SYSTEM PRIVATE ${EI_INCLUDE_DIR})
target_compile_definitions(rollcall_phoenix PRIVATE _REENTRANT)
target_link_libraries(rollcall_phoenix PUBLIC rollcall_phoenix_protocol ${library} PRIVATE ${EI_LIBRARY})
rollcall_target(rollcall_phoenix)
rollcall_together(rollcall_phoenix)
