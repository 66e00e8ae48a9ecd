# A project that fetches rollcall and CAF. The tests set FETCHCONTENT_SOURCE_DIR_ROLLCALL and
# FETCHCONTENT_SOURCE_DIR_CAF, so nothing is downloaded.
cmake_minimum_required(VERSION 4.4)
project(fetch LANGUAGES CXX)
set(ORDER caf rollcall CACHE STRING "")
include(FetchContent)
FetchContent_Declare(caf URL unused)
FetchContent_Declare(rollcall URL unused)
FetchContent_MakeAvailable(${ORDER})

get_target_property(links rollcall::rollcall INTERFACE_LINK_LIBRARIES)
get_directory_property(imported DIRECTORY ${rollcall_SOURCE_DIR} IMPORTED_TARGETS)
if("CAF::core" IN_LIST links AND NOT "CAF::core" IN_LIST imported)
  message(STATUS "rollcall links the fetched CAF")
endif()
