# rollcall::rollcall, the library that users link: the objects of all layers as an archive or a
# shared library. BUILD_SHARED_LIBS chooses; with ROLLCALL_BOTH_LIBRARIES the other one is built,
# too.
set(objects)
foreach(part base table crdt wire gossip mesh runtime caf actors)
  list(APPEND objects $<TARGET_OBJECTS:rollcall_${part}>)
endforeach()

# The soname is librollcall.so.MAJOR.MINOR. Programs hold our structs by value, so a new member of one
# changes the binary interface, though old programs still compile. Hence releases that differ in the
# last number only must not change a public header; all others have a soname and a Debian package of
# their own, and can be installed side by side.
set(rollcall_soversion ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})

rollcall_clang_programs(rollcall_actors)

function(rollcall_library kind)
  string(TOUPPER ${kind} type)
  add_library(rollcall_${kind} ${type} ${objects})
  set_target_properties(rollcall_${kind} PROPERTIES
    OUTPUT_NAME rollcall EXPORT_NAME ${kind} LINKER_LANGUAGE CXX
    VERSION ${PROJECT_VERSION} SOVERSION ${rollcall_soversion})
  target_include_directories(rollcall_${kind} PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>
                                                     $<BUILD_INTERFACE:${PROJECT_BINARY_DIR}/generated>
                                                     $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
  target_compile_features(rollcall_${kind} PUBLIC cxx_std_20)
  # A parent's fmt may have no install rules. Inside $<1:...>, CMake exports the name without looking for them.
  target_link_libraries(rollcall_${kind} PUBLIC CAF::io CAF::core $<1:${rollcall_fmt}>
                                                OpenSSL::SSL OpenSSL::Crypto Threads::Threads ${CMAKE_DL_LIBS})
  if(ROLLCALL_FIRST_TYPE_ID)
    target_compile_definitions(rollcall_${kind} INTERFACE
                               ROLLCALL_FIRST_TYPE_ID=${ROLLCALL_FIRST_TYPE_ID})
  endif()
  rollcall_clang_programs(rollcall_${kind})
  if(ROLLCALL_SANITIZE)
    target_link_options(rollcall_${kind} PRIVATE -fsanitize=${ROLLCALL_SANITIZE})
  endif()
endfunction()

if(BUILD_SHARED_LIBS)
  set(chosen shared)
else()
  set(chosen static)
endif()
set(rollcall_kinds ${chosen})
if(ROLLCALL_BOTH_LIBRARIES)
  set(rollcall_kinds static shared)
endif()
foreach(kind IN LISTS rollcall_kinds)
  rollcall_library(${kind})
endforeach()
if(ROLLCALL_BUILD_TOOLS AND NOT TARGET rollcall_static) # for the programs, and not installed
  rollcall_library(static)
endif()
# The version script needs a GNU linker, and spells names as libstdc++ does. On other systems the shared
# library exports all names.
if(TARGET rollcall_shared AND CMAKE_SYSTEM_NAME STREQUAL "Linux")
  target_link_options(rollcall_shared PRIVATE
    -Wl,--version-script=${PROJECT_SOURCE_DIR}/cmake/librollcall.map -Wl,--no-undefined)
  set_target_properties(rollcall_shared PROPERTIES LINK_DEPENDS ${PROJECT_SOURCE_DIR}/cmake/librollcall.map)
endif()
add_library(rollcall::rollcall ALIAS rollcall_${chosen})

# For a parent that has prometheus-cpp: rollcall/prometheus.hpp is header-only.
find_package(prometheus-cpp CONFIG QUIET)
if(prometheus-cpp_FOUND)
  add_library(rollcall_prometheus INTERFACE)
  target_link_libraries(rollcall_prometheus INTERFACE rollcall_${chosen} prometheus-cpp::core)
  add_library(rollcall::prometheus ALIAS rollcall_prometheus)
endif()
