# CMake cannot set properties of tests in other directories, but CTest can. This directory must be added last.
set_property(DIRECTORY PROPERTY TEST_INCLUDE_FILES ${CMAKE_CURRENT_SOURCE_DIR}/schedule.cmake)
