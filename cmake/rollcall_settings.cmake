# The settings of both projects. It is installed, so that the server finds it without these sources.
if((CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
   OR (CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 22))
  message(FATAL_ERROR "rollcall needs GCC 16 or Clang 22, but ${CMAKE_CXX_COMPILER} is ${CMAKE_CXX_COMPILER_VERSION}: "
                      "set CXX to a newer compiler, and configure again with --fresh")
endif()

# These settings are for this project alone: a parent that adds it as a subdirectory keeps its own
# build type, standard, flags and output folders.
if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "" FORCE)
endif()
option(ROLLCALL_WERROR "warnings are errors" OFF)
set(ROLLCALL_SANITIZE "" CACHE STRING "address,undefined or thread")

# The sources need C++23. The installed headers need only C++20, so that a program can keep its standard.
if(NOT CMAKE_CXX_STANDARD MATCHES "^2[3-9]$")
  set(CMAKE_CXX_STANDARD 23)
endif()
set(CMAKE_CXX_SCAN_FOR_MODULES OFF) # There are none, and a scan rules out unity builds.
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
if(PROJECT_IS_TOP_LEVEL)
  set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
  set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
  if(NOT DEFINED CMAKE_INSTALL_RPATH_USE_LINK_PATH)
    set(CMAKE_INSTALL_RPATH_USE_LINK_PATH ON) # installed programs find a CAF outside the system's directories
  endif()
endif()
include(GNUInstallDirs)
include(${CMAKE_CURRENT_LIST_DIR}/rollcall_target.cmake)
