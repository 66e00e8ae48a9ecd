# JSON of users and of answers. Only its reading needs Boost.JSON.
find_package(Boost 1.81 OPTIONAL_COMPONENTS json)
if(NOT Boost_FOUND)
  return()
endif()
add_library(rollcall_json STATIC cluster.cpp ignored_member.cpp names.cpp presence.cpp read.cpp to_meta.cpp
                                 writer.cpp)
if(NOT TARGET Boost::json)
  # No library to link: Boost.JSON is compiled here, from its headers.
  target_sources(rollcall_json PRIVATE source.cpp)
endif()
target_link_libraries(rollcall_json PUBLIC rollcall_table Boost::headers
                                           $<TARGET_NAME_IF_EXISTS:Boost::json>)
rollcall_target(rollcall_json)
rollcall_together(rollcall_json ALONE source.cpp)
